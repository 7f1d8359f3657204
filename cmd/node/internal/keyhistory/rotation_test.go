package keyhistory

import (
	"os"
	"strings"
	"testing"
	"time"
)

// replacing adds an old key to s.
func replacing(old string, s Startup) Startup {
	s.Old = &OldKey{Secret: keyOf(old), Generated: old == generatedKey}
	return s
}

func inCluster(s Startup) Startup {
	s.Cluster = true
	return s
}

func TestRotations(t *testing.T) {
	a, b, c := clusterSecret("a"), clusterSecret("b"), clusterSecret("c")
	ab, bc, added := replacing("a", b), replacing("b", c), replacing(generatedKey, a)
	for _, tt := range []struct {
		name     string
		startups []Startup
		change   Change
		accepted string // the first key signs
	}{
		{"begun", []Startup{a, ab}, Rotating, "b a"},
		{"begun in a cluster", []Startup{a, inCluster(ab)}, Rotating, "a b"},
		{"restart before all nodes have the key", []Startup{a, inCluster(ab), inCluster(ab)}, Rotating, "a b"},
		{"restart after the switch", []Startup{a, ab, inCluster(ab)}, None, "b a"},
		{"abandoned", []Startup{a, inCluster(ab), a}, None, "a"},
		{"finished", []Startup{a, ab, b}, OldRemoved, "b"},
		{"finished too early", []Startup{a, inCluster(ab), b}, Replaced, "b"},
		{"next rotation", []Startup{a, ab, b, bc}, Rotating, "c b"},
		{"next rotation before the end", []Startup{a, ab, bc}, Rotating, "c b"},
		{"wrong old value", []Startup{a, bc}, Replaced, "c b"},
		{"secret added", []Startup{generated(), inCluster(added)}, Rotating, generatedKey + " a"},
		{"added secret abandoned", []Startup{generated(), inCluster(added), generated()}, None, generatedKey},
		{"secret added, and finished", []Startup{generated(), added, a}, OldRemoved, "a"},
		{"during a grace period", []Startup{generated(), a, ab, b}, OldRemoved, "b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, generatedKey, tt.startups...)
			if n.Change() != tt.change {
				t.Errorf("change %d, want %d", n.Change(), tt.change)
			}
			stored, err := os.ReadFile(n.path)
			n.must(err)
			for _, name := range []string{"a", "b", "c", generatedKey} {
				want := strings.Contains(" "+tt.accepted+" ", " "+name+" ")
				if n.acceptsKey(keyOf(name), time.Now()) != want || strings.Contains(string(stored), keyOf(name)) {
					t.Errorf("key %s: want accepted: %t, and not in %s", name, want, stored)
				}
			}
			if signing := strings.Fields(tt.accepted)[0]; n.signingSecret() != keyOf(signing) {
				t.Errorf("the key %s does not sign", signing)
			}
		})
	}
}

// A node that skipped the overlap gives the generated key a grace period, which no other node adopts.
func TestRotationAdoptsNoGracePeriod(t *testing.T) {
	a := clusterSecret("a")
	skipper, empty := newNode(t, generatedKey, generated(), a), newNode(t, "", replacing(generatedKey, a))
	empty.Merge(skipper.Keys())
	empty.must(empty.Save())
	empty.start(a)
	skipper.Merge(empty.Keys())
	if empty.accepts(time.Now()) || skipper.accepts(time.Now()) {
		t.Error("the removed key is accepted")
	}
}
