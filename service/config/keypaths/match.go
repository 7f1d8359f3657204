package keypaths

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// relaxedPath normalizes a path as Spring's relaxed binding does: maxPoolSize, max-pool-size and
// MAX_POOL_SIZE are equal. Text in brackets is literal.
func relaxedPath(path string) string {
	bracketed := false
	return strings.Map(func(c rune) rune {
		bracketed = c == '[' || (bracketed && c != ']')
		switch {
		case bracketed:
			return c
		case c == '-' || c == '_':
			return -1
		}
		return unicode.ToLower(c)
	}, path)
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

func withoutIndexes(path string) string { return listIndex.ReplaceAllString(path, "[]") }

// identityKeys returns the keys that can identify a list item, in order of preference.
func identityKeys() []string { return []string{"id", "name", "resource"} }

// listMatch describes how the items of a source list correspond to the items of the target list.
// The zero value matches them by position.
type listMatch struct {
	key     string         // the key that identifies an item
	numbers map[string]int // a number for each value of that key, starting at 1
	whole   bool           // the items cannot be matched, so the list is copied as one value
}

// matchNodes assigns IDs to the nodes of both texts, so that corresponding nodes have the same ID.
func (p *treePair) matchNodes() {
	p.lists, p.exact = map[string]listMatch{}, map[string]bool{}
	for _, t := range []*tree{p.source, p.target} {
		spellings := map[string]string{}
		for _, n := range t.nodes {
			key := relaxedPath(n.path)
			if other, ok := spellings[key]; ok && other != n.path {
				p.exact[withoutIndexes(key)] = true
			}
			spellings[key] = n.path
		}
	}
	for pending := true; pending; { // each round matches one more level of nested lists
		p.sourceNodes = p.assignIDs(p.source)
		p.targetNodes = p.assignIDs(p.target)
		pending = false
		for _, nodes := range []map[string]*Node{p.sourceNodes, p.targetNodes} {
			for id, n := range nodes {
				if _, done := p.lists[id]; n.style == styleList && !done {
					p.lists[id] = matchLists(p.sourceNodes[id].items(), p.targetNodes[id].items())
					pending = true
				}
			}
		}
	}
	if p.source.format == "properties" {
		p.pinShiftedProperties()
	}
}

// assignIDs sets the id, copyWhole and pinned fields of a tree's nodes, and returns the nodes by
// ID. If two nodes have the same ID, the later one wins.
func (p *treePair) assignIDs(t *tree) map[string]*Node {
	all := make(map[string]*Node, len(t.nodes))
	for _, n := range t.nodes {
		n.id = p.idOf(n)
		if n.id == "" {
			continue
		}
		n.copyWhole = n.style == styleList && p.lists[n.id].whole
		n.pinned = n.pinned || (all[n.id] != nil && n.style != styleProperty) // parsers disagree on which duplicate wins
		all[n.id] = n
	}
	return all
}

// idOf returns the ID of n, or "" if n is inside a list whose items are not matched. An ID is "$" followed by
// the node's path, which is relaxed except in JSON. A list item that is matched by identity has the number
// of its identity, as in [#2], instead of its index. A key that has several spellings in one text also has
// "~" and its exact path, so that the spellings stay distinct.
func (p *treePair) idOf(n *Node) string {
	prefix, name := "$", n.path
	if n.parent != nil {
		prefix, name = n.parent.id, n.path[len(n.parent.path):]
		m, matched := p.lists[prefix]
		switch inList := n.parent.style == styleList; {
		case prefix == "", inList && (!matched || m.whole):
			return ""
		case inList && m.key != "":
			return prefix + "[#" + strconv.Itoa(m.numbers[n.identity(m.key)]) + "]"
		case inList:
			return prefix + name
		case n.parent.path == "":
			name = "." + name
		}
	}
	switch {
	case p.source.format == "json": // most JSON is not read by Spring
		return prefix + name
	case len(p.exact) > 0 && p.exact[withoutIndexes(relaxedPath(n.path))]:
		return prefix + relaxedPath(name) + "~" + withoutIndexes(n.path)
	}
	return prefix + relaxedPath(name)
}

func (n *Node) items() []*Node {
	if n == nil || n.style != styleList {
		return nil
	}
	return n.members
}

// member returns the scalar that an object has under a key, or nil.
func (n *Node) member(key string) *Node {
	path := joinPath(n.path, key)
	if i := slices.IndexFunc(n.members, func(m *Node) bool { return m.path == path && m.IsScalar() }); i >= 0 {
		return n.members[i]
	}
	return nil
}

func (n *Node) identity(key string) string {
	if m := n.member(key); m != nil {
		return m.value
	}
	return ""
}

// matchLists matches the items of two lists by the first of id, name and resource that every item
// has and that is unique within each list. Without such a key it matches items by position, or
// treats the list as one value if the items have shifted.
func matchLists(source, target []*Node) listMatch {
	for _, key := range identityKeys() {
		if numbers := map[string]int{}; numberItems(numbers, source, key) && numberItems(numbers, target, key) {
			return listMatch{key: key, numbers: numbers}
		}
	}
	return listMatch{whole: isShifted(summarizeItems(source), summarizeItems(target))}
}

// numberItems assigns a number to each new value that the items have under key. It reports whether
// every item has a nonempty value that is unique among items.
func numberItems(numbers map[string]int, items []*Node, key string) bool {
	seen := map[string]bool{}
	for _, item := range items {
		value := item.identity(key)
		if value == "" || seen[value] {
			return false
		}
		seen[value] = true
		if numbers[value] == 0 {
			numbers[value] = len(numbers) + 1
		}
	}
	return true
}

// itemSignature is the content of a list item and its identity, which may be empty or not unique.
type itemSignature struct{ content, identity string }

func summarizeItems(items []*Node) []itemSignature {
	all := make([]itemSignature, len(items))
	for i, item := range items {
		all[i].content = item.canonical()
		for _, key := range identityKeys() {
			all[i].identity += item.identity(key)
		}
	}
	return all
}

// isShifted reports whether the same position may hold unrelated items in two lists.
func isShifted(source, target []itemSignature) bool {
	inTarget := map[string]bool{}
	for _, item := range target {
		inTarget[item.content] = true
	}
	for i := range min(len(source), len(target)) {
		a, b := source[i], target[i]
		if a.content == b.content {
			continue
		}
		// Different items count as one edited item if they have the same identity, and the source item is
		// not elsewhere in the target. Without an identity, the lists must also have the same length.
		sameItem := a.identity == b.identity && (a.identity != "" || len(source) == len(target))
		if !sameItem || inTarget[a.content] {
			return true
		}
	}
	return false
}

// pinShiftedProperties prevents copying the keys of a shifted list in a properties file, where an
// item's position is part of each key.
func (p *treePair) pinShiftedProperties() {
	target := propertyLists(p.target)
	for name, items := range propertyLists(p.source) {
		if !isShifted(propertySummaries(name, items), propertySummaries(name, target[name])) {
			continue
		}
		for _, item := range items {
			for _, n := range item {
				n.pinned = true
			}
		}
	}
}

// propertyLists groups keys such as routes[0].id by the ID of their list, and then by index.
func propertyLists(t *tree) map[string]map[int][]*Node {
	lists := map[string]map[int][]*Node{}
	for _, n := range t.nodes {
		for _, m := range listIndex.FindAllStringIndex(n.id, maxDepth) {
			name := n.id[:m[0]]
			i, _ := strconv.Atoi(n.id[m[0]+1 : m[1]-1]) // an index that overflows is harmless, because items are read consecutively from 0
			if lists[name] == nil {
				lists[name] = map[int][]*Node{}
			}
			lists[name][i] = append(lists[name][i], n)
		}
	}
	return lists
}

func propertySummaries(name string, items map[int][]*Node) (all []itemSignature) {
	for i := 0; items[i] != nil; i++ {
		var content, identity []string
		for _, n := range items[i] {
			_, key, _ := strings.Cut(n.id[len(name):], "]")
			content = append(content, key+"="+n.value)
			if slices.Contains(identityKeys(), strings.TrimPrefix(key, ".")) {
				identity = append(identity, n.value)
			}
		}
		slices.Sort(content)
		slices.Sort(identity)
		all = append(all, itemSignature{strings.Join(content, "\n"), strings.Join(identity, "\n")})
	}
	return all
}
