package health_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// onLoopback returns an egress rule that allows only loopback addresses.
func onLoopback(tb testing.TB) egress.Rule {
	tb.Helper()
	rule, err := egress.New([]string{egress.Loopback}, nil)
	if err != nil {
		tb.Fatal(err)
	}
	return rule
}

// refusingAddr returns a loopback address without a listener. An outgoing connection holds the
// port, so that no other test can listen on it.
func refusingAddr(tb testing.TB) string {
	tb.Helper()
	need.Unix(tb, "to detect a refused connection")
	c, err := net.Dial("tcp", silentServer(tb))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = c.Close() })
	return c.LocalAddr().String()
}

func listen(tb testing.TB) net.Listener {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = l.Close() })
	return l
}

// silentServer starts a server that accepts connections and never responds. It returns the address.
func silentServer(tb testing.TB) string {
	tb.Helper()
	return serveTCP(tb, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
}

// serveTCP starts a server that handles each connection with fn. It returns the address.
func serveTCP(tb testing.TB, fn func(c net.Conn)) string {
	tb.Helper()
	l := listen(tb)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				fn(c)
			}()
		}
	}()
	return l.Addr().String()
}

// isTimeout reports whether a probe timed out.
func isTimeout(err error) bool {
	n, ok := errors.AsType[net.Error](err)
	return errors.Is(err, context.DeadlineExceeded) || (ok && n.Timeout())
}

// checkVerdict runs a probe and checks its verdict. Probe timeouts are fixed and a slow machine can
// exceed them, so an unexpected timeout is retried.
func checkVerdict(t *testing.T, p health.Probe, target health.Target, want health.Verdict) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	var r health.Result
	wait.Eventually(t, func() error {
		r = p(ctx, &target)
		if r.Verdict != want && isTimeout(r.Err) {
			return r.Err
		}
		return ctx.Err()
	})
	if r.Verdict != want {
		t.Errorf("%s %s%s %q: verdict %d (%v), want %d", target.Type, target.Address, target.Path, target.Cmd, r.Verdict, r.Err, want)
	}
	if (r.Err == nil) != (r.Verdict == health.Pass) {
		t.Errorf("verdict %d with the reason %v", r.Verdict, r.Err)
	}
}

func TestTCP(t *testing.T) {
	t.Parallel()
	p := health.Probes(onLoopback(t))[health.TCP]
	checkVerdict(t, p, health.Target{Address: silentServer(t)}, health.Pass)
	checkVerdict(t, p, health.Target{Address: refusingAddr(t)}, health.Hard)
	// The label is too long, so the name fails to resolve without a query.
	checkVerdict(t, p, health.Target{Address: strings.Repeat("x", 64) + ".invalid:80"}, health.Soft)
	// A listener with a full backlog does not respond at all.
	if addr, ok := fullBacklogAddr(t); ok {
		began := time.Now()
		checkVerdict(t, p, health.Target{Address: addr}, health.Soft)
		if took := time.Since(began); took < 400*time.Millisecond {
			t.Errorf("gave up after %v, want 500 ms", took)
		}
	}
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	p := health.Probes(onLoopback(t))[health.HTTP]
	var last atomic.Pointer[http.Request] // handlers of two connections may overlap
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last.Store(r)
		switch code := r.URL.Query().Get("code"); code {
		case "":
			_, _ = io.WriteString(w, strings.Repeat("x", 1<<20)) // the probe does not read the body
		case "302":
			http.Redirect(w, r, "/?code=200", http.StatusFound)
		case "slow":
			<-r.Context().Done()
		case "headers":
			for i := range 2000 {
				w.Header().Set("X-"+strconv.Itoa(i), strings.Repeat("x", 100))
			}
		default:
			n, _ := strconv.Atoi(code)
			w.WriteHeader(n)
		}
	}))
	defer srv.Close()
	addr := srv.Listener.Addr().String()
	at := func(path string) health.Target { return health.Target{Address: addr, Path: path} }

	checkVerdict(t, p, at(""), health.Pass)
	checkVerdict(t, p, at("/ready?code=200"), health.Pass)
	checkVerdict(t, p, at("ready?code=200"), health.Pass)
	if got := last.Load(); got.URL.Path != "/ready" {
		t.Errorf("asked for %s", got.URL)
	}
	checkVerdict(t, p, at("@127.0.0.2/?code=500"), health.Hard) // the path must not change the host
	checkVerdict(t, p, at("/?code=503"), health.Soft)
	checkVerdict(t, p, at("/?code=302"), health.Soft) // following the redirect would pass
	checkVerdict(t, p, at("/?code=301"), health.Hard)
	checkVerdict(t, p, at("/?code=201"), health.Hard)
	checkVerdict(t, p, at("/?code=404"), health.Hard)
	checkVerdict(t, p, at("/?code=500"), health.Hard)
	checkVerdict(t, p, at("/?code=slow"), health.Soft)
	checkVerdict(t, p, at("/?code=headers"), health.Soft)
	checkVerdict(t, p, at("/%zz"), health.Soft)
	checkVerdict(t, p, health.Target{Address: refusingAddr(t)}, health.Hard)
	checkVerdict(t, p, health.Target{Address: silentServer(t)}, health.Soft)

	checkVerdict(t, p, health.Target{Address: addr, Headers: "X-A:1|X-B:2:3|x-c: 4 |Host:shop.example|noColon|:x"}, health.Pass)
	if got := last.Load(); got.Header.Get("X-A") != "1" || got.Header.Get("X-B") != "" || got.Header.Get("X-C") != "4" || got.Host != "shop.example" {
		t.Errorf("headers %v, host %s", got.Header, got.Host)
	}
	checkVerdict(t, p, health.Target{Address: addr, Headers: "X-A:1\r\nX-Evil"}, health.Soft)
}

