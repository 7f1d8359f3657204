package operate

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestProfileFailsOver(t *testing.T) {
	t.Parallel()
	nodes := server.StartCluster(t, 3, server.ClusterOptions{
		Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": password},
	}).Nodes
	canWrite := func(s *server.Server) {
		c, err := client.New(client.Options{Server: s.URL(""), User: "nacos", Password: password})
		must(t, err)
		wait.Eventually(t, func() error {
			return c.PublishConfig(t.Context(), client.Config{Group: "G", DataID: "probe", Content: "1"}, "")
		})
	}
	for _, s := range nodes {
		canWrite(s)
	}
	d := newWorkspace(t, nodes[0])
	expand := strings.NewReplacer("$ ", "$ unset PHAROS_SERVER; ", "NODE1", nodes[0].Addr(), "NODE2", nodes[1].Addr(), "NODE3", nodes[2].Addr()).Replace
	d.runTranscript(expand(`
$ echo "$PASSWORD" | pharos login prod --server NODE1 --user nacos
logged in as "nacos" (profile "prod")
$ pharos config list --server NODE2; echo $?
pharos: not logged in to http://NODE2/nacos: the token of profile "prod" is sent only to the nodes that it lists; …
5
$ echo "$PASSWORD" | pharos login --server NODE1,NODE2,NODE3
logged in as "nacos" (profile "prod")
$ echo "$PASSWORD" | pharos login --server NODE2; pharos profile list -o yaml | grep server
logged in as "nacos" (profile "prod")
  server: http://NODE1/nacos,http://NODE2/nacos,http://NODE3/nacos`))

	nodes[0].Kill()
	canWrite(nodes[1]) // the killed node may have been the leader
	canWrite(nodes[2])
	d.runTranscript(expand(`
$ echo 'a: 1' | pharos config set app.yaml -; pharos config get app.yaml
config "app.yaml" published
a: 1
$ pharos whoami --server NODE3 | grep -e User -e Server
User:       nacos
Server:     http://NODE3/nacos
$ pharos doctor | grep -c ^Examined
1
$ echo "$PASSWORD" | pharos login
logged in as "nacos" (profile "prod")`))

	nodes[1].Kill()
	nodes[2].Kill()
	d.runTranscript(expand(`
$ pharos config list; echo $?
pharos: no response from NODE1: …; no response from NODE2: …; no response from NODE3: …
6`))
}

// proxyTo returns the URL of a proxy for s. intercept returns true if it has handled a request.
func proxyTo(t *testing.T, s *server.Server, intercept func(http.ResponseWriter, *http.Request) bool) string {
	t.Helper()
	target, err := url.Parse(s.Base())
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL + "/nacos"
}

func TestWriteWithUnknownOutcomeIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	failing := proxyTo(t, s, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	newWorkspace(t, s).runTranscript(`
$ pharos namespace create dev --server ` + failing + `,127.0.0.1:8848; echo $?; pharos namespace list -o name
pharos: no response from …; the request may have taken effect, so it was not sent to another node
6
public`)
}

func TestMissingEndpointNamesItsCause(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	older := proxyTo(t, s, func(_ http.ResponseWriter, r *http.Request) bool {
		r.URL.Path = strings.Replace(r.URL.Path, "/alarm/", "/absent/", 1)
		return false
	})
	newWorkspace(t, s).runTranscript(`
$ pharos alarm list --server ` + older + `; echo $?
pharos: … (the server does not support this command; it may run an older version, …)
1
$ pharos alarm list --server http://127.0.0.1:8848; echo $?
pharos: … (check the context path in the server address; the default is /nacos)
1`)
}

// Behind a proxy, the request that checks a write can fail while the write itself would reach another node.
func TestCommandsStopIfTheirCheckIsUnavailable(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	failing := proxyTo(t, s, func(w http.ResponseWriter, r *http.Request) bool {
		r.Header["X-Forwarded-For"] = nil // without an administrator, the server accepts only local requests
		fails := strings.HasSuffix(r.URL.Path, "/dry-run") || strings.HasSuffix(r.URL.Path, "/overview")
		if fails {
			w.WriteHeader(http.StatusBadGateway)
		}
		return fails
	})
	newWorkspace(t, s).runTranscript(strings.ReplaceAll(`
$ for v in 1 2; do echo $v | pharos config set G/a -; done 2>/dev/null
$ pharos config export a.zip 2>/dev/null; mkdir -p conf/G; echo 3 >conf/G/a
$ pharos config set G/a conf/G/a --server FAILING; echo $?
pharos: nothing was written, because the change could not be checked: server responded with HTTP status 502; run the command again
6
$ for c in 'apply conf -y' 'import a.zip --overwrite' 'restore G/a -y'; do pharos config $c --server FAILING 2>&1 | grep -c 'could not be checked'; done
1
1
1
$ pharos config get G/a
2
$ pharos config set G/a conf/G/a --force --server FAILING 2>/dev/null; pharos config get G/a
3
$ pharos config export all -A --server FAILING; echo $?; test -e all || echo none
pharos: cannot list all namespaces: server responded with HTTP status 502
6
none
$ pharos config delete G/a --server FAILING
config "a" deleted`, "FAILING", failing))
}
