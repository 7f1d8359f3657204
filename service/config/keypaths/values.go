package keypaths

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"
)

const (
	maxProfiles = 64
	maxVisits   = 10 * MaxKeys // nodes visited in one text, which aliases can multiply
	hiddenName  = "…"          // replaces a key or profile name that is part of a secret
)

// leaf is a scalar, or an empty object or list, under the path at which an application reads it.
// With aliases, one node can be several leaves.
type leaf struct {
	node   *Node
	path   string
	label  string // the path, without any names that are part of a secret
	secret bool
	exempt bool // the value is not secret, although it is inside a secret object
}

// setting is the unit that a later document overrides: one leaf, or all leaves of a list.
type setting struct {
	leaves   map[string]leaf // by path
	document int
}

// settingKey identifies a setting. The profile is "" for a setting that applies to all profiles.
type settingKey struct{ profile, path string }

// settings holds what an application reads from a text. It omits everything that is overridden.
type settings map[settingKey]setting

// readOptions selects how a tree is turned into leaves.
type readOptions struct {
	keepAliases bool     // an alias is a value, and a merge key is an ordinary key
	relaxed     bool     // the spellings of a key that Spring accepts are one key
	secrets     [][2]int // sorted, disjoint byte ranges

	shows func(path, key, value string) (showName, showValue bool) // see [Secrets]
}

// walker collects the leaves of a tree.
type walker struct {
	readOptions

	leaves []leaf
	visits int
}

func (w *walker) overlapsSecret(from, to int) bool {
	i := sort.Search(len(w.secrets), func(i int) bool { return w.secrets[i][1] > from })
	return i < len(w.secrets) && w.secrets[i][0] < to
}

// visit counts a step, and reports whether it is within the limits.
func (w *walker) visit(n *Node, depth int) bool {
	w.visits++
	return n != nil && depth <= maxDepth && w.visits <= maxVisits && len(w.leaves) < MaxKeys
}

// walk adds the leaves under at.node. It returns false if a limit is exceeded.
func (w *walker) walk(at leaf, depth int) bool {
	n := at.node
	if !w.visit(n, depth) || len(at.path) > maxPathBytes {
		return false
	}
	if len(n.members) == 0 {
		at.secret = !at.exempt && (at.secret || w.overlapsSecret(n.from, n.to))
		if n.style == styleAlias && !w.keepAliases {
			at.node = n.anchor
			return w.walk(at, depth+1)
		}
		w.leaves = append(w.leaves, at)
		return true
	}
	members, ok := n.members, true
	if n.style == styleObject {
		members, ok = w.entries(n, depth)
	}
	for i, m := range members {
		ok = ok && w.walk(w.child(at, m, i), depth+1)
	}
	return ok
}

func (w *walker) child(parent leaf, n *Node, index int) leaf {
	isAsWritten := n.parent == parent.node && parent.path == parent.node.path && parent.label == parent.path
	if isAsWritten && !w.overlapsSecret(n.start, n.start+len(n.name)) { // the tree already has the path
		return leaf{node: n, path: n.path, label: n.path, secret: parent.secret}
	}
	if n.parent != nil && n.parent.style == styleList {
		suffix := "[" + strconv.Itoa(index) + "]"
		return leaf{node: n, path: parent.path + suffix, label: parent.label + suffix, secret: parent.secret}
	}
	l := leaf{node: n, path: joinPath(parent.path, n.key), label: joinPath(parent.label, n.key), secret: parent.secret}
	if !w.overlapsSecret(n.start, n.start+len(n.name)) {
		return l
	}
	var showName, showValue bool
	if w.shows != nil && n.style != styleProperty { // properties have no objects, so this key is a line of a secret
		showName, showValue = w.shows(l.path, n.key, n.value)
	}
	if !showName {
		l.label = joinPath(parent.label, hiddenName)
	}
	l.secret = true
	l.exempt = showValue && n.IsScalar() && !n.pinned // a secret may be an alias of a pinned value
	return l
}

