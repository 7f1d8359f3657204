package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// shopNode is a node with two administrators, ann and bob, and the namespace shop. No background
// loop runs until the test starts it with run.
type shopNode struct {
	testNode

	t    *testing.T
	stop func()

	writeObserver *storetest.Observer // see observeWrites
}

func shopSettings(dir string) settings.Settings {
	set := settings.Default()
	set.Data.Dir, set.Cluster.Standalone, set.Auth.Enabled, set.Auth.TokenSecret = dir, true, settings.Yes, testSecret
	return set
}

func openShopNode(t *testing.T, set settings.Settings) *shopNode {
	t.Helper()
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	st.Must(t, err)
	f := &shopNode{testNode: testNode{n, map[string]string{}}, t: t, stop: func() { st.Must(t, n.Close()) }}
	t.Cleanup(func() { f.stop() })
	isNew := !n.auth.service.HasAdmin()
	if isNew {
		f.insertUser(t, "ann", auth.AdminRole)
		f.insertUser(t, "bob", "")
		_, err = n.store.mainDB.Apply(t.Context(), persistence.AddRole{Role: auth.AdminRole, User: "bob"})
		st.Must(t, errors.Join(err, n.auth.service.Reload(t.Context())))
	}
	f.login(t, "ann", "ann")
	f.login(t, "bob", "bob")
	if isNew {
		st.Must(t, n.operations.namespaces.Create(t.Context(), "shop", "shop", nil))
	}
	return f
}

func newShopNode(t *testing.T) *shopNode {
	t.Helper()
	return openShopNode(t, shopSettings(t.TempDir()))
}

// run runs background loops until the node is stopped.
func (s *shopNode) run(loops ...func(context.Context) error) {
	for _, loop := range loops {
		end, rest := st.Go(s.t, loop), s.stop
		s.stop = func() { end(); rest() }
	}
}

// restart stops the node and returns a new node with the same settings and data directory.
func (s *shopNode) restart() *shopNode {
	s.t.Helper()
	s.stop()
	return openShopNode(s.t, s.env.settings)
}

// request is an HTTP request. Its line holds the method and the target under /nacos, such as "POST
// /v1/ns/instance?ip=…". The media type and body are optional.
type request struct {
	line, mediaType string
	body            []byte
}

func formRequest(line string, pairs ...string) request {
	return request{line, "application/x-www-form-urlencoded", []byte(form(pairs...).Encode())}
}

// proposed returns the request that submits r as a change request.
func (r request) proposed() request {
	path, query, _ := strings.Cut(r.line, "?")
	r.line = path + "/propose?" + query
	return r
}

func (s *shopNode) sendAs(user string, r request) (int, string) {
	method, target, _ := strings.Cut(r.line, " ")
	q := httptest.NewRequestWithContext(s.t.Context(), method, "/nacos"+target, bytes.NewReader(r.body))
	q.Header.Set("Content-Type", r.mediaType)
	q.Header.Set("Accesstoken", s.tokens[user])
	q.Header.Set("X-Console", "1")
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, q)
	return w.Code, w.Body.String()
}

// mustSucceed sends a request that must return status 200. It decodes the response's data field
// into out, unless out is nil.
func (s *shopNode) mustSucceed(user string, r request, out any) {
	s.t.Helper()
	status, body := s.sendAs(user, r)
	if status != http.StatusOK {
		s.t.Fatalf("%s: %d %s", r.line, status, body)
	}
	if out != nil {
		st.Must(s.t, json.Unmarshal([]byte(body), &struct{ Data any }{out}))
	}
}

func (s *shopNode) mustDo(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.mustSucceed("ann", request{line: line}, nil)
	}
}

// wantError sends a request that must fail with a response that contains text.
func (s *shopNode) wantError(user string, r request, text string) {
	s.t.Helper()
	if status, body := s.sendAs(user, r); status == http.StatusOK || !strings.Contains(body, text) {
		s.t.Errorf("%s: %d %s, want a refusal with %q", r.line, status, body, text)
	}
}

func (s *shopNode) seedConfig(tenant, name, content string) {
	s.t.Helper()
	st.Must(s.t, s.config.service.Publish(config.Approved(s.t.Context()), config.Publish{Key: st.Config(tenant, name), Content: content}))
}

// addMember creates and logs in a user with read-write permission on one namespace.
func (s *shopNode) addMember(user, namespace string) {
	s.t.Helper()
	s.insertUser(s.t, user, "")
	st.Must(s.t, errors.Join(s.auth.service.AddRole(s.t.Context(), user, user), s.auth.service.AddPermission(s.t.Context(), user, namespace+":*:*", "rw")))
	s.login(s.t, user, user)
}
