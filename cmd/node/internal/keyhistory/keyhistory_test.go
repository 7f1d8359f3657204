package keyhistory

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

const generatedKey = "q3Jm1v8Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nk="

func generated() Startup                  { return Startup{Source: Generated} }
func clusterSecret(secret string) Startup { return Startup{Source: Derived, Secret: keyOf(secret)} }
func tokenSecret(secret string) Startup   { return Startup{Source: Configured, Secret: keyOf(secret)} }

func conversion(s Startup) Startup {
	s.Converts, s.LastStart, s.GeneratedAt = true, time.Unix(100, 0), time.Unix(101, 0)
	return s
}

// keyOf returns a valid key for a short name.
func keyOf(name string) string {
	if name == generatedKey {
		return name
	}
	key, _ := auth.DerivedSecret(name)
	return key
}

// node is a data directory.
type node struct {
	*History

	t         *testing.T
	path      string
	generated string
	verifier  *auth.Signer
}

func newNode(t *testing.T, generated string, startups ...Startup) *node {
	t.Helper()
	n := &node{t: t, path: filepath.Join(t.TempDir(), "secrets", "history"), generated: generated}
	for _, s := range startups {
		n.start(s)
	}
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) start(s Startup) {
	s.Generated, s.Lifetime = n.generated, time.Hour
	n.History = Load(n.path, &s)
	n.must(n.Save())
	n.verifier = auth.NewPendingSigner(time.Hour)
	n.must(n.Attach(n.verifier))
}

// accepts reports whether the node accepts a token of the generated key as a retired key.
func (n *node) accepts(issued time.Time) bool {
	return n.State().Current != Digest(generatedKey) && n.acceptsKey(generatedKey, issued)
}

func (n *node) acceptsKey(key string, issued time.Time) bool {
	signer, _ := auth.NewSigner(key, time.Hour)
	token, err := signer.Sign("li", issued)
	n.must(err)
	_, err = n.verifier.Verify(token)
	return err == nil
}

func TestStartups(t *testing.T) {
	a, b := clusterSecret("a"), clusterSecret("b")
	for _, tt := range []struct {
		name     string
		startups []Startup
		change   Change
		grace    bool
	}{
		{"restart", []Startup{generated(), generated()}, None, false},
		{"secret added", []Startup{generated(), a}, Retired, true},
		{"two restarts", []Startup{generated(), a, a, a}, None, true},
		{"secret changed", []Startup{generated(), a, b}, Replaced, false},
		{"secret changed back", []Startup{generated(), a, b, a}, Replaced, false},
		{"secret removed", []Startup{generated(), a, generated()}, Replaced, false},
		{"secret added again", []Startup{generated(), a, generated(), b}, Retired, true},
		{"token secret set", []Startup{generated(), tokenSecret("t")}, Displaced, false},
		{"generated key pinned", []Startup{generated(), tokenSecret(generatedKey)}, None, false},
		{"pin removed", []Startup{generated(), tokenSecret(generatedKey), generated()}, None, false},
		{"derived key pinned", []Startup{generated(), a, tokenSecret("a")}, None, false},
		{"token secret set during the grace period", []Startup{generated(), a, tokenSecret("t"), a}, Replaced, false},
		{"token secret removed", []Startup{generated(), tokenSecret("t"), a}, Replaced, false},
		{"upgrade with a secret", []Startup{a}, Unknown, false},
		{"upgrade with a secret, then conversion", []Startup{a, conversion(a)}, None, false},
		{"upgrade and conversion", []Startup{conversion(a)}, Retired, true},
		{"upgrade and conversion with a token secret", []Startup{conversion(tokenSecret("t"))}, Unknown, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, generatedKey, tt.startups...)
			if change, grace := n.Change(), n.accepts(time.Now()); change != tt.change || grace != tt.grace {
				t.Errorf("change %d, grace period %t; want %d, %t", change, grace, tt.change, tt.grace)
			}
			stored, err := os.ReadFile(n.path)
			n.must(err)
			if strings.Contains(string(stored), generatedKey) != tt.grace {
				t.Errorf("the file is %s", stored)
			}
		})
	}
}

// A secret may have displaced the key at the last start of an earlier release.
func TestUpgradeAcceptsOnlyTokensOfTheLastRun(t *testing.T) {
	s := conversion(clusterSecret("a"))
	s.GeneratedAt = time.Unix(50, 0)
	n := newNode(t, generatedKey, s)
	if n.Change() != PartlyRetired {
		t.Errorf("the change is %d, want PartlyRetired", n.Change())
	}
	n.start(s)
	if n.accepts(time.Unix(99, 0)) || !n.accepts(time.Unix(100, 0)) {
		t.Error("want only the tokens since the last start to be accepted")
	}
}

func TestDamagedFileGrantsNoGracePeriod(t *testing.T) {
	n := newNode(t, generatedKey, generated())
	n.must(os.WriteFile(n.path, []byte("{"), 0o600))
	n.start(conversion(clusterSecret("a")))
	if n.accepts(time.Now()) {
		t.Error("the key is accepted")
	}
}

func TestNodesShareOneDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := clusterSecret("a")
		first := newNode(t, generatedKey, generated(), a)
		time.Sleep(time.Hour - time.Second)
		first.start(a)
		late, empty, other := newNode(t, generatedKey, generated(), a), newNode(t, "", a), newNode(t, "", clusterSecret("b"))
		if first.Merge(late.Keys()) || !late.Merge(first.Keys()) || !empty.Merge(late.Keys()) || empty.Merge(first.Keys()) || other.Merge(first.Keys()) {
			t.Fatal("want only an earlier deadline or a new key under the same secret to be adopted")
		}
		empty.must(empty.Save())
		empty.start(a)
		for _, want := range []bool{true, false} {
			for i, n := range []*node{first, late, empty} {
				if n.accepts(time.Now()) != want {
					t.Errorf("node %d accepts the key: %t", i, !want)
				}
			}
			time.Sleep(time.Second)
		}
	})
}

// A node that was down while the secret was added does not begin another grace period.
func TestLateNodeRevivesNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := clusterSecret("b")
		expired := newNode(t, generatedKey, generated(), b)
		time.Sleep(time.Hour)
		for i, n := range []*node{expired, newNode(t, generatedKey, generated(), clusterSecret("a"), b), newNode(t, generatedKey, b)} {
			late := newNode(t, generatedKey, generated(), b)
			n.Merge(late.Keys())
			late.Merge(n.Keys())
			if n.accepts(time.Now()) || late.accepts(time.Now()) {
				t.Errorf("node %d or the late node accepts the key", i)
			}
		}
	})
}
