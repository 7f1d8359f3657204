package node

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const (
	postToken         = "POST /v3/console/ext/token"
	readShop          = "GET /v1/cs/configs?tenant=shop&group=G&dataId=a"
	writeShop         = "POST /v1/cs/configs?tenant=shop&group=G&dataId=a&content=2"
	authFailedMessage = "authorization failed"
)

// scopeJSON encodes permissions of the form "shop:*:*=r" as JSON.
func scopeJSON(permissions ...string) string {
	scope := []auth.Permission{}
	for _, p := range permissions {
		resource, action, _ := strings.Cut(p, "=")
		scope = append(scope, auth.Permission{Resource: resource, Action: action})
	}
	text, _ := json.Marshal(scope)
	return string(text)
}

// createToken creates a named token and returns its secret. Later requests can use name as the
// caller. Without a scope, the token has administrator permissions.
func (s *shopNode) createToken(creator, name string, scope ...string) string {
	s.t.Helper()
	var made struct{ Secret string }
	s.mustSucceed(creator, formRequest(postToken, "name", name, "scope", scopeJSON(scope...), "admin", strconv.FormatBool(len(scope) == 0)), &made)
	s.tokens[name] = made.Secret
	return made.Secret
}

func TestTokenIsLimitedByScopeAndCreator(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	f.mustDo(writeShop)
	secret := f.createToken("carl", "ci", "shop:*:config/*=r")
	f.mustSucceed("ci", request{line: readShop}, nil)
	f.mustSucceed("", request{line: readShop + "&username=any&password=" + secret}, nil)
	f.wantError("ci", request{line: writeShop}, authFailedMessage)
	f.wantError("ci", request{line: "GET /v1/ns/instance/list?namespaceId=shop&serviceName=pay"}, authFailedMessage)

	st.Must(t, f.auth.service.RemovePermission(t.Context(), "carl", "shop:*:*", "rw"))
	f.wantError("ci", request{line: readShop}, authFailedMessage)
	st.Must(t, f.auth.service.AddPermission(t.Context(), "carl", "shop:G:*", "r"))
	f.mustSucceed("ci", request{line: readShop}, nil)

	st.Must(t, f.auth.service.ChangePassword(t.Context(), "carl", "another long password"))
	f = f.restart()
	f.tokens["ci"] = secret
	f.mustSucceed("ci", request{line: readShop}, nil)

	st.Must(t, f.auth.service.RemoveUser(t.Context(), "carl"))
	f.wantError("ci", request{line: readShop}, "token expired")
	f.addMember("carl", "shop")
	f.wantError("ci", request{line: readShop}, "token expired")
}

func TestRejectedTokenRequests(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	f.createToken("carl", "ci", "shop:*:*=rw")
	f.createToken("ann", "root")
	shop := scopeJSON("shop:*:*=r")
	for _, c := range []struct {
		caller string
		form   []string
		want   string
	}{
		{"carl", []string{"name", "ci", "scope", shop}, "already"},
		{"carl", []string{"name", "a b", "scope", shop}, "1 to 40"},
		{"carl", []string{"name", "x"}, "either a scope"},
		{"carl", []string{"name", "x", "admin", "true"}, "only an administrator"},
		{"carl", []string{"name", "x", "scope", "shop"}, "JSON list"},
		{"carl", []string{"name", "x", "scope", scopeJSON("*:*:*=r")}, "cannot exceed your own permissions"},
		{"carl", []string{"name", "x", "scope", scopeJSON("shop:*:reveal/*=r")}, "cannot exceed your own permissions"},
		{"carl", []string{"name", "x", "scope", scopeJSON("shop:*:owner/*=rw")}, "cannot exceed your own permissions"},
		{"carl", []string{"name", "x", "scope", scopeJSON("shop:*:*=x")}, "action must be"},
		{"carl", []string{"name", "x", "scope", shop, "duration", "0s"}, "lifetime must be between"},
		{"carl", []string{"name", "x", "scope", shop, "duration", "90000h"}, "lifetime must be between"},
		{"ann", []string{"name", "x", "scope", scopeJSON("console/users=rw")}, "token with administrator permissions"},
		{"ci", []string{"name", "x", "scope", shop}, "not allowed with a named token"},
		{"root", []string{"name", "x", "scope", shop}, "not allowed with a named token"},
	} {
		f.wantError(c.caller, formRequest(postToken, c.form...), c.want)
	}
	f.wantError("carl", request{line: "DELETE /v3/console/ext/token?name=root&username=ann"}, "only the token's creator")
	f.wantError("", formRequest("POST /v3/console/ext/session", "username", "carl", "password", f.tokens["ci"]), "incorrect username or password")
	f.wantError("carl", formRequest("PUT /v3/console/ext/me/password", "old", f.tokens["ci"], "new", "chosen by a thief"), "incorrect username or password")
	f.wantError("ci", formRequest("PUT /v1/auth/users", "username", "carl", "newPassword", "chosen by a thief"), authFailedMessage)

	for caller, want := range map[string]string{"carl": "ci", "ann": "root, ci", "ci": ""} {
		var all []auth.NamedToken
		f.mustSucceed(caller, request{line: "GET /v3/console/ext/tokens"}, &all)
		st.Equal(t, "the tokens that "+caller+" sees", st.Join(all, func(x auth.NamedToken) string { return x.Name }), want)
	}
}

