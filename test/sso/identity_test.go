package sso_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/sso"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const ext = "/v3/console/ext"

// request sends a request with a bearer token and returns the response body. params holds names and values.
func request(t *testing.T, s *server.Server, token, method, path string, params ...string) (body string) {
	t.Helper()
	query := url.Values{}
	for i := 0; i < len(params); i += 2 {
		query.Set(params[i], params[i+1])
	}
	wait.True(t, "the provider's keys and a quorum", func() bool {
		var status int
		status, body = newBrowser(t).call(method, s.URL(path+"?"+query.Encode()), "Authorization", "Bearer "+token)
		return status != http.StatusServiceUnavailable
	})
	return body
}

func stringField(t *testing.T, body, name string) string {
	t.Helper()
	match := regexp.MustCompile(`"` + name + `":"([^"]+)"`).FindStringSubmatch(body)
	if match == nil {
		t.Fatalf("no %s in %s", name, body)
	}
	return match[1]
}

// grant gives a user or group write access to a namespace through a team of the same name.
func grant(t *testing.T, s *server.Server, adminToken, member, namespace string) {
	t.Helper()
	request(t, s, adminToken, http.MethodPost, "/v3/admin/core/namespace", "namespaceId", namespace, "namespaceName", namespace)
	checkContains(t, "the new team", request(t, s, adminToken, http.MethodPut, ext+"/team",
		"name", namespace, "join", `["`+member+`"]`, "rights", `[{"namespaceId":"`+namespace+`","config":"rw","naming":"rw"}]`), `"data":true`)
}

// propose requires approval in a namespace and submits a change request there.
func propose(t *testing.T, s *server.Server, adminToken, author, namespace string) (id string) {
	t.Helper()
	request(t, s, adminToken, http.MethodPut, "/v3/admin/cs/draft/policy", "namespaceId", namespace, "approvers", "")
	return stringField(t, request(t, s, author, http.MethodPost, ext+"/config/publish/propose",
		"namespaceId", namespace, "groupName", "G", "dataId", "app", "content", "new", "expect", "absent"), "draftId")
}

func TestRenameAcrossNodes(t *testing.T) {
	t.Parallel()
	p := sso.Start(t)
	n := server.StartCluster(t, 3, server.ClusterOptions{Settings: settings(p, map[string]string{"nacos.core.auth.enabled": "true"})}).Nodes
	root := p.Token("root", admin)
	dev := func(name, subject string) string {
		return p.Token(name, sso.Claims{"sub": subject, "groups": []string{"devs"}})
	}
	grant(t, n[0], root, "GROUP_devs", "shop")
	id := propose(t, n[0], root, dev("ann", "17"), "shop")
	for i, name := range []string{"ann.lee", ""} {
		checkContains(t, "the renamed user", request(t, n[i+1], dev(name, "17"), http.MethodGet, me), `"username":"OIDC_ann"`)
		request(t, n[i+1], dev(name, "17"), http.MethodPost, "/v3/admin/cs/draft/approve", "draftId", id)
	}
	request(t, n[0], root, http.MethodDelete, "/v3/auth/user", "username", "OIDC_ann")
	returned := p.Token("ann.lee", sso.Claims{"sub": "17", "groups": []string{"devs"}, "iat": time.Now().Unix() + 2})
	checkContains(t, "her approval as a new user", request(t, n[0], returned, http.MethodPost, "/v3/admin/cs/draft/approve", "draftId", id), "review_own")
	checkContains(t, "the approval by a colleague", request(t, n[2], dev("bob", "18"), http.MethodPost, "/v3/admin/cs/draft/approve", "draftId", id), `"reviewer":"OIDC_bob"`)
}

