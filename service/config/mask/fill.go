package mask

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// FillError describes a mask that does not stand for exactly one value of the current content.
type FillError struct {
	Line  int
	cause string
}

// Error returns the cause and the remedy, without the line.
func (e *FillError) Error() string { return e.cause }

const (
	setItFirst     = `; set the secret with "pharos config set-secret" first, and then use the mask`
	causeMissing   = "matches no secret of the config on the server" + setItFirst
	causeAmbiguous = "matches several secrets of the config on the server; give each item a distinct name there, or replace the mask with its value"
	causeSwitched  = "could stand for the active secret or for the commented one, because lines were commented in and out; make this change with the secrets shown"
	causeSyntax    = "has other quotes or another indentation than the secret on the server; write this value as a masked export does"
	causeDrops     = "also hides the keys that follow it in this {…} on the server, and they would be lost; add new keys before it, and leave the rest of the line unchanged"
	causeExposed   = "would move a secret to a place where it is not masked" + setItFirst
)

// slot is a Token in a masked text.
type slot struct {
	at       int // the offset of the token
	from, to int // the token with the quotes that directly enclose it
	place    keypaths.Place
	around   string // the rest of the secret that contains the token, if any
	secret   span   // for the current content: what the token hides
}

// maskedText is a text with its slots, in order.
type maskedText struct {
	text    string
	slots   []slot
	byID    map[string][]*slot
	secrets []span
}

// filler replaces the masks of a file.
type filler struct {
	*Masker

	name, format, current string
	file, shown           maskedText // shown is the current content with its secrets masked
	secrets               []span     // of the current content

	fileScalars, currentScalars []keypaths.Place            // set by findScalar
	currentByID                 map[string][]keypaths.Place // set by findScalar
}

// replacement replaces a range of the file with a range of the current content.
type replacement struct {
	from, to int
	source   [2]int
}

// Fill returns file with each Token replaced by the value that current has at that place. kind and name
// are the config's type and data ID. The error is a *FillError.
func (m *Masker) Fill(kind, name, file, current string) (string, error) {
	if !Holds(file) {
		return file, nil
	}
	if m.findWholeConfig(name, current) != nil && strings.TrimSpace(file) == Token { // an editor may have added a newline
		return current, nil
	}
	var err error
	for _, f := range m.fillers(kind, name, file, current) {
		content, fillErr := f.fill()
		if fillErr == nil {
			return content, nil
		}
		err = cmp.Or(err, fillErr)
	}
	// In a file with a syntax error, the places of the masks are unknown.
	if faults := keypaths.Check(kind, name, file); len(faults) > 0 && len(keypaths.Check(kind, name, m.Hide(name, current).Shown)) == 0 {
		return "", &FillError{max(faults[0].Line, 1), faults[0].Cause}
	}
	return "", err
}

// fillers returns a filler for each way in which the file can have been masked. The first has about as many
// masks as the file.
func (m *Masker) fillers(kind, name, file, current string) (all []*filler) {
	for _, keysOnly := range []bool{false, true} {
		for _, splitsObjects := range []bool{true, false} { // the console masks whole blocks
			f := &filler{Masker: new(*m), name: name, format: cmp.Or(keypaths.Format(kind, name), "json"), current: current}
			f.keysOnly, f.splitsObjects = keysOnly, splitsObjects
			f.secrets = mergeSpans(current, append(f.findSecrets(name, current), tokenSpans(current)...))
			f.file.text, f.shown.text = file, replaceSpans(current, f.secrets).Shown
			if f.shown.text == file {
				return []*filler{f}
			}
			if !slices.ContainsFunc(all, func(other *filler) bool { return other.shown.text == f.shown.text }) {
				all = append(all, f)
			}
		}
	}
	masks := strings.Count(file, Token)
	distance := func(f *filler) int { return max(len(f.secrets)-masks, masks-len(f.secrets)) }
	slices.SortStableFunc(all, func(a, b *filler) int { return distance(a) - distance(b) })
	return all
}

func (f *filler) fill() (string, error) {
	if f.file.text == f.shown.text {
		return f.current, nil
	}
	f.file, f.shown = f.findSlots(f.file.text), f.findSlots(f.shown.text)
	for i, s := range f.secrets {
		f.shown.slots[i].secret = s
	}
	f.assignPlaces()
	if at := findSwitchedMask(f.file.text, f.shown.text); at >= 0 {
		return "", f.errorAt(&f.file.slots[slices.IndexFunc(f.file.slots, func(s slot) bool { return s.at >= at })], causeSwitched)
	}
	return f.replaceAll()
}

func tokenSpans(text string) (all []span) {
	for at := 0; Holds(text[at:]); {
		at += strings.Index(text[at:], Token) + len(Token)
		all = append(all, span{from: at - len(Token), to: at})
	}
	return all
}

