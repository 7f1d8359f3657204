package devguard_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/devguard"
)

type fixture struct {
	t     *testing.T
	hosts string
	log   strings.Builder
	guard http.Handler
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, hosts: filepath.Join(t.TempDir(), "hosts")}
	f.guard = devguard.New(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), f.hosts, slog.New(slog.NewTextHandler(&f.log, nil)))
	return f
}

func (f *fixture) writeHosts(content string) {
	f.t.Helper()
	if err := os.WriteFile(f.hosts, []byte(content), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// expect checks that a request is rejected with the given reason, or accepted if reason is empty.
func (f *fixture) expect(host, header, reason string) {
	f.t.Helper()
	r, w := httptest.NewRequest(http.MethodPost, "/", http.NoBody), httptest.NewRecorder()
	r.Host = host
	if name, value, ok := strings.Cut(header, ": "); ok {
		r.Header.Set(name, value)
	}
	f.guard.ServeHTTP(w, r)
	if (w.Code == http.StatusForbidden) != (reason != "") || !strings.Contains(w.Body.String(), reason) {
		f.t.Errorf("%s with %q: got %d %q, want the reason %q", host, header, w.Code, w.Body, reason)
	}
	if reason == "" && w.Header().Get("Cross-Origin-Resource-Policy") != "same-origin" {
		f.t.Errorf("%s: other origins can embed the response", host)
	}
}

func TestHostNames(t *testing.T) {
	f := newFixture(t)
	f.writeHosts("\ufeff127.0.0.1\tlocalhost Nacos.example # comment.example\r\n::1 six.example.\n0.0.0.0 ads.example\n203.0.113.9 pinned.example\nbad bad.example\n")
	for reason, hosts := range map[string][]string{
		"": {
			"localhost", "nacos:8848", "nacos_1", "HOST.docker.Internal:1", "a.internal.", "a.localhost", "192.0.2.7:8848", "[::1]:8848", "[::1]",
			"nacos.example:8848", "nacos.example.", "six.example",
		},
		"outside site": {
			"page.example", "example.", "a.internal.example", "a.notinternal", "127.0.0.1.example", "sub.nacos.example",
			"comment.example", "ads.example", "pinned.example", "bad.example",
		},
		"no specific host": {"", "0.0.0.0:8848", "[::]:8848"},
	} {
		for _, host := range hosts {
			f.expect(host, "User-Agent: Nacos-Java-Client:v2.5.1", reason)
			f.expect(host, "User-Agent: Mozilla/5.0", reason)
		}
	}
}

func TestBrowsers(t *testing.T) {
	f := newFixture(t)
	f.writeHosts("127.0.0.1 ads.example")
	for _, c := range []struct{ host, header, reason string }{
		{"nacos:8848", "Origin: http://nacos:8848", ""},
		{"nacos:8848", "Origin: http://nacos:3000", "another origin"},
		{"192.0.2.7", "Origin: null", "another origin"},
		{"ads.example", "Origin: http://ads.example", "browsers cannot"},
		{"ads.example", "Referer: http://ads.example/", "browsers cannot"},
		{"ads.example", "Upgrade-Insecure-Requests: 1", "browsers cannot"},
	} {
		f.expect(c.host, c.header, c.reason)
	}
}

// Under an alias, a browser's GET request for an image has no header that reveals its origin.
func TestGetRequestsWriteOnlyThroughLocalhost(t *testing.T) {
	f := newFixture(t)
	f.writeHosts("127.0.0.1 nacos.example")
	for host, isAlias := range map[string]bool{
		"localhost": false, "127.0.0.1": false, "[::1]": false,
		"nacos": true, "host.docker.internal": true, "nacos.example": true, "192.0.2.7": true, "[::ffff:7f00:1]": true,
	} {
		for endpoint, writes := range map[string]bool{"reloadCurrent": true, "%72eloadClient/": true, "smartReloadCluster": true, "current": false} {
			w := httptest.NewRecorder()
			f.guard.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+host+":8848/nacos/v2/core/loader/"+endpoint, http.NoBody))
			if (w.Code == http.StatusForbidden) != (isAlias && writes) {
				t.Errorf("%s on %s: got %d %q", endpoint, host, w.Code, w.Body)
			}
		}
	}
}

func TestHostsFileChanges(t *testing.T) {
	blocklist := func(ip string) string {
		var list strings.Builder
		for i := range 100 {
			fmt.Fprintf(&list, "%s ads%d.example\n", ip, i)
		}
		return list.String()
	}
	synctest.Test(t, func(t *testing.T) {
		const entry = "127.0.0.1 nacos.example\n"
		f := newFixture(t)
		f.expect("nacos.example", "", "hosts file is ignored")
		for _, c := range []struct{ hosts, reason string }{
			{entry, ""},
			{entry + blocklist("127.0.0.1"), "ad-blocking"},
			{blocklist("0.0.0.0") + entry, ""},
			{"", "outside site"},
		} {
			f.writeHosts(c.hosts)
			time.Sleep(5 * time.Second)
			f.expect("nacos.example", "", c.reason)
			f.expect("ads1.example", "", "outside site")
			f.expect("nacos", "", "")
		}
	})
}

func TestRejectionsAreLoggedWithoutFlooding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for minute := 1; minute <= 2; minute++ {
			for i := range 50 {
				f.expect("nacos.example", "", "outside site")
				f.expect(fmt.Sprint(i, ".example"), "", "outside site")
			}
			if log := f.log.String(); strings.Count(log, "host=nacos.example") != minute || strings.Count(log, "WARN") != 20*minute {
				t.Fatalf("log in minute %d:\n%s", minute, log)
			}
			time.Sleep(time.Minute)
		}
	})
}
