package node

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/console/team"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// addOwner creates and logs in a user who owns a namespace and has no other permission.
func (s *shopNode) addOwner(user, namespace string) {
	s.t.Helper()
	s.insertUser(s.t, user, "")
	s.mustSucceed("ann", formRequest(putTeam, "name", user, "join", `["`+user+`"]`, "rights", `[{"namespaceId":"`+namespace+`","owner":true}]`), nil)
	s.login(s.t, user, user)
}

// TestRoutesForTokensAndOwners checks which callers each route admits for the namespace shop,
// against a golden file. The file omits routes that admit all callers, such as filtered lists.
func TestRoutesForTokensAndOwners(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("member", "shop")
	f.addOwner("owner", "shop")
	f.addOwner("neighbour", "public")
	f.createToken("ann", "reader", "shop:*:config/*=r")
	f.createToken("ann", "application", "shop:*:discovery/*=rw")
	f.createToken("owner", "owning", "shop:*:owner/*=rw")
	const about = "namespaceId=shop&tenant=shop&username=member&role=shop/x&resource=shop:*:*&action=r&name=shop/x&" +
		"rights=%5B%7B%22namespaceId%22:%22shop%22%7D%5D&serviceName=pay&dataId=a&group=G"
	var rows []string
	for _, r := range f.api.Routes() {
		if r.Access.Class == middleware.Public || strings.HasSuffix(r.Path, "/logout") || strings.HasSuffix(r.Path, "/events") {
			continue
		}
		row := []string{r.Path, r.Method}
		for _, caller := range []string{"member", "owner", "neighbour", "reader", "application", "owning"} {
			ctx, leave := context.WithCancel(t.Context())
			leave()
			if r.Access.Owners { // other routes authorize before they block or write
				ctx = t.Context()
			}
			w := f.call(r.Method, "/nacos"+r.Path+"?"+about, func(q *http.Request) {
				q.Header.Set("Accesstoken", f.tokens[caller])
				*q = *q.WithContext(ctx)
			})
			row = append(row, map[bool]string{true: "-", false: "yes"}[isDenied(w.Code)])
		}
		if slices.Contains(row, "-") {
			rows = append(rows, strings.Join(row, "\t"))
		}
	}
	checkGolden(t, "rights.txt", "PATH\tMETHOD\tshop:*:*\tOWNER\tOTHER OWNER\tTOKEN config=r\tTOKEN discovery=rw\tTOKEN owner", rows)
}

func TestAnOwnerGrantsOnlyInTheNamespace(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addOwner("olga", "shop")
	f.addMember("carl", "hall")
	const inShop = `[{"namespaceId":"shop","config":"r"}]`
	f.mustDo(writeShop)
	f.wantError("carl", request{line: readShop}, authFailedMessage)
	f.mustSucceed("olga", formRequest(putTeam, "name", "shop/readers", "join", `["carl"]`, "rights", inShop), nil)
	f.mustSucceed("carl", request{line: readShop}, nil)
	f.mustSucceed("olga", request{line: "DELETE /v3/console/ext/team?name=shop/readers"}, nil)
	f.wantError("carl", request{line: readShop}, authFailedMessage)

	var seen []team.Team
	f.mustSucceed("olga", request{line: "GET /v3/console/ext/teams"}, &seen)
	st.Equal(t, "the teams for an owner", fmt.Sprint(seen), "[{carl false [] [] [] [] false} {olga false [olga] [{shop   true}] [] [] false}]")
	f.mustSucceed("olga", formRequest("POST /v3/auth/permission", "role", "carl", "resource", "shop:G:config/a", "action", "r"), nil)
	f.mustSucceed("carl", request{line: readShop}, nil)

	f.mustSucceed("ann", formRequest(putTeam, "name", "shop/wide", "join", `["carl"]`, "rights", `[{"namespaceId":"public","config":"r"}]`), nil)
	before := f.teamState()
	for _, c := range []struct {
		request
		want string
	}{
		{formRequest(putTeam, "name", "carl", "join", `["olga"]`), "starts with the namespace ID"},
		{formRequest(putTeam, "name", "hall/x", "join", `["olga"]`), "starts with the namespace ID"},
		{formRequest(putTeam, "name", "shop/wide", "join", `["olga"]`), "outside the namespaces that you own"},
		{formRequest(putTeam, "name", "shop/x", "join", `["new"]`, "passwords", `{"new":"a long password"}`), "only an administrator"},
		{formRequest(putTeam, "name", "olga", "secretUrl", webhookURL), "only an administrator"},
		{formRequest(putTeam, "name", "olga", "rights", `[{"namespaceId":"public","config":"r"}]`), "owner of namespace public"},
		{request{line: "DELETE /v3/console/ext/team?name=carl"}, "starts with the namespace ID"},
		{request{line: "DELETE /v1/auth/roles?role=ROLE_ADMIN&username=bob"}, "starts with the namespace ID"},
		{request{line: "DELETE /v3/auth/permission?role=carl&resource=hall:*:*&action=rw"}, "owner of namespace hall"},
		{formRequest("POST /v3/auth/permission", "role", "olga", "resource", "shop*:*:*", "action", "r"), "owner of namespace"},
		{formRequest("POST /v3/auth/permission", "role", "olga", "resource", "shop:*", "action", "r"), "namespace:group"},
		{formRequest("POST /v3/auth/permission", "role", "olga", "resource", "shop:a:b|.*", "action", "r"), "only letters"},
	} {
		f.wantError("olga", c.request, c.want)
	}
	st.Equal(t, "after the refusals", f.teamState(), before)
	f.mustSucceed("olga", request{line: "DELETE /v3/console/ext/team?name=shop/wide"}, nil)
	st.Equal(t, "what an owner leaves of a team with rights elsewhere", f.describeTeam("shop/wide"), "[] [{public r }] [] []")

	f.mustSucceed("ann", formRequest(putTeam, "name", "SHOP/ops", "join", `["carl"]`), nil)
	st.Must(t, f.auth.service.AddPermission(t.Context(), "carl", "SHOP:*:*", "r"))
	f.wantError("olga", request{line: "DELETE /v3/auth/role?role=shop/%C3%B6ps"}, "is too similar to")
	f.wantError("olga", request{line: "DELETE /v3/auth/permission?role=carl&resource=shop:*:*&action=r"}, "only in case")
}