func TestMySQL(t *testing.T) {
	t.Parallel()
	srv := mariadb.Start(t)
	cfg, err := mysql.ParseDSN(srv.DSN(""))
	if err != nil {
		t.Fatal(err)
	}
	db := srv.DB("")
	p := health.Probes(onLoopback(t))[health.MySQL]
	at := func(cmd string) health.Target {
		return health.Target{Address: cfg.Addr, User: cfg.User, Pwd: cfg.Passwd, Cmd: cmd}
	}
	const readOnly = "show global variables where variable_name='read_only'"
	for range 2 { // the second round reuses the connection
		checkVerdict(t, p, at("select 1"), health.Pass)
		checkVerdict(t, p, at(readOnly), health.Pass)
		checkVerdict(t, p, at("select no_such_column"), health.Hard)
		checkVerdict(t, p, at(""), health.Hard)
		checkVerdict(t, p, at("select sleep(30)"), health.Hard)
	}
	setReadOnly := func(on int) {
		if _, err := db.ExecContext(t.Context(), "set global read_only="+strconv.Itoa(on)); err != nil {
			t.Fatal(err)
		}
	}
	setReadOnly(1)
	checkVerdict(t, p, at(readOnly), health.Soft)
	checkVerdict(t, p, at("show global variables where variable_name = 'read_only'"), health.Pass) // only the exact statement detects a replica
	setReadOnly(0)
	checkVerdict(t, p, at(readOnly), health.Pass)

	wrong := at("select 1")
	wrong.Pwd = "wrong"
	checkVerdict(t, p, wrong, health.Hard)
	checkVerdict(t, p, health.Target{Address: refusingAddr(t), Cmd: "select 1"}, health.Hard)
	checkVerdict(t, p, health.Target{Address: silentServer(t), Cmd: "select 1"}, health.Hard)
}

// Every probe that expects a response reports a timeout if the server stays silent.
func TestProbesReportTimeouts(t *testing.T) {
	t.Parallel()
	addr := silentServer(t)
	for kind, p := range health.Probes(onLoopback(t)) {
		if kind == health.Ping {
			continue // PING checks the host, not the port
		}
		r := p(t.Context(), &health.Target{Type: kind, Address: addr, Cmd: "select 1"})
		if kind != health.TCP && !isTimeout(r.Err) {
			t.Errorf("%s: %v", kind, r.Err)
		}
	}
}

func TestRedis(t *testing.T) {
	t.Parallel()
	p := health.Probes(onLoopback(t))[health.Redis]
	says := func(reply string) string {
		return serveTCP(t, func(c net.Conn) {
			buf := make([]byte, 512)
			if _, err := c.Read(buf); err == nil {
				_, _ = io.WriteString(c, reply)
				_, _ = io.Copy(io.Discard, c)
			}
		})
	}
	for reply, want := range map[string]health.Verdict{
		"+PONG\r\n":                           health.Pass,
		"-LOADING Redis is loading\r\n":       health.Soft,
		"-NOAUTH Authentication required\n":   health.Hard,
		"HTTP/1.1 400 Bad Request\r\n\r\n":    health.Hard,
		"+PO":                                 health.Soft, // a partial reply
		strings.Repeat("x", 10_000):           health.Soft,
		strings.Repeat("x", 600) + "\r\n":     health.Soft,
		"-MASTERDOWN Link with MASTER is\r\n": health.Soft,
	} {
		checkVerdict(t, p, health.Target{Type: health.Redis, Address: says(reply)}, want)
	}
	checkVerdict(t, p, health.Target{Address: refusingAddr(t)}, health.Hard)
	checkVerdict(t, p, health.Target{Address: silentServer(t)}, health.Soft)
}