// spanAt returns the span that contains an offset, or the zero span.
func spanAt(spans []span, at int) span {
	if i := sort.Search(len(spans), func(i int) bool { return spans[i].to > at }); i < len(spans) && spans[i].from <= at {
		return spans[i]
	}
	return span{}
}

// placeAt returns the place that contains an offset, or the zero Place.
func placeAt(places []keypaths.Place, at int) keypaths.Place {
	if i := sort.Search(len(places), func(i int) bool { return places[i].To > at }); i < len(places) && places[i].From <= at {
		return places[i]
	}
	return keypaths.Place{}
}

func (f *filler) findSlots(text string) maskedText {
	t := maskedText{text: text, byID: map[string][]*slot{}, secrets: f.findSecrets(f.name, text)}
	for _, token := range tokenSpans(text) {
		s := slot{at: token.from, from: token.from, to: token.to}
		if s.from > 0 && s.to < len(text) && text[s.from-1] == text[s.to] && strings.ContainsAny(text[s.to:s.to+1], `"'`) {
			s.from, s.to = s.from-1, s.to+1
		}
		if secret := spanAt(t.secrets, s.at); secret.to > 0 && (secret.from < s.from || secret.to > s.to) {
			s.around = text[secret.from:secret.to]
		}
		t.slots = append(t.slots, s)
	}
	return t
}

// assignPlaces identifies each slot by its key or, in comments and in other formats, by its line.
func (f *filler) assignPlaces() {
	fileKeys, shownKeys, _ := keypaths.Places(f.format, f.file.text, f.shown.text) // without keys, the lines decide
	var fileLines, shownLines []keypaths.Place
	lacksKey := func(t *maskedText, keys []keypaths.Place) bool {
		return slices.ContainsFunc(t.slots, func(s slot) bool { return placeAt(keys, s.at).ID == "" })
	}
	if lacksKey(&f.file, fileKeys) || lacksKey(&f.shown, shownKeys) {
		fileLines, shownLines = keypaths.LinePlaces(f.file.text, f.shown.text)
	}
	assign := func(t *maskedText, keys, lines []keypaths.Place) {
		for i := range t.slots {
			s := &t.slots[i]
			s.place = cmp.Or(placeAt(keys, s.at), placeAt(lines, s.at))
			t.byID[s.place.ID] = append(t.byID[s.place.ID], s)
		}
	}
	assign(&f.file, fileKeys, fileLines)
	assign(&f.shown, shownKeys, shownLines)
}

func (f *filler) replaceAll() (string, error) {
	type moved struct {
		slot     *slot
		from, to int // a secret's range in the result
	}
	var b strings.Builder
	var secrets []moved
	all := new(*f.Masker) // a secret must stay hidden under all rules
	all.keysOnly = false
	guarded := all.findSecrets(f.name, f.current)
	at := 0
	for i := range f.file.slots {
		s := &f.file.slots[i]
		if s.at < at { // the previous replacement covered the whole value
			continue
		}
		r, cause := f.resolve(s)
		if cause != "" {
			return "", f.errorAt(s, cause)
		}
		b.WriteString(f.file.text[at:max(at, r.from)])
		first := sort.Search(len(guarded), func(i int) bool { return guarded[i].to > r.source[0] })
		for j := first; j < len(guarded) && guarded[j].from < r.source[1]; j++ {
			shift := b.Len() - r.source[0]
			secrets = append(secrets, moved{s, max(guarded[j].from, r.source[0]) + shift, min(guarded[j].to, r.source[1]) + shift})
		}
		b.WriteString(f.current[r.source[0]:r.source[1]])
		at = r.to
	}
	result := b.String() + f.file.text[at:]
	hidden := all.findSecrets(f.name, result)
	for _, x := range secrets {
		if x.from < x.to && spanAt(hidden, x.from).to < x.to && !Holds(result[x.from:x.to]) {
			return "", f.errorAt(x.slot, causeExposed)
		}
	}
	return result, nil
}

func (f *filler) errorAt(s *slot, cause string) error {
	key := s.place.Key
	if secret := spanAt(f.file.secrets, s.at); (key == "" || Holds(key)) && secret.path != "" {
		key = secret.path
	}
	return &FillError{1 + strings.Count(f.file.text[:s.at], "\n"), fmt.Sprintf("the mask at %.200q %s", key, cause)}
}

// resolve returns the replacement for a slot of the file, or why there is none.
func (f *filler) resolve(s *slot) (_ replacement, cause string) {
	source, cause := f.match(s)
	switch {
	case source == nil && cause == causeAmbiguous:
		return replacement{}, cause
	case source == nil || source.around != s.around:
		return f.findScalar(s, source)
	case f.fits(s, source):
		return replacement{s.from, s.to, [2]int{f.currentOffset(source.from), f.currentOffset(source.to)}}, ""
	case s.place.Value != "" && s.place.Value == source.place.Value && s.place.Flow == source.place.Flow && !f.isMultiline(source):
		// Only the quotes differ, as when a new password in a URL needs them.
		return replacement{s.place.From, s.place.To, [2]int{f.currentOffset(source.place.From), f.currentOffset(source.place.To)}}, ""
	}
	return replacement{}, causeSyntax
}

