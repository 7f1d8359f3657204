package shared

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	// maxJournalEntries is the number of configs whose last change a node remembers.
	maxJournalEntries = 500
	// lossRetention is how long a lost change is reported.
	lossRetention = 24 * time.Hour
	// checkpointTimeout limits reading and writing the journal, so that a stalled disk does not stop polling.
	checkpointTimeout = time.Second
)

// journalEntry is the last change of a config. The change is lost if both its history row and its
// effect are gone: a purge removes only the row, and an edit with SQL only the effect.
type journalEntry struct {
	Key    config.Key `json:"key"`
	NID    int64      `json:"nid,omitempty"`  // the history row; 0 for a write that polling has not seen
	At     int64      `json:"at"`             // the time of that row, in Unix milliseconds
	Digest uint64     `json:"digest"`         // the config's state after the change
	Lost   int64      `json:"lost,omitempty"` // when the loss was noticed, in Unix milliseconds

	written time.Time // when this node made the change; zero once a poll has looked for it
}

// journal remembers recent changes outside the database.
type journal struct {
	mu      sync.Mutex // guards entries
	entries map[config.Key]journalEntry
	unsaved atomic.Bool
}

func (j *journal) record(e journalEntry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if old := j.entries[e.Key]; e.written.IsZero() && e.At < old.At && (old.NID == 0 || old.Lost != 0 || old.Digest == e.Digest) {
		return // the row belongs to an earlier change
	}
	j.entries[e.Key] = e
	j.unsaved.Store(true)
	if len(j.entries) > 2*maxJournalEntries {
		for _, old := range j.sorted()[maxJournalEntries:] {
			delete(j.entries, old.Key)
		}
	}
}

// sorted returns the lost changes and then the others, each newest first. j.mu must be held.
func (j *journal) sorted() []journalEntry {
	return slices.SortedFunc(maps.Values(j.entries), func(a, b journalEntry) int {
		return cmp.Or(cmp.Compare(b.Lost, a.Lost), cmp.Compare(b.At, a.At), cmp.Compare(a.Key.DataID, b.Key.DataID))
	})
}

func (j *journal) list() []journalEntry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.sorted()
}

// resolve marks e as lost at the given time, or forgets e if the time is 0. It returns false if a
// later change has replaced e.
func (j *journal) resolve(e journalEntry, lost int64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.entries[e.Key] != e {
		return false
	}
	e.Lost = lost
	j.unsaved.Store(true)
	if j.entries[e.Key] = e; lost == 0 {
		delete(j.entries, e.Key)
	}
	return true
}

// takeUnseen returns, once, the configs that this node wrote before a poll that did not find their
// history rows.
func (j *journal) takeUnseen(polled time.Time) (keys []config.Key) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for k, e := range j.entries {
		if !e.written.IsZero() && e.written.Before(polled) {
			e.written = time.Time{}
			j.entries[k], keys = e, append(keys, k)
		}
	}
	return keys
}

// recordWrite adds a write of this node to the journal, because it may be lost before the next poll.
func (f *Follower) recordWrite(op persistence.Op, res persistence.Result) {
	var keys []config.Key
	switch o := op.(type) {
	case persistence.PublishConfig:
		keys = []config.Key{o.ConfigKey}
	case persistence.RemoveConfig:
		keys = []config.Key{o.ConfigKey}
	case persistence.RemoveConfigs:
		keys = res.Keys
	}
	for _, k := range keys {
		k = config.Key{Tenant: strings.Clone(k.Tenant), Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID)} // do not keep the request in memory
		f.journal.record(journalEntry{Key: k, At: res.Time.UnixMilli(), Digest: f.o.Config.Cache().Digest(k), written: time.Now()})
	}
}

