package node

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
)

// testNode is a node whose handlers the test calls directly, with access tokens by caller name.
type testNode struct {
	*Node
	tokens map[string]string
}

const (
	testSecret   = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	otherSecret  = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA="
	testPassword = "correct horse"
)

func newEnforcingNode(t *testing.T) testNode {
	t.Helper()
	set := settings.Default()
	set.Data.Dir = t.TempDir()
	set.Cluster.Standalone = true
	set.Auth.Enabled = settings.Yes
	set.Auth.TokenSecret = testSecret
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	g := testNode{Node: n, tokens: map[string]string{"anonymous": ""}}
	ctx := t.Context()
	g.insertUser(t, auth.AdminName, auth.AdminRole)
	g.login(t, "admin", auth.AdminName)
	for _, u := range []struct{ name, resource, action string }{
		{"no role", "", ""}, {"read only", ":*:*", "r"}, {"write only", ":*:*", "w"}, {"wrong namespace", "elsewhere:*:*", "rw"},
	} {
		g.insertUser(t, u.name, "")
		var steps []error
		if u.resource != "" {
			steps = append(steps, n.auth.service.AddRole(ctx, "role of "+u.name, u.name), n.auth.service.AddPermission(ctx, "role of "+u.name, u.resource, u.action))
		}
		for _, err := range steps {
			if err != nil {
				t.Fatal(err)
			}
		}
		g.login(t, u.name, u.name)
	}
	g.addInvalidTokens(t)
	return g
}

// cheapHash returns a minimum-cost bcrypt hash of testPassword. At the cost that Nacos uses, each
// hash takes half a second under the race detector.
var cheapHash = sync.OnceValues(func() (string, error) {
	b, err := bcrypt.GenerateFromPassword([]byte(testPassword), bcrypt.MinCost)
	return string(b), err
})

// insertUser writes a user directly to the database and reloads the auth service. If firstRole is
// not empty, the user gets that role.
func (tn testNode) insertUser(t *testing.T, name, firstRole string) {
	t.Helper()
	hash, err := cheapHash()
	if err == nil {
		_, err = tn.store.mainDB.Apply(t.Context(), persistence.CreateUser{Name: name, Password: hash, First: firstRole})
	}
	if err == nil {
		err = tn.auth.service.Reload(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (tn testNode) login(t *testing.T, as, user string) {
	t.Helper()
	s, err := tn.auth.service.Login(context.Background(), user, testPassword, "")
	if err != nil {
		t.Fatal(err)
	}
	tn.tokens[as] = s.Token
}

// addInvalidTokens adds forged, expired and wrong-algorithm tokens, which the server must always
// reject.
func (tn testNode) addInvalidTokens(t *testing.T) {
	t.Helper()
	sign := func(secret string, at time.Time) string {
		s, err := auth.NewSigner(secret, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		token, err := s.Sign(auth.AdminName, at)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	good := strings.Split(tn.tokens["admin"], ".")
	tn.tokens["forged"] = sign(otherSecret, time.Now())
	tn.tokens["expired"] = sign(testSecret, time.Now().Add(-2*time.Hour))
	tn.tokens["other algorithm"] = "eyJhbGciOiJSUzI1NiJ9." + good[1] + "." + good[2]
	tn.tokens["alg:none"] = "eyJhbGciOiJub25lIn0." + good[1] + "."
}

func (tn testNode) call(method, path string, set func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(context.Background(), method, path, nil)
	r.Header.Set("Long-Pulling-Timeout-No-Hangup", "true")
	r.Header.Set("Long-Pulling-Timeout", "10000")
	if set != nil {
		set(r)
	}
	w := httptest.NewRecorder()
	tn.api.ServeHTTP(w, r)
	return w
}

func (tn testNode) resetNoRolePassword(t *testing.T) {
	t.Helper()
	if err := tn.auth.service.ChangePassword(context.Background(), "no role", testPassword); err != nil {
		t.Fatal(err)
	}
	tn.login(t, "no role", "no role")
}
