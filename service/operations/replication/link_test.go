package replication

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/transfer"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// fakeServer is an in-memory server with injectable faults. Tests modify it between rounds.
type fakeServer struct {
	mu        sync.Mutex // guards the maps
	configs   map[string]string
	instances map[transfer.Key]Instance

	down, emptyList, emptyRead, lostResponse, lostWrite bool
}

func failIf(b bool) error {
	if b {
		return ErrDown
	}
	return nil
}

func (s *fakeServer) Namespaces(context.Context) ([]string, error) { return nil, failIf(s.down) }

func (s *fakeServer) History(context.Context, transfer.Key) ([]transfer.Version, error) {
	return nil, nil
}

func (s *fakeServer) List(context.Context, []string, []transfer.Kind) (all []transfer.Entry, _ error) {
	for name, v := range s.configs {
		if !s.emptyList {
			all = append(all, transfer.Entry{Kind: transfer.Config, Group: "G", Name: name, Stamp: v})
		}
	}
	return all, nil
}

func (s *fakeServer) Get(_ context.Context, k transfer.Key) (r transfer.Record, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.configs[k.Name]; ok && !s.emptyRead {
		r = transfer.Record{"content": v}
	}
	return r, nil
}

func (s *fakeServer) set(name, v string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configs[name] = v
	if v == "" {
		delete(s.configs, name)
	}
}

func (s *fakeServer) put(_ context.Context, c transfer.Change) error {
	if !s.lostWrite {
		s.set(c.Key.Name, c.Record["content"])
	}
	return failIf(s.lostResponse)
}

func (s *fakeServer) Instances(context.Context, string) ([]Instance, error) {
	return slices.Collect(maps.Values(s.instances)), nil
}

func (s *fakeServer) Register(_ context.Context, in Instance) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.instances[in.Key] = in
	return nil
}

func (s *fakeServer) Deregister(_ context.Context, in Instance) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.instances, in.Key)
	return nil
}

func (s *fakeServer) Renew(context.Context, Instance) error { return nil }

type fixture struct {
	*Link

	t    *testing.T
	a, b *fakeServer
}

func withLink(t *testing.T, direction, conflict string, fn func(fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		state, err := OpenState(filepath.Join(t.TempDir(), "state"), "a", "b")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = state.Close() }()
		state.db.NoSync = true
		side := func(name string) (*fakeServer, *Side) {
			m := &fakeServer{configs: map[string]string{}, instances: map[transfer.Key]Instance{}}
			return m, &Side{Source: m, Name: name, Put: m.put, Registry: m, Kinds: transfer.Durable()}
		}
		rules := Defaults()
		rules.Configs, rules.Services, rules.Conflict = &Selection{Direction: direction}, &Selection{Direction: direction}, conflict
		a, source := side("a")
		b, target := side("b")
		fn(fixture{New(source, target, rules, state, slog.New(slog.DiscardHandler)), t, a, b})
	})
}

// syncAndExpect runs the link as a new process would, and checks "x on a|x on b|number of
// differences".
func (f fixture) syncAndExpect(want string) {
	f.t.Helper()
	_ = f.Once(f.t.Context())
	if got := fmt.Sprintf("%s|%s|%d", f.a.configs["x"], f.b.configs["x"], len(f.Status().Differences)); got != want {
		f.t.Errorf("got %s, want %s: %+v", got, want, f.Status())
	}
}

func TestMerge(t *testing.T) {
	for _, c := range []struct{ direction, conflict, base, a, b, want string }{
		{Both, Manual, "", "", "new", "new|new|0"},
		{Both, FromWins, "1", "1", "2", "2|2|0"},
		{Both, FromWins, "1", "1", "", "||0"},
		{Both, ToWins, "1", "", "1", "||0"},
		{Both, FromWins, "1", "2", "3", "2|2|0"},
		{Both, ToWins, "1", "2", "3", "3|3|0"},
		{Both, Manual, "1", "2", "3", "2|3|1"},
		{Both, Manual, "", "2", "3", "2|3|1"},
		{Both, Manual, "1", "", "3", "|3|1"},
		{Both, FromWins, "1", "", "3", "||0"},
		{Forward, FromWins, "", "", "own", "|own|0"},
		{Forward, FromWins, "1", "1", "2", "1|1|0"},
		{Forward, ToWins, "1", "1", "2", "1|2|0"},
		{Forward, Manual, "1", "1", "", "1||1"},
		{Forward, Manual, "1", "", "1", "||0"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			withLink(t, c.direction, c.conflict, func(p fixture) {
				p.a.set("x", c.base)
				p.syncAndExpect(c.base + "|" + c.base + "|0")
				p.a.set("x", c.a)
				p.b.set("x", c.b)
				p.syncAndExpect(c.want)
			})
		})
	}
}

