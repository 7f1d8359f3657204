package mask

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// "pass", "key" and "sk" (secret key) are too common to match anywhere in a name, as the keywords do
// (passive, routing-key, task). The rules in this file match them only as the suffix of a name, and
// apply regardless of the keywords.

// suffixName is a pattern for a name that ends in "pass", "key" or the word "sk", with an optional index.
const suffixName = `[\pL\pN_.\[\]-]*(?:(?i:pass|key)|(?:\b|[\d_])(?i:sk)|[a-z]S[Kk])[\d_.\[\]-]*`

var (
	suffixWord = newWordSet("", "pass", "key", "sk") //nolint:gochecknoglobals // read-only table
	// suffixEntry matches a suffixName and its separator.
	suffixEntry = regexp.MustCompile(`(` + suffixName + `)[\\"'\x60]*[ \t]*[:=]=?>?`)
	// suffixDirective matches a suffixName at the start of a line, followed by white space.
	suffixDirective = regexp.MustCompile(`^[ \t#]*(` + suffixName + `)[ \t]+[^\s:=]`)
	// suffixReference matches an entry whose value is a suffixName, as in "name: DB_PASS".
	suffixReference = regexp.MustCompile(`(?:^|[\s{,<"'-])(?i:name|key|id|property)["']?[ \t]*[:=][ \t]*["']?(` + suffixName + `)(?:["'\s,}]|$)`)
	// suffixTag matches a tag whose name, key or id attribute is a suffixName.
	suffixTag = regexp.MustCompile(`<([\pL_][\pL\pN_.:-]*)(\s(?:[^<>]*?\s)?(?i:name|key|id)\s*=\s*["'](` + suffixName + `)["'][^<>]*)>`)
	// forwarding matches the directives of nginx and Apache that end in "pass".
	forwarding = regexp.MustCompile(`^(?:(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached)_pass|ProxyPass)$`)
)

// isSecret reports whether the key with the given name has a secret value. The parentPath is the
// path of the enclosing key, and may be empty.
func (m *Masker) isSecret(parentPath, name string) bool {
	return m.keyword.MatchString(name) || m.hasSecretSuffix(parentPath, name)
}

// hasSecretSuffix reports whether name ends in "pass", "key" or "sk" and denotes a secret.
func (m *Masker) hasSecretSuffix(parent, name string) bool {
	name = strings.TrimRight(name, "0123456789_.[]-")
	if stem, ok := cutSuffixFold(name, "pass"); ok {
		return !rules.NotPasswords.MatchString(lastWord(stem))
	}
	if _, ok := cutSuffixFold(name, "sk"); ok {
		return lastWord(name) == "sk"
	}
	if _, ok := cutSuffixFold(name, "key"); !ok {
		return false
	}
	path := parent + "." + name
	path = path[strings.LastIndexByte(path[:strings.LastIndexByte(path, '.')], '.')+1:] // the last two segments
	stem := path[:len(path)-len("key")]
	kind := lastWord(stem)
	if rules.PublicKinds.MatchString(kind) {
		return false
	}
	return rules.SecretKinds.MatchString(kind) ||
		m.keyword.MatchString(kind+"key") || // apiKey, also if "key" is nested under "api"
		strings.HasSuffix(strings.ToLower(stem), "apiv3") ||
		slices.ContainsFunc(splitWords(stem), rules.CryptoWords.MatchString)
}

func cutSuffixFold(s, suffix string) (before string, found bool) {
	n := len(s) - len(suffix)
	if n < 0 || !strings.EqualFold(s[n:], suffix) {
		return s, false
	}
	return s[:n], true
}

// splitWords splits a name in camel, kebab or snake case into lowercase words, without digits.
func splitWords(name string) []string {
	var b strings.Builder
	previous := ' '
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return strings.FieldsFunc(b.String(), func(r rune) bool { return !unicode.IsLetter(r) })
}

func lastWord(name string) string {
	words := splitWords(name)
	if len(words) == 0 {
		return ""
	}
	return words[len(words)-1]
}

// findSuffix returns the first secret name that re captures in t, and the end of that match.
// The end is -1 if there is none.
func (m *Masker) findSuffix(re *regexp.Regexp, t, parent string) (name string, end int) {
	for _, at := range re.FindAllStringSubmatchIndex(t, -1) {
		if name := t[at[2]:at[3]]; m.hasSecretSuffix(parent, name) {
			return name, at[1]
		}
	}
	return "", -1
}
