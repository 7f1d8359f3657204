package keypaths

// maxWalkedNodes limits the nodes of a text that is only walked, and not compared by key.
const maxWalkedNodes = 400_000

// Roots reads the content in a format ("yaml", "json", "properties" or "xml"), whatever its own type is. It
// returns the nodes without a parent, such as the documents of YAML or the entries of properties. It returns
// false if the content is invalid or exceeds a limit.
func (c *Content) Roots(format string) (roots []*Node, ok bool) {
	if format == "yaml" && len(c.text) > MaxText {
		return nil, false
	}
	t := c.parseAs(format, maxWalkedNodes)
	if t == nil {
		return nil, false
	}
	if format == c.format && len(c.text) <= MaxText && len(t.nodes) <= 2*MaxKeys { // parse would return the same tree
		c.tree, c.hasTree = t, true
	}
	for _, n := range t.nodes {
		if n.parent == nil {
			roots = append(roots, n)
		}
	}
	return roots, true
}

// Key returns the decoded key, or "" for a list item or a document.
func (n *Node) Key() string { return n.key }

// Value returns the decoded value of a scalar.
func (n *Node) Value() string { return n.value }

// Start returns the offset of the key or, if there is no key, the result of ValueStart.
func (n *Node) Start() int { return n.start }

// ValueStart returns the offset of the value, including a YAML anchor or tag.
func (n *Node) ValueStart() int { return n.from - n.prefixLength }

// Range returns the byte range of the value, including any quotes.
func (n *Node) Range() (from, to int) { return n.from, n.to }

// Members returns the members of an object or the items of a list, in source order.
func (n *Node) Members() []*Node { return n.members }

// Anchor returns the node that a YAML alias refers to. It returns nil for any other node.
func (n *Node) Anchor() *Node { return n.anchor }

// IsScalar reports whether n is neither an object, a list nor an alias.
func (n *Node) IsScalar() bool { return n.style < styleAlias }

// IsObject reports whether the members of n have keys.
func (n *Node) IsObject() bool { return n.style == styleObject }

// IsString reports whether n is a scalar that clients read as text.
func (n *Node) IsString() bool { return n.tag == strTag }

// IsNull reports whether n is a YAML or JSON null.
func (n *Node) IsNull() bool { return n.tag == "!!null" || (n.tag == "" && n.value == "null") }
