// Package mask replaces the secrets in a config with a token. It finds them in three ways; see [Basis]. If
// the format of a config is uncertain, the package reads it in every possible format, and prefers hiding too
// much to showing part of a secret.
//
// A name argument is the config's data ID, which may follow its group and a slash.
package mask

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// Token is the placeholder for a masked secret.
const Token = service.Masked

// NewToken masks a secret that a write adds or changes, so that its line appears in a diff.
const NewToken = Token + "(new)"

// Holds reports whether text contains the mask Token, which suggests that it was copied from masked
// content.
func Holds(text string) bool { return strings.Contains(text, Token) }

// Reject returns an error if content contains the Token. Storing it would overwrite a secret.
func Reject(content string) error {
	if Holds(content) {
		return service.Errorf(service.BadParam, "the content contains the placeholder %s instead of secret values; "+
			"replace each placeholder with the real value, or publish the file with `pharos config set` or `pharos config apply`", Token).Keyed("masked")
	}
	return nil
}

// Limits on the keywords: their number, and the letters and digits in each.
const (
	MaxKeys   = 64 // the maximum number of keywords
	MinLetter = 3  // the minimum number of letters and digits in a keyword, unless it is Chinese
	MaxLetter = 64 // the maximum number of letters and digits in a keyword
)

// DefaultKeys returns the default keywords. A value is secret if its key name contains one.
func DefaultKeys() []string { return slices.Clone(rules.Keywords) }

// WithDefaultKeys returns the default keywords, followed by the other words of keys.
func WithDefaultKeys(keys []string) []string {
	return append(DefaultKeys(), slices.DeleteFunc(slices.Clone(keys), isDefaultKey)...)
}

func isDefaultKey(word string) bool {
	return slices.ContainsFunc(rules.Keywords, func(known string) bool { return strings.EqualFold(known, word) })
}

// minLetters returns the minimum length of a keyword. Most Chinese words have two characters.
func minLetters(keyword string) int {
	if strings.ContainsFunc(keyword, func(r rune) bool { return unicode.Is(unicode.Han, r) }) {
		return 2
	}
	return MinLetter
}

// ErrKeys is returned for a keyword list that is empty, too long or has an invalid keyword.
var ErrKeys = errors.New("expected 1 to 64 keywords, each consisting of 3 to 64 letters and digits, or of 2 Chinese characters")

// Masker hides the values of keys whose names contain one of its keywords. Matching ignores case,
// and "-", "_", "." and spaces between letters. Regardless of the keywords, it also hides private
// keys, secrets in connection strings and bot URLs, and well-known names that end in "pass", "key" or "sk".
type Masker struct {
	keyword     *wordSet       // any keyword
	key         *regexp.Regexp // a secret name and its separator
	directive   *regexp.Regexp // a secret name that starts a line, followed by white space
	nameEntry   *regexp.Regexp // an entry whose value is a secret name, as in "name: DB_PASSWORD"
	explicitKey *regexp.Regexp // a secret name as an explicit YAML key ("? password")
	section     *regexp.Regexp // a section header with a secret name
	startTag    *regexp.Regexp // any start tag
	namingTag   *regexp.Regexp // a tag with a secret name as an attribute value

	addedKeyword *regexp.Regexp // any keyword that is not a default; nil if there is none

	recent *textutil.Memo[[]span] // the secrets of recent texts; shared with the copies of the Masker

	onRequest, splitsObjects bool
	// keysOnly masks everything that is found FromKey, and nothing else. Trees that version 0.9.0 exported
	// have these masks.
	keysOnly bool
}

// OnRequest returns a copy of m whose viewers mask secrets only if they are [Viewer.Forced].
func (m *Masker) OnRequest() *Masker {
	optional := *m
	optional.onRequest = true
	return &optional
}

// Restricts reports whether users need a permission to see secrets. m may be nil.
func (m *Masker) Restricts() bool { return m != nil && !m.onRequest }

