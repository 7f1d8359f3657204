//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	oldClusterSecretKey = "pharos.cluster.old-secret"
	tokenSecretKey      = "nacos.core.auth.plugin.nacos.token.secret.key"
	oldTokenSecretKey   = "pharos.auth.token.old-secret"
)

// rotationSite is a cluster with an application and a browser, which send each request to the next node.
type rotationSite struct {
	t       *testing.T
	nodes   []*server.Server
	client  *http.Client // has the browser's cookies
	next    atomic.Int64
	rounds  atomic.Int64
	current atomic.Pointer[string] // the application's token
}

func startRotationSite(t *testing.T, settings map[string]string) *rotationSite {
	t.Helper()
	jar, err := cookiejar.New(nil)
	noError(t, err)
	s := &rotationSite{t: t, nodes: server.StartCluster(t, siteSize, server.ClusterOptions{Settings: withoutSecret(settings)}).Nodes}
	s.client = &http.Client{Jar: jar, Timeout: wait.Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	s.current.Store(new(logInAt(t, s.nodes[0])))
	checkTokenWorks(t, *s.current.Load(), s.nodes...)
	s.send(t.Context(), http.MethodPost, "/v3/console/ext/session?"+s.credentials())
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	clients.Go(func() { s.runClients(ctx) })
	t.Cleanup(func() {
		cancel()
		clients.Wait()
	})
	return s
}

func (*rotationSite) credentials() string {
	return values("username", "nacos", "password", secretlessPassword).Encode()
}

// send tries the nodes in turn, as an SDK does while a node is stopped or starting. A denial fails the test.
func (s *rotationSite) send(ctx context.Context, method, path string) (body []byte) {
	for ; ctx.Err() == nil; sleep(10 * time.Millisecond) {
		n := s.nodes[s.next.Add(1)%siteSize]
		req, _ := http.NewRequestWithContext(ctx, method, n.URL(path), nil)
		if strings.Contains(path, "/console/") {
			req.Header.Set("X-Console", "1")
		}
		resp, err := s.client.Do(req)
		if err != nil {
			continue
		}
		body, err = io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode == http.StatusServiceUnavailable {
			continue
		}
		if resp.StatusCode != http.StatusOK {
			s.t.Errorf("%s %s at %s: %d %s", method, path, n.Addr(), resp.StatusCode, body)
		}
		return body
	}
	return nil
}

// runClients logs in again in each round, and uses the token and the console session at every node.
func (s *rotationSite) runClients(ctx context.Context) {
	for ; ctx.Err() == nil && !s.t.Failed(); sleep(200 * time.Millisecond) {
		var login struct{ AccessToken string }
		if json.Unmarshal(s.send(ctx, http.MethodPost, "/v1/auth/login?"+s.credentials()), &login) != nil {
			continue
		}
		s.current.Store(&login.AccessToken)
		for range siteSize {
			s.send(ctx, http.MethodPost, "/v1/ns/instance?serviceName=orders&ip=10.1.0.1&port=80&accessToken="+login.AccessToken)
			if body := s.send(ctx, http.MethodGet, "/v3/console/ext/me"); body != nil && !strings.Contains(string(body), `"username":"nacos"`) {
				s.t.Errorf("the console session has ended: %s", body)
			}
		}
		s.rounds.Add(1)
	}
}

// awaitRound waits until the clients have completed a round that began after the call.
func (s *rotationSite) awaitRound() {
	want := s.rounds.Load() + 2
	wait.True(s.t, "the clients complete a round", func() bool { return s.rounds.Load() >= want || s.t.Failed() })
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// restart restarts one node with changed settings, and checks that every node accepts token over HTTP and gRPC.
func (s *rotationSite) restart(n *server.Server, changes map[string]string, token string) {
	n.Stop()
	changeSettings(n, changes)
	n.Restart()
	for _, n := range s.nodes {
		n.WaitMembers(siteSize)
		c, _ := grpcclient.Connect(s.t, net.JoinHostPort("127.0.0.1", strconv.Itoa(n.Port+1000)), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
		response, err := c.Call(s.t.Context(), "ServiceQueryRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"orders"}`, map[string]string{"accessToken": token})
		if err != nil || strings.Contains(string(response.Body), `"errorCode":403`) {
			s.t.Fatalf("gRPC at %s: %v %s", n.Addr(), err, response.Body)
		}
		noError(s.t, c.Close())
	}
	checkTokenWorks(s.t, token, s.nodes...)
	s.awaitRound()
}

// rotate follows the manual. midway runs when only the first node has the new value.
func (s *rotationSite) rotate(key, value, oldKey, oldValue string, midway func()) {
	const switched = "signing login tokens with the new key"
	old, logged := *s.current.Load(), map[*server.Server]int{}
	for _, n := range s.nodes {
		logged[n] = strings.Count(n.Log(), switched)
	}
	for i, n := range s.nodes {
		s.restart(n, map[string]string{key: value, oldKey: oldValue}, old)
		if i == 0 {
			midway()
		}
	}
	for _, n := range s.nodes {
		wait.True(s.t, n.Addr()+" signs with the new key", func() bool { return strings.Count(n.Log(), switched) > logged[n] })
	}
	s.awaitRound() // instead of five minutes
	renewed := *s.current.Load()
	for _, n := range s.nodes {
		s.restart(n, map[string]string{oldKey: ""}, renewed)
		expectTokenStatus(s.t, "without the old value", old, http.StatusForbidden, n)
	}
}

// A secret is added to a cluster without one, while its nodes also lose their disks.
func TestAddingSecretOneNodeAtATime(t *testing.T) {
	t.Parallel()
	db := database.MySQL.Start(t)
	storage := db.Settings(db.Create("nacos"))
	s := startRotationSite(t, storage)
	s.rotate(clusterSecretKey, addedSecret, oldClusterSecretKey, "none", func() {
		for _, n := range s.nodes[:2] { // one node with the secret, and one without
			n.Stop()
			noError(t, os.RemoveAll(n.Dir))
			s.restart(n, nil, *s.current.Load())
		}
		command := withoutSecret(storage)
		command[clusterSecretKey], command[oldClusterSecretKey] = addedSecret, "none"
		if !askNodes(t, s.nodes[2], command, t.TempDir()) {
			t.Error("a node without the secret rejects a command with the new settings")
		}
	})
	if askNodes(t, s.nodes[0], storage, s.nodes[1].Dir) {
		t.Error("the database or a node's key still admits a command")
	}
}

// The cluster secret and then the token secret are rotated on embedded storage.
func TestSecretsRotateOneNodeAtATime(t *testing.T) {
	t.Parallel()
	const nextSecret, tokenSecret = "the next secret of this test", "q3Jm1v8Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nk="
	s := startRotationSite(t, map[string]string{clusterSecretKey: addedSecret})
	s.rotate(clusterSecretKey, nextSecret, oldClusterSecretKey, addedSecret, func() {
		n := s.nodes[1]
		members := fmt.Sprint("nacos.member.list=", s.nodes[0].Addr(), ",", n.Addr(), ",", s.nodes[2].Addr())
		_, out := server.Run(t, nil, "preflight", "--data", t.TempDir(), "--bind", "127.0.0.1", "--port", strconv.Itoa(n.Port),
			"--set", members, "--set", "nacos.core.auth.enabled=true", "--set", clusterSecretKey+"="+nextSecret)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), "authentication failed with "+s.nodes[2].Addr()) {
			t.Errorf("preflight does not report the missing old value:\n%s", out)
		}
	})
	if askNodes(t, s.nodes[0], map[string]string{clusterSecretKey: addedSecret}, t.TempDir()) {
		t.Error("the removed secret admits a command")
	}
	s.rotate(tokenSecretKey, tokenSecret, oldTokenSecretKey, "none", func() {})
}

// A standalone server keeps its tokens until the old value is removed, and gives its generated key no grace period.
func TestStandaloneServerRotates(t *testing.T) {
	t.Parallel()
	nodes, _ := newConversion(t, 1, "", nil)
	old := logInAt(t, nodes[0])
	restartTogether(map[string]string{clusterSecretKey: addedSecret, oldClusterSecretKey: "none"}, nodes...)
	expectTokenStatus(t, "with both values", old, http.StatusOK, nodes...)
	renewed := logInAt(t, nodes[0])
	restartTogether(map[string]string{oldClusterSecretKey: ""}, nodes...)
	expectTokenStatus(t, "the new token", renewed, http.StatusOK, nodes...)
	expectTokenStatus(t, "the old token", old, http.StatusForbidden, nodes...)
}
