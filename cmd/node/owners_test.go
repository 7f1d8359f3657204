package node

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/service/team"
)

// addOwner creates and logs in a user who owns a namespace and has no other permission.
func (f *floor) owner(user, namespace string) {
	f.t.Helper()
	f.enroll(f.t, user, "")
	f.done("ann", withForm(putTeam, "name", user, "join", `["`+user+`"]`, "rights", `[{"namespaceId":"`+namespace+`","owner":true}]`), nil)
	f.login(f.t, user, user)
}

// TestRoutesForTokensAndOwners checks which callers each route admits for the namespace shop,
// against a golden file. The file omits routes that admit all callers, such as filtered lists.
func TestRoutesForTokensAndOwners(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.member("member", "shop")
	f.owner("owner", "shop")
	f.owner("neighbour", "public")
	f.token("ann", "reader", "shop:*:config/*=r")
	f.token("ann", "application", "shop:*:discovery/*=rw")
	f.token("owner", "owning", "shop:*:owner/*=rw")
	const about = "namespaceId=shop&tenant=shop&username=member&role=shop/x&resource=shop:*:*&action=r&name=shop/x&" +
		"rights=%5B%7B%22namespaceId%22:%22shop%22%7D%5D&serviceName=pay&dataId=a&group=G"
	var rows []string
	for _, r := range f.api.Routes() {
		if r.Access.Class == middleware.Public || strings.HasSuffix(r.Path, "/logout") || strings.HasSuffix(r.Path, "/events") {
			continue
		}
		row := []string{r.Path, r.Method}
		for _, who := range []string{"member", "owner", "neighbour", "reader", "application", "owning"} {
			ctx, leave := context.WithCancel(t.Context())
			if leave(); r.Access.Owners { // other routes authorize before they block or write
				ctx = t.Context()
			}
			w := f.call(r.Method, "/nacos"+r.Path+"?"+about, func(q *http.Request) {
				q.Header.Set("Accesstoken", f.tokens[who])
				*q = *q.WithContext(ctx)
			})
			row = append(row, map[bool]string{true: "-", false: "yes"}[refusal(w.Code)])
		}
		if slices.Contains(row, "-") {
			rows = append(rows, strings.Join(row, "\t"))
		}
	}
	samePage(t, "rights.txt", "PATH\tMETHOD\tshop:*:*\tOWNER\tOTHER OWNER\tTOKEN config=r\tTOKEN discovery=rw\tTOKEN owner", rows)
}

func TestAnOwnerGrantsOnlyInTheNamespace(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.owner("olga", "shop")
	f.member("carl", "hall")
	const inShop = `[{"namespaceId":"shop","config":"r"}]`
	f.do(writeShop)
	f.refused("carl", request{line: readShop}, refusedFor)
	f.done("olga", withForm(putTeam, "name", "shop/readers", "join", `["carl"]`, "rights", inShop), nil)
	f.done("carl", request{line: readShop}, nil)
	f.done("olga", request{line: "DELETE /v3/console/ext/team?name=shop/readers"}, nil)
	f.refused("carl", request{line: readShop}, refusedFor)

	var seen []team.Team
	f.done("olga", request{line: "GET /v3/console/ext/teams"}, &seen)
	st.Equal(t, "the teams for an owner", fmt.Sprint(seen), "[{carl false [] [] [] [] false} {olga false [olga] [{shop   true}] [] [] false}]")
	f.done("olga", withForm("POST /v3/auth/permission", "role", "carl", "resource", "shop:G:config/a", "action", "r"), nil)
	f.done("carl", request{line: readShop}, nil)

	f.done("ann", withForm(putTeam, "name", "shop/wide", "join", `["carl"]`, "rights", `[{"namespaceId":"public","config":"r"}]`), nil)
	before := f.teamState()
	for _, c := range []struct {
		request
		want string
	}{
		{withForm(putTeam, "name", "carl", "join", `["olga"]`), "starts with the namespace ID"},
		{withForm(putTeam, "name", "hall/x", "join", `["olga"]`), "starts with the namespace ID"},
		{withForm(putTeam, "name", "shop/wide", "join", `["olga"]`), "outside the namespaces that you own"},
		{withForm(putTeam, "name", "shop/x", "join", `["new"]`, "passwords", `{"new":"a long password"}`), "only an administrator"},
		{withForm(putTeam, "name", "olga", "secretUrl", someHook), "only an administrator"},
		{withForm(putTeam, "name", "olga", "rights", `[{"namespaceId":"public","config":"r"}]`), "owner of namespace public"},
		{request{line: "DELETE /v3/console/ext/team?name=carl"}, "starts with the namespace ID"},
		{request{line: "DELETE /v1/auth/roles?role=ROLE_ADMIN&username=bob"}, "starts with the namespace ID"},
		{request{line: "DELETE /v3/auth/permission?role=carl&resource=hall:*:*&action=rw"}, "owner of namespace hall"},
		{withForm("POST /v3/auth/permission", "role", "olga", "resource", "shop*:*:*", "action", "r"), "owner of namespace"},
		{withForm("POST /v3/auth/permission", "role", "olga", "resource", "shop:*", "action", "r"), "namespace:group"},
		{withForm("POST /v3/auth/permission", "role", "olga", "resource", "shop:a:b|.*", "action", "r"), "only letters"},
	} {
		f.refused("olga", c.request, c.want)
	}
	st.Equal(t, "after the refusals", f.teamState(), before)
	f.done("olga", request{line: "DELETE /v3/console/ext/team?name=shop/wide"}, nil)
	st.Equal(t, "what an owner leaves of a team with rights elsewhere", f.team("shop/wide"), "[] [{public r }] [] []")

	f.done("ann", withForm(putTeam, "name", "SHOP/ops", "join", `["carl"]`), nil)
	st.Must(t, f.auth.service.AddPermission(t.Context(), "carl", "SHOP:*:*", "r"))
	f.refused("olga", request{line: "DELETE /v3/auth/role?role=shop/%C3%B6ps"}, "is too similar to")
	f.refused("olga", request{line: "DELETE /v3/auth/permission?role=carl&resource=shop:*:*&action=r"}, "only in case")
}

