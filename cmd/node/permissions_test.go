package node

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// sendPlain sends a request without the X-Console header, and returns the response body and the
// value of the named header.
func (s *shopNode) sendPlain(user, line, header string) (body, value string) {
	method, target, _ := strings.Cut(line, " ")
	w := s.call(method, "/nacos"+target, func(q *http.Request) { q.Header.Set("Accesstoken", s.tokens[user]) })
	return w.Body.String(), w.Header().Get(header)
}

func TestDenialNamesTheMissingPermission(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "hall")
	st.Must(t, f.auth.service.AddPermission(t.Context(), "carl", "shop:G:config/shared", "r"))
	f.createToken("carl", "ci", "hall:*:config/*=r")
	id := func(name string) string {
		f.seedConfig("shop", name, "1")
		row, err := f.config.service.Detail(t.Context(), st.Config("shop", name))
		st.Must(t, err)
		return strconv.FormatInt(row.ID, 10)
	}
	const deleteByID = "DELETE /v1/cs/configs?delType=ids&tenant=hall&ids="
	for _, c := range []struct{ user, line, want string }{
		{"carl", readShop, `Missing permission "r" on "shop:G:config/a".`},
		{"carl", "GET /v1/ns/instance/list?serviceName=pay", `Missing permission "r" on "public:DEFAULT_GROUP:discovery/pay".`},
		{"carl", "GET /v1/core/cluster/nodes", `Missing permission "r" on "/v1/core/cluster".`},
		{"carl", "GET /v3/auth/user/list", "This operation requires an administrator."},
		{"carl", "PUT /v1/auth/users?username=ann&newPassword=x", "This operation requires an administrator."},
		{"carl", "GET /v3/auth/permission/list", "This operation requires an administrator or a namespace owner."},
		{"carl", deleteByID + id("shared"), `Missing permission "w" on "shop:G:config/shared".`},
		{"carl", deleteByID + id("merger"), `Missing permission "w" on a config resource that you cannot read.`},
		{"ci", "POST /v1/cs/configs?tenant=hall&group=G&dataId=a&content=1", `Missing permission "w" on "hall:G:config/a". The token's scope does not include it.`},
		{"ci", readShop, `Missing permission "r" on "shop:G:config/a". The token's creator does not have it.`},
	} {
		body, header := f.sendPlain(c.user, c.line, "Pharos-Denied")
		st.Equal(t, "the header of "+c.line, header, c.want)
		if !strings.Contains(body, `"message":"authorization failed!"`) {
			t.Errorf("%s: the body differs from that of Nacos: %s", c.line, body)
		}
	}
	get := request{line: "GET /v3/console/cs/config?namespaceId=shop&groupName=G&dataId=a"}
	f.wantError("carl", get, `authorization failed! Missing permission \"r\" on \"shop:G:config/a\".`)
	f.wantError("carl", get, `"missingAction":"r","missingResource":"shop:G:config/a"`)
	if status, body := f.sendAs("carl", request{line: "DELETE /v3/console/cs/config/batchDelete?namespaceId=hall&ids=" + id("merger")}); status != http.StatusForbidden || strings.Contains(body, "merger") || strings.Contains(body, "shop") {
		t.Errorf("want a denial that hides the other team's config: %d %s", status, body)
	}
}

func TestNoWarningForTheResourceOfARoute(t *testing.T) {
	t.Parallel()
	for _, r := range newShopNode(t).api.Routes() {
		for _, v := range append([]middleware.Variant{{Access: r.Access}}, r.Variants...) {
			resource := v.Access.Resource
			if !strings.Contains(resource, "/") || strings.HasPrefix(resource, "console/") {
				continue
			}
			if w := (auth.Permission{Resource: resource, Action: "rw"}).Warning(); w != "" {
				t.Errorf("%s %s: %s; add the resource to auth.grantableResources", r.Method, r.Path, w)
			}
		}
	}
}

func TestWarningsLeaveNacosResponsesUnchanged(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	const grant, list = "POST /v1/auth/permissions?role=carl&action=r&resource=", "GET /v3/auth/permission/list?pageNo=1&pageSize=9"
	want, _ := f.sendPlain("ann", grant+"shop:*:config/*", "")
	body, header := f.sendPlain("ann", grant+"shop:*:cofnig/*", "Pharos-Warning")
	st.Equal(t, "the response to a mistyped grant", body+header, want)
	body, _ = f.sendPlain("ann", list, "")
	if !strings.Contains(body, `"resource":"shop:*:cofnig/*","action":"r"}`) {
		t.Errorf("the list for Nacos clients: %s", body)
	}
	_, body = f.sendAs("ann", request{line: list})
	if strings.Count(body, "can never match") != 1 {
		t.Errorf("the list for the console: %s", body)
	}
}

