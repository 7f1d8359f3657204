package nodetest_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

const (
	secret1, secret2, secret3 = "the first secret", "the second secret", "the third secret"

	tokenSecret1 = "q3Jm1v8Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nk="
	tokenSecret2 = "Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nkq3Jm1v8Zr0yXk4="
	tokenSecret3 = "Hc9Ub4Ed6Gs+Af0Pi3Oy8Nkq3Jm1v8Zr0yXk5Tn7Lw0="

	rotationPassword = "A-long-pass-42"
)

// secrets are the settings that a rotation changes.
type secrets struct{ cluster, oldCluster, token, oldToken string }

func (s secrets) tune(set *settings.Settings) {
	set.Auth.Enabled, set.Auth.AdminPassword = settings.Yes, rotationPassword
	set.Cluster.Secret, set.Cluster.OldSecret, set.Auth.TokenSecret, set.Auth.OldTokenSecret = s.cluster, s.oldCluster, s.token, s.oldToken
	set.Auth.IdentityKey, set.Auth.IdentityValue = "ours", "a value of our own"
}

// restartWith restarts the nodes one at a time.
func restartWith(s secrets, nodes ...*nodetest.Member) {
	for _, m := range nodes {
		m.Stop()
		m.Tune(s.tune)
		m.Start()
		m.Ready()
		faketime.Pass(2 * time.Second)
	}
}

func startWith(t *testing.T, n int, s secrets) *nodetest.Lab {
	t.Helper()
	l := nodetest.New(t, n)
	for _, m := range l.Nodes {
		m.Tune(s.tune)
		m.Start()
	}
	l.Ready()
	return l
}

// adminTokenAt logs in, and returns the token as a query parameter.
func adminTokenAt(t *testing.T, m *nodetest.Member) string {
	t.Helper()
	var response struct{ AccessToken string }
	st.Must(t, json.Unmarshal([]byte(expectStatusOf(t, m, "POST /v1/auth/login?username=nacos&password="+rotationPassword, http.StatusOK)), &response))
	return "accessToken=" + response.AccessToken
}

func expectToken(t *testing.T, token string, want int, nodes ...*nodetest.Member) {
	t.Helper()
	for _, m := range nodes {
		expectStatusOf(t, m, "GET /v1/ns/service/list?pageNo=1&pageSize=1&"+token, want)
	}
}

// expectSharedTokens checks that every node accepts the tokens of every node.
func expectSharedTokens(t *testing.T, nodes ...*nodetest.Member) {
	t.Helper()
	for _, m := range nodes {
		expectToken(t, adminTokenAt(t, m), http.StatusOK, nodes...)
	}
}

// expectNoStart stops m, and checks that it does not start with s.
func expectNoStart(t *testing.T, m *nodetest.Member, s secrets, want string) {
	t.Helper()
	m.Stop()
	m.Tune(s.tune)
	if err := m.TryStart(); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("start with %+v: %v; want %q", s, err, want)
	}
}

// Each kind of rotation follows the previous one on the same cluster.
func TestRotationsInSequence(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l := startWith(t, size, secrets{}) // the server identity is the secret
			for _, overlap := range []secrets{
				{cluster: secret1, oldCluster: settings.NoSecret},
				{cluster: secret1, token: tokenSecret1, oldToken: settings.NoSecret},
				{cluster: secret2, oldCluster: secret1, token: tokenSecret2, oldToken: tokenSecret1},
				{cluster: secret2, oldToken: tokenSecret2},
			} {
				t.Logf("%d nodes: %+v", size, overlap)
				old := adminTokenAt(t, l.Nodes[0])
				for _, m := range l.Nodes {
					restartWith(overlap, m)
					expectToken(t, old, http.StatusOK, l.Nodes...)
					expectSharedTokens(t, l.Nodes...)
				}
				renewed := adminTokenAt(t, l.Nodes[0])
				for _, m := range l.Nodes {
					restartWith(secrets{cluster: overlap.cluster, token: overlap.token}, m)
					expectToken(t, renewed, http.StatusOK, l.Nodes...)
					expectToken(t, old, http.StatusForbidden, m)
				}
			}
		})
	}
}

