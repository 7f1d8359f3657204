// Package migration tests "pharos migrate" and "pharos replicate" between real server processes.
package migration

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	password      = "the target's password"
	longExpiryEnv = "NACOS_NAMING_CLIENT_EXPIRED_TIME=900000" // test providers send no heartbeats
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("no %q in:\n%s", part, text)
		}
	}
}

// site is a test server and a client for it.
type site struct {
	*server.Server

	t *testing.T
	c *client.Client
}

func newSite(t *testing.T, s *server.Server, user string) site {
	t.Helper()
	c, err := client.New(client.Options{Server: s.URL(""), User: user, Password: password})
	must(t, err)
	return site{s, t, c}
}

func start(t *testing.T, settings map[string]string) site {
	t.Helper()
	return newSite(t, server.Start(t, server.Options{Settings: settings, Env: []string{longExpiryEnv}}), "")
}

// withAdmin creates the administrator and returns a site whose client logs in as that user.
func (s site) withAdmin() site {
	s.do("POST /v3/auth/user/admin?password=" + password)
	return newSite(s.t, s.Server, "nacos")
}

func (s site) try(request string) (string, error) {
	method, rest, _ := strings.Cut(request, " ")
	path, query, _ := strings.Cut(rest, "?")
	p, _ := url.ParseQuery(query)
	b, err := client.Raw(s.t.Context(), s.c, method, path, p, http.Header{"Betaips": p["betaIps"]})
	return string(b), err
}

// do sends a request that must succeed and returns the response body. It retries during a leader
// election.
func (s site) do(request string) (response string) {
	s.t.Helper()
	var err error
	wait.Equal(s.t, request, false, func() bool {
		response, err = s.try(request)
		return errors.Is(err, client.ErrUnavailable)
	})
	must(s.t, err)
	return response
}

const (
	configPath = " /v1/cs/configs?group=DEFAULT_GROUP&dataId="
	// The instance has long timeouts, because test providers send no heartbeats.
	instancePath = ` /v1/ns/instance?metadata={"preserved.heart.beat.timeout":"900000","preserved.ip.delete.timeout":"900000"}&port=80&serviceName=`
)

// awaitConfig waits until a config has the content want. An empty want means that the config must
// not exist.
func (s site) awaitConfig(name, want string) {
	s.t.Helper()
	wait.Equal(s.t, name, want, func() string {
		got, err := s.try("GET" + configPath + name)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err.Error()
		}
		return got
	})
}

// hosts returns the healthy IP addresses of a service. Instances mirrored from another server have
// a trailing *.
func (s site) hosts(service string) (string, error) {
	text, err := s.try("GET /v1/ns/instance/list?healthyOnly=true&serviceName=" + service)
	var list struct{ Hosts []client.Instance }
	err = errors.Join(err, json.Unmarshal([]byte(text), &list))
	var all []string
	for _, h := range list.Hosts {
		all = append(all, h.IP+strings.Repeat("*", min(len(h.Metadata["pharos.origin"]), 1)))
	}
	slices.Sort(all)
	return strings.Join(all, " "), err
}

func (s site) awaitHosts(service, want string) {
	s.t.Helper()
	wait.Equal(s.t, service, want, func() string {
		got, err := s.hosts(service)
		if err != nil {
			return err.Error()
		}
		return got
	})
}

// checkNeverEmpty polls a service in the background, and fails the test if the instance list is
// ever empty.
func (s site) checkNeverEmpty(service string) {
	var wg sync.WaitGroup
	s.t.Cleanup(wg.Wait)
	wg.Go(func() {
		for ; s.t.Context().Err() == nil; <-time.After(25 * time.Millisecond) {
			if got, err := s.hosts(service); err == nil && got == "" {
				s.t.Errorf("a consumer at %s got an empty list of %s", s.Addr(), service)
				return
			}
		}
	})
}

// startProxy starts a proxy for s and returns its host:port. filter handles each request and calls
// next to forward it.
func (s site) startProxy(filter func(w http.ResponseWriter, r *http.Request, next http.Handler)) string {
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr()})
	next.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // an early response could close the body while the proxy reads it
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header["X-Forwarded-For"] = nil // nil stops the proxy from adding it, so callers count as local
		filter(w, r, next)
	}))
	s.t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

// asNacos starts a proxy that imitates Nacos by hiding the endpoints that match hidden.
// test/conformance verifies that the remaining endpoints respond as Nacos does.
func (s site) asNacos(hidden string) string {
	lacks := regexp.MustCompile(hidden)
	return s.startProxy(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if lacks.MatchString(r.URL.Path) {
			next = http.NotFoundHandler()
		}
		next.ServeHTTP(w, r)
	})
}

// workspace is the home directory and environment in which pharos commands run.
type workspace struct {
	t   *testing.T
	dir string
	env []string
}

func newWorkspace(t *testing.T, env ...string) workspace {
	t.Helper()
	dir := t.TempDir()
	return workspace{t, dir, append(env, "HOME="+dir, server.CoverEnv())}
}

// run runs a pharos command and checks its exit status and that its output contains each of texts.
func (d workspace) run(line string, status int, texts ...string) string {
	d.t.Helper()
	cmd := exec.CommandContext(d.t.Context(), server.Binary(d.t), strings.Fields(line)...)
	cmd.Dir, cmd.Env = d.dir, d.env
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		d.t.Fatalf("%s: %v, want status %d\n%s", line, err, status, out)
	}
	checkContains(d.t, string(out), texts...)
	return string(out)
}

func (d workspace) spawn(line string) *server.Program {
	return server.Spawn(d.t, d.dir, "env", slices.Concat([]string{"-i"}, d.env, []string{server.Binary(d.t)}, strings.Fields(line))...)
}

func (d workspace) write(name, text string) {
	name = filepath.Join(d.dir, name)
	must(d.t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(d.t, os.WriteFile(name, []byte(text), 0o600))
}

// manualBlocks returns the code blocks of a page under docs in a language. replace holds pairs of
// old and new strings.
func manualBlocks(t *testing.T, page, language string, replace ...string) (blocks []string) {
	t.Helper()
	for _, block := range manual.Blocks(t, page, language) {
		blocks = append(blocks, strings.NewReplacer(replace...).Replace(block))
	}
	return blocks
}
