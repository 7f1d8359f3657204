package keypaths

import "testing"

func TestFindParsesOnlyTextsThatCanMatch(t *testing.T) {
	for _, c := range []struct {
		kind, text, value string
		hits              int
	}{
		{"yaml", "url: jdbc:mysql://db/a?b=c&zone=GMT%2B8\npattern: '%d \\d+'\n", "lamp oil", 0},
		{"yaml", `a: "l\x61mp"`, "lamp", 1},
		{"yaml", "a: \"la\\\n  mp\"", "lamp", 1},
		{"yaml", "a: lamp\n  oil", "lamp oil", 1},
		{"yaml", "a: 'it''s'", "it's", 1},
		{"yaml", "a: &lamp 1\nb: *lamp", "*lamp", 1},
		{"yaml", "a: redis://u:l%40mp@host", "l@mp", 1},
		{"yaml", "a: http://host?q=lamp+oil", "lamp oil", 1},
		{"json", `{"a": "la\/mp"}`, "la/mp", 1},
		{"properties", `a=l\amp`, "lamp", 1},
		{"xml", "<a>l&amp;p</a>", "l&p", 1},
	} {
		content := NewContent(c.kind, "", c.text)
		if hits := content.Find(Query{Value: c.value, Match: MatchSubstring}, 10); len(hits) != c.hits || content.hasTree != (c.hits > 0) {
			t.Errorf("%q in %q: %d hits, parsed: %v", c.value, c.text, len(hits), content.hasTree)
		}
	}
}