// entries returns the members of an object that take effect. The last of duplicate keys wins, and
// the object's own keys win over merged keys. For the value of a merge key, n may also be an alias,
// or a list in which the first object wins.
func (w *walker) entries(n *Node, depth int) ([]*Node, bool) {
	if !w.visit(n, depth) {
		return nil, false
	} else if n.style == styleAlias {
		return w.entries(n.anchor, depth+1)
	}
	if n.style == styleObject && hasFewDistinctKeys(n.members) {
		w.visits += len(n.members)
		return n.members, true
	}
	var merged, own []*Node
	for _, m := range slices.Backward(n.members) {
		if n.style == styleObject && (m.name != "<<" || w.keepAliases) {
			own = append(own, m)
			continue
		}
		more, ok := w.entries(m, depth+1)
		if !ok {
			return nil, false
		}
		merged = append(merged, more...)
	}
	slices.Reverse(own)
	all, last := slices.Concat(merged, own), map[string]*Node{}
	for _, m := range all {
		last[m.key] = m
	}
	w.visits += len(all)
	return slices.DeleteFunc(all, func(m *Node) bool { return last[m.key] != m }), true
}

// hasFewDistinctKeys reports whether an object is small, and has neither a duplicate key nor a merge key.
func hasFewDistinctKeys(members []*Node) bool {
	const few = 16
	for i, m := range members {
		if len(members) > few || m.name == "<<" || slices.ContainsFunc(members[:i], func(other *Node) bool { return other.key == m.key }) {
			return false
		}
	}
	return true
}

// documents returns the leaves of each document, in source order. The result can include empty documents. It
// returns false if t is nil, is XML or exceeds a limit.
func (t *tree) documents(o readOptions) (all [][]leaf, ok bool) {
	if t == nil || t.format == "xml" {
		return nil, false
	}
	w := walker{readOptions: o, leaves: make([]leaf, 0, min(len(t.nodes), MaxKeys))}
	first := 0 // the index in w.leaves of the current document's first leaf
	end := 0   // the offset at which the previous top-level node ends
	for _, n := range t.nodes {
		if n.parent != nil {
			continue
		}
		at := leaf{node: n}
		switch {
		case n.style == styleProperty:
			at = w.child(at, n, 0)
		case o.keepAliases || (n.member("apiVersion") != nil && n.member("kind") != nil): // Kubernetes-style documents do not override each other
			at.path, at.label = n.path, n.path
		}
		// In YAML and JSON, each top-level node is a document. In properties, only a separator starts one.
		if n.style != styleProperty || propertyDocumentSeparator.MatchString(t.text[end:n.start]) {
			all = append(all, w.leaves[first:])
			first = len(w.leaves)
		}
		end = n.to
		if !w.walk(at, 0) {
			return nil, false
		}
	}
	return append(all, w.leaves[first:]), true
}

// activationKey matches the relaxed paths of the keys that limit a document to some profiles.
var activationKey = regexp.MustCompile(`^spring\.(?:profiles|config\.activate\.on(?:profile|(cloudplatform)))(?:\[\d+\])?$`)

// isActivation reports whether the path of l matches activationKey.
func (l leaf) isActivation() bool {
	path := strings.TrimLeft(l.path, "-_")
	return path != "" && path[0]|0x20 == 's' && activationKey.MatchString(relaxedPath(path))
}

// isEmptyDocument reports whether l stands for a document without values.
func (l leaf) isEmptyDocument() bool { return l.path == "" && !l.node.IsScalar() }

// splitActivation returns the profiles in which a document is active, and its other leaves. An
// expression such as !prod counts as a profile of its own. A document that names no profile has the profile
// "". If the document is limited to a cloud platform, each profile has the suffix "@" plus that platform.
func splitActivation(document []leaf) (profiles []string, rest []leaf) {
	names, platform := map[string]string{}, ""
	for _, l := range document {
		if !l.isActivation() {
			rest = append(rest, l)
			continue
		}
		value := l.node.value
		if l.secret {
			value = hiddenName
		}
		switch m := activationKey.FindStringSubmatch(relaxedPath(l.path)); {
		case value == "":
			rest = append(rest, l)
		case m[1] != "": // the key is on-cloud-platform
			platform = "@" + value
		default:
			names[l.path] = value
		}
	}
	for name := range strings.SplitSeq(strings.Join(slices.Collect(maps.Values(names)), ","), ",") {
		name = strings.TrimSpace(name)
		if name != "" || len(names) == 0 {
			profiles = append(profiles, name+platform)
		}
	}
	slices.Sort(profiles)
	return slices.Compact(profiles), rest
}

