package sso_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/sso"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
)

// readWithPassword lists services in each way that a client request can carry a password, and returns
// the responses. An HTTP status is formatted like the result code of gRPC.
func readWithPassword(t *testing.T, s *server.Server, user, secret string) map[string]string {
	t.Helper()
	get := func(path string, header ...string) string {
		status, body := newBrowser(t).call(http.MethodGet, s.URL(path), header...)
		return fmt.Sprintf(`"resultCode":%d %s`, status, body)
	}
	client, _ := grpcclient.Connect(t, fmt.Sprintf("127.0.0.1:%d", s.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
	response, err := client.Call(t.Context(), "ServiceListRequest", `{"namespace":"public","groupName":"G","pageNo":1,"pageSize":1}`,
		map[string]string{"username": user, "password": secret})
	if err != nil {
		t.Fatal(err)
	}
	const list = "/v1/ns/service/list?pageNo=1&pageSize=1"
	return map[string]string{
		"gRPC":       string(response.Body),
		"parameters": get(list + "&username=" + user + "&password=" + secret),
		"headers":    get(list, "username", user, "password", secret),
		"Basic":      get("/prometheus", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+secret))),
	}
}

func TestSSOOnlyAndOfflineRecovery(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	p := sso.Start(t)
	s := server.Start(t, server.Options{Settings: settings(p, map[string]string{
		"pharos.auth.admin.password": password, "nacos.core.auth.enabled": "true", "nacos.prometheus.metrics.enabled": "true",
	})})
	local, ann := newBrowser(t), newBrowser(t)
	expect := func(b *browser, method, path, want string, header ...string) {
		t.Helper()
		_, body := b.call(method, s.URL(path), header...)
		checkContains(t, path, body, want)
	}
	const credentials = "?username=nacos&password=" + password
	const logIn, turnOn = "/v3/console/ext/session" + credentials, "/v3/console/ext/login-policy?ssoOnly=true&idleSeconds=3600"
	expect(local, http.MethodPost, logIn, `"admin":true`)
	expect(local, http.MethodPut, turnOn, "policy_no_sso_admin")
	ann.get(p.LogIn(ann.get(s.URL(routes+"/login")), "ann", admin))
	expect(ann, http.MethodPut, turnOn, `"ssoOnly":true`)
	expect(ann, http.MethodGet, me, "OIDC_ann")
	expect(local, http.MethodGet, routes+"/login", "&max_age=3600")
	expect(local, http.MethodGet, me, `"key":"login"`)
	expect(local, http.MethodPost, logIn, "sso_only")
	expect(local, http.MethodPost, "/v1/auth/login"+credentials, "only single sign-on", "Origin", "http://"+s.Addr())
	_, login := local.call(http.MethodPost, s.URL("/v1/auth/login"+credentials))
	var earlier struct{ AccessToken string }
	if err := json.Unmarshal([]byte(login), &earlier); err != nil {
		t.Fatalf("login: %s", login)
	}

	const reject = "/v3/console/ext/login-policy?ssoOnly=false&rejectPasswords=true"
	expect(ann, http.MethodPost, "/v3/auth/user?username=orders&password=of-orders", "ok")
	expect(ann, http.MethodPut, reject, "policy_undecided")
	expect(ann, http.MethodPut, reject+`&people=["nacos"]&applications=["orders"]`, `"rejectPasswords":true`)
	expect(local, http.MethodGet, me, `"key":"login"`)
	const rejected = "passwords only from applications"
	for _, route := range []string{
		"POST /v1/auth/login", "POST /v1/auth/users/login", "POST /v2/auth/user/login", "POST /v3/auth/user/login",
		"POST /v3/console/ext/session", "PUT /v3/console/ext/password", "GET /v3/auth/user/list",
	} {
		method, path, _ := strings.Cut(route, " ")
		expect(newBrowser(t), method, path+credentials+"&new=another&old="+password, rejected)
	}
	// An earlier login token stays valid, but the old password is rejected in a password change.
	expect(newBrowser(t), http.MethodGet, "/v3/auth/user/list?pageNo=1&pageSize=9", "orders", "accessToken", earlier.AccessToken)
	for _, path := range []string{"/v1/auth/users/password?newPassword=another&oldPassword=", me + "/password?new=another&old="} {
		expect(newBrowser(t), http.MethodPut, path+password, rejected, "accessToken", earlier.AccessToken)
	}
	for way, response := range readWithPassword(t, s, "nacos", password) {
		checkContains(t, way, response, "403", rejected)
	}
	expect(ann, http.MethodPost, "/v3/auth/role?username=orders&role=readers", "ok")
	expect(ann, http.MethodPost, "/v3/auth/permission?role=readers&resource=:*:*&action=r", "ok")
	for way, response := range readWithPassword(t, s, "orders", "of-orders") {
		checkContains(t, way, response, `"resultCode":200`)
	}
	expect(local, http.MethodPost, "/v1/auth/login?username=orders&password=of-orders", "accessToken")
	expect(ann, http.MethodPut, turnOn, `"ssoOnly":true`)

	s.Stop()
	p.Close()
	reset := exec.CommandContext(t.Context(), server.Binary(t), "storage", "reset-password", "--data", s.Dir, "--password-stdin")
	reset.Env, reset.Stdin = server.Environ(), strings.NewReader(password)
	if out, err := reset.CombinedOutput(); err != nil {
		t.Fatalf("reset: %v: %s", err, out)
	}
	s.Restart()
	expect(local, http.MethodPost, logIn, `"admin":true`)
	expect(local, http.MethodPut, "/v3/console/ext/login-policy?ssoOnly=false&rejectPasswords=false", `"ssoOnly":false,"rejectPasswords":false`)
}