func TestAnOwnerSetsThePolicySilencesAndRestores(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.owner("olga", "shop")
	const silence = "/v3/admin/governance/alarm/silence"
	var foreign, own alarm.Silence
	f.done("ann", request{line: "POST " + silence + "?duration=1h&name=*"}, &foreign)
	f.done("olga", request{line: "POST " + silence + "?duration=1h&namespaceId=shop"}, &own)
	var all []alarm.Silence
	f.done("olga", request{line: "GET " + silence + "/list"}, &all)
	st.Equal(t, "the silences for an owner", fmt.Sprint(all), fmt.Sprint([]alarm.Silence{own}))
	f.refused("olga", request{line: "POST " + silence + "?duration=1h&name=*"}, "specify a namespace that you own")
	f.refused("olga", request{line: "DELETE " + silence + "?id=" + foreign.ID}, "silence not found")
	f.done("olga", request{line: "DELETE " + silence + "?id=" + own.ID}, nil)

	f.place("shop", "a", "then")
	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	f.place("shop", "a", "now")
	var restored struct{ Done int }
	f.done("olga", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}, &restored)
	st.Equal(t, "what is restored", restored.Done, 1)
	if _, body := f.try("olga", request{line: "GET /v3/console/ext/timemachine/namespaces?backup=" + file.Name}); !strings.Contains(body, "shop") || strings.Contains(body, "public") {
		t.Errorf("the namespaces of a backup for an owner: %s", body)
	}
	if _, body := f.try("olga", request{line: "GET /v3/console/ext/backups"}); !strings.Contains(body, file.Name) || strings.Contains(body, f.env.settings.Data.Dir) {
		t.Errorf("the backups for an owner: %s", body)
	}
	for _, call := range []string{"PUT /v3/console/ext/namespace/policy?protected=true&", "PUT /v3/admin/cs/draft/policy?", "DELETE /v3/admin/cs/draft/policy?"} {
		f.done("olga", request{line: call + "namespaceId=shop"}, nil)
		f.refused("olga", request{line: call + "namespaceId=public&tenant=shop"}, "owner of namespace public")
	}
}

// If a request has both a blank and a non-blank namespace parameter, authorization ignores the
// blank one. No handler may therefore treat it as the public namespace.
func TestABlankNamespaceBesideAnotherIsNotThePublicOne(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.member("carl", "shop")
	f.place("", "classified", "classified")
	for _, r := range f.api.Routes() {
		if r.Method != http.MethodGet || r.Access.Resource != middleware.ConfigResource {
			continue
		}
		for _, in := range []string{"tenant=&namespaceId=shop", "tenant=shop&namespaceId=", "tenant=shop&namespaceId=%20", "tenant=%20&namespaceId=shop"} {
			line := "GET " + r.Path + "?" + in + "&search=blur&dataId=&group=&groupName=&pageNo=1&pageSize=9"
			if _, body := f.try("carl", request{line: line}); strings.Contains(body, "classified") {
				t.Errorf("%s: %s", line, body)
			}
		}
	}
}
