package config

import "testing"

func TestRolloutIncludesValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, format, base, latest, canary string
		want                               bool
	}{
		{"added elsewhere", "yaml", "a: 1\nb: 1\n", "a: 1\nb: 1\nc: 1\n", "c: 1\na: 2\nb: 1\n", true},
		{"without the comment", "properties", "a=1\nb=1\n", "a=1\n# why\nb=2\n", "a=2\nb = 2\n", true},
		{"reformatted", "json", `{"a":1,"b":1}`, `{"a":1,"b":2}`, "{\n\"b\": 2,\n\"a\": 2}", true},
		{"old value", "yaml", "a: 1\nb: 1\n", "a: 1\nb: 2\n", "a: 2\nb: 1\n", false},
		{"third value", "yaml", "a: 1\n", "a: 2\n", "a: 3\n", false},
		{"removed key", "yaml", "a: 1\nb: 1\n", "a: 1\n", "a: 2\nb: 1\n", false},
		{"removed key in another spelling", "yaml", "{a: 1, max-size: 1}", "a: 1\n", "{a: 2, maxSize: 1}", false},
		{"removed list item", "yaml", "l:\n- a\n- b\n", "l:\n- a\n", "l:\n- b\n", false},
		{"invalid rollout", "yaml", "a: 1\n", "a: 2\n", "a: [\n", false},
		{"text", "", "a: 1\nb: 1\n", "a: 1\nb: 1\nc: 1\n", "c: 1\na: 2\nb: 1\n", false},
	} {
		if got := RolloutIncludes(c.format, c.base, c.latest, c.canary); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
