package auth

import (
	"testing"
)

func TestReach(t *testing.T) {
	f := serviceWithUser(t)
	if err := f.AddRole(t.Context(), "dev", "li"); err != nil {
		t.Fatal(err)
	}
	for _, g := range []Grant{
		{Role: "dev", Resource: "a:*:*", Action: "rw"},
		{Role: "dev", Resource: "b:*:config/*", Action: "r"},
		{Role: "dev", Resource: "c:G:*", Action: "rw"},
		{Role: "dev", Resource: "e:*:config/app*", Action: "rw"},
		{Role: "dev", Resource: "f:*:reveal/*", Action: "r"},
	} {
		if err := f.AddPermission(t.Context(), g.Role, g.Resource, g.Action); err != nil {
			t.Fatal(err)
		}
	}
	for ns, want := range map[string]Reach{
		"a": {Config: "rw", Naming: "rw"}, "b": {Config: "r"}, "c": {Part: true, Reads: true}, "d": {}, "e": {Part: true, Reads: true}, "f": {},
	} {
		if got := f.Reach("li", ns); got != want {
			t.Errorf("%s: %+v, want %+v", ns, got, want)
		}
	}
	if got := f.RolesOf("li"); len(got) != 1 || got[0] != "dev" {
		t.Errorf("roles %v", got)
	}
}
