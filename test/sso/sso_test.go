package sso_test

import (
	"bufio"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-registry/pharos/test/sso"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	me       = "/v3/console/ext/me"
	routes   = "/v1/auth/oidc"
	password = "hidden-admin-Pw1"
)

var admin = sso.Claims{"roles": []string{"nacos-admin"}}

func settings(p *sso.Provider, more map[string]string) map[string]string {
	const oidc = "nacos.core.auth.plugin.oidc."
	all := map[string]string{"nacos.core.auth.system.type": "oidc", oidc + "issuer-uri": p.URL, oidc + "client-id": sso.Client, oidc + "client-secret": sso.Secret}
	maps.Copy(all, more)
	return all
}

// browser is an HTTP client that stores cookies and does not follow redirects.
type browser struct {
	t *testing.T
	http.Client
}

func newBrowser(t *testing.T) *browser {
	t.Helper()
	jar, _ := cookiejar.New(nil) // cannot fail
	return &browser{t, http.Client{Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// call returns the response status, and the redirect target or the body. header holds alternating
// names and values.
func (b *browser) call(method, at string, header ...string) (int, string) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, at, http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	req.Header.Set("X-Console", "1")
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := b.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header.Get("Location") + string(body)
}

func (b *browser) get(at string, header ...string) string {
	b.t.Helper()
	_, response := b.call(http.MethodGet, at, header...)
	return response
}

func checkContains(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %s:\n%s", what, part, text)
		}
	}
}

func readAuditLogs(s *server.Server) string {
	done, _ := os.ReadFile(filepath.Join(s.Dir, "audit.log"))
	denied, _ := os.ReadFile(filepath.Join(s.Dir, "audit.denied.log"))
	return string(done) + string(denied)
}

// Each step of the login reaches a different node, as it can behind a load balancer.
func TestLoginAcrossNodes(t *testing.T) {
	t.Parallel()
	p := sso.Start(t)
	n := server.StartCluster(t, 3, server.ClusterOptions{Settings: settings(p, map[string]string{"pharos.log.access": "true"})}).Nodes
	b := newBrowser(t)
	if status, _ := b.call(http.MethodGet, n[0].URL("/v3/admin/core/namespace/list")); status != http.StatusUnauthorized {
		t.Errorf("without a local administrator a stranger gets %d", status)
	}
	callback := p.LogIn(b.get(n[0].URL(routes+"/login?page=/cluster/nodes")), "ann", admin)
	checkContains(t, "the callback", callback, n[0].URL(routes+"/callback?"))
	if to := b.get(strings.Replace(callback, n[0].Addr(), n[1].Addr(), 1)); to != "../../../#/cluster/nodes" {
		t.Fatalf("the callback leads to %s", to)
	}
	checkContains(t, "the caller", b.get(n[2].URL(me)), `"username":"OIDC_ann"`, `"admin":true`)
	checkContains(t, "the list of users", b.get(n[2].URL("/v3/auth/user/list?pageNo=1&pageSize=9")), `"OIDC_ann"`, `"groups":["everyone","nacos-admin"]`)
	checkContains(t, "the audit log", readAuditLogs(n[1]), `"OIDC_ann"`, routes+"/callback")

	b.call(http.MethodDelete, n[2].URL("/v3/console/ext/session"))
	out, _ := url.Parse(b.get(n[2].URL(routes + "/logout")))
	hint := out.Query().Get("id_token_hint")
	if q := out.Query(); out.Path != "/logout" || q.Get("realm") != "a" || q.Get("post_logout_redirect_uri") != n[2].URL("") || hint == "" {
		t.Fatalf("the logout leads to %s", out)
	}
	checkContains(t, "a call with the ID token of the logout", b.get(n[0].URL(me), "Authorization", "Bearer "+hint), "token invalid! wrong use")

	code, _ := url.Parse(callback)
	for _, s := range n {
		s.Stop()
		access, _ := os.ReadFile(filepath.Join(s.Dir, "access.log"))
		for _, secret := range []string{sso.Secret, hint, code.Query().Get("code")} {
			if strings.Contains(s.Log()+readAuditLogs(s)+string(access), secret) {
				t.Errorf("a log has %s", secret)
			}
		}
	}
}

