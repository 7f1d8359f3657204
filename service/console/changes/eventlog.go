package changes

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/notes"
)

const (
	// maxBytes limits the size of the events in memory and in the file. Above the limit, the
	// largest bucket loses its oldest events, so that one namespace cannot evict the events of
	// another.
	maxBytes = 16 << 20

	fetchInterval  = 3 * time.Second
	maxFetchBytes  = 1 << 20
	rpcFetchEvents = "timeline"
)

// eventLog is a grow-only set of events, except that it evicts old events at its size limit. An
// event's position consists of a random run ID, which changes when the node restarts, and a
// sequence number. A node can therefore describe the events it has with a version vector.
type eventLog struct {
	limit int
	runID string

	saveMu sync.Mutex // guards file; acquired before mu
	file   *notes.File

	mu       sync.Mutex // guards the following fields
	versions versionVector
	buckets  map[string]*bucket
	size     int
	latest   map[mergeKey]*Event
	unsaved  map[string]*Event // changes since the last save, by event ID; nil marks a removal
}

// versionVector maps each run ID to the highest sequence number seen from that run.
type versionVector map[string]uint64

type bucket struct {
	events []*Event // oldest first
	size   int
}

// mergeKey identifies the events that one request or job caused on one subject. The log retains
// only the newest event for each key.
type mergeKey struct {
	act     string
	subject Subject
}

func mergeKeyOf(e *Event) mergeKey {
	if e.Subject.Kind == kindChangeSet { // one request or job can apply several change sets
		return mergeKey{e.ID, e.Subject}
	}
	return mergeKey{e.Act, e.Subject}
}

func newEventLog(path string, limit int) *eventLog {
	return &eventLog{
		limit: limit, runID: strings.ToLower(rand.Text()[:10]), file: notes.New(path),
		versions: versionVector{}, buckets: map[string]*bucket{}, latest: map[mergeKey]*Event{}, unsaved: map[string]*Event{},
	}
}

// parseID splits an event ID into its run ID and sequence number. The number is zero-padded, so
// that the IDs of one run sort as strings.
func parseID(id string) (run string, n uint64) {
	run, number, _ := strings.Cut(id, "-")
	n, _ = strconv.ParseUint(number, 10, 64)
	return run, n
}

// bucketOf returns the name of the eviction bucket of e, which is normally its namespace.
func bucketOf(e *Event) string {
	// Any user can generate many logins, calls and drains, so these get their own buckets. The line break in
	// the bucket names sets them apart from namespace IDs.
	switch {
	case e.Subject.Kind == kindLogin:
		return "\n"
	case e.Action == actionCall, e.Drain:
		return "\n" + actionCall
	}
	return e.Subject.Namespace
}

// reserveID allocates an ID for the events of a Raft log entry.
func (l *eventLog) reserveID() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextID()
}

func (l *eventLog) nextID() string {
	l.versions[l.runID]++
	return fmt.Sprintf("%s-%07d", l.runID, l.versions[l.runID])
}

// add records an event, assigns it an ID if it has none, and reports whether the log changed. e
// replaces an earlier event with the same mergeKey and, unless e is a call or a change set, takes
// over that event's Before state.
func (l *eventLog) add(e *Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.latest[mergeKeyOf(e)]; old != nil && e.Action != actionCall && e.Subject.Kind != kindChangeSet {
		e.Before = old.Before
		e.Action = actionOf(old.Before, e.After)
		e.Undoable = e.Undoable && old.Undoable
	}
	if e.ID == "" {
		e.ID = l.nextID()
	} else { // the event comes from a Raft log entry
		e.Seq = l.nextID()
	}
	return l.insert(e)
}

// insert stores e and evicts events above the size limit. It returns false if the log already has a
// newer event with the same mergeKey, or a preferred copy of e. The caller must hold l.mu once the
// log is shared.
func (l *eventLog) insert(e *Event) bool {
	run, n := e.position()
	l.versions[run] = max(l.versions[run], n)
	if old := l.latest[mergeKeyOf(e)]; old != nil && cmp.Or(newestFirst(old, e), compareCopies(old, e)) <= 0 {
		return false
	} else if old != nil {
		l.remove(old)
	}
	l.latest[mergeKeyOf(e)] = e
	text, _ := json.Marshal(e) // an Event always encodes
	e.size = len(text)
	b := l.buckets[bucketOf(e)]
	if b == nil {
		b = &bucket{}
		l.buckets[bucketOf(e)] = b
	}
	b.events = slices.Insert(b.events, b.search(e), e)
	b.size += e.size
	l.size += e.size
	l.unsaved[e.ID] = e
	for l.size > l.limit { // evict the oldest event of the largest bucket
		for _, other := range l.buckets {
			if other.size > b.size {
				b = other
			}
		}
		l.remove(b.events[0])
	}
	return true
}

