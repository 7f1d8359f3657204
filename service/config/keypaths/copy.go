package keypaths

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Difference is a key that has different values in two texts, or exists in only one of them.
type Difference struct {
	Path           string
	Source, Target *[2]int // byte range of the value; nil if the key is missing
	Fixed          bool    // true if the Copy function cannot copy this key
	Profile        string  // the Spring profiles of the key's document, if the texts have several documents
}

// treePair holds the parsed source and target of a key copy. Both have the same format.
type treePair struct {
	source, target           *tree
	sourceNodes, targetNodes map[string]*Node     // nodes of the source and the target, by ID
	lists                    map[string]listMatch // how the items of each list correspond, by list ID
	exact                    map[string]bool      // relaxed paths that have several spellings in one text; those spellings stay distinct
}

// propertyDocumentSeparator matches the line at which Spring splits a properties file into
// documents.
var propertyDocumentSeparator = regexp.MustCompile(`(?:^|[\r\n])[#!]---[ \t\f]*(?:$|[\r\n])`)

// profileKey matches the Spring keys that control when a document is active.
var profileKey = regexp.MustCompile(`^(?:#\d+\.)?spring\.(?:profiles$|profiles\[|config\.activate\.)`)

func parsePair(format, source, target string) (*treePair, error) {
	p := &treePair{source: parseTree(format, source), target: parseTree(format, target)}
	if p.source == nil || p.target == nil || format == "xml" {
		return nil, ErrUnread
	}
	// Documents are matched by position, which is valid only if both texts have the same documents.
	hasPropertyDocuments := format == "properties" && propertyDocumentSeparator.MatchString(source+"\n"+target)
	if hasPropertyDocuments || !slices.Equal(p.source.documentSignature(), p.target.documentSignature()) {
		return nil, ErrUnread
	}
	p.matchNodes()
	return p, nil
}

// documentSignature lists the roots and profile keys of a multi-document text, so that two texts
// can be checked for having the same documents. It returns nil for a single document.
func (t *tree) documentSignature() (all []string) {
	several := false
	for _, n := range t.nodes {
		if root := n.parent == nil && !n.IsScalar(); root || profileKey.MatchString(n.path) {
			all = append(all, n.path+"="+n.value)
			several = several || (root && n.path != "") // only the first document's root has an empty path
		}
	}
	if !several {
		return nil
	}
	return all
}

// isLeaf reports whether the node is copied as one value.
func (n *Node) isLeaf() bool { return len(n.members) == 0 || n.copyWhole }

// containsPinned reports whether the node or any of its descendants is pinned.
func (n *Node) containsPinned() bool {
	return n.pinned || slices.ContainsFunc(n.members, (*Node).containsPinned)
}

// canonical returns a string that is equal for two nodes if clients read the same value from them.
func (n *Node) canonical() string {
	switch {
	case n.style >= styleObject:
		members := make([]string, len(n.members))
		for i, m := range n.members {
			content := m.canonical()
			members[i] = strings.TrimPrefix(m.path[len(n.path):], ".") + ":" + strconv.Itoa(len(content)) + ":" + content
		}
		slices.Sort(members)
		return n.formatFlow(members)
	case n.tag == "!!null":
		return n.tag
	}
	return n.tag + " " + n.value
}

func leafValues(nodes map[string]*Node) map[string]string {
	all := map[string]string{}
	for id, n := range nodes {
		if n.isLeaf() {
			all[id] = n.canonical()
		}
	}
	return all
}

// Differences returns the keys that differ between two texts in the given format ("yaml",
// "properties" or "json"): first in source order, then the keys that only the target has. It
// returns ErrUnread if a text cannot be parsed or the documents of the two texts cannot be paired.
//
// In YAML and properties, keys match in any spelling that Spring accepts. List items match by id,
// name or resource. A list whose items have moved and have no such identity is a single difference.
func Differences(format, source, target string) ([]Difference, error) {
	p, err := parsePair(format, source, target)
	if err != nil {
		return nil, err
	}
	var all []Difference
	from, to := leafValues(p.sourceNodes), leafValues(p.targetNodes)
	for _, n := range p.source.nodes {
		if p.sourceNodes[n.id] != n || !n.isLeaf() || from[n.id] == to[n.id] {
			continue
		}
		place, _ := p.findDestination(n)
		d := Difference{Path: n.path, Source: &[2]int{n.from, n.to}, Fixed: place == nil}
		if m := p.targetNodes[n.id]; m != nil {
			d.Target = &[2]int{m.from, m.to}
		}
		all = append(all, d)
	}
	for _, n := range p.target.nodes {
		if p.targetNodes[n.id] == n && n.isLeaf() && p.sourceNodes[n.id] == nil {
			all = append(all, Difference{Path: n.path, Target: &[2]int{n.from, n.to}, Fixed: true})
		}
	}
	profiles := p.source.profilesByDocument()
	for i := range all {
		all[i].Profile = profiles[documentPrefix.FindString(all[i].Path)]
	}
	return all, nil
}

var documentPrefix = regexp.MustCompile(`^#\d+\.`)

