//go:build linux

package cluster

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	clusterSecretKey = "pharos.cluster.secret"
	addedSecret      = "the secret that this test adds"
)

// changeSettings replaces the settings of a server's next start, and keeps the others.
func changeSettings(s *server.Server, changes map[string]string) {
	s.Change(func(o *server.Options) {
		o.Settings = maps.Clone(o.Settings)
		maps.Copy(o.Settings, changes)
	})
}

func restartTogether(changes map[string]string, nodes ...*server.Server) {
	for _, s := range nodes {
		s.Kill()
		changeSettings(s, changes)
	}
	for _, s := range nodes {
		s.Launch()
	}
	for _, s := range nodes {
		s.WaitReady(wait.Limit)
	}
}

// expectTokenStatus checks the first response of each node to a request with the token.
func expectTokenStatus(t *testing.T, when, token string, want int, nodes ...*server.Server) {
	t.Helper()
	for _, s := range nodes {
		status, body := request(t, http.MethodGet, s.URL("/v1/auth/users?pageNo=1&pageSize=1&search=accurate&accessToken="+token))
		if status != want {
			t.Fatalf("%s: %s responds with %d %s, want %d", when, s.Addr(), status, body, want)
		}
	}
}

// newConversion starts a standalone server as the first of n nodes. The function restarts it with the
// member list and the secret.
func newConversion(t *testing.T, n int, binary string, storage map[string]string) (nodes []*server.Server, convert func()) {
	t.Helper()
	set := withoutSecret(storage)
	set[clusterSecretKey] = addedSecret
	c := server.NewCluster(t, n, server.ClusterOptions{Settings: set})
	original := c.Nodes[0]
	changeSettings(original, map[string]string{"pharos.mode": "standalone", "nacos.member.list": "", clusterSecretKey: ""})
	original.Change(func(o *server.Options) { o.Binary = binary })
	original.Launch()
	original.WaitReady(wait.Limit)
	return c.Nodes, func() {
		original.Stop()
		original.Change(func(o *server.Options) { o.Binary, o.Settings = "", c.Settings })
		original.Launch()
	}
}

// A conversion by the manual keeps the data and the login tokens, until the secret changes.
func TestConversion(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"embedded", "MySQL"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			var storage map[string]string
			var db database.Server
			if kind == "MySQL" {
				db = database.MySQL.Start(t)
				storage = db.Settings(db.Create("nacos"))
			}
			nodes, convert := newConversion(t, 3, "", storage)
			token := logInAt(t, nodes[0])
			service := "/v1/ns/service?serviceName=from-before&accessToken=" + token
			status, body := request(t, http.MethodPost, nodes[0].URL(service))
			if status != http.StatusOK {
				t.Fatal(status, body)
			}

			convert()
			wait.Equal(t, "the status of the service before there is a quorum", http.StatusOK, func() int { return statusOrZero(t, nodes[0].URL(service)) })
			nodes[1].Launch()
			wait.True(t, "the new node is ready, and never denies the token", func() bool {
				status := statusOrZero(t, nodes[1].URL("/v1/auth/users?pageNo=1&pageSize=1&search=accurate&accessToken="+token))
				if status == http.StatusForbidden {
					t.Fatal("an empty node has denied the token")
				}
				return strings.Contains(nodes[1].Log(), "this node is ready")
			})
			nodes[2].Launch()
			for _, s := range nodes {
				s.WaitReady(wait.Limit)
			}
			expectTokenStatus(t, "after the conversion", token, http.StatusOK, nodes...)
			restartTogether(nil, nodes...)
			expectTokenStatus(t, "after a restart", token, http.StatusOK, nodes...)

			lost := nodes[:1]
			if db != nil { // the converted cluster recovers automatically
				lost = nodes[:2]
			}
			for _, s := range lost {
				s.Kill()
			}
			for _, s := range lost {
				noError(t, os.RemoveAll(s.Dir))
			}
			restartTogether(nil, lost...)
			for _, s := range nodes {
				wait.Equal(t, "the status of the service", http.StatusOK, func() int { return statusOrZero(t, s.URL(service)) })
			}

			for _, secret := range []string{"another secret of this test", addedSecret} {
				restartTogether(map[string]string{clusterSecretKey: secret}, nodes...)
				expectTokenStatus(t, "after a change of the secret", token, http.StatusForbidden, nodes...)
			}
		})
	}
}

// statusOrZero returns the status of a GET request, or 0 if the server is not listening.
func statusOrZero(t *testing.T, url string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	noError(t, err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	noError(t, resp.Body.Close())
	return resp.StatusCode
}

// A cluster that moves to a secret keeps its tokens, and its database never contains the old key.
func TestAddingSecretKeepsTokens(t *testing.T) {
	t.Parallel()
	db := database.MariaDB.Start(t)
	nodes := server.StartCluster(t, 2, server.ClusterOptions{Settings: withoutSecret(db.Settings(db.Create("nacos")))}).Nodes
	token := logInAt(t, nodes[0])
	restartTogether(map[string]string{clusterSecretKey: addedSecret}, nodes...)
	expectTokenStatus(t, "with the secret", token, http.StatusOK, nodes...)
	key, err := os.ReadFile(filepath.Join(nodes[0].Dir, "secrets", "token.key"))
	noError(t, err)
	if strings.Contains(copyDatabase(t, db.DB("nacos"), db.Create("dump")), strings.TrimSpace(string(key))) {
		t.Error("the database contains the key")
	}
}

// Preflight predicts the effect of each change of a secret.
func TestPreflightPredictsTokenLoss(t *testing.T) {
	t.Parallel()
	nodes, _ := newConversion(t, 1, "", nil)
	s := nodes[0]
	token := logInAt(t, s)
	for _, step := range []struct {
		secret, report string
		status         int
	}{
		{addedSecret, "login tokens stay valid", http.StatusOK},
		{"another secret of this test", "would reject current login tokens", http.StatusForbidden},
	} {
		s.Stop()
		_, out := server.Run(t, nil, "preflight", "--data", s.Dir, "--set", clusterSecretKey+"="+step.secret)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), step.report) {
			t.Errorf("the report lacks %q:\n%s", step.report, out)
		}
		restartTogether(map[string]string{clusterSecretKey: step.secret}, s)
		expectTokenStatus(t, step.report, token, step.status, s)
	}
}

// Release 0.7.0 did not record whether a secret had displaced its generated key.
func TestUpgradeRevivesNoTokenKey(t *testing.T) {
	t.Parallel()
	old := server.Release(t, "4b5239a0")
	for _, tt := range []struct {
		name     string
		displace map[string]string // settings of a second run of the release
		status   int
	}{
		{"key in use", nil, http.StatusOK},
		{"displaced in a cluster", map[string]string{clusterSecretKey: addedSecret, "pharos.mode": "cluster"}, http.StatusForbidden},
		{"displaced on a standalone server", map[string]string{clusterSecretKey: addedSecret}, http.StatusForbidden},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			nodes, convert := newConversion(t, 1, old, nil)
			s := nodes[0]
			token := logInAt(t, s)
			if tt.displace != nil {
				if tt.displace["pharos.mode"] == "cluster" {
					tt.displace["nacos.member.list"] = s.Addr()
				}
				restartTogether(tt.displace, s)
				expectTokenStatus(t, "before the upgrade", token, http.StatusForbidden, s)
			}
			convert()
			s.WaitReady(wait.Limit)
			expectTokenStatus(t, "after the upgrade", token, tt.status, s)
			s.Restart()
			expectTokenStatus(t, "after a restart", token, tt.status, s)
		})
	}
}