// New returns a Masker for the given keywords.
func New(keys []string) (*Masker, error) {
	if len(keys) == 0 || len(keys) > MaxKeys {
		return nil, ErrKeys
	}
	var words, added []string
	for _, k := range keys {
		letters := []string{}
		for _, r := range k {
			switch {
			case strings.ContainsRune(keywordSeparators, r):
			case unicode.IsLetter(r) || unicode.IsDigit(r):
				letters = append(letters, regexp.QuoteMeta(string(r)))
			default:
				return nil, ErrKeys
			}
		}
		if len(letters) < minLetters(k) || len(letters) > MaxLetter {
			return nil, ErrKeys
		}
		words = append(words, strings.Join(letters, `[-_. ]?`))
		if !isDefaultKey(strings.Join(letters, "")) {
			added = append(added, words[len(words)-1])
		}
	}
	var addedKeyword *regexp.Regexp
	if len(added) > 0 {
		addedKeyword = regexp.MustCompile(`(?i)` + strings.Join(added, "|"))
	}
	word := `(?i:` + strings.Join(words, "|") + `)`
	const rest = `[\pL\pN_.$@/*\[\]-]*` // the rest of a name after the keyword
	return &Masker{
		keyword:     newWordSet(keywordSeparators, keys...),
		key:         regexp.MustCompile(word + rest + `(?:[ \t]*\([^()\n]*\))?[\\"'\x60]*[ \t]*(?:[:=]=?>?|[+?]=)`),
		directive:   regexp.MustCompile(`^[ \t]*(?:-[ \t]+|export[ \t]+|set[ \t]+)*[^\s:=<>]*` + word + `[^\s:=<>]*[ \t]+`),
		nameEntry:   regexp.MustCompile(`(?:^|[\s{,<"'-])(?i:name|key|id|property)["']?[ \t]*[:=][ \t]*["']?[^"'\s,:=]*` + word + `[^"'\s,]*["']?`),
		explicitKey: regexp.MustCompile(`^[ \t]*(?:-[ \t]+)*\?[ \t].*` + word),
		section:     regexp.MustCompile(`^[ \t]*\[+[^\[\]\n,]*` + word + `[^\[\]\n,]*\]+[ \t]*(?:[#;].*)?$`),
		startTag:    regexp.MustCompile(`<([\pL_][\pL\pN_.:-]*)(?:\s[^<>]*)?>`),
		namingTag:   regexp.MustCompile(`<([\pL_][\pL\pN_.:-]*)(\s[^<>]*["'][^"'<>]*` + word + `[^"'<>]*["'][^<>]*)>`),

		addedKeyword: addedKeyword,
		recent:       new(textutil.Memo[[]span]),
	}, nil
}

// Basis says how a secret was recognized.
type Basis uint8

// Values of Basis, from the most to the least certain.
const (
	FromKey     Basis = iota // a keyword in its key, or its place in a URL, connection string or command line
	FromContext              // the data ID, its whole key path, or another secret that refers to it or has its key
	FromLook                 // a known token format, or a long random value
)

// Place is a secret and its location.
type Place struct {
	Line int    // 1-based line in the masked text
	Path string // the secret's key path, as far as it is known
	// Value is the secret.
	Value string
	Basis Basis
}

// Text is a masked text and the secrets that were removed from it.
type Text struct {
	Shown  string  // the text with each secret replaced by Token
	Places []Place // the secrets, in text order
}

// MarkChanges returns t.Shown with NewToken in place of each secret that is new or has a different
// value than in before.
func (t Text) MarkChanges(before Text) string {
	parts := strings.Split(t.Shown, Token)
	if len(parts) != len(t.Places)+1 { // the content itself contains the token
		return t.Shown
	}
	old := map[[2]string]bool{}
	for _, p := range before.Places {
		old[[2]string{p.Path, p.Value}] = true
	}
	var b strings.Builder
	for i, p := range t.Places {
		b.WriteString(parts[i])
		if old[[2]string{p.Path, p.Value}] {
			b.WriteString(Token)
		} else {
			b.WriteString(NewToken)
		}
	}
	return b.String() + parts[len(parts)-1]
}

// span is the byte range of a secret.
type span struct {
	from, to int
	path     string
	quote    string // the quote to put around the token, if any
	basis    Basis
}

// Hide replaces each secret in text with Token.
func (m *Masker) Hide(name, text string) Text { return m.HideIn(keypaths.NewContent("", name, text)) }

// HideIn is like Hide, but shares the parse of content with its other readers.
func (m *Masker) HideIn(content *keypaths.Content) Text {
	spans := m.findInContent(content)
	if len(spans) == 0 {
		return Text{Shown: content.Text()}
	}
	return replaceSpans(content.Text(), spans)
}

// Unmasked returns the secrets of text that are not replaced by a Token.
func (m *Masker) Unmasked(name, text string) []Place {
	return slices.DeleteFunc(m.Hide(name, text).Places, func(p Place) bool { return Holds(p.Value) })
}

// IsMasked reports whether a Token stands for each secret of text.
func (m *Masker) IsMasked(name, text string) bool { return len(m.Unmasked(name, text)) == 0 }

// Spans returns the byte ranges of the secrets in text, in order.
func (m *Masker) Spans(name, text string) [][2]int {
	return m.SpansOf(keypaths.NewContent("", name, text))
}

// SpansFor returns Spans for the versions of one config.
func (m *Masker) SpansFor(name string) func(text string) [][2]int {
	return func(text string) [][2]int { return m.Spans(name, text) }
}

