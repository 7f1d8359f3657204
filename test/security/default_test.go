package security_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/netns"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	ownAddress   = "192.0.2.1"
	otherAddress = "198.51.100.7"

	readConfig    = "/v1/cs/configs?dataId=app&group=G"
	publishConfig = readConfig + "&content=secret"
	listNodes     = "/v1/core/cluster/nodes"
)

// caller sends requests from one source address to the server's non-loopback address.
type caller struct {
	t    *testing.T
	from string
	port int
}

// twoMachines starts a server in the test's own network namespace. It returns a caller on the server's
// machine, and a caller whose address belongs to no interface.
func twoMachines(t *testing.T, o server.Options) (s *server.Server, own, other caller) {
	t.Helper()
	for _, args := range []string{"address replace " + ownAddress + " dev lo", "route replace local " + otherAddress + " dev lo"} {
		if out, err := exec.CommandContext(t.Context(), need.Program(t, "ip"), strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	server.OneNode(t, "tests a standalone server")
	o.Args = []string{"--bind", "0.0.0.0"}
	s = server.Start(t, o)
	return s, caller{t, ownAddress, s.Port}, caller{t, otherAddress, s.Port}
}

func (c caller) dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.from)}}).DialContext(ctx, "tcp", address)
}

// expect checks the status of a request, and that its response contains text.
func (c caller) expect(method, path string, status int, text string) {
	c.t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return c.dial(ctx, address) }}
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+net.JoinHostPort(ownAddress, strconv.Itoa(c.port))+"/nacos"+path, http.NoBody)
	if err != nil {
		c.t.Fatal(err)
	}
	r, err := transport.RoundTrip(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	if body, _ := io.ReadAll(r.Body); r.StatusCode != status || !strings.Contains(string(body), text) {
		c.t.Errorf("%s %s from %s: %d %.400s, want %d and %q", method, path, c.from, r.StatusCode, body, status, text)
	}
}

func (c caller) connect() (*grpcclient.Client, *grpcclient.Stream) {
	c.t.Helper()
	return grpcclient.Connect(c.t, net.JoinHostPort(ownAddress, strconv.Itoa(c.port+1000)), grpcclient.Options{Dial: c.dial}, grpcclient.Setup{Module: "config"})
}

// expectOverGRPC checks that the response to a config query contains text.
func expectOverGRPC(t *testing.T, c *grpcclient.Client, token, text string) {
	t.Helper()
	r, err := c.Call(t.Context(), "ConfigQueryRequest", `{"dataId":"app","group":"G"}`, map[string]string{"accessToken": token})
	if err != nil || !strings.Contains(string(r.Body), text) {
		t.Errorf("the config query returned %s, %v; want %q", r.Body, err, text)
	}
}

func TestServerWithoutAuthenticationSetting(t *testing.T) {
	t.Parallel()
	if !netns.Enter(t, "PHAROS_TEST_BINARY="+server.Binary(t)) {
		return
	}
	s, own, other := twoMachines(t, server.Options{DefaultAuth: true})
	own.expect(http.MethodPost, publishConfig, http.StatusOK, "true")
	own.expect(http.MethodGet, listNodes, http.StatusOK, "")
	early, pushes := own.connect()
	expectOverGRPC(t, early, "", `"content":"secret"`)

	other.expect(http.MethodGet, readConfig, http.StatusForbidden, "--create-admin --code")
	other.expect(http.MethodPost, "/v1/ns/instance?serviceName=s&ip=127.0.0.1&port=1", http.StatusForbidden, "pharos.auth.mode=observe")
	other.expect(http.MethodGet, listNodes, http.StatusForbidden, "--create-admin --code")
	other.expect(http.MethodGet, "/v1/console/health/readiness", http.StatusOK, "")
	other.expect(http.MethodGet, "/", http.StatusOK, "<html")
	remote, _ := other.connect()
	expectOverGRPC(t, remote, "", "--create-admin --code")

	other.expect(http.MethodPost, "/v1/auth/users/admin?password="+adminPassword+"&code="+s.SetupCode(), http.StatusOK, adminPassword)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for push := range pushes.Pushes {
			pushes.Ack(push)
		}
	}()
	wait.True(t, "the server closes the connection that needed no login", func() bool {
		select {
		case <-ended:
			return true
		default:
			return false
		}
	})
	if n := strings.Count(s.Log(), "calls are denied"); n != 1 || strings.Contains(s.Log(), "would be denied") {
		t.Errorf("the log has %d lines about denials, want one, and none about allowed requests:\n%s", n, s.Log())
	}

	for range 2 {
		token := login(t, s, "nacos", adminPassword)
		for _, c := range []caller{own, other} {
			c.expect(http.MethodGet, readConfig, http.StatusForbidden, "requires a login")
			c.expect(http.MethodGet, listNodes, http.StatusForbidden, "")
			c.expect(http.MethodGet, readConfig+"&accessToken="+token, http.StatusOK, "secret")
			sdk, _ := c.connect()
			expectOverGRPC(t, sdk, "", "requires a login")
			expectOverGRPC(t, sdk, token, `"content":"secret"`)
			_ = sdk.Close()
		}
		s.Restart()
	}
}

