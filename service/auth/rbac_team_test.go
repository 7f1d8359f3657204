package auth

import (
	"testing"

	"github.com/pharos-registry/pharos/test/sso"
)

func TestMembershipThroughGroups(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	if err := s.AddRole(t.Context(), "reviewers", "GROUP_leads"); err != nil {
		t.Fatal(err)
	}
	member := s.Viewer(new(s.mustAccept(t, p.Token("ann", sso.Claims{"groups": []string{"leads", "roleless"}}))))
	other := s.Viewer(new(s.mustAccept(t, p.Token("bob", sso.Claims{"groups": []string{"devs"}}))))
	if !member.InGroup("GROUP_leads") || !member.InGroup("GROUP_roleless") || !member.HasRole("reviewers") {
		t.Error("a member is not recognized")
	}
	if member.InGroup("leads") || other.InGroup("GROUP_leads") || other.HasRole("reviewers") {
		t.Error("a name without the prefix, or another user, counts as a member")
	}
}