// search returns the index of e in b.events, or the index at which to insert it.
func (b *bucket) search(e *Event) int {
	i, _ := slices.BinarySearchFunc(b.events, e, func(x, e *Event) int { return newestFirst(e, x) })
	return i
}

func (l *eventLog) remove(e *Event) {
	b := l.buckets[bucketOf(e)]
	if i := b.search(e); i == 0 {
		b.events[0] = nil // release the event, because the array outlives the reslicing
		b.events = b.events[1:]
	} else {
		b.events = slices.Delete(b.events, i, i+1)
	}
	b.size -= e.size
	l.size -= e.size
	l.unsaved[e.ID] = nil
	delete(l.latest, mergeKeyOf(e))
	if len(b.events) == 0 {
		delete(l.buckets, bucketOf(e))
	}
}

// find returns the matching events in unspecified order. The events are immutable.
func (l *eventLog) find(match func(*Event) bool) (found []*Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.buckets {
		for _, e := range b.events {
			if match(e) {
				found = append(found, e)
			}
		}
	}
	return found
}

// eventBatch holds events that another node lacks, ordered by position.
type eventBatch struct {
	Events []*Event
	Have   versionVector // the sender's versions; nil if more events remain to be fetched
}

func (l *eventLog) cloneVersions() versionVector {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.versions)
}

// eventsSince returns the events that another node lacks, up to about maxFetchBytes. remote is that
// node's version vector.
func (l *eventLog) eventsSince(remote versionVector) eventBatch {
	local := l.cloneVersions()
	maps.DeleteFunc(local, func(run string, n uint64) bool { return n <= remote[run] })
	if len(local) == 0 {
		return eventBatch{}
	}
	events := l.find(func(e *Event) bool {
		run, n := e.position()
		return n > remote[run] && n <= local[run]
	})
	slices.SortFunc(events, func(a, b *Event) int {
		runA, numberA := a.position()
		runB, numberB := b.position()
		return cmp.Or(strings.Compare(runA, runB), cmp.Compare(numberA, numberB))
	})
	size := 0
	for i, e := range events {
		size += e.size
		if size > maxFetchBytes && i > 0 {
			return eventBatch{Events: events[:i]}
		}
	}
	return eventBatch{events, local}
}

// mergeBatch adds the events that the log does not have yet, and returns them.
func (l *eventLog) mergeBatch(batch eventBatch) (added []*Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range batch.Events {
		if run, number := e.position(); number > l.versions[run] && l.insert(e) {
			added = append(added, e)
		}
	}
	for run, number := range batch.Have {
		l.versions[run] = max(l.versions[run], number)
	}
	return added
}

func (l *eventLog) load(path string) error {
	file, err := notes.Read(path)
	var all []*Event
	for _, b := range file.All {
		if e := new(Event); json.Unmarshal(b, e) == nil && e.ID != "" {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *Event) int { return newestFirst(b, a) })
	for _, e := range all {
		l.insert(e)
	}
	clear(l.unsaved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// save appends the unsaved changes to the file. It rewrites the whole file on the first save, and
// when most of the file is obsolete.
func (l *eventLog) save() error {
	l.saveMu.Lock()
	defer l.saveMu.Unlock()
	l.mu.Lock()
	changed := l.unsaved
	l.unsaved = map[string]*Event{}
	l.mu.Unlock()
	if len(changed) == 0 {
		return nil
	}
	return l.file.SaveJSON(func(all bool) iter.Seq2[string, any] {
		values := map[string]any{}
		if all {
			for _, e := range l.find(func(*Event) bool { return true }) {
				values[e.ID] = e
			}
			return maps.All(values)
		}
		for id, e := range changed {
			values[id] = e
		}
		return maps.All(values)
	})
}