func TestMistakesInARotation(t *testing.T) {
	t.Parallel()
	const rejected, tokens, diverged = "authentication failed with 10.0.0.", "would reject the login tokens of 10.0.0.", "differs from the new value on 10.0.0.1:8848"
	for name, tt := range map[string]struct {
		before, overlap, after secrets
		wrongOld, wrongNew     secrets
		skipped, early         string // the errors without the old value, before and after the first node has the new value
	}{
		"cluster secret": {
			secrets{cluster: secret1},
			secrets{cluster: secret2, oldCluster: secret1},
			secrets{cluster: secret2},
			secrets{cluster: secret2, oldCluster: secret3},
			secrets{cluster: secret3, oldCluster: secret1},
			rejected, tokens,
		},
		"cluster secret beside a token secret": {
			secrets{secret1, "", tokenSecret1, ""},
			secrets{secret2, secret1, tokenSecret1, ""},
			secrets{secret2, "", tokenSecret1, ""},
			secrets{secret2, secret3, tokenSecret1, ""},
			secrets{secret3, secret1, tokenSecret1, ""},
			rejected, rejected,
		},
		"token secret": {
			secrets{token: tokenSecret1},
			secrets{token: tokenSecret2, oldToken: tokenSecret1},
			secrets{token: tokenSecret2},
			secrets{token: tokenSecret2, oldToken: tokenSecret3},
			secrets{token: tokenSecret3, oldToken: tokenSecret1},
			tokens, tokens,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startWith(t, 3, tt.before)
				a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
				expectNoStart(t, a, tt.after, tt.skipped)
				expectNoStart(t, a, tt.wrongOld, tt.skipped)
				restartWith(tt.overlap, a)
				expectNoStart(t, b, tt.wrongNew, diverged)
				restartWith(tt.overlap, b)
				expectNoStart(t, a, tt.after, tt.early)
				restartWith(tt.overlap, a)
				doctor := doctorPath + "?" + adminTokenAt(t, a)
				waitForText(l, a, time.Minute, doctor, true, "have not confirmed it: "+c.Addr())
				waitForText(l, a, 0, doctor, false, "settings_differ")

				t.Log("All nodes restart, and the node without the new value is the last.")
				stopEach(l.Nodes...)
				startEach(a, b)
				a.Ready()
				b.Ready()
				faketime.Pass(10 * time.Second)
				token := adminTokenAt(t, a)
				restartWith(tt.before, c)
				expectToken(t, token, http.StatusOK, l.Nodes...)

				restartWith(tt.overlap, c)
				waitForText(l, a, time.Minute, doctor, true, "old_secret_accepted")
				waitForText(l, a, 0, doctor, false, "rotation_incomplete")
				restartWith(tt.after, a)

				t.Log("A node that has lost its disk signs with the new key from the start.")
				eraseEach(t, b)
				restartWith(tt.overlap, b)
				expectSharedTokens(t, l.Nodes...)
				restartWith(tt.after, b, c)
				expectNoStart(t, c, tt.before, tt.skipped)
			})
		})
	}
}

// Swapping the two values reverses a rotation.
func TestRotationIsReversed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := startWith(t, 3, secrets{cluster: secret2, oldCluster: secret1})
		faketime.Pass(2 * time.Second)
		for _, step := range []secrets{{cluster: secret1, oldCluster: secret2}, {cluster: secret1}} {
			for _, m := range l.Nodes {
				restartWith(step, m)
				expectSharedTokens(t, l.Nodes...)
			}
		}
	})
}

// One node with a wrong secret cannot keep the others from starting.
func TestWrongNodeStartsFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := startWith(t, 3, secrets{cluster: secret1})
		stopEach(l.Nodes...)
		l.Nodes[0].Tune(secrets{cluster: secret2}.tune)
		for _, m := range l.Nodes {
			m.Start()
			faketime.Pass(2 * time.Second)
		}
		l.Nodes[1].Ready()
		l.Nodes[2].Ready()
		expectSharedTokens(t, l.Nodes[1:]...)
	})
}

func TestInvalidOldSecrets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := nodetest.New(t, 1).Nodes[0]
		for s, want := range map[secrets]string{
			{oldCluster: secret1}:                                                           "pharos.cluster.secret has no new value",
			{cluster: secret1, oldCluster: secret1}:                                         "pharos.cluster.secret has no new value",
			{cluster: secret1, oldCluster: "None"}:                                          "or to none",
			{cluster: secret1, oldCluster: "ChangeMe"}:                                      "publicly known",
			{oldToken: settings.NoSecret}:                                                   "token.secret.key has no new value",
			{token: tokenSecret1, oldToken: "c2hvcnQ="}:                                     "pharos.auth.token.old-secret is invalid",
			{token: tokenSecret1, oldToken: "VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg="}: "publicly known",
		} {
			expectNoStart(t, m, s, want)
		}
	})
}