func TestRealRedis(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(server.FreePort(t))
	server.Spawn(t, t.TempDir(), "redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--requirepass", "s3cret")
	addr := "127.0.0.1:" + port
	wait.Eventually(t, func() error {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	})
	p := health.Probes(onLoopback(t))[health.Redis]
	checkVerdict(t, p, health.Target{Address: addr, Pwd: "s3cret"}, health.Pass)
	checkVerdict(t, p, health.Target{Address: addr, User: "default", Pwd: "s3cret"}, health.Pass)
	checkVerdict(t, p, health.Target{Address: addr, Pwd: "wrong"}, health.Hard)
	checkVerdict(t, p, health.Target{Address: addr}, health.Hard)
}

func TestCommand(t *testing.T) {
	need.Process(t)
	dir := t.TempDir()
	script := filepath.Join(dir, "check")
	const text = `#!/bin/sh
case "$PHAROS_CHECK_PORT" in
1) exit 0 ;;
2) exit 1 ;;
3) exit 2 ;;
4) sleep 60 & sleep 60 ;;
5) kill -9 $$ ;;
6) [ "$1 $2" = "-a b" ] && [ "$PHAROS_CHECK_IP|$PHAROS_CHECK_ADDRESS|$PHAROS_CHECK_CLUSTER|$PHAROS_CHECK_SERVICE|$PHAROS_CHECK_GROUP|$PHAROS_CHECK_NAMESPACE" = '10.0.0.1|10.0.0.1:6|c|$(id)|G|ns' ] && [ -z "$SECRET" ] ;;
esac
`
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil { // must be executable
		t.Fatal(err)
	}
	t.Setenv("SECRET", "of the server")
	p, err := health.Command(script + " -a  b")
	if err != nil {
		t.Fatal(err)
	}
	at := func(port uint16) health.Target {
		return health.Target{
			Key: health.Key{Namespace: "ns", Group: "G", Service: "$(id)"}, IP: "10.0.0.1", Port: port,
			Address: fmt.Sprintf("10.0.0.1:%d", port), Cluster: "c", Type: health.Custom,
		}
	}
	checkVerdict(t, p, at(1), health.Pass)
	checkVerdict(t, p, at(2), health.Soft)
	checkVerdict(t, p, at(3), health.Hard)
	checkVerdict(t, p, at(5), health.Unknown)
	checkVerdict(t, p, at(6), health.Pass)
	checkVerdict(t, p, at(4), health.Soft)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(100*time.Millisecond, cancel)
	target := at(4)
	if r := p(ctx, &target); r.Verdict != health.Unknown {
		t.Errorf("a check that was broken off says %d", r.Verdict)
	}

	if err := os.Remove(script); err != nil {
		t.Fatal(err)
	}
	checkVerdict(t, p, at(1), health.Unknown)
	for _, bad := range []string{"", "  ", script, filepath.Join(dir, "no such")} {
		if _, err := health.Command(bad); err == nil {
			t.Errorf("Command(%q) was accepted", bad)
		}
	}
}

func TestHook(t *testing.T) {
	var body string
	code := 200
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		body = r.Method + " " + r.Header.Get("Content-Type") + " " + string(b)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(code)
	}))
	p := health.Hook(srv.URL+"/hook?x=1", onLoopback(t))
	target := health.Target{Key: health.Key{Namespace: "public", Group: "G", Service: "s"}, IP: "10.0.0.1", Port: 80, Cluster: "c"}
	for c, want := range map[int]health.Verdict{200: health.Pass, 204: health.Pass, 503: health.Soft, 404: health.Hard, 500: health.Hard, 307: health.Hard} {
		code = c
		checkVerdict(t, p, target, want)
	}
	if want := `POST application/json {"clusterName":"c","groupName":"G","ip":"10.0.0.1","namespaceId":"public","port":80,"serviceName":"s"}`; body != want {
		t.Errorf("sent %s, want %s", body, want)
	}
	srv.Close()
	checkVerdict(t, p, target, health.Unknown) // the webhook is down, so the health is unknown
}
