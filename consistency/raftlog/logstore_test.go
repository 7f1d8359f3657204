package raftlog

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// openTestStore opens the store in dir until the test ends.
func openTestStore(t *testing.T, dir string) *store {
	t.Helper()
	s, err := openStore(Options{Dir: dir, NoSync: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.close() })
	return s
}

// largeEntry returns the first log entry of a term, with a command that needs a blob file.
func largeEntry(term uint64) *raft.Log {
	return &raft.Log{Index: 1, Term: term, Type: raft.LogCommand, Data: encodeEntry([]entryItem{{KindDB, make([]byte, maxInlineBytes)}})}
}

func TestLoadingDamagedEntryFails(t *testing.T) {
	for _, tt := range []struct {
		name   string
		damage func(s *store, blob string) error
		want   error
	}{
		{"intact", func(*store, string) error { return nil }, nil},
		{"missing blob", func(_ *store, blob string) error { return os.Remove(blob) }, ErrDamaged},
		{"truncated blob", func(_ *store, blob string) error { return os.Truncate(blob, 10) }, ErrDamaged},
		{"deleted entry", func(s *store, _ string) error { return s.logs.DeleteRange(1, 1) }, raft.ErrLogNotFound},
		{"overwritten by a later leader", func(s *store, _ string) error { return s.logs.StoreLog(largeEntry(2)) }, raft.ErrLogNotFound},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			s := openTestStore(t, dir)
			if err := errors.Join(s.logs.StoreLog(largeEntry(1)), s.close()); err != nil {
				t.Fatal(err)
			}
			s = openTestStore(t, dir) // Reopen the store to empty its cache.
			var l raft.Log
			if err := errors.Join(s.logs.GetLog(1, &l), tt.damage(s, s.bolt.blobs.path(&l))); err != nil {
				t.Fatal(err)
			}
			if loaded, _, err := s.logs.loadBatch([]*raft.Log{&l}, maxApplyBytes); !errors.Is(err, tt.want) || (len(loaded) == 1) != (tt.want == nil) {
				t.Errorf("got %d entries and %v, want %v", len(loaded), err, tt.want)
			}
		})
	}
}

func TestFailedAppendIsReportedUntilNextSuccess(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	n := &Node{logs: s.logs, started: make(chan struct{})}
	close(n.started)
	if err := os.Remove(s.bolt.blobs.dir); err != nil {
		t.Fatal(err)
	}
	if err := s.logs.StoreLog(largeEntry(1)); !errors.Is(err, fs.ErrNotExist) || !errors.Is(n.AppendError(), fs.ErrNotExist) {
		t.Errorf("StoreLog = %v, and AppendError = %v", err, n.AppendError())
	}
	if err := s.logs.GetLog(1, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("the log has an entry without its data: %v", err)
	}
	if err := errors.Join(os.Mkdir(s.bolt.blobs.dir, 0o700), s.logs.StoreLog(largeEntry(1)), n.AppendError()); err != nil {
		t.Errorf("after the repair: %v", err)
	}
}

func TestInterruptedBootstrapIsDiscarded(t *testing.T) {
	for name, interrupted := range map[string]bool{"complete": false, "interrupted": true} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openTestStore(t, dir)
			err := errors.Join(s.logs.StoreLog(largeEntry(1)), s.close())
			if interrupted {
				err = errors.Join(err, createMarker(filepath.Join(dir, bootstrapMarker)))
			}
			if err != nil {
				t.Fatal(err)
			}
			if has, err := HasLog(dir); err != nil || has == interrupted {
				t.Errorf("HasLog = %t, %v", has, err)
			}
			if empty, err := openTestStore(t, dir).isEmpty(); err != nil || empty != interrupted {
				t.Errorf("isEmpty = %t, %v", empty, err)
			}
		})
	}
}
