package naming

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/persistence/notes"
)

const (
	// checkpointInterval is how long changes are batched after a write. The first change after an
	// idle period is written immediately.
	noteEvery = 100 * time.Millisecond
	// checkpointIdleInterval is how often an idle server writes to the file to show that it is
	// running.
	noteAlive = 10 * time.Minute
	// checkpointTTL is the age at which a checkpoint is discarded as outdated.
	tooOld = 24 * time.Hour
	// maxNotesPerCatchUp is how many notes a rewrite emits before it saves concurrent changes.
	// Rewriting a million notes takes seconds.
	catchUpEvery = 20_000
)

// Memory is the registry's checkpoint file on disk. It stores the ephemeral instances so that a
// restarted server can list them immediately, because subscribers return sooner than providers. It
// tracks which publications have changed and writes their latest state.
type Memory struct {
	s    *Service
	path string
	used bool
	wake chan struct{}

	writing  sync.Mutex // guards the following fields
	file     *notes.File
	recalled *notes.Reader // the previous file, if it holds exactly the restored state and can be appended to

	follows atomic.Bool // changes are tracked; until then a full rewrite is due anyway

	mu    sync.Mutex // guards the following field
	dirty map[published]struct{}

	size   atomic.Int64  // file size in bytes
	errors atomic.Uint64 // number of failed writes
	silent bool          // the last write failed and was logged; guarded by writeMu
}

// publicationKey identifies the instances that one client publishes for one service.
type published struct {
	client string
	key    Key
}

// Remember creates the checkpoint of s at path. used reports whether the server has run before,
// even without a checkpoint. Call Remember before registering other observers, and call
// [Memory.Run] after restoring the instances.
func (s *Service) Remember(path string, used bool) *Memory {
	m := &Memory{s: s, path: path, used: used, wake: make(chan struct{}, 1), file: notes.New(path), dirty: map[published]struct{}{}}
	s.Observe(m.changed)
	return m
}

// Size returns the size of the file, in bytes.
func (m *Memory) Size() int64 { return m.size.Load() }

// Errors returns the number of failed writes.
func (m *Memory) Errors() uint64 { return m.errors.Load() }

func (m *Memory) changed(client string, keys []Key) {
	if client == "" || strings.HasSuffix(client, "#false") { // persistent instances are in the database
		return
	}
	for _, k := range keys {
		m.s.succeed(k)
	}
	if !m.follows.Load() {
		return
	}
	m.mu.Lock()
	for _, k := range keys {
		m.dirty[published{client, k}] = struct{}{}
	}
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run writes changes to the checkpoint until ctx is canceled. Close writes the remaining changes.
func (m *Memory) Run(ctx context.Context) error {
	m.follows.Store(true)
	m.write(!m.resume())
	alive := time.NewTicker(noteAlive)
	defer alive.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-alive.C:
		case <-m.wake:
		}
		m.write(false)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(noteEvery):
		}
	}
}

// resume tries to reopen the previous run's file for appending, and reports whether it succeeded.
func (m *Memory) resume() bool {
	m.writing.Lock()
	defer m.writing.Unlock()
	was := m.recalled
	m.recalled = nil
	return was != nil && m.file.Resume(was) == nil
}

// Close writes the remaining changes, if Run was called, and closes the file.
func (m *Memory) Close() error {
	if m.size.Load() > 0 {
		m.write(false)
	}
	m.writing.Lock()
	defer m.writing.Unlock()
	return m.file.Close()
}

// write appends the changed notes. It rewrites the whole file if all is set or the append calls for
// it. Disk errors are only logged, so that clients are still served.
func (m *Memory) write(all bool) {
	m.writing.Lock()
	defer m.writing.Unlock()
	dirty, err := m.take(), errRewrite
	if !all {
		all, err = m.file.Append(m.notes(dirty))
	}
	if all || err != nil {
		err = m.file.Rewrite(m.everything())
	}
	m.size.Store(m.file.Size())
	if err != nil {
		m.errors.Add(1)
	}
	if failed := err != nil; failed != m.silent {
		m.silent = failed
		if failed {
			m.s.o.Log.Warn("failed to save ephemeral instances to disk; after a restart, instance lists will be empty until providers register again", "file", m.path, "error", err)
		}
	}
}

var errRewrite = errors.New("instance file must be rewritten")

// takeDirty returns and clears the set of changed publications.
func (m *Memory) take() map[published]struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	dirty := m.dirty
	m.dirty = make(map[published]struct{})
	return dirty
}

// notesFor yields the current notes of the given publications.
func (m *Memory) notes(some map[published]struct{}) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		buf := make([]byte, 0, noteSize)
		for p := range some {
			if !yield(recordID(p.client, place{p.key, 0}), m.s.noteOf(buf, p)) {
				return
			}
		}
	}
}

// allNotes yields the notes of all ephemeral instances and recent tombstones. It groups them by
// service, which improves CPU cache locality during a restore.
func (m *Memory) everything() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		more, count, buf := true, 0, make([]byte, 0, noteSize)
		var clients []*client
		m.s.eachEntry(func(e *entry) {
			clients = e.appendPublishers(clients[:0])
			for _, c := range clients {
				if b := m.s.noteHere(buf, c, e.key); more && b != nil {
					more = yield(recordID(c.id, place{e.key, 0}), b)
				}
				if count++; more && count%catchUpEvery == 0 {
					more = m.catchUp(yield)
				}
			}
		})
		if more && m.s.replicas != nil {
			m.removals(yield)
		}
	}
}

// appendPublishers appends the clients that publish ephemeral instances for e.
func (e *entry) appendPublishers(all []*client) []*client {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, g := range e.regs {
		if g.slot == 0 && g.client.ephemeral {
			all = append(all, g.client)
		}
	}
	return all
}

// catchUp appends concurrent changes to the old file and also yields them for the new file. It
// returns false if yield does.
func (m *Memory) catchUp(yield func(string, []byte) bool) bool {
	changes := m.notes(m.take())
	_, _ = m.file.Append(changes) // the old file is being replaced anyway
	for id, b := range changes {
		if !yield(id, b) {
			return false
		}
	}
	return true
}

// yieldTombstones yields notes for the removals that peers may not have received.
func (m *Memory) removals(yield func(string, []byte) bool) {
	m.s.replicas.Syncer.EachGone(func(id string, at distro.Version) bool {
		_, there := m.s.Encode(id)
		return there || yield(id, goneNote(at.Rev))
	})
}

// openPrevious opens the checkpoint of the previous run. file is nil if there is nothing to
// restore. ok is false if the previous instances are unknown, because the file is unreadable or
// unexpectedly missing.
func (m *Memory) read() (was *notes.Reader, ok bool) {
	was, err := notes.Open(m.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, !m.used
	case err != nil:
		m.s.o.Log.Warn("failed to read saved ephemeral instances; ignoring the file", "file", m.path, "error", err)
		return nil, false
	case time.Since(was.At) > tooOld:
		m.s.o.Log.Info("discarding saved ephemeral instances because they are more than a day old", "file", m.path)
		return nil, true
	case was.Torn:
		m.s.o.Log.Info("ignoring incomplete last entry in saved ephemeral instances after an unclean shutdown", "file", m.path)
	}
	return was, true
}
