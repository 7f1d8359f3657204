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
	checkpointInterval = 100 * time.Millisecond
	// checkpointIdleInterval is how often an idle server writes to the file to show that it is
	// running.
	checkpointIdleInterval = 10 * time.Minute
	// maxNotesPerCatchUp is how many checkpoint entries (notes) a rewrite emits before it saves
	// concurrent changes. Rewriting a million entries takes seconds.
	maxNotesPerCatchUp = 20_000
)

// Memory is the registry's checkpoint file on disk. It stores the ephemeral instances so that a
// restarted server can list them immediately, because subscribers return sooner than providers. It
// tracks which publications have changed and writes their latest state.
type Memory struct {
	s            *ephemeralService
	path         string
	hasRunBefore bool
	wake         chan struct{}

	writeMu  sync.Mutex // guards the following fields
	file     *notes.File
	restored *notes.Reader // the previous file, if it holds exactly the restored state and can be appended to

	tracking atomic.Bool // changes are tracked; until then a full rewrite is due anyway

	mu    sync.Mutex // guards the following field
	dirty map[publicationKey]struct{}

	size       atomic.Int64  // file size in bytes
	errorCount atomic.Uint64 // number of failed writes
	failing    bool          // the last write failed and was logged; guarded by writeMu
}

// publicationKey identifies the instances that one client publishes for one service.
type publicationKey struct {
	client string
	key    Key
}

func (s *ephemeralService) Remember(path string, hasRunBefore bool) *Memory {
	m := &Memory{s: s, path: path, hasRunBefore: hasRunBefore, wake: make(chan struct{}, 1), file: notes.New(path), dirty: map[publicationKey]struct{}{}}
	s.Observe(m.handleChange)
	s.checkpoint = m
	return m
}

// Size returns the size of the file, in bytes.
func (m *Memory) Size() int64 { return m.size.Load() }

// Errors returns the number of failed writes.
func (m *Memory) Errors() uint64 { return m.errorCount.Load() }

// handleChange removes the instances that a client's change has superseded and, once tracking has
// started, queues the change for the next checkpoint write. It ignores changes to persistent
// instances and to the service itself.
func (m *Memory) handleChange(client string, keys []Key) {
	if client == "" || strings.HasSuffix(client, "#false") { // persistent instances are in the database
		return
	}
	for _, k := range keys {
		m.s.removeSuperseded(k)
	}
	m.markDirty(client, keys...)
}

// markDirty queues a client's publications for the next write. m may be nil.
func (m *Memory) markDirty(client string, keys ...Key) {
	if m == nil || !m.tracking.Load() {
		return
	}
	m.mu.Lock()
	for _, k := range keys {
		m.dirty[publicationKey{client, k}] = struct{}{}
	}
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run writes changes to the checkpoint until ctx is canceled. Close writes the remaining changes.
func (m *Memory) Run(ctx context.Context) error {
	m.tracking.Store(true)
	rewrite := !m.resume()
	m.write(rewrite)
	idle := time.NewTicker(checkpointIdleInterval)
	defer idle.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-idle.C:
		case <-m.wake:
		}
		m.write(false)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkpointInterval):
		}
	}
}

// resume tries to reopen the previous run's file for appending, and reports whether it succeeded.
func (m *Memory) resume() bool {
	m.writeMu.Lock()
	defer m.writeMu.Unlock()
	file := m.restored
	m.restored = nil
	return file != nil && m.file.Resume(file) == nil
}

// Close writes the remaining changes, if Run has written the file, and closes the file.
func (m *Memory) Close() error {
	if m.size.Load() > 0 {
		m.write(false)
	}
	m.writeMu.Lock()
	defer m.writeMu.Unlock()
	return m.file.Close()
}

