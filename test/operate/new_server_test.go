package operate

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// TestCommandsOnNewServer runs a transcript that starts with an empty server.
func TestCommandsOnNewServer(t *testing.T) {
	t.Parallel()
	transcript, err := os.ReadFile("testdata/habits.txt")
	must(t, err)
	newWorkspace(t, server.Start(t, server.Options{})).runTranscript(string(transcript))
}

// The server treats a caller behind a proxy as remote, so creating the administrator requires the
// one-time code.
func TestFirstLoginFromRemoteHost(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	target, err := url.Parse(s.Base())
	must(t, err)
	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(target))
	defer proxy.Close()
	login := `$ echo "$PASSWORD" | pharos login --create-admin --server ` + proxy.URL + "/nacos"
	newWorkspace(t, s).runTranscript(login + `; echo $?
pharos: creating the administrator from another machine requires --code …
5
` + login + ` --code aaaa-aaaa-aaaa; echo $?
pharos: incorrect one-time code; …
5
` + login + " --code " + s.SetupCode() + `
Created the administrator nacos.
logged in as "nacos" (profile "default")
$ PHAROS_SERVER= pharos user get nacos -o json | grep -c ROLE_ADMIN
1`)
}

func TestProxyDenialIsNotBlamedOnTheCode(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	target, err := url.Parse(s.Base())
	must(t, err)
	routes := http.NewServeMux()
	routes.Handle("/", httputil.NewSingleHostReverseProxy(target))
	routes.HandleFunc("POST /", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "closed by the proxy", http.StatusForbidden)
	})
	proxy := httptest.NewServer(routes)
	defer proxy.Close()
	newWorkspace(t, s).runTranscript(`$ echo "$PASSWORD" | pharos login --create-admin --server ` + proxy.URL + "/nacos --code " + s.SetupCode() + `; echo $?
pharos: the request to create the administrator was denied (closed by the proxy); …
5`)
}
