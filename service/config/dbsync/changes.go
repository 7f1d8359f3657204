package dbsync

import (
	"cmp"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// maxBufferedKeys limits the configs that a changeBuffer tracks individually. Above the limit, all
// configs are compared with the database.
const maxBufferedKeys = 10_000

// maxRetriedKeys replaces maxBufferedKeys after a failure, so that each further attempt stays cheap.
const maxRetriedKeys = 256

// maxBufferedBytes limits the content in one report, so that the report fits in a frame even if JSON escapes it.
const maxBufferedBytes = 5 << 20

// maxBufferedEditBytes is like maxBufferedBytes, for accounts and namespaces.
const maxBufferedEditBytes = 1 << 20

// changeReport lists the changes that one node reports to another. For compatibility between
// versions, fields may only be added.
type changeReport struct {
	Configs []config.Key `json:"configs,omitempty"`
	Found   []config.Key `json:"found,omitempty"` // those of Configs that the node did not write itself
	Users   bool         `json:"users,omitempty"` // users, roles, permissions or token revocations changed
	All     bool         `json:"all,omitempty"`   // there were too many changes to list

	// Events holds the writes to some of Configs, with their content, oldest first. The receiver must read
	// the other configs from the database.
	Events []*persistence.Event `json:"events,omitempty"`

	Tables []string `json:"tables,omitempty"` // the tables of accounts and namespaces that were written

	// Edits holds the effect of the writes to Tables, oldest first. The receiver must read the tables if there
	// are no edits, or if LacksEdits is set.
	Edits      []persistence.Edit `json:"edits,omitempty"`
	LacksEdits bool               `json:"lacksEdits,omitempty"`

	Scan uint64 `json:"scan,omitempty"` // the node has scanned the configs, with this checksum
}

// reportReceipt is the response to a changeReport.
type reportReceipt struct {
	Confirmed bool `json:"confirmed"` // For 0.9.0: always true; without it, that release makes a second call
}

func (c *changeReport) isEmpty() bool { return !c.hasChanges() && c.Scan == 0 }

func (c *changeReport) hasChanges() bool {
	return len(c.Configs) > 0 || c.Users || c.All || len(c.Tables) > 0
}

// needsTables reports whether c has a change of accounts or namespaces without its edits.
func (c *changeReport) needsTables() bool { return c.Users && (c.LacksEdits || len(c.Edits) == 0) }

// written returns the configs that the reporting node wrote itself.
func (c *changeReport) written() []config.Key {
	if len(c.Found) == 0 {
		return c.Configs
	}
	found := make(map[config.Key]bool, len(c.Found))
	for _, k := range c.Found {
		found[k] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Configs), func(k config.Key) bool { return found[k] })
}

// changeBuffer accumulates changes until they are drained. Its zero value is ready to use.
type changeBuffer struct {
	mu           sync.Mutex          // guards the following fields
	keys         map[config.Key]bool // true if the config was written, false if only found
	events       []*persistence.Event
	bytes        int                 // the size of events
	unsent       map[config.Key]bool // the configs with a change that events lacks
	usersChanged bool
	edits        []persistence.Edit
	editBytes    int // the size of edits
	lacksEdits   bool
	overflowed   bool
	tables       []string
	scan         uint64
}

func (b *changeBuffer) add(c *changeReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addLocked(c)
}

func (b *changeBuffer) addLocked(c *changeReport) {
	b.usersChanged = b.usersChanged || c.Users
	b.addEdits(c)
	b.overflowed = b.overflowed || c.All
	b.scan = cmp.Or(c.Scan, b.scan)
	if len(c.Tables) > 0 {
		b.tables = slices.Compact(slices.Sorted(slices.Values(append(b.tables, c.Tables...))))
	}
	if b.keys == nil {
		b.keys, b.unsent = map[config.Key]bool{}, map[config.Key]bool{}
	}
	b.addEvents(c)
	for _, k := range c.Found {
		if !b.keys[k] { // add the key, unless it is already marked as written
			b.keys[k] = false
		}
	}
	for _, k := range c.written() {
		b.keys[k] = true
	}
	if len(b.keys) > maxBufferedKeys {
		b.overflowed = true
	}
	if b.overflowed {
		clear(b.keys)
		clear(b.unsent)
		b.events, b.bytes = nil, 0
	}
}

// addEvents adds the events of c as far as they fit. b.mu must be held.
func (b *changeBuffer) addEvents(c *changeReport) {
	const eventOverhead = 256
	for _, k := range c.withoutEvents() {
		b.unsent[k] = true
	}
	for _, e := range c.Events {
		if size := e.Size() + eventOverhead; b.bytes+size <= maxBufferedBytes {
			b.events, b.bytes = append(b.events, e), b.bytes+size
		} else {
			b.unsent[e.Key] = true
		}
	}
}

// addEdits adds the edits of c as far as they fit. b.mu must be held.
func (b *changeBuffer) addEdits(c *changeReport) {
	b.lacksEdits = b.lacksEdits || c.needsTables()
	for _, e := range c.Edits {
		if size := e.Size(); b.editBytes+size <= maxBufferedEditBytes {
			b.edits, b.editBytes = append(b.edits, e), b.editBytes+size
		} else {
			b.lacksEdits = true
		}
	}
}

// withoutEvents returns the configs for which c has no event.
func (c *changeReport) withoutEvents() []config.Key {
	hasEvent := make(map[config.Key]bool, len(c.Events))
	for _, e := range c.Events {
		hasEvent[e.Key] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Configs), func(k config.Key) bool { return hasEvent[k] })
}

// putBack adds the changes of a report that could not be sent or applied, ahead of the later changes.
func (b *changeBuffer) putBack(c *changeReport) {
	again := changeReport{Users: c.Users, Tables: c.Tables, Edits: c.Edits, LacksEdits: c.LacksEdits, All: c.All || len(c.Configs) > maxRetriedKeys}
	if !again.All {
		again.Configs, again.Found, again.Events = c.Configs, c.Found, c.Events
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	later, laterEdits := b.events, b.edits
	b.events, b.edits = nil, nil
	b.addLocked(&again)
	b.edits = append(b.edits, laterEdits...)
	if !b.overflowed {
		b.events = append(b.events, later...)
	}
}

func (b *changeBuffer) drain() changeReport {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := changeReport{Users: b.usersChanged, All: b.overflowed, Tables: b.tables, Edits: b.edits, LacksEdits: b.lacksEdits, Scan: b.scan}
	for k, written := range b.keys {
		c.Configs = append(c.Configs, k)
		if !written {
			c.Found = append(c.Found, k)
		}
	}
	c.Events = slices.DeleteFunc(b.events, func(e *persistence.Event) bool { return b.unsent[e.Key] })
	b.keys, b.unsent = nil, nil
	b.events, b.bytes = nil, 0
	b.usersChanged, b.overflowed = false, false
	b.tables, b.edits, b.editBytes, b.lacksEdits = nil, nil, 0, false
	b.scan = 0
	return c
}

// scope returns the data that the node that receives c must read from the database.
func (c *changeReport) scope() persistence.SyncScope {
	return persistence.SyncScope{Reported: true, Keys: c.Found, Written: c.written(), All: c.All, Tables: c.Users, WrittenTables: c.Tables}
}