// SpansOf is like Spans, but does not parse content again that was already searched.
func (m *Masker) SpansOf(content *keypaths.Content) (all [][2]int) {
	for _, s := range m.findInContent(content) {
		all = append(all, [2]int{s.from, s.to})
	}
	return all
}

// findSecrets returns the sorted, disjoint spans of the secrets in text.
func (m *Masker) findSecrets(name, text string) []span {
	return m.findInContent(keypaths.NewContent("", name, text))
}

// findInContent is findSecrets for content that may already be parsed.
func (m *Masker) findInContent(content *keypaths.Content) []span {
	const spanBytes = 56
	text := content.Text()
	if whole := m.findWholeConfig(content.Name(), text); whole != nil {
		return whole
	}
	if !m.mayHaveSecrets(text) && !valueNameWord.MatchString(text) && len(findByLook(text)) == 0 {
		return nil
	}
	key := textutil.NewMemoKey(strconv.FormatBool(m.splitsObjects)+strconv.FormatBool(m.keysOnly), text)
	spans, ok := m.recent.Get(key)
	if !ok {
		spans = m.scan(newDocument(content))
		size := cap(spans) * spanBytes
		for i := range spans {
			spans[i].path = strings.Clone(spans[i].path) // it may be a part of the text
			size += len(spans[i].path)
		}
		m.recent.Put(key, spans, size)
	}
	return slices.Clone(spans)
}

func (m *Masker) scan(d *document) []span {
	byKey := m.findByKey(d)
	if m.keysOnly {
		return byKey
	}
	spans := m.withoutHarmless(d.text, slices.Clone(byKey))
	spans = addDisjoint(d.text, spans, m.withoutHarmless(d.text, m.findByContext(d, byKey)))
	return addDisjoint(d.text, spans, withEnclosingKeys(d.text, findByLook(d.text)))
}

// findByKey returns the sorted, disjoint spans of the secrets whose basis is FromKey. A valid JSON object or
// array is read only as JSON, and any other text in all other formats.
func (m *Masker) findByKey(d *document) []span {
	text := d.text
	switch {
	case !m.mayHaveSecrets(text):
		return nil
	case d.isJSON:
		return mergeSpans(text, m.findInJSON(d))
	}
	passwords, rest := m.findInConnections(text, false)
	spans := append(m.findInLines(rest, false), m.findInMarkup(rest)...)
	spans = m.withoutOptions(text, append(spans, m.findInYAML(d, spans)...))
	passwords = slices.Concat(passwords, m.findInArguments(text), findHTTPCredentials(text))
	spans = mergeSpans(text, slices.Concat(spans, withPaths(text, passwords), m.findInProperties(text)))
	if m.splitsObjects {
		return m.splitObjects(text, spans)
	}
	return spans
}

// mayHaveSecrets returns false if findByKey certainly finds nothing in text.
func (m *Masker) mayHaveSecrets(text string) bool {
	return m.hasSecretWord(text) || strings.ContainsAny(text, `@\`) || strings.Contains(text, pemHeader) || hasHTTPScheme(text) || mayHaveBotURL(text)
}

// addDisjoint adds more to the sorted spans, except for the parts that these already hide.
func addDisjoint(text string, spans, more []span) []span {
	more = slices.DeleteFunc(mergeSpans(text, more), func(s span) bool { return spanAt(spans, s.from).to >= s.to })
	return mergeSpans(text, append(spans, more...))
}

// mergeSpans sorts spans, trims white space from their ends, drops empty spans and merges
// overlapping ones.
func mergeSpans(text string, spans []span) []span {
	slices.SortStableFunc(spans, func(a, b span) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to)) })
	out := []span{}
	for _, s := range spans {
		for s.to > s.from && isSpace(text[s.to-1]) {
			s.to--
		}
		for s.from < s.to && isSpace(text[s.from]) {
			s.from++
		}
		if s.from == s.to {
			continue
		}
		if n := len(out); n > 0 && s.from <= out[n-1].to {
			out[n-1].to = max(out[n-1].to, s.to)
			continue
		}
		out = append(out, s)
	}
	return out
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

func replaceSpans(text string, spans []span) Text {
	var b strings.Builder
	out := Text{Places: make([]Place, 0, len(spans))}
	at, line := 0, 1
	for _, s := range spans {
		b.WriteString(text[at:s.from])
		line += strings.Count(text[at:s.from], "\n")
		b.WriteString(s.quote + Token + s.quote)
		out.Places = append(out.Places, Place{line, s.path, text[s.from:s.to], s.basis})
		at = s.to
	}
	b.WriteString(text[at:])
	out.Shown = b.String()
	return out
}
