package naming_test

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// fixture holds the service under test.
type fixture struct {
	t *testing.T
	s *naming.Service
}

// withFakeTime runs fn with a running service under fake time. The clock starts on a whole second,
// and the service sweeps at the end of each second.
func withFakeTime(t *testing.T, o naming.Options, fn func(fixture)) {
	t.Helper()
	withFakeTimeFrom(t, 0, o, fn)
}

// withFakeTimeFrom is like withFakeTime, but starts the service at the given time after midnight.
func withFakeTimeFrom(t *testing.T, start time.Duration, o naming.Options, fn func(fixture)) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pharos.db")
	synctest.Test(t, func(t *testing.T) {
		faketime.Pass(start)
		db, err := persistence.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = db.Close() }()
		o.Store, o.Expire = store.Plain(db), true
		s, err := naming.New(o)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		fn(fixture{t, s})
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// state returns the state of a service's only instance: "healthy", "silent" (unhealthy) or "gone".
func state(t *testing.T, s *naming.Service, name string) string {
	t.Helper()
	v := s.View(keyOf(name))
	switch {
	case len(v.Instances) == 0:
		return "gone"
	case v.Instances[0].Healthy:
		return "healthy"
	default:
		return "silent"
	}
}

func lightBeat(t *testing.T, s *naming.Service, name string) string {
	t.Helper()
	reply, err := s.Beat(t.Context(), &naming.Beat{Key: keyOf(name), IP: "10.0.0.1", Port: 80})
	if err != nil {
		t.Fatal(err)
	}
	return string(reply)
}

const known, unknown = `{"clientBeatInterval":5000,"code":10200,"lightBeatEnabled":true}`, `{"clientBeatInterval":5000,"code":20404,"lightBeatEnabled":true}`

func TestHeartbeatExpiry(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		register(t, s, reg("x", "10.0.0.1", 80))
		for range 20 { // heartbeats keep the instance healthy
			faketime.Pass(5 * time.Second)
			assertEqual(t, lightBeat(t, s, "x"), known)
			assertEqual(t, state(t, s, "x"), "healthy")
		}
		faketime.Pass(15 * time.Second)
		assertEqual(t, state(t, s, "x"), "healthy") // the 15 s timeout is not exceeded yet
		faketime.Pass(1100 * time.Millisecond)
		assertEqual(t, state(t, s, "x"), "silent")
		assertEqual(t, lightBeat(t, s, "x"), known)
		assertEqual(t, state(t, s, "x"), "healthy")
		faketime.Pass(30 * time.Second)
		assertEqual(t, state(t, s, "x"), "silent")
		faketime.Pass(1100 * time.Millisecond)
		assertEqual(t, state(t, s, "x"), "gone")
		assertEqual(t, lightBeat(t, s, "x"), unknown)
		if !s.View(keyOf("x")).Exists {
			t.Error("the service went with its instance")
		}
	})
}

func TestPerInstanceTimeouts(t *testing.T) {
	for name, tt := range map[string]struct {
		meta                string
		silent, gone, spare time.Duration
	}{
		"shorter":       {"preserved.heart.beat.interval=500,preserved.heart.beat.timeout=2000,preserved.ip.delete.timeout=4000", 2 * time.Second, 4 * time.Second, 0},
		"no number":     {"preserved.heart.beat.timeout=soon,preserved.ip.delete.timeout=4000,preserved.heart.beat.interval=9", 0, 4 * time.Second, 0},
		"longer":        {"preserved.heart.beat.timeout=60000,preserved.ip.delete.timeout=90000", time.Minute, 90 * time.Second, 0},
		"beyond client": {"preserved.ip.delete.timeout=9000000", 15 * time.Second, 3 * time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFakeTime(t, naming.Options{}, func(w fixture) {
				t, s := w.t, w.s
				register(t, s, reg("x", "10.0.0.1", 80, meta(tt.meta)))
				begin := time.Now()
				at := map[string]time.Duration{}
				for state(t, s, "x") != "gone" && time.Since(begin) < time.Hour {
					if st := state(t, s, "x"); at[st] == 0 {
						at[st] = time.Since(begin)
					}
					faketime.Pass(100 * time.Millisecond)
				}
				gone := time.Since(begin)
				if d := at["silent"] - tt.silent; d <= 0 || d > 2*time.Second {
					t.Errorf("silent after %v, want %v", at["silent"], tt.silent)
				}
				if d := gone - tt.gone; d <= 0 || d > 2*time.Second {
					t.Errorf("gone after %v, want %v", gone, tt.gone)
				}
			})
		})
	}
}

