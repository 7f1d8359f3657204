package mask

import (
	"regexp"
	"strings"
	"testing"
)

// A word set must find exactly what the patterns that embed its words find.
func FuzzWordSet(f *testing.F) {
	for _, text := range []string{"PASS_word", "pa--ssword", "ſecret", "api\u212aey", "数据库密码", "ПАРОЛЬ", "a\xfftoken", "none", "pass phrase", "p-wd", "pa-ss", "tokepwd", "aeskey", "ſk", "口-令", "pw"} {
		f.Add(text)
	}
	keys := append(DefaultKeys(), "库密码", "пароль")
	var patterns []string
	for _, key := range keys {
		patterns = append(patterns, strings.Join(strings.Split(key, ""), "[-_. ]?"))
	}
	sets := map[*wordSet]*regexp.Regexp{
		newWordSet(keywordSeparators, keys...): regexp.MustCompile("(?i)" + strings.Join(patterns, "|")),
		suffixWord:                             regexp.MustCompile("(?i)pass|key|sk"),
	}
	f.Fuzz(func(t *testing.T, text string) {
		for s, pattern := range sets {
			if got, want := s.FindString(text), pattern.FindString(text); got != want {
				t.Errorf("%s in %q: got %q, want %q", pattern, text, got, want)
			}
		}
	})
}
