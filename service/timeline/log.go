package timeline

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

	fetchEvery = 3 * time.Second
	fetchBytes = 1 << 20
	askEvents  = "timeline"
)

// eventLog is a grow-only set of events, except that it evicts old events at its size limit. An
// event's position consists of a random run ID, which changes when the node restarts, and a
// sequence number. A node can therefore describe the events it has with a version vector.
type log struct {
	limit int
	run   string

	saving sync.Mutex // guards file; acquired before mu
	file   *notes.File

	mu      sync.Mutex // guards the following fields
	have    vector
	buckets map[string]*bucket
	size    int
	latest  map[sum]*Event
	unsaved map[string]*Event // changes since the last save, by event ID; nil marks a removal
}

// versionVector maps each run ID to the highest sequence number seen from that run.
type vector map[string]uint64

type bucket struct {
	events []*Event // oldest first
	size   int
}

// mergeKey identifies the events that one request or job caused on one subject. The log retains
// only the newest event for each key.
type sum struct {
	act     string
	subject Subject
}

func sumOf(e *Event) sum {
	if e.Subject.Kind == ofSet { // one request or job can apply several change sets
		return sum{e.ID, e.Subject}
	}
	return sum{e.Act, e.Subject}
}

func newLog(path string, limit int) *log {
	return &log{
		limit: limit, run: strings.ToLower(rand.Text()[:10]), file: notes.New(path),
		have: vector{}, buckets: map[string]*bucket{}, latest: map[sum]*Event{}, unsaved: map[string]*Event{},
	}
}

// parseID splits an event ID into its run ID and sequence number. The number is zero-padded, so
// that the IDs of one run sort as strings.
func numberOf(id string) (run string, n uint64) {
	run, number, _ := strings.Cut(id, "-")
	n, _ = strconv.ParseUint(number, 10, 64)
	return run, n
}

func bucketOf(e *Event) string {
	switch { // any user can generate many logins and calls, so these get their own buckets
	case e.Subject.Kind == ofLogin:
		return "\n"
	case e.Action == called:
		return "\n" + called
	}
	return e.Subject.Namespace
}

// reserveID allocates an ID for the events of a Raft log entry.
func (l *log) reserve() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next()
}

func (l *log) next() string {
	l.have[l.run]++
	return fmt.Sprintf("%s-%07d", l.run, l.have[l.run])
}

// add records an event, assigns it an ID if it has none, and reports whether the log changed. An
// earlier event with the same mergeKey is merged into e.
func (l *log) add(e *Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.latest[sumOf(e)]; old != nil && e.Action != called && e.Subject.Kind != ofSet {
		e.Before, e.Action, e.Undoable = old.Before, actionOf(old.Before, e.After), e.Undoable && old.Undoable
	}
	if e.ID == "" {
		e.ID = l.next()
	} else {
		e.Seq = l.next()
	}
	return l.insert(e)
}

// insert stores e and evicts events above the size limit. It returns false if the log already has a
// newer event with the same mergeKey, or a preferred copy of e. The caller must hold l.mu once the
// log is shared.
func (l *log) insert(e *Event) bool {
	run, n := e.position()
	l.have[run] = max(l.have[run], n)
	if old := l.latest[sumOf(e)]; old != nil && cmp.Or(newer(old, e), preferred(old, e)) <= 0 {
		return false
	} else if old != nil {
		l.remove(old)
	}
	l.latest[sumOf(e)] = e
	text, _ := json.Marshal(e) // an Event always encodes
	e.size = len(text)
	b := l.buckets[bucketOf(e)]
	if b == nil {
		b = &bucket{}
		l.buckets[bucketOf(e)] = b
	}
	b.events = slices.Insert(b.events, b.place(e), e)
	b.size, l.size, l.unsaved[e.ID] = b.size+e.size, l.size+e.size, e
	for l.size > l.limit {
		for _, other := range l.buckets {
			if other.size > b.size {
				b = other
			}
		}
		l.remove(b.events[0])
	}
	return true
}

func (b *bucket) place(e *Event) int {
	i, _ := slices.BinarySearchFunc(b.events, e, func(x, e *Event) int { return newer(e, x) })
	return i
}

func (l *log) remove(e *Event) {
	b := l.buckets[bucketOf(e)]
	if i := b.place(e); i == 0 {
		b.events[0], b.events = nil, b.events[1:]
	} else {
		b.events = slices.Delete(b.events, i, i+1)
	}
	b.size, l.size, l.unsaved[e.ID] = b.size-e.size, l.size-e.size, nil
	delete(l.latest, sumOf(e))
	if len(b.events) == 0 {
		delete(l.buckets, bucketOf(e))
	}
}

// find returns the matching events in unspecified order. The events are immutable.
func (l *log) find(match func(*Event) bool) (found []*Event) {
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
type news struct {
	Events []*Event
	Have   vector // the sender's versions; nil if more events remain to be fetched
}

func (l *log) vector() vector {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.have)
}

func (l *log) since(theirs vector) news {
	ours := l.vector()
	maps.DeleteFunc(ours, func(run string, n uint64) bool { return n <= theirs[run] })
	if len(ours) == 0 {
		return news{}
	}
	all := l.find(func(e *Event) bool {
		run, n := e.position()
		return n > theirs[run] && n <= ours[run]
	})
	slices.SortFunc(all, func(a, b *Event) int {
		runA, numberA := a.position()
		runB, numberB := b.position()
		return cmp.Or(strings.Compare(runA, runB), cmp.Compare(numberA, numberB))
	})
	size := 0
	for i, e := range all {
		if size += e.size; size > fetchBytes && i > 0 {
			return news{Events: all[:i]}
		}
	}
	return news{all, ours}
}

// mergeBatch adds the events that the log does not have yet, and returns them.
func (l *log) take(n news) (added []*Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range n.Events {
		if run, number := e.position(); number > l.have[run] && l.insert(e) {
			added = append(added, e)
		}
	}
	for run, number := range n.Have {
		l.have[run] = max(l.have[run], number)
	}
	return added
}

func (l *log) load(path string) error {
	file, err := notes.Read(path)
	var all []*Event
	for _, b := range file.All {
		if e := new(Event); json.Unmarshal(b, e) == nil && e.ID != "" {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *Event) int { return newer(b, a) })
	for _, e := range all {
		l.insert(e)
	}
	if clear(l.unsaved); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// save appends the unsaved changes to the file. It rewrites the whole file on the first save, and
// when most of the file is obsolete.
func (l *log) save() error {
	l.saving.Lock()
	defer l.saving.Unlock()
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