func TestFaultsAreNotDeletions(t *testing.T) {
	withLink(t, Both, ToWins, func(p fixture) {
		p.a.set("x", "1")
		p.b.lostWrite = true
		p.syncAndExpect("1||1")
		p.b.lostWrite = false
		p.syncAndExpect("1|1|0")
		p.a.down = true
		p.syncAndExpect("1|1|0")
		p.a.down, p.a.emptyList = false, true
		p.syncAndExpect("1|1|0")
		p.a.emptyList, p.a.emptyRead = false, true
		p.syncAndExpect("1|1|1")
	})
}

func TestLostResponseResurrectsNothing(t *testing.T) {
	withLink(t, Both, ToWins, func(p fixture) {
		p.a.set("x", "1")
		p.b.lostResponse = true
		p.syncAndExpect("1|1|0")
		p.a.set("x", "")
		p.b.lostResponse = false
		p.syncAndExpect("||0")
	})
}

func TestAWipedServerDeletesNothing(t *testing.T) {
	withLink(t, Both, FromWins, func(p fixture) {
		p.a.configs = map[string]string{"x": "1", "y": "1", "z": "1"}
		p.syncAndExpect("1|1|0")
		clear(p.a.configs)
		p.syncAndExpect("|1|3")
		p.a.set("y", "1")
		p.syncAndExpect("|1|2") // deletions on hold stay on hold
		p.rules.MaxDeletions = 3
		p.syncAndExpect("||0")
	})
}

// Under any faults, the link never changes a side's own configs, and eventually copies them to the
// other side.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(4) {
		withLink(t, Both, Manual, func(p fixture) {
			p.rules.MaxDeletions = 10
			r, m, want := rand.New(rand.NewPCG(seed, 0)), newMerger(p.Link), map[string]string{}
			for step := range 100 {
				for i, s := range []*fakeServer{p.a, p.b} {
					fault := r.IntN(8)
					s.down, s.emptyList, s.lostResponse, s.lostWrite = fault == 0, fault == 1, fault == 2, fault == 3
					name := fmt.Sprint(i, r.IntN(2))
					if s.configs[name] != want[name] {
						p.t.Fatalf("seed %d, step %d: %s is %q, want %q", seed, step, name, s.configs[name], want[name])
					}
					want[name] = []string{"", "1", "2"}[r.IntN(3)]
					s.set(name, want[name])
				}
				m.runRound(p.t.Context())
				if r.IntN(4) == 0 {
					m = newMerger(p.Link)
				}
			}
			*p.a, *p.b = fakeServer{configs: p.a.configs}, fakeServer{configs: p.b.configs}
			p.syncAndExpect("||0")
			maps.DeleteFunc(want, func(_, v string) bool { return v == "" })
			if !maps.Equal(p.a.configs, want) || !maps.Equal(p.b.configs, want) {
				p.t.Errorf("seed %d: %v and %v, want %v", seed, p.a.configs, p.b.configs, want)
			}
		})
	}
}

func TestMirrors(t *testing.T) {
	withLink(t, Both, Manual, func(p fixture) {
		m := newMirrorer(p.Link)
		after := func(d time.Duration, what string, a, b int) {
			p.t.Helper()
			faketime.Pass(d)
			m.runRound(p.t.Context())
			if len(p.a.instances) != a || len(p.b.instances) != b {
				p.t.Fatalf("%s: %v and %v", what, p.a.instances, p.b.instances)
			}
		}
		add := func(address string) transfer.Key {
			k := transfer.Key{Kind: transfer.Ephemeral, Name: "web", Part: address}
			p.a.instances[k] = Instance{Key: k, Healthy: true, Enabled: true}
			return k
		}
		one, two := add("1"), add("2")
		after(0, "mirrored", 2, 2)
		delete(p.a.instances, one)
		after(time.Second, "one listing is not enough", 1, 2)
		after(time.Second, "two are", 1, 1)
		p.a.down = true
		after(time.Minute, "down", 1, 1)
		after(50*time.Minute, "held", 1, 1)
		p.a.down = false
		delete(p.a.instances, two)
		after(time.Second, "restarted without instances", 0, 1)
		after(9*time.Second, "within the grace", 0, 1)
		after(time.Second, "after it", 0, 0)
		add("3")
		after(time.Second, "a new one", 1, 1)
		p.a.down = true
		after(time.Hour, "at the end of the hold", 1, 1)
		after(10*time.Second, "given up", 1, 0)
	})
}

