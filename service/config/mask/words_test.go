package mask

import "testing"

// The substring search must never hide a match of the pattern.
func FuzzWordSet(f *testing.F) {
	for _, text := range []string{"PASS_word", "pa--ssword", "ſecret", "api\u212aey", "数据库密码", "ПАРОЛЬ", "a\xfftoken", "none"} {
		f.Add(text)
	}
	m, err := New(append(DefaultKeys(), "库密码", "пароль"))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range []wordSet{m.keyword, suffixWord} {
			if got, want := s.MatchString(text), s.Regexp.MatchString(text); got != want {
				t.Errorf("%q matches %s: got %v, want %v", text, s, got, want)
			}
		}
	})
}
