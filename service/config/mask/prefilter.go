package mask

import (
	"strings"
	"unicode/utf8"
)

// The functions in this file spare most lines the regular expressions. Each returns false only if its
// patterns cannot match.

// mayHaveSuffixName is the prefilter for the patterns that contain suffixName.
func mayHaveSuffixName(t string) bool {
	for end := suffixWordEnd(t, 0); end >= 0; end = suffixWordEnd(t, end) {
		if end == len(t) || !isASCIILetter(t[end]) {
			return true
		}
	}
	return false
}

// suffixWordEnd returns the end of the first suffixWord in t at or after an offset, or -1. It skips an "sk"
// that is part of a longer word, so that "task" and "disk" do not defeat the prefilters.
func suffixWordEnd(t string, at int) int {
	for {
		from, end := suffixWord.index(t, at)
		if end-from != len("sk") {
			return end
		}
		startsWord := from == 0 || !isASCIILetter(t[from-1]) || (t[from] == 'S' && t[from-1] >= 'a')
		if startsWord && (end == len(t) || !isASCIILetter(t[end])) {
			return end
		}
		at = from + 1 // the "k" can start "key", as in aeskey
	}
}

// mayHaveBotURL is the prefilter for rules.BotURLs.
func mayHaveBotURL(t string) bool {
	return strings.Contains(t, "hook") &&
		(strings.Contains(t, "hook/") || strings.Contains(t, `hook\/`) || strings.Contains(t, "hooks.slack.com"))
}

// mayHaveEmbeddedToken is the prefilter for embeddedToken.
func mayHaveEmbeddedToken(t string) bool {
	for _, part := range [...]string{"eyJ", "SG.", "sig", "Sig", "SIG", "sentry", "telegram.org", "/webhooks/"} {
		if strings.Contains(t, part) {
			return true
		}
	}
	return false
}

// mayHaveNameEntry is the prefilter for Masker.nameEntry and suffixReference.
func mayHaveNameEntry(t string) bool {
	for i := range len(t) {
		if t[i] != ':' && t[i] != '=' {
			continue
		}
		key := strings.TrimRight(t[:i], " \t\"'")
		for _, ending := range []string{"name", "ey", "id", "property"} { // the Kelvin sign is also a K
			if _, ok := cutSuffixFold(key, ending); ok {
				return true
			}
		}
	}
	return false
}

// mayBeDirective is the prefilter for Masker.directive. keywordStart is the offset of the first keyword in t.
func mayBeDirective(t string, keywordStart int) bool {
	if end := strings.IndexAny(t, ":=<>"); end >= 0 {
		t = t[:end]
	}
	return keywordStart < len(t) && strings.ContainsAny(t[keywordStart:], " \t")
}

// directivePart returns t, or "" if suffixDirective cannot match because a separator follows the first word.
func directivePart(t string) string {
	words := strings.TrimLeft(t, " \t#")
	if end := strings.IndexAny(words, " \t:="); end < 0 || words[end] == ':' || words[end] == '=' {
		return ""
	}
	return t
}

// mayHaveSecretFlag is the prefilter for the matches of flagEntry that have a secret name.
func (m *Masker) mayHaveSecretFlag(text string) bool {
	for i := 0; i < len(text); i++ {
		if text[i] != '-' || (i > 0 && isWordByte(text[i-1])) {
			continue
		}
		start := i
		for i < len(text) && (isWordByte(text[i]) || text[i] == '-' || text[i] == '.' || text[i] >= utf8.RuneSelf) {
			i++
		}
		if m.hasSecretWord(text[start:i]) {
			return true
		}
	}
	return false
}

// hasSecretWord reports whether t contains a keyword, "pass", "key" or the word "sk".
func (m *Masker) hasSecretWord(t string) bool {
	return m.keyword.MatchString(t) || suffixWordEnd(t, 0) >= 0
}

func isASCIILetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

// isWordByte reports whether \w matches c.
func isWordByte(c byte) bool { return c == '_' || ('0' <= c && c <= '9') || isASCIILetter(c) }