func TestMistakenNamingRequestsGetAdvice(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	for line, want := range map[string]string{
		"GET /v1/ns/instances?serviceName=a":                                     "GET /v1/ns/instance/list",
		"PUT /v1/ns/instance?namespaceId=shop&serviceName=a&ip=127.0.0.1&port=1": "use POST",
	} {
		if body, header := f.sendPlain("ann", line, "Pharos-Warning"); !strings.Contains(header, want) || strings.Contains(body, want) {
			t.Errorf("%s: want %q only in the header; header %q, body %q", line, want, header, body)
		}
	}
}

func TestTokenLifetimeLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		f := openShopNode(t, shopSettings(dir))
		f.mustDo(writeShop)
		old := f.createToken("ann", "old", "shop:*:*=r")
		time.Sleep(time.Hour)

		f.env.settings.Auth.MaxTokenLifetime = 2 * time.Hour
		f = f.restart()
		f.tokens["old"] = old
		f.createToken("ann", "new", "shop:*:*=r")
		f.wantError("ann", formRequest(postToken, "name", "long", "admin", "true", "duration", "121m"), "exceeds the limit of 2h0m0s")
		var all []auth.NamedToken
		f.mustSucceed("ann", request{line: "GET /v3/console/ext/tokens"}, &all)
		st.Equal(t, "the lifetimes", st.Join(all, func(x auth.NamedToken) string {
			return x.Name + " " + time.UnixMilli(x.Expires).Sub(time.UnixMilli(x.Created)).String() + " " + strconv.FormatBool(x.RequestedExpiry != 0)
		}), "new 2h0m0s false, old 2h0m0s true")
		session, err := f.auth.service.Login(t.Context(), "any", old, "")
		st.Must(t, err)
		st.Equal(t, "the TTL of a login with the old token", session.TTL, time.Hour)
		f.mustSucceed("old", request{line: readShop}, nil)

		time.Sleep(time.Hour)
		f.wantError("old", request{line: readShop}, "token expired")
		f.mustSucceed("new", request{line: readShop}, nil)
	})
}

func TestOwnersSeeWhoGrantedAccess(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addOwner("olga", "shop")
	f.addMember("carl", "hall")
	f.addMember("mia", "shop")
	f.insertUser(t, "early", "")
	f.insertUser(t, "late", "")
	const grant, join = "POST /v3/auth/permission?role=carl&action=r&resource=", "POST /v3/auth/role?role=carl&username="
	f.mustDo(join+"early", grant+"shop:*:config/*", grant+"shop*:*:*", grant+"vault:*:*", grant+"*", join+"late")
	f.mustSucceed("olga", request{line: "DELETE /v3/auth/permission?role=carl&action=r&resource=shop:*:config/*"}, nil)
	f.mustDo("DELETE /v3/auth/role?role=carl&username=late")
	f = f.restart()
	f.login(t, "olga", "olga")
	f.login(t, "mia", "mia")

	const kinds = "kinds=permission,role"
	const want = "olga delete permission carl/shop:*:config/*/r, ann create role carl/late, ann create permission carl/shop:*:config/*/r, " +
		"ann create permission olga/shop:*:owner/*/rw"
	events := f.events("olga", kinds)
	st.Equal(t, "the owner's events", describeEvents(events), want)
	st.Equal(t, "the namespace's events", describeEvents(f.events("ann", kinds+"&namespaceId=shop")), want)
	st.Equal(t, "the owner's events in another namespace", describeEvents(f.events("olga", kinds+"&namespaceId=vault")), "")
	st.Equal(t, "a member's events", describeEvents(f.events("mia", kinds)), "")
	if slices.ContainsFunc(events, func(e *changes.Event) bool { return e.Undoable || e.RoleNamespaces != nil }) {
		t.Error("an event offers an undo to the owner, or reveals the role's other namespaces")
	}
	f.wantError("olga", undoRequest(events[0]), "requires an administrator")
}