// LostChanges returns the configs whose last change the database has lost, newest first. A config is
// listed for a day, or until it is changed again.
func (f *Follower) LostChanges() (keys []config.Key) {
	for _, e := range f.journal.list() {
		if time.Since(time.UnixMilli(e.Lost)) < lossRetention && f.isUndone(e) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// isUndone reports whether a config has neither the state after e nor a later main version.
func (f *Follower) isUndone(e journalEntry) bool {
	c := f.o.Config.Copy(e.Key, "")
	return f.o.Config.Cache().Digest(e.Key) != e.Digest && (c == nil || c.Modified <= e.At)
}

// findLosses checks the journal against the history on the primary. The cache must be current. With
// prune, it forgets the changes that were overwritten with SQL, which a purge would turn into losses.
func (f *Follower) findLosses(ctx context.Context, prune bool) error {
	ctx = persistence.OnPrimary(ctx)
	entries, now := f.journal.list(), time.Now().UnixMilli()
	recorded, err := f.recordedChanges(ctx, entries)
	if err != nil {
		return err
	}
	_, heldUntil := f.o.DB.Held()
	for _, e := range entries {
		switch undone := f.isUndone(e); {
		case e.Lost != 0:
			if !undone || time.Since(time.UnixMilli(e.Lost)) > lossRetention {
				f.journal.resolve(e, 0)
			}
		case undone && !recorded[e.Key]:
			if err := f.confirmLoss(ctx, e, now); err != nil {
				return err
			}
		case undone && prune, !recorded[e.Key] && heldUntil.IsZero() && (e.NID != 0 || prune): // overwritten or purged
			f.journal.resolve(e, 0)
		}
	}
	return nil
}

// recordedChanges returns the configs of the entries whose history rows are known and still exist.
func (f *Follower) recordedChanges(ctx context.Context, entries []journalEntry) (map[config.Key]bool, error) {
	var ids []persistence.IDRange
	byKey, recorded := map[config.Key]journalEntry{}, map[config.Key]bool{}
	for _, e := range entries {
		if e.NID != 0 {
			byKey[e.Key], ids = e, append(ids, persistence.IDRange{First: e.NID, Last: e.NID})
		}
	}
	rows, err := f.o.DB.HistoryIn(ctx, ids, len(ids))
	for _, r := range rows {
		if e := byKey[r.ConfigKey]; e.NID == r.NID && e.At == r.Modified.UnixMilli() {
			recorded[r.ConfigKey] = true
		}
	}
	return recorded, err
}

// confirmLoss marks e as lost, unless the config's history has that change or a later one.
func (f *Follower) confirmLoss(ctx context.Context, e journalEntry, now int64) error {
	const recentRows = 10
	page, err := f.o.DB.HistoryOf(ctx, e.Key, 1, recentRows)
	if err != nil || slices.ContainsFunc(page.Items, func(h persistence.History) bool {
		return cmp.Or(cmp.Compare(h.Modified.UnixMilli(), e.At), cmp.Compare(h.NID, e.NID)) >= 0
	}) {
		return err
	}
	if f.journal.resolve(e, now) {
		f.o.Log.Error("database lost a config change", "data_id", e.Key.DataID, "group", e.Key.Group, "namespace", e.Key.Tenant, "changed", time.UnixMilli(e.At))
	}
	return nil
}

// loadJournal restores the journal, so that a restore is noticed even if the node was stopped for it.
func (f *Follower) loadJournal(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()
	var entries []journalEntry
	if err := f.o.DB.LoadCheckpoint(ctx, &entries); err != nil {
		f.o.Log.Warn("failed to read recent config changes from the local copy", "error", err)
	}
	for _, e := range entries {
		f.journal.record(e)
	}
}

// saveJournal stores the journal if it has changed, even if ctx is canceled.
func (f *Follower) saveJournal(ctx context.Context) {
	if !f.journal.unsaved.Swap(false) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkpointTimeout)
	defer cancel()
	if err := f.o.DB.SaveCheckpoint(ctx, f.journal.list()); err != nil {
		f.journal.unsaved.Store(true)
		f.o.Log.Debug("failed to store recent config changes in the local copy; will retry", "error", err)
	}
}
