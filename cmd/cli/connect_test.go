package cli

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

func TestResolve(t *testing.T) {
	saved := profile{Server: "a", User: "ann", Namespace: "dev", Token: "t"}
	for _, x := range []struct {
		flags, env string
		want       profile
	}{
		{"", "PHAROS_SERVER=a/", saved},
		{"", "PHAROS_SERVER=b", profile{Server: "b"}},
		{"--profile p", "PHAROS_SERVER=b PHAROS_NAMESPACE=x", saved},
		{"--profile p --server b", "", profile{Server: "b"}},
		{"--user bob -n y", "PHAROS_NAMESPACE=x", profile{Server: "a", User: "bob", Namespace: "y"}},
		{"", "PHAROS_USER=ann PHAROS_PASSWORD=p", profile{Server: "a", User: "ann", Namespace: "dev"}},
	} {
		_, c, err := parse(strings.Fields("doctor "+x.flags), Process{Env: strings.Fields(x.env)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := resolveProfile(c, &saved, c.flagGiven("profile")); got != x.want {
			t.Errorf("%s %s: %+v", x.env, x.flags, got)
		}
	}
}

func TestResolveNodes(t *testing.T) {
	const a, b, c = "https://a:1/p", "https://b:1/p", "https://c:1/p"
	saved := profile{Server: a + "," + b, User: "ann", Token: "t"}
	for servers, want := range map[string]profile{
		"b:1":            {Server: b, User: "ann", Token: "t"},
		b + "/, a:1,b:1": {Server: b + "," + a, User: "ann", Token: "t"},
		"a:1,c:1":        {Server: a + "," + c},
		"http://b:1/p":   {Server: "http://b:1/p"},
		"c:1,d:1":        {Server: "http://c:1/nacos,http://d:1/nacos"},
		c + ",d:1/q":     {Server: c + ",https://d:1/q"},
	} {
		_, call, err := parse([]string{"doctor", "--server", servers}, Process{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := resolveProfile(call, &saved, false); got != want {
			t.Errorf("--server %s: got %+v, want %+v", servers, got, want)
		}
	}
}

func TestPrivateCA(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no leader", http.StatusServiceUnavailable)
	}))
	defer s.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := atomicfile.Write(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})); err != nil {
		t.Fatal(err)
	}
	list := func(ca string) error {
		return Execute(t.Context(), []string{"config", "list", "--server", s.URL, "--ca", ca}, Process{Stdout: io.Discard})
	}
	if err := list(""); ExitCode(err) != ExitFailure || !strings.Contains(err.Error(), "use --ca") {
		t.Errorf("without the CA: %v", err)
	}
	if err := list(ca); ExitCode(err) != ExitUnavailable || err.Error() != "no leader" {
		t.Errorf("with the CA: %v", err)
	}
}

func TestHostAndPort(t *testing.T) {
	const known = "https://known:8848/p"
	for opts, want := range map[string]string{
		"a:1": "http://a:1/nacos", "a:1/": "http://a:1/nacos", "a:1/p/": "http://a:1/p", "[::1]:1": "http://[::1]:1/nacos",
		"http://a:1": "http://a:1", "https://a/": "https://a", "a": "a", "known:8848": known, "known:88": "http://known:88/nacos",
	} {
		if got := serverURL(opts, known, false); got != want {
			t.Errorf("%s is %s, want %s", opts, got, want)
		}
	}
	if got := serverURL("127.0.0.1:8848", defaultServer, true); got != "https://127.0.0.1:8848/nacos" {
		t.Errorf("with a CA: %s", got)
	}
}