// match returns the slot of the current content that corresponds to s. Slots that nothing tells apart
// correspond in order if the text between them is unchanged, or if they all hide the same value.
func (f *filler) match(s *slot) (_ *slot, cause string) {
	own, theirs := f.file.byID[s.place.ID], f.shown.byID[s.place.ID]
	between := func(t *maskedText, all []*slot) string { return t.text[all[0].to:max(all[0].to, all[len(all)-1].from)] }
	value := func(x *slot) string { return f.current[x.secret.from:x.secret.to] }
	if len(own) > len(theirs) {
		return nil, causeMissing
	}
	unchanged := len(own) == len(theirs) && between(&f.file, own) == between(&f.shown, theirs)
	if !unchanged && slices.ContainsFunc(theirs, func(x *slot) bool { return value(x) != value(theirs[0]) }) {
		return nil, causeAmbiguous
	}
	i, _ := slices.BinarySearchFunc(own, s.at, func(x *slot, at int) int { return x.at - at })
	return theirs[i], ""
}

// currentOffset converts an offset in the masked content, which is not inside a secret's replacement, to
// an offset in the current content.
func (f *filler) currentOffset(at int) int {
	slots := f.shown.slots
	i := sort.Search(len(slots), func(i int) bool { return slots[i].at >= at }) - 1
	if i < 0 {
		return at
	}
	last := slots[i]
	return last.secret.to + max(0, at-(last.at+len(Token)+len(last.secret.quote)))
}

func (f *filler) isMultiline(source *slot) bool {
	return strings.Contains(f.current[source.secret.from:source.secret.to], "\n")
}

// fits reports whether the bytes of a secret mean the same at s as at their source.
func (f *filler) fits(s, source *slot) bool {
	own, theirs := linePrefix(f.file.text, s.from), linePrefix(f.shown.text, source.from)
	indent := func(prefix string) int { return len(prefix) - len(strings.TrimLeft(prefix, " \t-")) }
	return s.place.Flow == source.place.Flow && openQuote(own) == openQuote(theirs) && (!f.isMultiline(source) || indent(own) == indent(theirs))
}

// linePrefix returns the text of a line before an offset, as far as a quote can still be open.
func linePrefix(text string, at int) string {
	prefix := text[max(0, at-maxCredentialsLength):at]
	if i := strings.LastIndexByte(prefix, '\n'); i >= 0 || len(prefix) == at {
		return prefix[i+1:]
	}
	return "" // a minified text, whose keys tell the values apart
}

func openQuote(prefix string) string {
	var nesting nestingTracker
	nesting.read(prefix)
	return nesting.quote
}

// findScalar resolves a mask that is a key's whole value, but that a masked export would not write
// there. Examples are a mask that is followed by a comment, and one key of a secret object. source is the
// mask that an export has at that key, or nil.
func (f *filler) findScalar(s, source *slot) (_ replacement, cause string) {
	if f.currentByID == nil {
		f.fileScalars, f.currentScalars, _ = keypaths.Places(f.format, f.file.text, f.current) // without keys, nothing matches
		f.currentByID = map[string][]keypaths.Place{}
		for _, p := range f.currentScalars {
			f.currentByID[p.ID] = append(f.currentByID[p.ID], p)
		}
	}
	own := placeAt(f.fileScalars, s.at)
	switch theirs := f.currentByID[own.ID]; {
	case own.Value != Token || len(theirs) == 0 || theirs[0].From == theirs[0].To:
		return replacement{}, causeMissing
	case len(theirs) > 1:
		return replacement{}, causeAmbiguous
	case own.Flow != theirs[0].Flow || strings.Contains(f.current[theirs[0].From:theirs[0].To], "\n"):
		return replacement{}, causeSyntax
	case source != nil && f.dropsHiddenKey(source.secret, theirs[0]):
		return replacement{}, causeDrops
	default:
		return replacement{own.From, own.To, [2]int{theirs[0].From, theirs[0].To}}, ""
	}
}

// dropsHiddenKey reports whether the file lacks a key that a secret hides after the scalar first. In a
// YAML flow mapping, a secret extends to the end of the line.
func (f *filler) dropsHiddenKey(secret span, first keypaths.Place) bool {
	i := sort.Search(len(f.currentScalars), func(i int) bool { return f.currentScalars[i].From >= first.To })
	for ; i < len(f.currentScalars) && f.currentScalars[i].From < secret.to; i++ {
		if !slices.ContainsFunc(f.fileScalars, func(p keypaths.Place) bool { return p.ID == f.currentScalars[i].ID }) {
			return true
		}
	}
	return false
}
