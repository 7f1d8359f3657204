package auth

import "testing"

func TestProposePermission(t *testing.T) {
	config := Resource{Namespace: "prod", Group: "G", Kind: Config, Name: "a"}
	scope := patternAsResource("prod:*:propose/*")
	for _, c := range []struct {
		resource, action string
		on               Resource
		want             string
	}{
		{"prod:*:propose/*", "r", config, "rp"},
		{"prod:G:propose/a*", "r", config, "rp"},
		{"prod:G:propose/b", "r", config, ""},
		{"dev:*:propose/*", "r", config, ""},
		{"prod:*:propose/*", "rw", config, ""},
		{"prod:*:propose/*", "r", Resource{Namespace: "prod", Kind: Naming}, ""},
		{"prod:*:propose/*", "r", Resource{Namespace: "prod", Kind: Reveal}, ""},
		{"prod:*:*", "r", config, "r"},
		{"prod:*:*", "rp", config, "r"},
		{"*", "r", config, "r"},
		// Only proposers and writers can put the permission in a token's scope.
		{"prod:*:*", "r", scope, ""},
		{"prod:*:propose/*", "r", scope, "rw"},
		{"prod:*:config/*", "rw", scope, "rw"},
	} {
		user := account{rules: [][]rule{{newRule("team", c.resource, c.action)}}}
		if got := user.actions(c.on); got != c.want {
			t.Errorf("%s=%s grants %q on %s, want %q", c.resource, c.action, got, c.on, c.want)
		}
	}
}