// profilesByDocument returns the profiles of a multi-document text, by the prefix of each document's paths.
func (t *tree) profilesByDocument() map[string]string {
	if t.documentSignature() == nil {
		return nil
	}
	documents, _ := t.documents(readOptions{})
	all := map[string]string{}
	for _, leaves := range documents {
		if profiles, _ := splitActivation(leaves); len(leaves) > 0 {
			all[documentPrefix.FindString(leaves[0].node.path)] = shorten(strings.Join(profiles, ", "))
		}
	}
	return all
}

// findDestination returns the target node that receives a source leaf, or nil if the leaf cannot be
// copied. It also returns the chain of source nodes to create under that node, which is empty if
// the target has the key.
func (p *treePair) findDestination(leaf *Node) (at *Node, missing []*Node) {
	n := leaf // after the loop, the leaf or its nearest ancestor that the target has, or nil
	for ; n != nil && p.targetNodes[n.id] == nil; n = n.parent {
		missing = slices.Insert(missing, 0, n)
	}
	if leaf.style == styleProperty && n == nil && !leaf.pinned {
		return &Node{style: styleProperty}, missing // properties have no root node, so use a placeholder
	}
	if n == nil || leaf.containsPinned() {
		return nil, nil
	}
	at = p.targetNodes[n.id]
	if at.pinned {
		return nil, nil
	}
	if n == leaf { // the leaf overwrites at
		if !at.isLeaf() || at.containsPinned() {
			return nil, nil
		}
		return at, missing
	}
	// The missing nodes are inserted into at, which must be the same kind of container as in the source.
	// Under a merge key, a new nested container could override a container that the merge supplies.
	if at.style != n.style || (at.hasMergeKey && len(missing) > 1) {
		return nil, nil
	}
	return at, missing
}

// Copy sets the given paths in target to their values in source, adding any missing keys. All other
// bytes of target are preserved. Copying a key of a new list item also copies the item's id, name
// or resource.
//
// Copy reparses the target after each path. It returns ErrUnsafe with the path if the path cannot
// be copied or any other value changed, and ErrUnread if the keys of the two texts cannot be
// matched.
func Copy(format, source, target string, paths []string) (string, error) {
	p, err := parsePair(format, source, target)
	if err != nil {
		return "", err
	}
	byPath := map[string]*Node{}
	for _, n := range p.source.nodes {
		if p.sourceNodes[n.id] == n && n.isLeaf() {
			byPath[n.path] = n
		}
	}
	var chosen []*Node
	for _, path := range paths {
		if byPath[path] == nil {
			return "", fmt.Errorf("%s: %w", path, ErrUnsafe)
		}
		chosen = append(chosen, byPath[path])
	}
	slices.SortFunc(chosen, func(a, b *Node) int { return cmp.Compare(a.from, b.from) })
	original := p.target
	for _, n := range chosen {
		if !p.addItems(n) || !p.copyLeaf(n) {
			return "", fmt.Errorf("%s: %w", n.path, ErrUnsafe)
		}
	}
	if !changesOnly(original, p.target, func(before, after leaf) bool { return isCopied(chosen, cmp.Or(before.node, after.node)) }) {
		return "", fmt.Errorf("%s: other values would change too: %w", strings.Join(paths, ", "), ErrUnsafe)
	}
	return p.target.text, nil
}

// isCopied reports whether a target node is one of the chosen source leaves, is in the same list as
// one, or is an empty container that receives one.
func isCopied(chosen []*Node, n *Node) bool {
	path := relaxedPath(settingPath(n.path))
	return slices.ContainsFunc(chosen, func(c *Node) bool {
		copied := relaxedPath(settingPath(c.path))
		return copied == path || strings.HasPrefix(copied, path+".")
	})
}

// addItems creates the enclosing list items of n that the target lacks, by copying their identity
// keys (id, name or resource). It returns false if such a key cannot be copied.
func (p *treePair) addItems(n *Node) bool {
	if n.parent == nil || p.targetNodes[n.id] != nil {
		return true
	}
	if !p.addItems(n.parent) {
		return false
	}
	key := p.lists[n.parent.id].key
	return key == "" || n.parent.style != styleList || p.copyLeaf(n.member(key))
}

// copyLeaf copies one source leaf into the target and reparses the target. It returns false if the
// leaf has no destination or any other value changed.
func (p *treePair) copyLeaf(leaf *Node) bool {
	if leaf == nil {
		return false
	}
	at, missing := p.findDestination(leaf)
	if at == nil {
		return false
	}
	t := p.target
	want := leafValues(p.targetNodes) // the values that the target must have after the edit
	var s splice
	if len(missing) > 0 {
		s = t.insertMember(at, p.insertionIndex(at, missing[0]), missing, p.inlineValue(leaf, at.flow))
		delete(want, at.id) // an empty container is no longer a leaf
	} else {
		s = p.overwrite(at, leaf)
	}
	want[leaf.id] = leaf.canonical()
	p.target = parseTree(t.format, t.text[:s.from]+s.raw+t.text[s.to:])
	if p.target == nil {
		return false
	}
	p.targetNodes = p.assignIDs(p.target)
	return maps.Equal(leafValues(p.targetNodes), want)
}