// write appends the changed notes. It rewrites the whole file instead if rewrite is set, or if the
// append fails or requests a rewrite. Disk errors are only logged, so that clients are still
// served.
func (m *Memory) write(rewrite bool) {
	m.writeMu.Lock()
	defer m.writeMu.Unlock()
	dirty := m.takeDirty() // cleared for a rewrite too, which includes these changes
	err := errRewrite
	if !rewrite {
		rewrite, err = m.file.Append(m.notesFor(dirty))
	}
	if rewrite || err != nil {
		err = m.file.Rewrite(m.allNotes())
	}
	m.size.Store(m.file.Size())
	if err != nil {
		m.errorCount.Add(1)
	}
	if failed := err != nil; failed != m.failing {
		m.failing = failed
		if failed {
			m.s.log.Warn("failed to save ephemeral instances to disk; after a restart, instance lists will be empty until providers register again", "file", m.path, "error", err)
		}
	}
}

var errRewrite = errors.New("instance file must be rewritten")

// takeDirty returns and clears the set of changed publications.
func (m *Memory) takeDirty() map[publicationKey]struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	dirty := m.dirty
	m.dirty = make(map[publicationKey]struct{})
	return dirty
}

// notesFor yields the current notes of the given publications.
func (m *Memory) notesFor(keys map[publicationKey]struct{}) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		buf := make([]byte, 0, typicalNoteSize)
		for p := range keys {
			if !yield(recordID(p.client, slotKey{p.key, 0}), m.s.encodeNote(buf, p)) {
				return
			}
		}
	}
}

// allNotes yields the notes of all ephemeral instances, and then, in a cluster, the recent
// tombstones. The notes are grouped by service to improve CPU cache locality during a restore. It
// periodically saves concurrent changes to both the old file and the new file.
func (m *Memory) allNotes() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		more := true // false once yield has requested a stop
		count := 0
		buf := make([]byte, 0, typicalNoteSize)
		var clients []*client
		m.s.eachEntry(func(e *entry) {
			clients = e.appendPublishers(clients[:0])
			for _, c := range clients {
				if b := m.s.encodeLiveNote(buf, c, e.key); more && b != nil {
					more = yield(recordID(c.id, slotKey{e.key, 0}), b)
				}
				count++
				if more && count%maxNotesPerCatchUp == 0 {
					more = m.catchUp(yield)
				}
			}
		})
		if more && m.s.replicas != nil {
			m.yieldTombstones(yield)
		}
	}
}

// appendPublishers appends the clients that publish ephemeral instances for e.
func (e *entry) appendPublishers(all []*client) []*client {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if reg.slot == 0 && reg.client.ephemeral {
			all = append(all, reg.client)
		}
	}
	return all
}

// catchUp appends concurrent changes to the old file and also yields them for the new file. It
// returns false if yield does.
func (m *Memory) catchUp(yield func(string, []byte) bool) bool {
	changes := m.notesFor(m.takeDirty())
	_, _ = m.file.Append(changes) // the old file is being replaced anyway
	for id, b := range changes {
		if !yield(id, b) {
			return false
		}
	}
	return true
}

// yieldTombstones yields notes for the removals that peers may not have received.
func (m *Memory) yieldTombstones(yield func(string, []byte) bool) {
	m.s.replicas.Syncer.EachGone(func(id string, at distro.Version) bool {
		_, exists := m.s.Encode(id)
		return exists || yield(id, tombstoneNote(at.Rev))
	})
}

// openPrevious opens the checkpoint of the previous run. file is nil if there is nothing to
// restore. ok is false if the previous instances are unknown, because the file is unreadable or
// unexpectedly missing. The file's age is ignored, because the clock may be wrong, and the leases of
// restored instances expire anyway.
func (m *Memory) openPrevious() (file *notes.Reader, ok bool) {
	file, err := notes.Open(m.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, !m.hasRunBefore
	case err != nil:
		m.s.log.Warn("failed to read saved ephemeral instances; ignoring the file", "file", m.path, "error", err)
		return nil, false
	case file.Torn:
		m.s.log.Info("ignoring incomplete last entry in saved ephemeral instances after an unclean shutdown", "file", m.path)
	}
	return file, true
}
