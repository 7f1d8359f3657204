package naming_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

var errStorageDown = errors.New("storage is down")

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDB(t *testing.T) *persistence.DB {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	mustSucceed(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func rowKeyOf(name string) persistence.ServiceKey {
	return persistence.ServiceKey{Namespace: naming.DefaultNamespace, Group: naming.DefaultGroup, Name: name}
}

// If the commit or the read barrier fails, a write reports the failure and changes nothing that
// clients can see.
func TestFailedDurableWriteChangesNothing(t *testing.T) {
	db, ctx, k := openDB(t), t.Context(), keyOf("p")
	stored := func(ip string) *naming.Registration { return reg("p", ip, 80, persistent) }
	setup := startWith(t, naming.Options{Store: store.Plain(db)})
	register(t, setup, stored("10.0.0.1"))
	mustSucceed(t, setup.CreateService(ctx, &naming.Spec{Key: keyOf("empty")}))
	noCommit := startWith(t, naming.Options{Store: storetest.New(db, func(context.Context, persistence.Op) (persistence.Result, error) {
		return persistence.Result{}, errStorageDown
	})})
	noBarrier := startWith(t, naming.Options{Store: store.Plain(db).WithBarrier(func(context.Context) error { return errStorageDown })})
	both := []*naming.Service{noCommit, noBarrier}
	patch := func(ip string) func(*naming.Service) error {
		return func(s *naming.Service) error {
			return s.Patch(ctx, &naming.Patch{Key: k, IP: ip, Port: 80, Cluster: naming.DefaultCluster, Enabled: new(false)})
		}
	}
	for _, tt := range []struct {
		name    string
		failsOn []*naming.Service
		write   func(*naming.Service) error
	}{
		{"register", both[:1], func(s *naming.Service) error { return s.Register(ctx, stored("10.0.0.2")) }},
		{"deregister", both[:1], func(s *naming.Service) error { return s.Deregister(ctx, stored("10.0.0.1")) }},
		{"set health", both[:1], func(s *naming.Service) error { return s.SetHealth(ctx, k, "10.0.0.1", 80, false) }},
		{"set switch", both[:1], func(s *naming.Service) error { return s.SetSwitch(ctx, "pushEnabled", "false", false) }},
		// A node that may be behind must not conclude that there is nothing to do.
		{"register again", both[1:], func(s *naming.Service) error { return s.Register(ctx, stored("10.0.0.1")) }},
		{"deregister unknown instance", both[1:], func(s *naming.Service) error { return s.Deregister(ctx, stored("10.0.0.2")) }},
		{"patch unknown instance", both[1:], patch("10.0.0.2")},
		{"update in unknown service", both[1:], func(s *naming.Service) error { return s.Update(ctx, reg("new", "10.0.0.1", 80), naming.Said{}) }},
		{"patch", both, patch("10.0.0.1")},
		{"batch metadata", both, func(s *naming.Service) error {
			_, err := s.Batch(ctx, &naming.Batch{Key: k, Metadata: "a=b"})
			return err
		}},
		{"steer", both, func(s *naming.Service) error {
			return s.Steer(ctx, k, []naming.At{{IP: "10.0.0.1", Port: 80, Cluster: naming.DefaultCluster}}, func(_ int, o *naming.Overlay) bool {
				o.Weight = new(0.0)
				return true
			})
		}},
		{"create service", both, func(s *naming.Service) error { return s.CreateService(ctx, &naming.Spec{Key: keyOf("new")}) }},
		{"update service", both, func(s *naming.Service) error { return s.UpdateService(ctx, &naming.Spec{Key: k, Threshold: 1}) }},
		{"delete service", both, func(s *naming.Service) error { return s.DeleteService(ctx, keyOf("empty")) }},
		{"update cluster", both, func(s *naming.Service) error {
			return s.UpdateCluster(ctx, &naming.ClusterSpec{Key: k, Cluster: "c1", Checker: `{"type":"NONE"}`})
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, s := range tt.failsOn {
				visible := func() []any {
					_, hasCluster := s.View(k).Meta.Cluster("c1")
					return []any{hosts(t, s, "p"), hasCluster, s.View(k).Threshold(), s.View(keyOf("new")).Exists, s.View(keyOf("empty")).Exists, s.Switches().Push, eventLines(s, k)}
				}
				before := visible()
				err := tt.write(s)
				if !errors.Is(err, errStorageDown) {
					t.Errorf("got error %v, want %v", err, errStorageDown)
				}
				if s == noCommit {
					wantCode(t, err, service.Unavailable, "failed to store the change")
				}
				assertEqual(t, visible(), before)
			}
		})
	}
}

// If another node creates the service just before this node's commit, its settings are preserved.
func TestCreateServiceConflict(t *testing.T) {
	db := openDB(t)
	other := startWith(t, naming.Options{Store: store.Plain(db)})
	s := startWith(t, naming.Options{Store: storetest.New(db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		mustSucceed(t, other.CreateService(ctx, &naming.Spec{Key: keyOf("s"), Threshold: 0.5}))
		return db.Apply(ctx, op)
	})})
	wantCode(t, s.CreateService(t.Context(), &naming.Spec{Key: keyOf("s")}), service.ServiceExists, "specified service DEFAULT_GROUP@@s already exists!")
	assertEqual(t, s.View(keyOf("s")).Threshold(), float32(0.5))
}

// Corrupt columns are logged. They do not prevent startup or hide the rest of their rows.
func TestStartupWithCorruptRows(t *testing.T) {
	db, key := openDB(t), rowKeyOf("p")
	for _, op := range []persistence.Op{
		persistence.PutService{ServiceKey: key, Threshold: 0.25, Selector: "{"},
		persistence.PutCluster{Cluster: persistence.Cluster{ServiceKey: key, Cluster: "c1", CheckPort: 81, Checker: "{"}, New: persistence.Service{ServiceKey: key}},
		persistence.PutInstance{ServiceKey: key, IP: "10.0.0.1", Port: 80, Cluster: "c1", Weight: 1, Healthy: true, Enabled: true, Metadata: "{"},
		persistence.PutOverlays{ServiceKey: key, Overlays: []persistence.Overlay{{IP: "10.0.0.1", Port: 80, Cluster: "c1", Weight: new(7.0), Metadata: "{"}}},
		persistence.SetSwitch{Entry: "clientBeatInterval", Value: "soon"},
	} {
		_, err := db.Apply(t.Context(), op)
		mustSucceed(t, err)
	}
	var log bytes.Buffer
	s := startWith(t, naming.Options{Store: store.Plain(db), Log: slog.New(slog.NewTextHandler(&log, nil))})
	assertEqual(t, hosts(t, s, "p"), []host{{"10.0.0.1", 80, 7, true, true, "c1", "", map[string]string{}}})
	v := s.View(keyOf("p"))
	c, _ := v.Meta.Cluster("c1")
	assertEqual(t, []any{v.Threshold(), c.CheckPort, s.Switches().BeatInterval}, []any{float32(0.25), 81, int64(5000)})
	for _, want := range []string{"stored service settings", "stored cluster settings", "persistent instance", "instance override", "stored naming switch"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, &log)
		}
	}
}

