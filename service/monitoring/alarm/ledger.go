package alarm

import (
	"cmp"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/notes"
)

const (
	maxFiringAlarms = 5000 // limit on firing alarms per condition
	maxEndedAlarms  = 500
	maxUndelivered  = 2 * maxFiringAlarms // limit on ended alarms whose notification is still pending
	// retryWindow is how long the notification for an ended alarm is retried.
	retryWindow = 24 * time.Hour
)

// entry is an alarm with its notification state. Entries are immutable; ledger.edit replaces them.
type entry struct {
	Alarm

	Version int64 `json:"version"` // hybrid logical clock; the last writer wins
	// Told is the notification state. It maps each receiver to the time of its last firing
	// notification, or to 0 if all attempts failed. A receiver is removed once it has been notified
	// that the alarm ended.
	Told map[string]int64 `json:"told,omitempty"`
}

func (e *entry) isDone() bool {
	return e.State != Firing && (len(e.Told) == 0 || age(e.Ended) > retryWindow)
}

// ledgerDigest holds the sum of the entry checksums in each bucket, so that nodes exchange only the
// buckets that differ.
type ledgerDigest [16]int64

func (e *entry) bucket() int { return int(e.ID[0]) % len(ledgerDigest{}) }

// checksum returns the entry's contribution to the ledger digest. It covers the ID as well as the
// version, because two nodes can give different alarms the same version.
func (e *entry) checksum() int64 { return e.Version + int64(crc32.ChecksumIEEE([]byte(e.ID))) }

// ledger is the replicated alarm state: a state-based CRDT of entries keyed by random ID.
// Service.mu guards it.
type ledger struct {
	all              map[string]*entry
	active           map[string]*entry // entries that are firing or awaiting delivery
	digest           ledgerDigest
	pendingBroadcast []*entry          // local edits that have not been broadcast
	unsaved          map[string]*entry // changes since the last save; nil marks a removal
	onChange         func()            // set by Service.OnChange; may be nil
}

// merge stores each entry that the ledger lacks or has in an older version.
func (l *ledger) merge(entries ...*entry) {
	for _, e := range entries {
		old := l.all[e.ID]
		if old != nil && old.Version >= e.Version {
			continue
		}
		if old != nil {
			l.remove(old)
		}
		if l.onChange != nil && (old == nil || old.State != e.State || old.Facts != e.Facts) {
			l.onChange()
		}
		l.all[e.ID], l.unsaved[e.ID] = e, e
		l.digest[e.bucket()] += e.checksum()
		if !e.isDone() {
			l.active[e.ID] = e
		}
	}
}

func (l *ledger) remove(e *entry) {
	l.digest[e.bucket()] -= e.checksum()
	delete(l.all, e.ID)
	delete(l.active, e.ID)
	l.unsaved[e.ID] = nil
}

// edit applies change to a copy of the latest version of e, stores the copy, and queues it for
// broadcast.
func (l *ledger) edit(e *entry, change func(*entry)) {
	e = cmp.Or(l.all[e.ID], e)
	next := &entry{e.Alarm, max(e.Version+1, time.Now().UnixMilli()), map[string]int64{}}
	maps.Copy(next.Told, e.Told)
	change(next)
	l.merge(next)
	l.pendingBroadcast = append(l.pendingBroadcast, next)
}

func (l *ledger) differingEntries(other ledgerDigest) (out []*entry) {
	if other == l.digest {
		return nil
	}
	for _, e := range l.all {
		if other[e.bucket()] != l.digest[e.bucket()] {
			out = append(out, e)
		}
	}
	return out
}

// trim deactivates the ended entries that need no further notification, and removes the oldest
// ended alarms beyond the limits. The order is deterministic, so every node removes the same
// alarms.
func (l *ledger) trim() {
	maps.DeleteFunc(l.active, func(_ string, e *entry) bool { return e.isDone() })
	if len(l.all)-len(l.active) > maxEndedAlarms {
		l.keepLast(maxEndedAlarms, func(e *entry) bool { return l.active[e.ID] == nil })
	}
	if len(l.active) > maxUndelivered {
		l.keepLast(maxUndelivered, func(e *entry) bool { return l.active[e.ID] != nil && e.State != Firing })
	}
}

// keepLast removes all matching alarms except the n that ended most recently.
func (l *ledger) keepLast(n int, match func(*entry) bool) {
	all := slices.DeleteFunc(slices.Collect(maps.Values(l.all)), func(e *entry) bool { return !match(e) })
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Or(cmp.Compare(b.Ended, a.Ended), strings.Compare(a.ID, b.ID)) })
	for _, e := range all[min(n, len(all)):] {
		l.remove(e)
	}
}

// OnChange sets a callback that runs on every node when an alarm fires, ends or has new facts. The
// callback runs with the service's lock held, so it must be fast and must not call the service.
func (s *Service) OnChange(changed func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.onChange = changed
}

func (s *Service) load() {
	file, err := notes.Read(s.o.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.o.Log.Warn("failed to load alarm state; notifications for firing alarms will be repeated", "file", s.o.File, "error", err)
	}
	for _, b := range file.All {
		if e := new(entry); json.Unmarshal(b, e) == nil && e.ID != "" {
			s.ledger.merge(e)
		}
	}
}

func (s *Service) trimLedger() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.trim()
}

func (s *Service) save(file *notes.File) {
	s.mu.Lock()
	idle := len(s.ledger.unsaved) == 0
	s.mu.Unlock()
	if idle {
		return
	}
	if err := file.SaveJSON(s.takeEntriesToSave); err != nil {
		s.o.Log.Warn("failed to save alarm state", "file", s.o.File, "error", err)
	}
}

// takeEntriesToSave returns the unsaved entries, or all entries if includeUnchanged is set, and
// marks them as saved. A nil entry is a removal.
func (s *Service) takeEntriesToSave(includeUnchanged bool) iter.Seq2[string, any] {
	s.mu.Lock()
	defer s.mu.Unlock()
	entries, out := s.ledger.unsaved, map[string]any{}
	s.ledger.unsaved = map[string]*entry{}
	if includeUnchanged {
		entries = s.ledger.all
	}
	for id, e := range entries {
		out[id] = e
	}
	return maps.All(out)
}
