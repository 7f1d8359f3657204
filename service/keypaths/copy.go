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
	Fixed          bool    // Copy cannot copy this key
}

// treePair holds the parsed source and target of a key copy. Both have the same format.
type pair struct {
	source, target *tree
	from, to       map[string]*node     // nodes of the source and the target, by ID
	lists          map[string]listMatch // by list ID
	exact          map[string]bool      // relaxed paths that have several spellings in one text; those spellings stay distinct
}

// propertyDocumentSeparator matches the line at which Spring splits a properties file into
// documents.
var propertyDocuments = regexp.MustCompile(`(?m)^[#!]---\s*$`)

// profileKey matches the Spring keys that control when a document is active.
var profile = regexp.MustCompile(`^(?:#\d+\.)?spring\.(?:profiles$|profiles\[|config\.activate\.)`)

func readPair(format, source, target string) (*pair, error) {
	p := &pair{source: parse(format, source), target: parse(format, target)}
	if p.source == nil || p.target == nil || format == "xml" {
		return nil, ErrUnread
	}
	// Documents are matched by position, which is valid only if both texts have the same documents.
	if format == "properties" && propertyDocuments.MatchString(source+"\n"+target) || !slices.Equal(p.source.documents(), p.target.documents()) {
		return nil, ErrUnread
	}
	p.match()
	return p, nil
}

// documentSignature lists the roots and profile keys of a multi-document text. It returns nil for a
// single document.
func (t *tree) documents() (all []string) {
	several := false
	for _, n := range t.nodes {
		if root := n.parent == nil && !n.scalar(); root || profile.MatchString(n.path) {
			all, several = append(all, n.path+"="+n.value), several || root && n.path != ""
		}
	}
	if !several {
		return nil
	}
	return all
}

// isLeaf reports whether the node is copied as one value.
func (n *node) leaf() bool { return len(n.members) == 0 || n.whole }

// containsPinned reports whether the node or any of its descendants is pinned.
func (n *node) locked() bool { return n.tied || slices.ContainsFunc(n.members, (*node).locked) }

// canonical returns a string that is equal for two nodes if clients read the same value from them.
func (n *node) meaning() string {
	switch {
	case n.style >= object:
		members := make([]string, len(n.members))
		for i, m := range n.members {
			content := m.meaning()
			members[i] = strings.TrimPrefix(m.path[len(n.path):], ".") + ":" + strconv.Itoa(len(content)) + ":" + content
		}
		slices.Sort(members)
		return n.brackets(members)
	case n.tag == "!!null":
		return n.tag
	}
	return n.tag + " " + n.value
}

func leaves(nodes map[string]*node) map[string]string {
	all := map[string]string{}
	for id, n := range nodes {
		if n.leaf() {
			all[id] = n.meaning()
		}
	}
	return all
}

// Differences returns the keys that differ between two texts of the given Format: first in source
// order, then the keys that only the target has. It returns ErrUnread if the keys cannot be
// matched.
//
// In YAML and properties, keys match in any spelling that Spring accepts. List items match by id,
// name or resource. A list whose items have moved and have no such identity is a single difference.
func Differences(format, source, target string) ([]Difference, error) {
	p, err := readPair(format, source, target)
	if err != nil {
		return nil, err
	}
	var all []Difference
	from, to := leaves(p.from), leaves(p.to)
	for _, n := range p.source.nodes {
		if p.from[n.id] != n || !n.leaf() || from[n.id] == to[n.id] {
			continue
		}
		place, _ := p.place(n)
		d := Difference{Path: n.path, Source: &[2]int{n.from, n.to}, Fixed: place == nil}
		if m := p.to[n.id]; m != nil {
			d.Target = &[2]int{m.from, m.to}
		}
		all = append(all, d)
	}
	for _, n := range p.target.nodes {
		if p.to[n.id] == n && n.leaf() && p.from[n.id] == nil {
			all = append(all, Difference{Path: n.path, Target: &[2]int{n.from, n.to}, Fixed: true})
		}
	}
	return all, nil
}

// findDestination returns the target node that receives a source leaf, or nil if the leaf cannot be
// copied. missing is the chain of source nodes to create under it, and is empty if the target has
// the key.
func (p *pair) place(leaf *node) (at *node, missing []*node) {
	n := leaf
	for ; n != nil && p.to[n.id] == nil; n = n.parent {
		missing = slices.Insert(missing, 0, n)
	}
	if leaf.style == property && n == nil && !leaf.tied {
		return &node{style: property}, missing
	}
	if n == nil || leaf.locked() {
		return nil, nil
	}
	at = p.to[n.id]
	if at.tied || n == leaf && (!at.leaf() || at.locked()) || n != leaf && (at.style != n.style || at.merges && len(missing) > 1) {
		return nil, nil
	}
	return at, missing
}

// Copy sets the given paths in target to their values in source, adding any missing keys. All other
// bytes of target are preserved. Copying a key of a new list item also copies the item's id, name
// or resource.
//
// Copy reparses the target after each path, and returns ErrUnsafe with the path if anything else
// changed.
func Copy(format, source, target string, paths []string) (string, error) {
	p, err := readPair(format, source, target)
	if err != nil {
		return "", err
	}
	byPath := map[string]*node{}
	for _, n := range p.source.nodes {
		if p.from[n.id] == n && n.leaf() {
			byPath[n.path] = n
		}
	}
	var chosen []*node
	for _, path := range paths {
		if byPath[path] == nil {
			return "", fmt.Errorf("%s: %w", path, ErrUnsafe)
		}
		chosen = append(chosen, byPath[path])
	}
	slices.SortFunc(chosen, func(a, b *node) int { return cmp.Compare(a.from, b.from) })
	for _, n := range chosen {
		if !p.addItems(n) || !p.copy(n) {
			return "", fmt.Errorf("%s: %w", n.path, ErrUnsafe)
		}
	}
	return p.target.text, nil
}

// addItems creates the enclosing list items of n that the target lacks, by copying their identity
// keys.
func (p *pair) addItems(n *node) bool {
	if n.parent == nil || p.to[n.id] != nil {
		return true
	}
	if !p.addItems(n.parent) {
		return false
	}
	key := p.lists[n.parent.id].key
	return key == "" || n.parent.style != list || p.copy(n.member(key))
}

func (p *pair) copy(leaf *node) bool {
	if leaf == nil {
		return false
	}
	at, missing := p.place(leaf)
	if at == nil {
		return false
	}
	t, want := p.target, leaves(p.to)
	var s splice
	if len(missing) > 0 {
		s = t.insertion(at, p.position(at, missing[0]), missing, p.value(leaf, at.flow))
		delete(want, at.id) // an empty container is no longer a leaf
	} else {
		s = p.overwrite(at, leaf)
	}
	want[leaf.id] = leaf.meaning()
	if p.target = parse(t.format, t.text[:s.from]+s.raw+t.text[s.to:]); p.target == nil {
		return false
	}
	p.to = p.index(p.target)
	return maps.Equal(leaves(p.to), want)
}