func TestRejectedLogins(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the audit files of one node")
	p := sso.Start(t)
	s := server.Start(t, server.Options{Settings: settings(p, nil)})
	begin := func(b *browser, c sso.Claims) string { return p.LogIn(b.get(s.URL(routes+"/login")), "ann", c) }
	ann := newBrowser(t)
	ann.get(begin(ann, nil))
	checkContains(t, "the first login", ann.get(s.URL(me)), `"username":"OIDC_ann"`)
	code := regexp.MustCompile(`code=\w+`)
	for name, c := range map[string]struct {
		callback func(b *browser) string
		key      string
	}{
		"no login was begun": {func(*browser) string { return begin(newBrowser(t), nil) }, "sso_lapsed"},
		"another's callback": {func(b *browser) string { begin(b, nil); return begin(newBrowser(t), nil) }, "sso_lapsed"},
		"another's code": {func(b *browser) string {
			return code.ReplaceAllString(begin(b, nil), code.FindString(begin(newBrowser(t), nil)))
		}, "sso_lapsed"},
		"declined":             {func(b *browser) string { return code.ReplaceAllString(begin(b, nil), "error=access_denied") }, "sso_denied"},
		"an error with a text": {func(b *browser) string { return code.ReplaceAllString(begin(b, nil), "error=call+0123") }, "sso_refused"},
		"another nonce":        {func(b *browser) string { return begin(b, sso.Claims{"nonce": "n"}) }, "sso_refused"},
		"no nonce":             {func(b *browser) string { return begin(b, sso.Claims{"nonce": nil}) }, "sso_refused"},
		"another audience":     {func(b *browser) string { return begin(b, sso.Claims{"aud": "wiki", "azp": sso.Client}) }, "sso_refused"},
		"the name of another":  {func(b *browser) string { return begin(b, sso.Claims{"sub": "2"}) }, "sso_name"},
	} {
		b := newBrowser(t)
		if to := b.get(c.callback(b)); to != "../../../#/login?sso="+c.key {
			t.Errorf("%s: the callback leads to %s", name, to)
		}
		if status, _ := b.call(http.MethodGet, s.URL(me)); status != http.StatusUnauthorized {
			t.Errorf("%s: the caller gets %d", name, status)
		}
	}
	checkContains(t, "the audit log", readAuditLogs(s), "username OIDC_ann belongs to a different account", "was denied at the identity provider")

	for name, c := range map[string]struct {
		query, base string
		header      []string
	}{
		"a link names another site":   {"base=https://other.example/&page=//other.example", s.URL(""), []string{"Sec-Fetch-Site", "cross-site"}},
		"a line break":                {"page=%0d%0aLocation:+https://other.example", s.URL(""), nil},
		"a proxy with TLS":            {"", "https://ops.example/nacos", []string{"X-Forwarded-Host", "ops.example", "X-Forwarded-Proto", "https"}},
		"the page, behind a proxy":    {"base=https://ops.example/tools/", "https://ops.example/tools", []string{"Sec-Fetch-Site", "same-origin"}},
		"the page, with another path": {"base=" + s.Base() + "/tools/", s.Base() + "/tools", nil},
	} {
		b := newBrowser(t)
		callback := p.LogIn(b.get(s.URL(routes+"/login?"+c.query), c.header...), "ann", nil)
		if !strings.HasPrefix(callback, c.base+routes+"/callback?") {
			t.Errorf("%s: the callback is %s", name, callback)
		}
		if to := b.get(strings.Replace(callback, c.base, s.URL(""), 1)); !strings.HasPrefix(to, "../../../#") || strings.Contains(to, "Location") {
			t.Errorf("%s: the callback leads to %s", name, to)
		}
	}
}

func TestRejectedTokens(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "counts log lines, which each node limits separately")
	p := sso.Start(t)
	key := p.Rotate()
	s := server.Start(t, server.Options{Settings: settings(p, map[string]string{"nacos.core.auth.enabled": "true"})})
	b, good := newBrowser(t), p.Token("ann", admin)
	list := s.URL("/v1/ns/instance/list?serviceName=a&accessToken=")
	wait.True(t, "a good token is accepted", func() bool { return strings.Contains(b.get(list+good), `"hosts"`) })
	part, hour := strings.Split(good, "."), int64(time.Hour.Seconds())
	public, _ := x509.MarshalPKIXPublicKey(key.Public().Key)
	foreignKey := sso.Start(t).Rotate()
	for _, c := range []struct{ reason, token string }{
		{"issuer", p.Token("ann", sso.Claims{"iss": p.URL + "/other"})},
		{"audience", p.Token("ann", sso.Claims{"aud": "wiki", "azp": "wiki"})},
		{"audience", p.Token("ann", sso.Claims{"aud": nil})},
		{"algorithm", base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + part[1] + "."},
		{"algorithm", p.Sign(jose.SigningKey{Algorithm: jose.HS256, Key: jose.JSONWebKey{Key: public, KeyID: key.KeyID}}, "ann", admin)},
		{"expired", p.Token("ann", sso.Claims{"exp": time.Now().Unix() - 1})},
		{"time", p.Token("ann", sso.Claims{"nbf": time.Now().Unix() + hour})},
		{"claims", p.Token("ann", sso.Claims{"exp": nil})},
		{"claims", p.Token("ann", sso.Claims{"sub": nil})},
		{"signature", part[0] + "." + strings.Split(p.Token("bob", admin), ".")[1] + "." + part[2]},
		{"key", p.Sign(jose.SigningKey{Algorithm: jose.RS256, Key: foreignKey}, "ann", admin)},
		{"key", p.Sign(jose.SigningKey{Algorithm: jose.PS256, Key: key}, "ann", admin)},
		{"type", p.Token("ann", sso.Claims{sso.HeaderType: "logout+jwt"})},
		{"form", "opaque"},
	} {
		var status int
		var response string
		wait.True(t, "a verdict", func() bool {
			status, response = b.call(http.MethodGet, list+c.token)
			return status != http.StatusServiceUnavailable
		})
		if status != http.StatusForbidden || !strings.Contains(response, c.reason) {
			t.Errorf("%s: %d %s", c.reason, status, response)
		}
		line := `rejected single sign-on token","reason":"` + c.reason + `"`
		wait.Equal(t, "the lines for "+c.reason, 1, func() int { return strings.Count(s.Log(), line) })
	}
}

