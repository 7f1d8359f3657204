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

// Difference is a key that two texts do not have alike.
type Difference struct {
	Path           string
	Source, Target *[2]int // from where to where its value stands; nil if the key is missing
	Fixed          bool    // Copy refuses it
}

// pair is two texts of one format.
type pair struct {
	source, target *tree
	from, to       map[string]*node     // their nodes by ID
	lists          map[string]listMatch // by the ID of the list
	exact          map[string]bool      // relaxed paths that one text has in several spellings, which then stay distinct
}

// propertyDocuments matches the line by which Spring divides properties into documents.
var propertyDocuments = regexp.MustCompile(`(?m)^[#!]---\s*$`)

// profile matches the keys that say when a document applies.
var profile = regexp.MustCompile(`^(?:#\d+\.)?spring\.(?:profiles$|profiles\[|config\.activate\.)`)

func readPair(format, source, target string) (*pair, error) {
	p := &pair{source: parse(format, source), target: parse(format, target)}
	if p.source == nil || p.target == nil || format == "xml" {
		return nil, ErrUnread
	}
	// Documents are known by their position, which means nothing unless both texts have the same ones.
	if format == "properties" && propertyDocuments.MatchString(source+"\n"+target) || !slices.Equal(p.source.documents(), p.target.documents()) {
		return nil, ErrUnread
	}
	p.match()
	return p, nil
}

// documents describes the documents of a text that has several.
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

// leaf reports whether a node is copied as one value.
func (n *node) leaf() bool { return len(n.members) == 0 || n.whole }

// locked reports whether a node or anything inside it is tied.
func (n *node) locked() bool { return n.tied || slices.ContainsFunc(n.members, (*node).locked) }

// meaning is the same for two nodes that clients read alike.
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

// Differences returns the keys in which two texts of a Format differ, in the order of the source,
// and then those that only the target has. It returns ErrUnread if their keys cannot be matched.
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

// place returns the node of the target that gets a leaf of the source, nil if none can. missing has
// the nodes that lead from there to the leaf, and is empty if the target has the key.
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

// Copy gives target the values that source has at these paths, and adds the keys that it lacks. All
// else of it stays byte for byte. It returns ErrUnsafe, with the path, unless the result, read again,
// differs by just that. It reads the target once for each path. A key of a new list item brings the
// id, name or resource of that item with it.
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

// addItems creates the list items around a node that the target lacks, by copying their identities.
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
		delete(want, at.id) // if it was empty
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