func TestTokenSecretIsNeverStored(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	secret := f.createToken("ann", "ci", "shop:*:*=rw")
	f.mustSucceed("", request{line: writeShop + "&username=ci&password=" + secret}, nil)
	for _, page := range []string{"/v3/console/ext/tokens", "/v3/console/ext/timeline", "/v1/auth/audit"} {
		if status, body := f.sendAs("ann", request{line: "GET " + page}); status != http.StatusOK || !strings.Contains(body, "ci") || strings.Contains(body, secret) || strings.Contains(body, `"hash"`) {
			t.Errorf("%s: %d %s", page, status, body)
		}
	}
	files, err := filepath.Glob(filepath.Join(f.env.settings.Data.Dir, "*.*"))
	st.Must(t, err)
	named := false
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			continue
		}
		text, err := os.ReadFile(file)
		st.Must(t, err)
		named = named || strings.Contains(string(text), "ann (token ci)")
		if strings.Contains(string(text), secret) {
			t.Errorf("%s has the secret", file)
		}
	}
	st.Equal(t, "a file names the token", named, true)
}

func TestTokenCannotActAsSecondApprover(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustDo("PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=")
	f.createToken("ann", "ci", "shop:*:*=rw")
	f.createToken("ann", "other", "shop:*:*=rw")
	f.createToken("bob", "root")
	var d changerequest.Request
	f.mustSucceed("ci", formRequest("POST /v3/admin/cs/config/propose", "namespaceId", "shop", "groupName", "G", "dataId", "a", "content", "1"), &d)
	st.Equal(t, "the author", d.Author, "ann (token ci)")
	for caller, want := range map[string]string{"ann": "your own change request", "other": "your own change request", "root": "a named token cannot approve"} {
		f.wantError(caller, formRequest("POST /v3/admin/cs/draft/approve", "draftId", d.ID), want)
	}
	f.wantError("other", formRequest("POST /v3/admin/cs/draft/withdraw", "draftId", d.ID), "only the author")
	f.mustSucceed("ann", formRequest("POST /v3/admin/cs/draft/withdraw", "draftId", d.ID), nil)
}

func TestDoctorReportsClientsUsingAdminPassword(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	for agent, login := range map[string][2]string{
		"Nacos-Java-Client:v2.5.1": {"bob", testPassword}, "Mozilla/5.0": {"bob", testPassword}, "pharos login": {"bob", testPassword},
		"pharos app export": {"bob", testPassword}, "pharos config set": {"bob", testPassword}, "pharos agent": {"bob", testPassword},
		"of carl": {"carl", testPassword}, "with a token": {"bob", f.createToken("bob", "root")},
	} {
		w := f.call(http.MethodPost, "/nacos/v1/auth/users/login?"+form("username", login[0], "password", login[1]).Encode(), func(r *http.Request) { r.Header.Set("User-Agent", agent) })
		st.Equal(t, "the login of "+agent, w.Code, http.StatusOK)
	}
	const finding = "password: Nacos-Java-Client:v2.5.1 at 192.0.2.1 as bob, pharos agent at 192.0.2.1 as bob."
	if _, report := f.sendAs("ann", request{line: "GET /v3/admin/core/doctor"}); !strings.Contains(report, finding) {
		t.Errorf("the report lacks %q: %s", finding, report)
	}
	st.Must(t, f.auth.service.ChangePassword(t.Context(), "bob", "another long password"))
	if _, report := f.sendAs("ann", request{line: "GET /v3/admin/core/doctor"}); strings.Contains(report, "admin_password_held") {
		t.Errorf("the finding outlasts its cure: %s", report)
	}
}

func TestDoctorReportsUnmarkedSDKAccounts(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	reported := func() bool {
		_, report := f.sendAs("ann", request{line: "GET /v3/admin/core/doctor"})
		return strings.Contains(report, "which SDKs or scripts use: carl.")
	}
	st.Must(t, f.auth.service.ChangeLoginPolicy(t.Context(), auth.LoginPolicyChange{People: f.auth.service.Users("", false), Edit: func(r *auth.LoginRules) error {
		r.ExpirySeconds = 3600
		return nil
	}}))
	f.addMember("carl", "shop")
	f.sendAs("carl", request{line: readShop})
	st.Equal(t, "an account that was created later", reported(), true)
	st.Must(t, f.auth.service.ChangeLoginPolicy(t.Context(), auth.LoginPolicyChange{Applications: []string{"carl"}}))
	st.Equal(t, "a marked account", reported(), false)
}

func TestIntentionsApplyToUserTokens(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.createToken("bob", "web", "shop:*:discovery/*=r")
	f.createToken("ann", "batch", "shop:*:discovery/*=r")
	const list = "GET /v1/ns/instance/list?namespaceId=shop&serviceName=pay"
	for _, rule := range [][]string{{"default", "allow", "deny", "user:bob"}, {"default", "deny", "allow", "user:ann (token batch)"}} {
		f.mustSucceed("ann", formRequest("PUT /v3/admin/governance/intention?namespaceId=shop&serviceName=pay&mode=enforce", rule...), nil)
		f.mustSucceed("batch", request{line: list}, nil)
		f.wantError("web", request{line: list}, "")
	}
}

func TestUDPSubscriptionEndsWithItsPermission(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	k := st.Service("shop", "pay")
	for i, user := range []string{"revoked", "intact"} {
		f.addMember(user, "shop")
		f.naming.service.Subscribe(naming.Subscriber{Key: k, IP: "127.0.0.1", Port: uint16(1 + i), App: user, Agent: "Nacos-Java-Client:v1.4.0", By: naming.Caller{User: user}})
	}
	st.Equal(t, "the subscribers at first", len(f.naming.service.Subscribers(k)), 2)
	f.mustDo("DELETE /v3/auth/role?role=revoked")
	f.naming.service.Reauthorize()
	st.Equal(t, "the subscribers", st.Join(f.naming.service.Subscribers(k), func(s naming.Subscriber) string { return s.App }), "intact")
}