func TestOpenModesKeepTheAccountsClosed(t *testing.T) {
	t.Parallel()
	if !netns.Enter(t, "PHAROS_TEST_BINARY="+server.Binary(t)) {
		return
	}
	for mode, management := range map[string]int{"observe": http.StatusForbidden, "off": http.StatusOK} {
		s, own, other := twoMachines(t, server.Options{Settings: map[string]string{"pharos.auth.mode": mode}})
		other.expect(http.MethodPost, publishConfig, http.StatusOK, "true")
		other.expect(http.MethodGet, listNodes, management, "")
		own.expect(http.MethodGet, listNodes, http.StatusOK, "")
		own.expect(http.MethodPost, "/v1/auth/users?username=eve&password="+wrongPassword, http.StatusForbidden, "create the first administrator")
		other.expect(http.MethodGet, "/actuator/prometheus", http.StatusOK, `pharos_auth_denied_total{class="client",mode="observe"} 1`+"\n")

		call(t, http.MethodPost, s.URL("/v1/auth/users/admin"), url.Values{"password": {adminPassword}}, nil)
		other.expect(http.MethodPut, "/v1/auth/users?username=nacos&newPassword="+wrongPassword, http.StatusForbidden, "")
		other.expect(http.MethodGet, readConfig, http.StatusOK, "secret")
		other.expect(http.MethodPost, "/v1/auth/users?username=ann&password="+adminPassword+"&accessToken="+login(t, s, "nacos", adminPassword), http.StatusOK, "create user ok")
	}
}

func TestClaimedAuthor(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "false", "pharos.auth.admin.password": adminPassword}})
	admin := map[string]string{"accessToken": login(t, s, "nacos", adminPassword)}
	call(t, http.MethodPost, s.URL(publishConfig+"1&src_user=migrated"), nil, admin)
	call(t, http.MethodPost, s.URL(publishConfig+"2&src_user=nacos"), nil, nil)
	call(t, http.MethodPost, s.URL(publishConfig+"3&username=ann"), nil, nil)

	_, changes := call(t, http.MethodGet, s.URL("/v3/console/ext/timeline?kinds=config"), nil, nil)
	for _, author := range []string{"migrated", "nacos (unverified)", "ann (unverified)"} {
		if !strings.Contains(changes, `"user":"`+author+`"`) {
			t.Errorf("the change history lacks the author %q: %s", author, changes)
		}
	}
	for path, want := range map[string]string{
		readConfig + "&show=all":                                               `"createUser":"ann"`,
		"/v1/cs/history?search=accurate&dataId=app&group=G":                    `"srcUser":"nacos"`,
		"/v1/cs/history?nid=3&dataId=app&group=G":                              `\"src_user\":\"nacos\"`,
		"/v3/admin/cs/config?dataId=app&groupName=G":                           `"createUser":"ann"`,
		"/v3/admin/cs/history/list?dataId=app&groupName=G&pageNo=1&pageSize=9": `"srcUser":"nacos"`,
	} {
		if _, body := call(t, http.MethodGet, s.URL(path), nil, nil); !strings.Contains(body, want) || strings.Contains(body, "unverified") {
			t.Errorf("GET %s returned %s, want %s and no mark", path, body, want)
		}
	}
}