func TestAnOwnerSetsThePolicySilencesAndRestores(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addOwner("olga", "shop")
	const silence = "/v3/admin/governance/alarm/silence"
	var foreign, own alarm.Silence
	f.mustSucceed("ann", request{line: "POST " + silence + "?duration=1h&name=*"}, &foreign)
	f.mustSucceed("olga", request{line: "POST " + silence + "?duration=1h&namespaceId=shop"}, &own)
	var all []alarm.Silence
	f.mustSucceed("olga", request{line: "GET " + silence + "/list"}, &all)
	st.Equal(t, "the silences for an owner", fmt.Sprint(all), fmt.Sprint([]alarm.Silence{own}))
	f.wantError("olga", request{line: "POST " + silence + "?duration=1h&name=*"}, "specify a namespace that you own")
	f.wantError("olga", request{line: "DELETE " + silence + "?id=" + foreign.ID}, "silence not found")
	f.mustSucceed("olga", request{line: "DELETE " + silence + "?id=" + own.ID}, nil)

	f.seedConfig("shop", "a", "then")
	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	f.seedConfig("shop", "a", "now")
	var restored struct{ Done int }
	f.mustSucceed("olga", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}, &restored)
	st.Equal(t, "what is restored", restored.Done, 1)
	if _, body := f.sendAs("olga", request{line: "GET /v3/console/ext/timemachine/namespaces?backup=" + file.Name}); !strings.Contains(body, "shop") || strings.Contains(body, "public") {
		t.Errorf("the namespaces of a backup for an owner: %s", body)
	}
	if _, body := f.sendAs("olga", request{line: "GET /v3/console/ext/backups"}); !strings.Contains(body, file.Name) || strings.Contains(body, f.env.settings.Data.Dir) {
		t.Errorf("the backups for an owner: %s", body)
	}
	for _, call := range []string{"PUT /v3/console/ext/namespace/policy?protected=true&", "PUT /v3/admin/cs/draft/policy?", "DELETE /v3/admin/cs/draft/policy?"} {
		f.mustSucceed("olga", request{line: call + "namespaceId=shop"}, nil)
		f.wantError("olga", request{line: call + "namespaceId=public&tenant=shop"}, "owner of namespace public")
	}
}

// If a request has both a blank and a non-blank namespace parameter, authorization ignores the
// blank one. No handler may therefore treat it as the public namespace.
func TestBlankNamespaceParamDoesNotExposePublic(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	f.seedConfig("", "classified", "classified")
	for _, r := range f.api.Routes() {
		if r.Method != http.MethodGet || r.Access.Resource != middleware.ConfigResource {
			continue
		}
		for _, in := range []string{"tenant=&namespaceId=shop", "tenant=shop&namespaceId=", "tenant=shop&namespaceId=%20", "tenant=%20&namespaceId=shop"} {
			line := "GET " + r.Path + "?" + in + "&search=blur&dataId=&group=&groupName=&pageNo=1&pageSize=9"
			if _, body := f.sendAs("carl", request{line: line}); strings.Contains(body, "classified") {
				t.Errorf("%s: %s", line, body)
			}
		}
	}
}
