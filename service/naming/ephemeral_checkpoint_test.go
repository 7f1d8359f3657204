package naming_test

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// runInBackground runs loop until stop is called.
func runInBackground(t *testing.T, loop func(context.Context) error) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- loop(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// recallCheckpoint returns a service that has restored the checkpoint at path, and its log.
func recallCheckpoint(t *testing.T, path string) (*naming.Service, *naming.Memory, *bytes.Buffer) {
	t.Helper()
	log := new(bytes.Buffer)
	s, err := naming.New(naming.Options{Expire: true, Log: slog.New(slog.NewTextHandler(log, nil))})
	mustSucceed(t, err)
	m := s.Remember(path, true)
	m.Recall()
	return s, m, log
}

// saveCheckpoint writes a checkpoint with one instance of the service "lamps" and returns its path.
func saveCheckpoint(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "instances")
	s, m, _ := recallCheckpoint(t, path)
	register(t, s, reg("lamps", "10.0.0.1", 80))
	stop := runInBackground(t, m.Run)
	synctest.Wait()
	stop()
	mustSucceed(t, m.Close())
	return path
}

// Without a usable checkpoint, a server must not report an empty list, which would make SDKs
// discard their cached instances.
func TestRecallDamagedCheckpoint(t *testing.T) {
	for _, tt := range []struct {
		name     string
		damage   func([]byte) []byte
		downtime time.Duration
		want     []string
		known    bool
		message  string
	}{
		{"foreign file", func([]byte) []byte { return []byte("this is not a checkpoint") }, 0, []string{}, false, "ignoring the file"},
		{"incomplete last write", func(b []byte) []byte { return append(b, 9, 0, 0) }, 0, []string{"10.0.0.1"}, true, "incomplete last entry"},
		{"clock a day ahead", bytes.Clone, 25 * time.Hour, []string{"10.0.0.1"}, true, "restored saved"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := saveCheckpoint(t)
				content, err := os.ReadFile(path)
				mustSucceed(t, err)
				mustSucceed(t, os.WriteFile(path, tt.damage(content), 0o600))
				time.Sleep(tt.downtime)
				s, _, log := recallCheckpoint(t, path)
				assertEqual(t, ips(hosts(t, s, "lamps")), tt.want)
				if err := s.Known(keyOf("lamps")); (err == nil) != tt.known || (!tt.known && !service.Is(err, service.Unavailable)) {
					t.Errorf("Known returned %v, want a trusted list: %v", err, tt.known)
				}
				if !strings.Contains(log.String(), tt.message) {
					t.Errorf("the log lacks %q: %s", tt.message, log)
				}
			})
		})
	}
}

// A malformed entry is reported and skipped, and the next write removes it from the file.
func TestRecallSkipsMalformedEntry(t *testing.T) {
	const id = "10.0.0.2:80#true\x00public\x00DEFAULT_GROUP\x00lamps"
	for _, tt := range []struct{ name, key, value string }{
		{"key without a service", "10.0.0.2:80#true", "\x01\x00"},
		{"unknown entry type", id, "\x09"},
		{"truncated entry", id, "\x01\x00\x00\x20\x01"},
		{"truncated record", id, "\x01\x00\x00\x02\x01\x03"},
		{"unknown record version", id, "\x01\x00\x00\x01\x09"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := saveCheckpoint(t)
				saved, err := notes.Read(path)
				mustSucceed(t, err)
				saved.All[tt.key] = []byte(tt.value)
				file := notes.New(path)
				mustSucceed(t, file.Rewrite(maps.All(saved.All)))
				mustSucceed(t, file.Close())
				for _, wantWarnings := range []int{1, 0} {
					s, m, log := recallCheckpoint(t, path)
					assertEqual(t, ips(hosts(t, s, "lamps")), []string{"10.0.0.1"})
					assertEqual(t, strings.Count(log.String(), "failed to restore some"), wantWarnings)
					runInBackground(t, m.Run)()
					mustSucceed(t, m.Close())
				}
			})
		})
	}
}

// A disk failure is logged once and does not affect clients. Once the disk works again, the
// checkpoint includes the changes from the outage.
func TestCheckpointRecoversFromDiskFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "missing", "instances")
		s, m, log := recallCheckpoint(t, path)
		stop := runInBackground(t, m.Run)
		synctest.Wait()
		register(t, s, reg("lamps", "10.0.0.1", 80))
		faketime.Pass(time.Second)
		assertEqual(t, m.Errors(), uint64(2))

		mustSucceed(t, os.Mkdir(filepath.Dir(path), 0o700))
		register(t, s, reg("lamps", "10.0.0.2", 80))
		faketime.Pass(time.Second)
		stop()
		mustSucceed(t, m.Close())
		assertEqual(t, m.Errors(), uint64(2))
		assertEqual(t, strings.Count(log.String(), "failed to save"), 1)
		restarted, _, _ := recallCheckpoint(t, path)
		assertEqual(t, ips(hosts(t, restarted, "lamps")), []string{"10.0.0.1", "10.0.0.2"})
	})
}

// After a restart without its checkpoint, a server trusts an empty list only once providers have
// had time to register again.
func TestMissingCheckpointDelaysEmptyLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := recallCheckpoint(t, filepath.Join(t.TempDir(), "instances"))
		s.Connect("conn", "10.0.0.9")
		mustSucceed(t, s.Follow("conn", naming.Subscriber{Key: keyOf("empty")}))
		register(t, s, reg("lamps", "10.0.0.1", 80))
		var notified atomic.Bool
		s.Observe(func(_ string, keys []naming.Key) {
			if slices.Contains(keys, keyOf("empty")) {
				notified.Store(true)
			}
		})
		defer runInBackground(t, s.Run)()
		for _, trusted := range []bool{false, true} { // The reconnect window is 15 seconds.
			faketime.Pass(10 * time.Second)
			mustSucceed(t, s.Known(keyOf("lamps")))
			assertEqual(t, []bool{s.Known(keyOf("empty")) == nil, notified.Load()}, []bool{trusted, trusted})
		}
	})
}

// A reconnect that changes no list causes no push, but the checkpoint must still follow it.
func TestCheckpointFollowsAnUnchangedReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "instances")
		for run, tt := range []struct{ restored, published []string }{
			{[]string{}, []string{"10.0.0.1"}},
			{[]string{"10.0.0.1"}, []string{"10.0.0.1"}},
			{[]string{"10.0.0.1"}, []string{"10.0.0.1", "10.0.0.2"}}, // the second replaces the first
			{[]string{"10.0.0.2"}, nil},
		} {
			s, m, _ := recallCheckpoint(t, path)
			assertEqual(t, ips(hosts(t, s, "lamps")), tt.restored)
			stop, id := runInBackground(t, m.Run), "conn"+strconv.Itoa(run)
			synctest.Wait()
			s.Connect(id, "10.0.0.1")
			for _, ip := range tt.published {
				mustSucceed(t, s.Publish(id, keyOf("lamps"), []naming.Registration{*reg("lamps", ip, 80)}))
			}
			stop()
			mustSucceed(t, m.Close())
		}
	})
}