// Release 9ade551c created a separate user for each name of a subject, and treated Okta's login
// name as the subject.
func TestUpgradeLinksNames(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	p := sso.Start(t)
	s := server.Start(t, server.Options{Binary: server.Release(t, "9ade551c"), Settings: settings(p, map[string]string{"nacos.core.auth.enabled": "true"})})
	root := p.Token("root", admin)
	ann := func(name string, groups ...string) string {
		return p.Token(name, sso.Claims{"sub": "17", "groups": groups})
	}
	okta := p.Token("", sso.Claims{"sub": "bob@example.com", "uid": "00u18", "cid": sso.Client})
	for member, namespace := range map[string]string{"GROUP_devs": "shop", "OIDC_ann": "first", "OIDC_ann.lee": "second", "OIDC_bob@example.com": "bobs"} {
		grant(t, s, root, member, namespace)
	}
	named := stringField(t, request(t, s, ann("ann", "devs"), http.MethodPost, ext+"/token",
		"name", "ci", "scope", `[{"resource":"shop:*:*","action":"r"},{"resource":"first:*:*","action":"r"}]`), "secret")
	id := propose(t, s, root, ann("ann", "devs"), "shop")
	checkContains(t, "the second name", request(t, s, ann("ann.lee", "devs"), http.MethodGet, me), `"username":"OIDC_ann.lee"`)
	checkContains(t, "the Okta user", request(t, s, okta, http.MethodGet, me), `"bobs"`)

	s.Stop()
	s.Change(func(o *server.Options) { o.Binary = server.Binary(t) })
	s.Restart()

	checkContains(t, "the named token", request(t, s, named, http.MethodGet, me), `"shop"`, `"first"`)
	checkContains(t, "a third name", request(t, s, ann("lee", "devs"), http.MethodGet, me), `"username":"OIDC_ann.lee"`, `"shop"`, `"first"`, `"second"`)
	checkContains(t, "her tokens", request(t, s, ann("ann.lee", "devs"), http.MethodGet, ext+"/tokens"), `"name":"ci"`)
	checkContains(t, "her own approval", request(t, s, ann("ann.lee", "devs"), http.MethodPost, "/v3/admin/cs/draft/approve", "draftId", id), "review_own")
	checkContains(t, "the report", request(t, s, root, http.MethodGet, ext+"/user/login", "username", "OIDC_ann.lee"), `"otherNames":["OIDC_ann"]`)

	request(t, s, ann("ann.lee"), http.MethodGet, me)
	if body := request(t, s, named, http.MethodGet, me); strings.Contains(body, `"shop"`) || !strings.Contains(body, `"first"`) {
		t.Errorf("the named token after she has left the group: %s", body)
	}
	request(t, s, root, http.MethodDelete, "/v3/auth/user", "username", "OIDC_ann.lee")
	checkContains(t, "the named token of the deleted user", request(t, s, named, http.MethodGet, me), "token expired")
	if body := request(t, s, root, http.MethodGet, "/v3/auth/user/list", "pageNo", "1", "pageSize", "9"); strings.Contains(body, "OIDC_ann") {
		t.Errorf("a name of the deleted user remains: %s", body)
	}

	b := newBrowser(t)
	b.get(p.LogIn(b.get(s.URL(routes+"/login")), "bob@example.com", sso.Claims{"sub": "00u18"}))
	checkContains(t, "the Okta user's session", b.get(s.URL(me)), `"username":"OIDC_bob@example.com"`, `"bobs"`)
	checkContains(t, "the Okta user's token", request(t, s, okta, http.MethodGet, me), `"username":"OIDC_bob@example.com"`, `"bobs"`)
}

func TestLoginReport(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	p := sso.Start(t)
	s := server.Start(t, server.Options{Settings: settings(p, nil)})
	root := p.Token("root", admin)
	grant(t, s, root, "GROUP_devs", "shop")
	logIn := func(c sso.Claims) (report string) {
		b := newBrowser(t)
		b.get(p.LogIn(b.get(s.URL(routes+"/login")), "ann", c))
		return request(t, s, root, http.MethodGet, ext+"/user/login", "username", "OIDC_ann")
	}
	first := logIn(sso.Claims{"totpSecret": "hidden-seed", sso.UserInfo: sso.Claims{"sub": "id of ann", "groups": []string{"devs"}}})
	checkContains(t, "the report", first, `"subject":"id of ann"`, `"nameClaim":"preferred_username"`, `"totpSecret"`,
		`{"name":"groups","source":"userInfo","values":["devs"]`, `{"role":"shop","through":"GROUP_devs"}`)
	second := logIn(sso.Claims{sso.UserInfo: http.StatusBadGateway})
	checkContains(t, "the report after a UserInfo failure", second, `"unknown":"`, "HTTP status 502", `{"role":"shop","through":"GROUP_devs"}`)
	if status, _ := newBrowser(t).call(http.MethodGet, s.URL(ext+"/user/login?username=OIDC_root"), "Authorization", "Bearer "+p.Token("bob", nil)); status != http.StatusForbidden {
		t.Errorf("a user who is not an administrator gets status %d", status)
	}
	checkContains(t, "the report of a local user", request(t, s, root, http.MethodGet, ext+"/user/login", "username", "nacos"), "has not logged in")

	s.Stop()
	checkContains(t, "the log", s.Log(), "failed to query UserInfo", "groups of single sign-on user are unknown")
	for _, secret := range []string{"hidden-seed", "opaque-"} {
		if strings.Contains(first+second+s.Log()+readAuditLogs(s), secret) {
			t.Errorf("a report or a log contains %s", secret)
		}
	}
}
