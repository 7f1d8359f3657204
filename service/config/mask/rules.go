package mask

import (
	_ "embed"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// rulesJSON defines which keys are secret. The console imports the same file, so its patterns must
// also be valid in JavaScript.
//
//go:embed rules.json
var rulesJSON []byte

// nameRules is the content of rules.json. Names are matched as lowercase words, separated by spaces.
type nameRules struct {
	Keywords     []string
	NotPasswords *regexp.Regexp // words that form an ordinary term with "pass", as in bypass
	CryptoWords  *regexp.Regexp // words that make a key secret if they occur in its name or its parent's name
	SecretKinds  *regexp.Regexp // words that make a key secret if they directly precede "key", as in master-key
	PublicKinds  *regexp.Regexp // words that directly precede "key" in a name that is never secret
	ValueNames   *regexp.Regexp // the end of a path, without case and separators, whose single value is secret
	OptionNames  *regexp.Regexp // the last words of an option's name
	OptionValues *regexp.Regexp // the value of an option
	BotURLs      *regexp.Regexp // the URL of a WeCom, Feishu or Slack bot, with its secret as group 1; see mayHaveBotURL
}

var rules = func() (r nameRules) { //nolint:gochecknoglobals // read-only table
	if err := json.Unmarshal(rulesJSON, &r); err != nil {
		panic(err)
	}
	return r
}()

// notInWords matches a name that does not consist of words and their separators. A pattern for the whole
// name would copy the letter class several times.
var notInWords = regexp.MustCompile(`^(?:\PL|$)|\PL$|[^\pL\d_.-]|[-_.]\PL|\d[^-_.]`)

// isWordName reports whether a key consists of a few words, unlike most generated tokens.
func isWordName(key string) bool {
	const maxWords, maxLetters = 8, 32
	words := 0
	for word := range strings.FieldsFuncSeq(key, func(r rune) bool { return !unicode.IsLetter(r) }) {
		words++
		if words > maxWords || utf8.RuneCountInString(word) > maxLetters {
			return false
		}
	}
	return !notInWords.MatchString(key)
}

// isOption reports whether a key with a secret name holds only a limit, duration or switch, such as
// token.expireTime=30. Both the name and the value must indicate this. A keyword that the
// administrator added has no such exception.
func (m *Masker) isOption(path, value string) bool {
	return rules.OptionValues.MatchString(value) &&
		isWordName(path[strings.LastIndexByte(path, '.')+1:]) &&
		rules.OptionNames.MatchString(strings.Join(splitWords(path), " ")) &&
		(m.addedKeyword == nil || !m.addedKeyword.MatchString(path))
}

// withoutOptions drops the spans that cover only the value of an option and a harmless comment.
func (m *Masker) withoutOptions(text string, spans []span) []span {
	return slices.DeleteFunc(spans, func(s span) bool {
		value, comment, _ := strings.Cut(text[s.from:s.to], " #")
		return m.isOption(s.path, strings.TrimSpace(value)) && !strings.ContainsAny(strings.TrimSpace(comment), "\r\n") && !m.mayHaveSecrets(comment)
	})
}