func TestOverlayTimeoutsApply(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		register(t, s, reg("x", "10.0.0.1", 80, meta("preserved.heart.beat.timeout=60000")))
		faketime.Pass(time.Second)
		err := s.Patch(t.Context(), &naming.Patch{Key: keyOf("x"), IP: "10.0.0.1", Port: 80, Cluster: "DEFAULT", Metadata: new("preserved.heart.beat.timeout=6000")})
		if err != nil {
			t.Fatal(err)
		}
		faketime.Pass(4 * time.Second)
		assertEqual(t, state(t, s, "x"), "healthy")
		faketime.Pass(3 * time.Second)
		assertEqual(t, state(t, s, "x"), "silent")
	})
}

func TestExpiryCanBeDisabled(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		if err := s.CreateService(t.Context(), &naming.Spec{Key: keyOf("svc"), Ephemeral: true, Metadata: "enableClientBeat=TRUE"}); err != nil {
			t.Fatal(err)
		}
		register(t, s, reg("svc", "10.0.0.1", 80), reg("inst", "10.0.0.2", 80, meta("enableClientBeat=yes")), reg("none", "10.0.0.3", 80))
		if err := s.SetSwitch(t.Context(), "check", "false", false); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(time.Minute)
		for _, name := range []string{"svc", "inst", "none"} {
			assertEqual(t, state(t, s, name), "healthy")
		}
		if err := s.SetSwitch(t.Context(), "check", "true", false); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(10 * time.Second)
		assertEqual(t, state(t, s, "svc"), "healthy")
		assertEqual(t, state(t, s, "inst"), "healthy")
		assertEqual(t, state(t, s, "none"), "gone")
	})
}

func TestALateBeatDoesNotResurrect(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		info, err := naming.ParseBeat(`{"ip":"10.0.0.1","port":80,"weight":1,"metadata":{}}`)
		if err != nil {
			t.Fatal(err)
		}
		full := func() string {
			reply, err := s.Beat(t.Context(), &naming.Beat{Key: keyOf("x"), IP: "10.0.0.1", Port: 80, Full: &info})
			if err != nil {
				t.Fatal(err)
			}
			return string(reply)
		}
		register(t, s, reg("x", "10.0.0.1", 80))
		if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80)); err != nil {
			t.Fatal(err)
		}
		assertEqual(t, lightBeat(t, s, "x"), unknown)
		assertEqual(t, full(), unknown)
		faketime.Pass(2 * time.Second)
		assertEqual(t, full(), unknown)
		assertEqual(t, state(t, s, "x"), "gone")

		register(t, s, reg("x", "10.0.0.1", 80)) // an explicit registration clears the tombstone
		assertEqual(t, full(), known)
		if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80)); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(5 * time.Second) // a full heartbeat registers after the tombstone expires
		assertEqual(t, full(), known)
		assertEqual(t, state(t, s, "x"), "healthy")

		// Expiry leaves no tombstone, so a full heartbeat restores the instance.
		faketime.Pass(40 * time.Second)
		assertEqual(t, state(t, s, "x"), "gone")
		assertEqual(t, full(), known)
		assertEqual(t, state(t, s, "x"), "healthy")
	})
}

func TestIdleClientsAreRemoved(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		sub := naming.Subscriber{Key: keyOf("x"), IP: "10.0.0.9", Port: 5000, Clusters: "c1", App: "shop", Agent: "Nacos-Java-Client:v1.4.6"}
		s.Subscribe(sub)
		for range 10 {
			faketime.Pass(10 * time.Second)
			s.Subscribe(sub) // each poll counts as activity
		}
		assertEqual(t, len(s.Subscribers(keyOf("x"))), 1)
		faketime.Pass(32 * time.Second)
		assertEqual(t, len(s.Subscribers(keyOf("x"))), 0)
		assertEqual(t, s.Clients(), []string(nil))

		register(t, s, reg("x", "10.0.0.1", 80))
		if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80)); err != nil {
			t.Fatal(err)
		}
		assertEqual(t, len(s.Clients()), 1)
		faketime.Pass(32 * time.Second)
		assertEqual(t, len(s.Clients()), 0)
	})
}

func TestEmptyServicesAreCleanedUp(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		spec := &naming.Spec{Key: keyOf("x"), Threshold: 0.5}
		if err := s.CreateService(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		register(t, s, reg("used", "10.0.0.1", 80, persistent))
		faketime.Pass(59 * time.Second)
		if !s.View(keyOf("x")).Exists {
			t.Error("the service went too early")
		}
		faketime.Pass(2 * time.Second)
		if v := s.View(keyOf("x")); v.Exists || v.Meta == nil {
			t.Errorf("after a minute: exists %v, record %v; want only the record", v.Exists, v.Meta)
		}
		// Registering an instance revives the service with its previous settings.
		register(t, s, reg("x", "10.0.0.1", 80, persistent))
		faketime.Pass(5 * time.Minute)
		if v := s.View(keyOf("x")); !v.Exists || v.Threshold() != 0.5 {
			t.Errorf("a service with an instance: %+v", v)
		}
		if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80, persistent)); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(5 * time.Minute)
		if v := s.View(keyOf("x")); v.Exists || v.Meta != nil {
			t.Errorf("after five minutes: exists %v, record %v; want neither", v.Exists, v.Meta)
		}
		if !s.View(keyOf("used")).Exists {
			t.Error("a service with an instance went")
		}
	})
}

