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

// changeReport lists the changes that one node reports to another. For compatibility between
// versions, fields may only be added.
type changeReport struct {
	Configs []config.Key `json:"configs,omitempty"`
	Found   []config.Key `json:"found,omitempty"` // those of Configs that the node did not write itself
	Users   bool         `json:"users,omitempty"` // users, roles, permissions or token revocations changed
	All     bool         `json:"all,omitempty"`   // there were too many changes to list

	// Writes has an element for each of Configs. Its ID is zero unless all changes were publishes of the
	// main version.
	Writes []persistence.PublishedRow `json:"writes,omitempty"`

	Tables []string `json:"tables,omitempty"` // the tables of accounts and namespaces that were written
	Scan   uint64   `json:"scan,omitempty"`   // the node has scanned the configs, with this checksum
}

// reportReceipt is the response to a changeReport.
type reportReceipt struct {
	Confirmed bool `json:"confirmed"` // the changes are applied, or in the receiver's backlog
}

func (c *changeReport) isEmpty() bool { return !c.hasChanges() && c.Scan == 0 }

func (c *changeReport) hasChanges() bool {
	return len(c.Configs) > 0 || c.Users || c.All || len(c.Tables) > 0
}

// write returns the element of Writes for Configs[i]. A report may have none.
func (c *changeReport) write(i int) persistence.PublishedRow {
	if i < len(c.Writes) {
		return c.Writes[i]
	}
	return persistence.PublishedRow{}
}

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
	writes       map[config.Key]persistence.PublishedRow
	usersChanged bool
	overflowed   bool
	tables       []string
	scan         uint64
}

func (b *changeBuffer) add(c *changeReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usersChanged = b.usersChanged || c.Users
	b.overflowed = b.overflowed || c.All
	b.scan = cmp.Or(c.Scan, b.scan)
	if len(c.Tables) > 0 {
		b.tables = slices.Compact(slices.Sorted(slices.Values(append(b.tables, c.Tables...))))
	}
	if b.keys == nil {
		b.keys, b.writes = map[config.Key]bool{}, map[config.Key]persistence.PublishedRow{}
	}
	for i, k := range c.Configs {
		w := c.write(i)
		// If either change was not a publish of the main version, the merged write has no ID; see Writes.
		if earlier, ok := b.writes[k]; ok && (earlier.ID == 0 || w.ID == 0) {
			w = cmp.Or(w, earlier)
			w.ID = 0
		}
		b.writes[k] = w
	}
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
		clear(b.writes)
	}
}

// putBack adds the changes of a report that could not be sent or applied. It omits the written rows,
// which later writes may have replaced.
func (b *changeBuffer) putBack(c *changeReport) {
	again := changeReport{Users: c.Users, Tables: c.Tables, All: c.All || len(c.Configs) > maxRetriedKeys}
	if !again.All {
		again.Configs, again.Found = c.Configs, c.Found
	}
	b.add(&again)
}

func (b *changeBuffer) drain() changeReport {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := changeReport{Users: b.usersChanged, All: b.overflowed, Tables: b.tables, Scan: b.scan}
	for k, written := range b.keys {
		c.Writes = append(c.Writes, b.writes[k])
		c.Configs = append(c.Configs, k)
		if !written {
			c.Found = append(c.Found, k)
		}
	}
	b.keys, b.writes = nil, nil
	b.usersChanged, b.overflowed = false, false
	b.tables = nil
	b.scan = 0
	return c
}

// scope returns the data that the node that receives c must read from the database.
func (c *changeReport) scope() persistence.SyncScope {
	s := persistence.SyncScope{Reported: true, Keys: c.Found, All: c.All, Tables: c.Users, WrittenTables: c.Tables}
	s.Written = make(map[config.Key]persistence.PublishedRow, len(c.Configs))
	for i, k := range c.Configs {
		s.Written[k] = c.write(i)
	}
	for _, k := range c.Found {
		delete(s.Written, k)
	}
	return s
}
