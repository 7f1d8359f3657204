package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/console/team"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const (
	putTeam    = "PUT /v3/console/ext/team"
	webhookURL = "http://127.0.0.1:1/hook" // never called, because no background loop runs
)

// teamState returns a snapshot of all state that a team update can modify.
func (s *shopNode) teamState() string {
	s.t.Helper()
	spaces, err := s.operations.namespaces.List(s.t.Context())
	st.Must(s.t, err)
	return fmt.Sprint(s.auth.service.Users("", false), s.auth.service.Roles("", "", false), s.auth.service.Permissions("", false), len(spaces),
		st.Join(s.alarms.service.Receivers(), func(r alarm.ReceiverView) string { return fmt.Sprint(r.Name, r.Teams) }))
}

func (s *shopNode) describeTeam(name string) string {
	s.t.Helper()
	var all []team.Team
	s.mustSucceed("ann", request{line: "GET /v3/console/ext/teams"}, &all)
	for _, t := range all {
		if t.Name == name {
			return strings.ReplaceAll(fmt.Sprint(t.Members, t.Rights, t.Other, t.Receivers), " false}", "}") // omits the owner flag when false
		}
	}
	return "none"
}

func TestTeamIsARole(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	create := formRequest(putTeam, "name", "pay", "join", `["cy","bob"]`, "passwords", `{"cy":"cy's own password"}`, "newNamespaces", `["qa"]`, "secretUrl", webhookURL,
		"rights", `[{"namespaceId":"shop","config":"rw","naming":"rw"},{"namespaceId":"qa","config":"r"},{"namespaceId":"public","config":"r","naming":"r"}]`)
	f.mustSucceed("ann", create, nil)
	first := f.teamState()
	f.mustSucceed("ann", create, nil)
	st.Equal(t, "after a repetition", f.teamState(), first)
	st.Equal(t, "the team", f.describeTeam("pay"), "[bob cy] [{public r r} {qa r } {shop rw rw}] [] [pay]")
	st.Equal(t, "its permissions", fmt.Sprint(f.auth.service.Permissions("pay", false)), "[{pay :*:* r} {pay qa:*:config/* r} {pay shop:*:* rw}]")
	if _, err := f.auth.service.Password(t.Context(), "cy", "cy's own password", "127.0.0.1"); err != nil {
		t.Error(err)
	}

	for _, p := range [][2]string{{"shop:G:config/*", "rw"}, {"shop:*:reveal/*", "r"}, {"qa:*:*", "w"}} {
		st.Must(t, f.auth.service.AddPermission(t.Context(), "pay", p[0], p[1]))
	}
	f.mustSucceed("ann", formRequest(putTeam, "name", "pay", "leave", `["bob"]`, "untell", `["pay"]`, "rights", `[{"namespaceId":"shop","config":"r","naming":"rw"},{"namespaceId":"qa"}]`), nil)
	st.Equal(t, "the changed team", f.describeTeam("pay"), "[cy] [{public r r} {shop r rw}] [{qa:*:* w} {shop:*:reveal/* r} {shop:G:config/* rw}] []")
	st.Equal(t, "receivers, as one without a team would get everything", len(f.alarms.service.Receivers()), 0)

	f.mustDo("DELETE /v3/console/ext/team?name=pay")
	st.Equal(t, "the deleted team and its users", fmt.Sprint(f.describeTeam("pay"), f.auth.service.Users("", false)), "none[ann bob cy]")
}

func TestRejectedTeamUpdateWritesNothing(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	f.mustDo("PUT /v3/admin/governance/alarm/receiver?name=ops&type=webhook&secretUrl=" + webhookURL)
	before := f.teamState()
	for _, c := range [][3]string{
		{"name", auth.AdminRole, "is the administrator role"},
		{"name", "role_admin", "is the administrator role"},
		{"name", "Carl", "already"},
		{"name", "ops", "receiver ops already"},
		{"name", strings.Repeat("x", 51), "50 characters"},
		{"join", `["cy","nobody"]`, "not found; provide a password"},
		{"join", `cy`, "JSON"},
		{"leave", `["cy"]`, "only once"},
		{"passwords", `{"cy":"a password","bob":"another password"}`, "already exists; omit the password"},
		{"passwords", `{"cy":"a password","ann":"another password"}`, "not being added to the team"},
		{"rights", `[{"namespaceId":"*","config":"rw"}]`, "a single namespace ID"},
		{"rights", `[{"namespaceId":"shop","config":"w"}]`, "r, rw or empty"},
		{"rights", `[{"namespaceId":"typo","config":"r"}]`, "namespace typo not found"},
		{"rights", `[{"namespaceId":"qa","config":"r"},{"namespaceId":"a b","config":"r"}]`, "only letters"},
		{"tell", `["ops"]`, "would stop its other notifications"},
		{"tell", `["missing"]`, "receiver missing not found"},
		{"secretUrl", "ftp://127.0.0.1", "must start with"},
	} {
		all := map[string]string{
			"name": "pay", "join": `["cy","bob"]`, "passwords": `{"cy":"a password"}`, "newNamespaces": `["qa","a b"]`,
			"rights": `[{"namespaceId":"qa","config":"rw"}]`, "secretUrl": webhookURL + "2",
		}
		all[c[0]] = c[1]
		var pairs []string
		for name, value := range all {
			pairs = append(pairs, name, value)
		}
		f.wantError("ann", formRequest(putTeam, pairs...), c[2])
	}
	f.wantError("ann", formRequest(putTeam, "name", "carl", "leave", `["carl"]`), "at least one member")
	f.wantError("ann", request{line: "DELETE /v3/console/ext/team?name=" + auth.AdminRole}, "is the administrator role")
	f.wantError("carl", formRequest(putTeam, "name", "carl", "rights", `[{"namespaceId":"public","config":"rw"}]`), "")
	f.wantError("carl", request{line: "GET /v3/console/ext/teams"}, "")
	st.Equal(t, "after the refusals", f.teamState(), before)
}
