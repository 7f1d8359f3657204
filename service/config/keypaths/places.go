package keypaths

import (
	"crypto/sha256"
	"regexp"
	"slices"
	"strings"
)

// Place is a value in one of two versions of a text.
type Place struct {
	From, To int    // byte range, including any quotes
	Key      string // the key path, for messages
	Value    string // the decoded value; empty if the place is a whole line
	Flow     bool   // the value is inside YAML or JSON brackets

	// ID is equal for the places that correspond to each other, however the text around them has
	// changed. Several places of a text have the same ID if nothing tells them apart.
	ID string
}

// Places returns the scalars of two versions of a YAML, JSON or properties text, sorted by offset.
// It returns false if either version cannot be parsed into keys.
//
// The position of a list item does not matter. An item is identified by all its fields or, if they have
// changed, by the fields that name it.
func Places(format, a, b string) (inA, inB []Place, ok bool) {
	outlineA, outlineB := keyOutline(format, a), keyOutline(format, b)
	if outlineA == nil || outlineB == nil {
		return nil, nil, false
	}
	inA, inB = pairOutlines(outlineA, outlineB)
	return inA, inB, true
}

// LinePlaces is like Places for any format. Each line is a place, and sections and indentation give
// the structure.
func LinePlaces(a, b string) (inA, inB []Place) { return pairOutlines(lineOutline(a), lineOutline(b)) }

// part is a node of an outline, the structure of a text.
type part struct {
	key     string
	isItem  bool   // the part is a list item even if no sibling has its key
	text    string // the content without the members
	members []*part
	place   *Place // nil if the part only groups its members

	digest string // caches content
}

func (p *part) add(member *part) *part {
	p.members = append(p.members, member)
	return member
}

func hashOf(texts ...string) string {
	h := sha256.New()
	for _, text := range texts {
		_, _ = h.Write(append([]byte(text), 0)) // never fails
	}
	return string(h.Sum(nil))
}

// content is equal for two parts that differ at most in the order of their members.
func (p *part) content() string {
	if p.digest == "" {
		all := make([]string, len(p.members))
		for i, m := range p.members {
			all[i] = m.content()
		}
		slices.Sort(all)
		p.digest = hashOf(append(all, p.key, p.text)...)
	}
	return p.digest
}

var nameField = regexp.MustCompile(`^\W*(?:id|name|key|resource)$`)

// isAccountField is NamesAccount for a relaxed path.
func isAccountField(path string) bool {
	return slices.ContainsFunc([]string{
		"host", "hostname", "server", "addr", "address", "endpoint", "port", "url", "uri", "dsn", "database", "user", "username", "account", "clientid", "appid",
	}, func(ending string) bool { return strings.HasSuffix(path, ending) })
}

// NamesAccount reports whether a key holds the address or the user that a password belongs to.
func NamesAccount(key string) bool { return isAccountField(relaxedPath(key)) }

// name returns the identity of an item whose other fields may have changed: its name or ID, or else
// its address and user. It returns "" if the item has no such field.
func (p *part) name() string {
	for _, isField := range []func(string) bool{nameField.MatchString, isAccountField} {
		var all []string
		for _, m := range p.members {
			if isField(relaxedPath(m.key)) {
				all = append(all, m.content())
			}
		}
		if len(all) > 0 {
			slices.Sort(all)
			return hashOf(all...)
		}
	}
	return ""
}

func groupParts(parts []*part, by func(*part) string) map[string][]*part {
	groups := map[string][]*part{}
	for _, p := range parts {
		groups[by(p)] = append(groups[by(p)], p)
	}
	return groups
}

// identify sets the IDs of p and its descendants. other is the corresponding part of the other
// text, or nil.
func (p *part) identify(id string, other *part) {
	if p.place != nil {
		p.place.ID = id
	}
	if len(p.members) == 0 {
		return
	}
	byKey := func(m *part) string { return m.key }
	var theirs map[string][]*part
	if other != nil {
		theirs = groupParts(other.members, byKey)
	}
	for key, own := range groupParts(p.members, byKey) {
		if len(own) > 1 || len(theirs[key]) > 1 || own[0].isItem {
			identifyItems(hashOf(id, key), own, theirs[key])
		} else {
			own[0].identify(hashOf(id, key), append(theirs[key], nil)[0])
		}
	}
}

func identifyItems(listID string, own, theirs []*part) {
	byContent := groupParts(theirs, (*part).content)
	ownByName, theirsByName := groupParts(own, (*part).name), groupParts(theirs, (*part).name)
	for _, item := range own {
		switch same, name := byContent[item.content()], item.name(); {
		case len(same) > 0:
			item.identify(hashOf(listID, item.content()), same[0])
		case name != "" && len(ownByName[name]) == 1 && len(theirsByName[name]) == 1:
			item.identify(hashOf(listID, "name", name), theirsByName[name][0])
		default:
			item.identify(hashOf(listID, item.content()), nil)
		}
	}
}

func (p *part) appendPlaces(all []Place) []Place {
	if p.place != nil {
		all = append(all, *p.place)
	}
	for _, m := range p.members {
		all = m.appendPlaces(all)
	}
	return all
}

func pairOutlines(a, b *part) (inA, inB []Place) {
	places := func(p, other *part) []Place {
		p.identify("", other)
		all := p.appendPlaces(nil)
		slices.SortFunc(all, func(x, y Place) int { return x.From - y.From })
		return all
	}
	return places(a, b), places(b, a)
}

var (
	documentNumber = regexp.MustCompile(`^#\d+\.?`)
	propertyIndex  = regexp.MustCompile(`\[\d+\]|\.\d+\.`)
)

// keyOutline returns nil if the text cannot be parsed into keys. Documents that apply to the same
// profiles form one part.
func keyOutline(format, text string) *part {
	documents, ok := parseTree(format, text).documents(readOptions{keepAliases: true})
	if !ok {
		return nil
	}
	type groupKey struct {
		parent   *part
		key      string
		document int // set for list items only, because the lists of two documents are distinct
	}
	root, groups := &part{}, map[groupKey]*part{}
	group := func(k groupKey, p part) *part {
		if groups[k] == nil {
			groups[k] = k.parent.add(&p)
		}
		return groups[k]
	}
	index := listIndex
	if format == "properties" {
		index = propertyIndex
	}
	for i, leaves := range documents {
		name := documentName(leaves)
		for _, l := range leaves {
			parent, at := group(groupKey{parent: root, key: name}, part{key: name}), 0
			for _, m := range index.FindAllStringIndex(l.path, maxDepth) {
				list := group(groupKey{parent: parent, key: l.path[at:m[0]]}, part{key: l.path[at:m[0]]})
				parent, at = group(groupKey{list, l.path[m[0]:m[1]], i}, part{isItem: true}), m[1]
			}
			n := l.node
			parent.add(&part{key: l.path[at:], text: n.value, place: &Place{
				From: n.from, To: n.to, Key: l.path, Value: n.value, Flow: n.parent != nil && n.parent.flow,
			}})
		}
	}
	return root
}

// documentName returns the profiles of a document, or its name if it is a Kubernetes object. It
// removes the document's number from the paths of the leaves.
func documentName(leaves []leaf) string {
	var name string
	for i := range leaves {
		l := &leaves[i]
		if strings.HasPrefix(l.path, "#") {
			l.path = documentNumber.ReplaceAllString(l.path, "")
		}
		if l.path == "metadata.name" {
			name = l.node.value
		}
	}
	profiles, _ := splitActivation(leaves)
	return strings.Join(append(profiles, name), ",")
}
