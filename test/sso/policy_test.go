package sso_test

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/sso"
)

func TestSSOOnlyAndOfflineRecovery(t *testing.T) {
	t.Parallel()
	p := sso.Start(t)
	s := server.Start(t, server.Options{Settings: settings(p, map[string]string{"pharos.auth.admin.password": password})})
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
	expect(local, http.MethodPost, "/v1/auth/login"+credentials, "accessToken")

	const reject = "/v3/console/ext/login-policy?ssoOnly=false&rejectPasswords=true"
	expect(ann, http.MethodPost, "/v3/auth/user?username=orders&password=of-orders", "ok")
	expect(ann, http.MethodPut, reject, "policy_undecided")
	expect(ann, http.MethodPut, reject+`&people=["nacos"]&applications=["orders"]`, `"rejectPasswords":true`)
	expect(local, http.MethodGet, me, `"key":"login"`)
	for _, route := range []string{
		"POST /v1/auth/login", "POST /v2/auth/user/login", "POST /v3/auth/user/login", "POST /v3/console/ext/session", "PUT /v3/console/ext/password", "GET /v3/auth/user/list",
	} {
		method, path, _ := strings.Cut(route, " ")
		expect(newBrowser(t), method, path+credentials+"&new=another&old="+password, "passwords only from applications")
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