// settingPath returns the path of the outermost list that contains path, or else path itself.
func settingPath(path string) string {
	if at := listIndex.FindStringIndex(path); at != nil {
		return path[:at[0]]
	}
	return path
}

// groupLeaves returns the settings of one document by path.
func groupLeaves(leaves []leaf, document int, relaxed bool) map[string]setting {
	all := map[string]setting{}
	for _, l := range leaves {
		if l.isEmptyDocument() {
			continue
		} else if relaxed {
			l.path = relaxedPath(l.path)
		}
		path := settingPath(l.path)
		if all[path].leaves == nil {
			all[path] = setting{map[string]leaf{}, document}
		}
		all[path].leaves[l.path] = l
	}
	return all
}

// settings applies the documents in order, as Spring does. It returns nil if t is nil or exceeds a
// limit.
func (t *tree) settings(o readOptions) settings {
	documents, ok := t.documents(o)
	if !ok {
		return nil
	}
	return t.overlay(documents, o.relaxed)
}

// overlay is settings for the result of t.documents.
func (t *tree) overlay(documents [][]leaf, relaxed bool) settings {
	all, size := settings{}, 0
	for i, leaves := range documents {
		profiles := []string{""}
		if t.format != "json" {
			profiles, leaves = splitActivation(leaves)
		}
		size += len(profiles) * len(leaves)
		if size > maxVisits {
			return nil
		}
		for path, s := range groupLeaves(leaves, i, relaxed && t.format != "json") {
			for _, profile := range profiles {
				all[settingKey{profile, path}] = s
			}
		}
	}
	// Drop each profile's setting that a later document overrides for all profiles.
	maps.DeleteFunc(all, func(k settingKey, s setting) bool { return s.document < all[settingKey{"", k.path}].document })
	profiles := map[string]bool{}
	for k := range all {
		profiles[k.profile] = true
	}
	if len(profiles) > maxProfiles {
		return nil
	}
	return all
}

// effective returns the profile's own setting, or else the setting of all profiles.
func (s settings) effective(k settingKey) setting {
	if own, ok := s[k]; ok {
		return own
	}
	return s[settingKey{"", k.path}]
}

// keysOf returns the keys that any of the texts has, sorted by profile and path.
func keysOf(texts ...settings) (keys []settingKey) {
	for _, s := range texts {
		keys = slices.AppendSeq(keys, maps.Keys(s))
	}
	slices.SortFunc(keys, func(a, b settingKey) int {
		return cmp.Or(cmp.Compare(a.profile, b.profile), cmp.Compare(a.path, b.path))
	})
	return slices.Compact(keys)
}

// typedValue is equal for two leaves if clients read the same value from them.
type typedValue struct{ tag, text string }

// value returns the zero typedValue for a leaf that does not exist.
func (l leaf) value() typedValue {
	switch n := l.node; {
	case n == nil:
		return typedValue{}
	case n.style >= styleObject || n.tag == "!!null":
		return typedValue{tag: n.canonical()}
	case n.style == stylePlain && n.tag == strTag && isYAML11NonString(n.value):
		return typedValue{"yaml 1.1", n.value} // Spring reads on and "on" differently
	default:
		return typedValue{n.tag, n.value}
	}
}

// isYAML11NonString reports whether YAML 1.1 reads an unquoted value as something other than a string.
func isYAML11NonString(value string) bool {
	isWord := len(value) > len("false") && unicode.IsLetter(rune(value[0]))
	return !isWord && len(value) <= maxPathBytes && yaml11NonString.MatchString(value)
}

func (s setting) equal(other setting) bool {
	return maps.EqualFunc(s.leaves, other.leaves, func(a, b leaf) bool { return a.value() == b.value() })
}