// An unreadable database must not be mistaken for an empty one.
func TestUnreadableDatabase(t *testing.T) {
	db := openDB(t)
	s := startWith(t, naming.Options{Store: store.Plain(db)})
	register(t, s, reg("p", "10.0.0.1", 80, persistent))
	mustSucceed(t, db.Close())
	if err := s.Reload(t.Context()); err == nil {
		t.Error("Reload succeeded")
	}
	assertEqual(t, ips(hosts(t, s, "p")), []string{"10.0.0.1"})
	if _, err := naming.New(naming.Options{Store: store.Plain(db)}); err == nil {
		t.Error("New succeeded")
	}
}

func TestReloadPrunesClusterSettings(t *testing.T) {
	source, db := openDB(t), openDB(t)
	configure := func(db *persistence.DB, clusters ...string) *naming.Service {
		s := startWith(t, naming.Options{Store: store.Plain(db)})
		mustSucceed(t, s.CreateService(t.Context(), &naming.Spec{Key: keyOf("s")}))
		for _, name := range clusters {
			mustSucceed(t, s.UpdateCluster(t.Context(), &naming.ClusterSpec{Key: keyOf("s"), Cluster: name, Checker: `{"type":"NONE"}`}))
		}
		return s
	}
	configure(source, "kept")
	s := configure(db, "kept", "removed")
	snapshot, err := persistence.NewLog(source).Snapshot()
	mustSucceed(t, err)
	mustSucceed(t, errors.Join(persistence.NewLog(db).Restore(snapshot), snapshot.Close()))
	mustSucceed(t, s.Reload(t.Context()))
	for name, want := range map[string]bool{"kept": true, "removed": false} {
		if _, got := s.View(keyOf("s")).Meta.Cluster(name); got != want {
			t.Errorf("cluster %q has settings: %v, want %v", name, got, want)
		}
	}
}

// Expired settings and overlays are deleted as soon as this node is able to delete them.
func TestCleanupIsRetried(t *testing.T) {
	for _, obstacle := range []string{"storage failure", "not the leader"} {
		t.Run(obstacle, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := openDB(t)
				var blocked atomic.Bool
				s := startWith(t, naming.Options{
					Leads: func() bool { return !blocked.Load() || obstacle != "not the leader" },
					Store: storetest.New(db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
						if blocked.Load() && obstacle == "storage failure" {
							return persistence.Result{}, errStorageDown
						}
						return db.Apply(ctx, op)
					}),
				})
				defer runInBackground(t, s.Run)()
				register(t, s, reg("s", "10.0.0.1", 80))
				mustSucceed(t, s.UpdateService(t.Context(), &naming.Spec{Key: keyOf("s"), Threshold: 0.5}))
				mustSucceed(t, s.Update(t.Context(), reg("s", "10.0.0.1", 80, disabled), naming.Said{Enabled: true}))
				for _, wantRows := range []int{1, 0} {
					blocked.Store(wantRows > 0)
					faketime.Pass(3 * time.Minute)
					rows, err := db.Naming(t.Context())
					mustSucceed(t, err)
					assertEqual(t, []int{len(rows.Services), len(rows.Overlays)}, []int{wantRows, wantRows})
				}
			})
		})
	}
}