func TestReplacedStoreDeletesNothing(t *testing.T) {
	for _, limit := range []int{0, 1, 100} { // a limit that was set earlier does not confirm the deletions
		withLink(t, Both, FromWins, func(p fixture) {
			id := persistence.Identity{Embedded: "log", Rows: "first"}
			p.rules.MaxDeletions, p.sides[sourceSide].Identity = limit, func() persistence.Identity { return id }
			p.a.configs = map[string]string{"x": "1", "y": "1", "z": "1"}
			p.syncAndExpect("1|1|0")
			id = persistence.Identity{} // an older node reports no identity
			p.syncAndExpect("1|1|0")
			id.Rows = "second"
			p.a.set("x", "")
			p.syncAndExpect("|1|1")
			p.syncAndExpect("|1|1")
			if limit != 1 {
				p.a.set("y", "") // the new store had y, so this is a real deletion
				p.syncAndExpect("|1|1")
			}
			p.rules.MaxDeletions = 2
			p.syncAndExpect("||0")
		})
	}
}

func TestRestoredSideSendsNoOldContent(t *testing.T) {
	for _, conflict := range []string{Manual, FromWins, ToWins} {
		for restored := range 2 {
			withLink(t, Both, conflict, func(p fixture) {
				id := persistence.Identity{Rows: "first"}
				p.sides[restored].Identity = func() persistence.Identity { return id }
				servers := []*fakeServer{p.a, p.b}
				old, other := servers[restored], servers[1-restored]
				other.configs = map[string]string{"x": "2", "y": "1"}
				p.syncAndExpect("2|2|0")

				// The backup has an earlier x, and a config that was deleted since.
				id.Rows, old.configs = "restored", map[string]string{"x": "1", "y": "1", "deleted": "1"}
				for range 2 { // the hold survives a restart
					p.syncAndExpect([]string{"1|2|2", "2|1|2"}[restored])
				}
				if other.configs["deleted"] != "" {
					p.t.Error("a deleted config has returned")
				}

				old.set("x", "2")
				old.set("deleted", "")
				p.syncAndExpect("2|2|0")
				old.set("x", "3")
				p.syncAndExpect("3|3|0")
			})
		}
	}
}

func TestUnsupportedTOMLTypeIsPreserved(t *testing.T) {
	withLink(t, Both, Manual, func(p fixture) {
		p.sides[sourceSide].NoTOML = true
		m, current := newMerger(p.Link), [2]transfer.Record{{"content": "1", "type": "text"}, {"content": "1", "type": "toml"}}
		c := m.buildChange(&comparison{it: &syncItem{}, current: current, winner: sourceSide})
		if c.Record["type"] != "toml" || m.digest(current[sourceSide]) != m.digest(current[targetSide]) {
			p.t.Errorf("it differs, or is lost: %+v", c)
		}
	})
}

func TestLinkRecognizesItsMirrors(t *testing.T) {
	withLink(t, Both, Manual, func(p fixture) {
		restart := func(what string, a, b int) {
			p.t.Helper()
			m := newMirrorer(p.Link)
			for range 3 {
				m.runRound(p.t.Context())
				faketime.Pass(p.rules.Grace)
			}
			if len(p.a.instances) != a || len(p.b.instances) != b {
				p.t.Fatalf("%s: %v and %v", what, p.a.instances, p.b.instances)
			}
		}
		add := func(name string) transfer.Key {
			k := transfer.Key{Kind: transfer.Ephemeral, Group: "G", Name: name}
			p.a.instances[k] = Instance{Key: k, Healthy: true, Enabled: true}
			return k
		}
		edited, _ := add("edited"), add("dropped")
		restart("mirrored", 2, 2)
		delete(p.b.instances[edited].Metadata, "pharos.origin")
		delete(p.a.instances, edited)
		restart("the provider of an edited mirror has stopped", 1, 1)
		p.rules.Services.Match = []string{"G/edited"}
		foreign := add("foreign")
		p.b.instances[foreign] = Instance{Key: foreign, Healthy: true, Metadata: map[string]string{"pharos.origin": "a"}}
		restart("a service is not carried any more", 2, 1)
		if !p.b.instances[foreign].Healthy {
			p.t.Error("the mirror of another link is gone")
		}
		delete(p.a.instances, foreign)
		restart("nobody's mirror", 1, 0)
	})
}