// The nodes of a cluster start at different times, but must agree on which services exist.
func TestEmptyServicesAreCleanedUpByTheWallClock(t *testing.T) {
	for _, startedAt := range []time.Duration{time.Second, 20 * time.Second, 45 * time.Second} {
		withFakeTimeFrom(t, startedAt, naming.Options{}, func(w fixture) {
			t, s := w.t, w.s
			faketime.Pass(50*time.Second - startedAt)
			if err := s.CreateService(t.Context(), &naming.Spec{Key: keyOf("x")}); err != nil {
				t.Fatal(err)
			}
			faketime.Pass(69 * time.Second)
			before := s.View(keyOf("x")).Exists
			faketime.Pass(2 * time.Second)
			if after := s.View(keyOf("x")).Exists; !before || after {
				t.Errorf("started at %v: exists before 2:00 = %v, after = %v; want true, false", startedAt, before, after)
			}
		})
	}
}

// Settings created in the console apply to instances of either kind that register later.
func TestServiceKindFollowsInstances(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		for _, name := range []string{"soon", "late"} {
			if err := s.CreateService(t.Context(), &naming.Spec{Key: keyOf(name), Threshold: 0.5}); err != nil {
				t.Fatal(err)
			}
		}
		register(t, s, reg("soon", "10.0.0.1", 80, meta("enableClientBeat=true")))
		faketime.Pass(95 * time.Second) // "late" is removed, but its settings remain
		register(t, s, reg("late", "10.0.0.1", 80, meta("enableClientBeat=true")))
		faketime.Pass(70 * time.Second)
		for _, name := range []string{"soon", "late"} {
			if v := s.View(keyOf(name)); !v.Ephemeral || v.Threshold() != 0.5 || len(v.Instances) != 1 {
				t.Errorf("%s: ephemeral %v, threshold %v, %d instances", name, v.Ephemeral, v.Threshold(), len(v.Instances))
			}
		}
	})
}

// An overlay survives for a minute after its instance expires. After a deregistration it survives
// only long enough for an immediate re-registration.
func TestOverlayRetention(t *testing.T) {
	for name, tt := range map[string]struct {
		kind       []func(*naming.Registration)
		deregister bool
		after      time.Duration
		retained   bool
	}{
		"deregistered to register anew":         {nil, true, time.Second, true},
		"deregistered":                          {nil, true, 4 * time.Second, false},
		"a persistent one registered anew":      {[]func(*naming.Registration){persistent}, true, time.Second, true},
		"a persistent one removed":              {[]func(*naming.Registration){persistent}, true, 4 * time.Second, false},
		"silent":                                {nil, false, 80 * time.Second, true},
		"silent for a minute after it was gone": {nil, false, 95 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			withFakeTime(t, naming.Options{}, func(w fixture) {
				t, s := w.t, w.s
				r := reg("x", "10.0.0.1", 80, tt.kind...)
				register(t, s, r, reg("x", "10.0.0.2", 80, append(tt.kind, meta("enableClientBeat=true"))...))
				if err := s.Patch(t.Context(), &naming.Patch{Key: r.Key, IP: r.IP, Port: r.Port, Cluster: "DEFAULT", Weight: new(3.0), Enabled: new(false)}); err != nil {
					t.Fatal(err)
				}
				if tt.deregister {
					if err := s.Deregister(t.Context(), r); err != nil {
						t.Fatal(err)
					}
				}
				faketime.Pass(tt.after)
				register(t, s, r)
				for range 2 { // the result must not change later
					in, err := s.Find(r.Key, r.IP, r.Port, "DEFAULT")
					if err != nil {
						t.Fatal(err)
					}
					if retained := in.Weight == 3 && !in.Enabled; retained != tt.retained || in.Enabled != (in.Weight == 1) {
						t.Errorf("weight %v, enabled %v", in.Weight, in.Enabled)
					}
					faketime.Pass(10 * time.Second)
				}
			})
		})
	}
}

func TestPersistentInstancesStay(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		register(t, s, reg("x", "10.0.0.1", 80, persistent))
		faketime.Pass(time.Hour)
		assertEqual(t, state(t, s, "x"), "healthy")
		if err := s.SetHealth(t.Context(), keyOf("x"), "10.0.0.1", 80, false); err != nil {
			t.Fatal(err)
		}
		assertEqual(t, state(t, s, "x"), "silent")
	})
}