func TestProviderDown(t *testing.T) {
	t.Parallel()
	p := sso.Start(t)
	p.Down.Store(true)
	s := server.Start(t, server.Options{Settings: settings(p, map[string]string{"pharos.auth.admin.password": password})})
	b := newBrowser(t)
	checkContains(t, "the login", b.get(s.URL(routes+"/login")), "#/login?sso=sso_down")
	checkContains(t, "the logout", b.get(s.URL(routes+"/logout")), "#/login?sso=sso_logout")
	if status, response := b.call(http.MethodGet, s.URL(me), "Authorization", "Bearer "+p.Token("ann", nil)); status != http.StatusServiceUnavailable {
		t.Errorf("a token without keys: %d %s", status, response)
	}
	_, response := newBrowser(t).call(http.MethodPost, s.URL("/v3/console/ext/session?username=nacos&password="+password))
	checkContains(t, "a local login", response, `"admin":true`)
	p.Down.Store(false)
	b.get(p.LogIn(b.get(s.URL(routes+"/login")), "ann", nil))
	checkContains(t, "the caller", b.get(s.URL(me)), `"username":"OIDC_ann"`, `"admin":false`)

	closed := server.Start(t, server.Options{Settings: settings(p, map[string]string{"pharos.outbound.deny": "loopback"})})
	checkContains(t, "the login at a provider that may not be reached", b.get(closed.URL(routes+"/login")), "sso_down")
	wait.True(t, "the setting in the log", func() bool { return strings.Contains(closed.Log(), "pharos.outbound.deny") })
}

func TestPrivateCA(t *testing.T) {
	t.Parallel()
	p := sso.Start(t)
	p.Server = httptest.NewTLSServer(p.Config.Handler)
	t.Cleanup(p.Close)
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for ca, want := range map[string]string{"": "sso_down", file: p.URL + "/authorize?"} {
		s := server.Start(t, server.Options{Settings: settings(p, map[string]string{"pharos.auth.oidc.ca": ca})})
		checkContains(t, "the login", newBrowser(t).get(s.URL(routes+"/login")), want)
	}
}

func TestCommandLine(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the audit files of one node")
	p := sso.Start(t)
	s := server.Start(t, server.Options{Settings: settings(p, nil)})
	home := []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	if code, out := server.Run(t, home, "user", "list", "--server", s.URL("")); code == 0 || !strings.Contains(out, `run "pharos login"`) {
		t.Errorf("without a login: %d %s", code, out)
	}
	for _, args := range [][]string{{"login", "--server", s.URL("")}, {"login"}} {
		login := exec.CommandContext(t.Context(), server.Binary(t), args...)
		login.Env = append(server.Environ(), home...)
		notes, err := login.StderrPipe()
		if err != nil || login.Start() != nil {
			t.Fatal("the command does not start", err)
		}
		stderr := bufio.NewReader(notes)
		line, _ := stderr.ReadString('\n')
		code := regexp.MustCompile(`^Open ` + p.URL + `/confirm .* code (\w+)`).FindStringSubmatch(line)
		if code == nil {
			t.Fatal(line)
		}
		p.Confirm(code[1], "ann", admin)
		if rest, _ := io.ReadAll(stderr); login.Wait() != nil || string(rest) != `logged in as "OIDC_ann" (profile "default")`+"\n" {
			t.Fatalf("%s", rest)
		}
	}
	_, out := server.Run(t, home, "user", "list")
	checkContains(t, "the list of users", out, "OIDC_ann")
	checkContains(t, "the audit log", readAuditLogs(s), `"OIDC_ann"`, routes+"/device/token")

	b := newBrowser(t)
	_, begun := b.call(http.MethodPost, s.URL(routes+"/device"))
	ticket := regexp.MustCompile(`"deviceCode":"([^"]+)"`).FindStringSubmatch(begun)[1]
	_, response := b.call(http.MethodPost, s.URL(routes+"/device/token?deviceCode="+ticket))
	checkContains(t, "a poll before the login", response, `"accessToken":""`)
	_, response = b.call(http.MethodPost, s.URL(routes+"/device/token?deviceCode=x"+ticket))
	checkContains(t, "a poll that was not begun here", response, "login attempt has expired")
}
