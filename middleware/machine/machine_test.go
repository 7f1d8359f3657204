package machine_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware/machine"
)

const otherMachine = "198.51.100.7"

func TestCheckRequest(t *testing.T) {
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1 nacos.example\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := machine.New(hosts)
	for _, c := range []struct {
		from, host, header string
		reason             string // empty for a request from this machine
		loopback           bool
	}{
		{"127.0.0.1", "localhost:8848", "", "", true},
		{"::1", "[::1]:8848", "", "", true},
		{"::ffff:127.0.0.1", "127.0.0.1", "", "", true},
		{"127.0.0.1", "localhost:8848", "Origin: http://localhost:8848", "", true},
		{"127.0.0.1", "nacos:8848", "", "", false},
		{"127.0.0.1", "nacos.example:8848", "", "", false},
		{otherMachine, "localhost:8848", "", "another machine", false},
		{otherMachine, "localhost:8848", "X-Forwarded-For: 127.0.0.1", "another machine", false},
		{"127.0.0.1", "localhost:8848", "X-Forwarded-For: 127.0.0.1", "proxy", false},
		{"127.0.0.1", "localhost:8848", "Via: 1.1 pharos", "proxy", false},
		{"127.0.0.1", "upstream", "", "proxy", false},
		{"127.0.0.1", otherMachine + ":8848", "", "proxy", false},
		{"127.0.0.1", "rebound.example:8848", "", "outside site", false},
		{"127.0.0.1", "nacos.example:8848", "Origin: http://nacos.example:8848", "browsers", false},
		{"127.0.0.1", "localhost:8848", "Origin: http://other.example", "another origin", false},
		{"127.0.0.1", "localhost:8848", "Sec-Fetch-Site: cross-site", "another origin", false},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
		r.RemoteAddr, r.Host = net.JoinHostPort(c.from, "1"), c.host
		if name, value, ok := strings.Cut(c.header, ": "); ok {
			r.Header.Set(name, value)
		}
		if err := m.CheckRequest(r); (err == nil) != (c.reason == "") || (err != nil && !strings.Contains(err.Error(), c.reason)) {
			t.Errorf("%+v: got %v", c, err)
		}
		if got := machine.IsLoopbackRequest(r); got != c.loopback {
			t.Errorf("%+v: IsLoopbackRequest is %v", c, got)
		}
	}
}

func TestCheckCall(t *testing.T) {
	m := machine.New(machine.HostsPath())
	name, _ := os.Hostname()
	for reported, isLocal := range map[string]bool{
		"": true, "127.0.1.1": true, "[::1]": true, "localhost": true, name: true, otherMachine: false, "other.example": false,
	} {
		if err := m.CheckCall("127.0.0.1:1", false, "", reported); (err == nil) != isLocal {
			t.Errorf("a client that reports %q: got %v", reported, err)
		}
	}
	if m.CheckCall(otherMachine+":1", false, "127.0.0.1") == nil || m.CheckCall("127.0.0.1:1", true) == nil {
		t.Error("a remote or proxied call counts as local")
	}
}
