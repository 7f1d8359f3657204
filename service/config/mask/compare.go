package mask

import (
	"cmp"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// IsOneSecret reports whether the whole text of a config is one secret, as in store.db.password.
func (m *Masker) IsOneSecret(name, text string) bool { return m.findWholeConfig(name, text) != nil }

// CompareSecrets implements [config.SecretComparer]. A secret that only one version has is not a change, and
// neither is a secret in a comment.
func (m *Masker) CompareSecrets(kind, name, current, restored string, only [][2]int) config.SecretComparison {
	if m.IsOneSecret(name, current) || m.IsOneSecret(name, restored) {
		return compareWhole(name, current, restored)
	}
	c := comparison{Masker: m.ByKey(), name: name, format: keypaths.Format(kind, name), current: version{text: current}, restored: version{text: restored}}
	c.current.spans, c.restored.spans = c.findSecrets(name, current), c.findSecrets(name, restored)
	if len(c.current.spans)+len(c.restored.spans) == 0 {
		return config.SecretComparison{Kept: restored}
	}
	c.locate()
	c.pair()
	if only != nil {
		c.restrict(only)
	}
	out := config.SecretComparison{Kept: c.keep()}
	listed := map[*locatedSecret]bool{} // a secret can have several uncertain counterparts
	for _, p := range slices.Concat(c.pairs, c.unpaired) {
		if listed[p.current] {
			continue
		}
		listed[p.current] = true
		out.Changes = append(out.Changes, config.SecretChange{
			Key: p.current.key, Current: p.current.value, Restored: p.restored.value, AccountChanges: p.moved || p.current.account != p.restored.account,
		})
	}
	for _, s := range c.same {
		out.Same = append(out.Same, [2]int{s.from, s.to})
	}
	for _, s := range c.unmatched {
		shift := 0
		if out.Kept != "" {
			shift = c.shiftAt(s.from)
		}
		out.Unmatched = append(out.Unmatched, [2]int{s.from + shift, s.to + shift})
	}
	return out
}

// compareWhole compares two versions of a config that is one secret.
func compareWhole(name, current, restored string) config.SecretComparison {
	whole := [][2]int{{0, len(restored)}}
	switch change := (config.SecretChange{Key: name, Current: strings.TrimSpace(current), Restored: strings.TrimSpace(restored)}); change.Current {
	case "":
		return config.SecretComparison{Kept: restored, Unmatched: whole}
	case change.Restored:
		return config.SecretComparison{Kept: restored, Same: whole}
	default:
		return config.SecretComparison{Changes: []config.SecretChange{change}, Kept: current}
	}
}

// restrict drops the results for the restored secrets that touch none of the byte ranges.
func (c *comparison) restrict(ranges [][2]int) {
	isOutside := func(s *locatedSecret) bool {
		return !slices.ContainsFunc(ranges, func(r [2]int) bool { return s.from <= r[1] && r[0] <= s.to })
	}
	isPairOutside := func(p secretPair) bool { return isOutside(p.restored) }
	c.pairs, c.unpaired = slices.DeleteFunc(c.pairs, isPairOutside), slices.DeleteFunc(c.unpaired, isPairOutside)
	c.same, c.unmatched = slices.DeleteFunc(c.same, isOutside), slices.DeleteFunc(c.unmatched, isOutside)
}

// locatedSecret is a secret at a place of one version.
type locatedSecret struct {
	from, to int
	value    string // decoded if the secret is its place's whole value
	key      string // for messages
	place    keypaths.Place
	whole    bool   // the secret is the whole value of a key
	label    string // the text before a secret that is not whole, such as "password="
	account  string // the addresses and users beside the secret
}

// version is one side of a comparison.
type version struct {
	text    string
	spans   []span
	places  []keypaths.Place
	secrets []*locatedSecret
}

type secretPair struct {
	current, restored *locatedSecret
	moved             bool // the enclosing list item or document has another identity
}

// comparison matches the secrets of two versions of a config.
type comparison struct {
	*Masker

	name, format      string // format is empty if the places are lines
	current, restored version
	pairs             []secretPair // the secrets whose values differ
	unpaired          []secretPair // secrets that differ, but whose counterpart is uncertain

	same, unmatched []*locatedSecret // the restored secrets that have the current value, and those without a counterpart
	shifts          [][2]int         // for each replacement of keep: its end in the restored text, and how far that end has moved
}

// locate finds the places and the secrets of both versions.
func (c *comparison) locate() {
	var keyed bool
	c.current.places, c.restored.places, keyed = keypaths.Places(c.format, c.current.text, c.restored.text)
	if !keyed {
		c.format = ""
		c.current.places, c.restored.places = keypaths.LinePlaces(c.current.text, c.restored.text)
		c.current.locateInLines()
		c.restored.locateInLines()
		return
	}
	// A placeholder or an empty value counts as a secret if the other version has a secret there.
	wholeIDs := map[string]bool{}
	for _, v := range []*version{&c.current, &c.restored} {
		for _, p := range v.places {
			wholeIDs[p.ID] = wholeIDs[p.ID] || c.isWhole(v, p)
		}
	}
	c.locateInKeys(&c.current, wholeIDs)
	c.locateInKeys(&c.restored, wholeIDs)
}

// spansIn returns the spans that overlap a place.
func (v *version) spansIn(p keypaths.Place) []span {
	first := sort.Search(len(v.spans), func(i int) bool { return v.spans[i].to > p.From })
	end := sort.Search(len(v.spans), func(i int) bool { return v.spans[i].from >= p.To })
	return v.spans[first:max(first, end)]
}

// isWhole reports whether the whole value at p is secret.
func (c *comparison) isWhole(v *version, p keypaths.Place) bool {
	spans, raw := v.spansIn(p), v.text[p.From:p.To]
	if len(spans) != 1 {
		return false
	}
	switch s := spans[0]; {
	case s.from >= p.From:
		return strings.Trim(v.text[p.From:s.from]+v.text[min(s.to, p.To):p.To], "\"'|>+- \t\r\n") == ""
	case p.Flow && placeAt(v.places, s.from).ID != "": // a mask in a YAML flow mapping also hides the keys that follow
		return len(c.findSecrets("", lastName(p.Key)+": "+raw)) > 0
	}
	return !c.isOption(p.Key, p.Value) // the value is part of a secret object
}

func (c *comparison) locateInKeys(v *version, wholeIDs map[string]bool) {
	accounts := v.accountsByParent()
	for _, p := range v.places {
		spans, key := v.spansIn(p), p.Key
		if len(spans) > 0 && spans[0].from < p.From && placeAt(v.places, spans[0].from).ID == "" { // the keys of a secret object can be secret
			key = cmp.Or(spans[0].path, c.name)
		}
		parent := enclosingKey(p.Key)
		beside := cmp.Or(accounts[parent], accounts[enclosingKey(parent)])
		if wholeIDs[p.ID] {
			v.secrets = append(v.secrets, &locatedSecret{from: p.From, to: p.To, value: p.Value, key: key, place: p, whole: true, account: beside})
			continue
		}
		for _, s := range spans {
			if s.from >= p.From {
				s.to = min(s.to, p.To)
				v.addPart(s, key, p, beside)
			}
		}
	}
}

func (v *version) locateInLines() {
	for _, s := range v.spans {
		i := sort.Search(len(v.places), func(i int) bool { return v.places[i].To > s.from })
		if i == len(v.places) || isCommentLine(v.text[v.places[i].From:]) {
			continue
		}
		var beside []string
		for _, p := range v.places[max(0, i-maxAccountEntries):min(len(v.places), i+maxAccountEntries+1)] {
			if keypaths.NamesAccount(p.Key) && !isCommentLine(v.text[p.From:]) {
				beside = append(beside, v.accountAt(p))
			}
		}
		v.addPart(s, cmp.Or(s.path, "line "+strconv.Itoa(1+strings.Count(v.text[:s.from], "\n"))), v.places[i], strings.Join(beside, "\n"))
	}
}

func isCommentLine(text string) bool {
	text = strings.TrimLeft(text, " \t")
	return slices.ContainsFunc([]string{"#", ";", "//", "<!--"}, func(mark string) bool { return strings.HasPrefix(text, mark) })
}

var (
	// secretLabel matches the parameter name at the end of the text before a secret.
	secretLabel = regexp.MustCompile(`([\pL\pN_-]+)[ \t]*=[ \t"']*$`)
	// urlOption matches a parameter of a URL or a connection string.
	urlOption = regexp.MustCompile(`[?&;]([\w.-]+)=[^&;]*`)
)

// addPart adds a secret that is a part of a value or a line.
func (v *version) addPart(s span, key string, p keypaths.Place, beside string) {
	const maxLabel = 64
	x := &locatedSecret{from: s.from, to: s.to, value: v.text[s.from:s.to], key: key, place: p, account: beside + v.accountAt(p)}
	if m := secretLabel.FindStringSubmatch(v.text[max(min(p.From, s.from), s.from-maxLabel):s.from]); m != nil {
		x.label = compact(m[1])
	}
	v.secrets = append(v.secrets, x)
}

// accountAt returns the text of a place without its secrets, quotes and connection options.
func (v *version) accountAt(p keypaths.Place) string {
	var b strings.Builder
	at, end := p.From, min(p.To, p.From+maxCredentialsLength)
	for _, s := range v.spansIn(keypaths.Place{From: at, To: end}) {
		b.WriteString(v.text[at:max(at, s.from)])
		at = min(s.to, end)
	}
	return urlOption.ReplaceAllStringFunc(strings.Trim(b.String()+v.text[at:end], "\"' \t\r\n"), func(option string) string {
		if name, _, _ := strings.Cut(option[1:], "="); keypaths.NamesAccount(name) {
			return option[1:]
		}
		return ""
	})
}

// cutNumber splits a key such as db.password.0 before the dot of its index. number is empty if there is no index.
func cutNumber(key string) (name, number string) {
	rest := strings.TrimRight(key, "0123456789")
	if name, ok := strings.CutSuffix(rest, "."); ok && rest != key {
		return name, key[len(name):]
	}
	return key, ""
}

func enclosingKey(key string) string {
	key, number := cutNumber(key)
	return key[:max(strings.LastIndexByte(key, '.'), 0)] + number
}

// accountsByParent returns the addresses and users of each object, in a form that ignores their order.
func (v *version) accountsByParent() map[string]string {
	lists := map[string][]string{}
	for _, p := range v.places {
		if name, _ := cutNumber(p.Key); keypaths.NamesAccount(name) {
			lists[enclosingKey(p.Key)] = append(lists[enclosingKey(p.Key)], v.accountAt(p))
		}
	}
	all := map[string]string{}
	for parent, list := range lists {
		slices.Sort(list)
		all[parent] = strings.Join(list, "\n")
	}
	return all
}

var keyIndex = regexp.MustCompile(`\[\d+\]`)

// pair matches the secrets by the identity of their places and, failing that, by their keys.
func (c *comparison) pair() {
	current, restored := c.pairBy(c.current.secrets, c.restored.secrets, false, func(s *locatedSecret) string { return s.place.ID + s.label })
	byKey := func(s *locatedSecret) string {
		if strings.HasPrefix(s.key, "line ") {
			return s.label
		}
		return compact(keyIndex.ReplaceAllString(s.key, "")) + " " + s.label
	}
	current, restored = c.pairBy(current, restored, c.format != "", byKey)
	theirs, own := groupSecrets(restored, byKey), groupSecrets(current, byKey)
	for _, s := range restored {
		group := own[byKey(s)]
		if len(group) == 0 {
			c.unmatched = append(c.unmatched, s)
			continue
		}
		if s != theirs[byKey(s)][0] { // the group's first secret has already named each current secret
			group = group[:1]
		}
		for _, x := range group {
			c.unpaired = append(c.unpaired, secretPair{x, s, true})
		}
	}
	slices.SortFunc(c.pairs, func(a, b secretPair) int { return a.restored.from - b.restored.from })
}

func groupSecrets(all []*locatedSecret, by func(*locatedSecret) string) map[string][]*locatedSecret {
	groups := map[string][]*locatedSecret{}
	for _, s := range all {
		groups[by(s)] = append(groups[by(s)], s)
	}
	return groups
}

// pairBy matches the secrets of each group: first those with equal values, and then the others in order if both
// versions have equally many. It returns the secrets that remain.
func (c *comparison) pairBy(current, restored []*locatedSecret, moved bool, by func(*locatedSecret) string) (_, _ []*locatedSecret) {
	done := map[*locatedSecret]bool{}
	isDone := func(s *locatedSecret) bool { return done[s] }
	match := func(by func(*locatedSecret) string, sameValue bool) {
		others := groupSecrets(restored, by)
		for group, own := range groupSecrets(current, by) {
			theirs := others[group]
			for i := 0; i < min(len(own), len(theirs)) && (sameValue || len(own) == len(theirs)); i++ {
				done[own[i]], done[theirs[i]] = true, true
				if sameValue {
					c.same = append(c.same, theirs[i])
				} else {
					c.pairs = append(c.pairs, secretPair{own[i], theirs[i], moved && (own[i].account == "" || own[i].account != theirs[i].account)})
				}
			}
		}
		current, restored = slices.DeleteFunc(slices.Clone(current), isDone), slices.DeleteFunc(slices.Clone(restored), isDone)
	}
	match(func(s *locatedSecret) string { return by(s) + "\x00" + s.value }, true)
	match(by, false)
	return current, restored
}
