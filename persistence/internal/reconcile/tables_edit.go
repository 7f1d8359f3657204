package reconcile

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// A write to a table of accounts or namespaces yields edits, which every node serves without a query. These
// tables have no history that orders the writes. Each edit therefore has a stamp from a hybrid logical clock,
// and names the edit that it follows. If that does not settle the order, the node reads the table.

const (
	// editRetention is how long a node remembers an edit after a read of its table has covered it.
	editRetention = 2 * time.Minute
	// lateAfter is the age, at the start of a read, from which an edit may be older than what the read has found.
	lateAfter = 2 * time.Second
)

// Edit replaces the rows of a table whose leading columns equal Key. It is sent as JSON, so fields may only be
// added.
type Edit struct {
	Table string     `json:"table"`
	Key   []string   `json:"key"`
	Rows  [][]string `json:"rows,omitempty"`  // sorted; empty after a deletion
	Stamp int64      `json:"stamp"`           // Unix microseconds, or above every stamp that the writer has seen
	After int64      `json:"after,omitempty"` // the stamp of the previous edit of Key, if the writer remembers it
}

// Size estimates the encoded length of e in bytes.
func (e *Edit) Size() int {
	size := 128
	for _, row := range append(slices.Clip(e.Rows), e.Key) {
		for _, value := range row {
			size += len(value) + 3
		}
	}
	return size
}

func editID(key []string) string { return strings.Join(key, "\x00") }

// EditMark is what a node remembers of the last edit of a key.
type EditMark struct {
	Key     []string `json:"key"`
	Stamp   int64    `json:"stamp"`
	After   int64    `json:"after,omitempty"`
	Applied int64    `json:"applied"`

	number uint64 // the value of Tracker.editCount after this edit
}

// TableVersion tells how recent the served rows of a table are.
type TableVersion struct {
	Read  int64               `json:"read"` // when the last read of the whole table began
	Edits map[string]EditMark `json:"edits,omitempty"`

	readNumber uint64            // the ReadStart.number of that read
	lookups    map[string]uint64 // the same for each lookup that began later and changed rows, by first column
}

// ReadStart marks the start of a read, which may miss the edits that the node applies from then on.
type ReadStart struct {
	at     int64
	number uint64 // orders the read among other reads and the edits
}

// BeginRead must be called before the tables are read.
func (t *Tracker) BeginRead() ReadStart {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.editCount++
	return ReadStart{t.node.Now().UnixMilli(), t.editCount}
}

// version needs t.mu to be held.
func (t *Tracker) version(table string) *TableVersion {
	if t.versions[table] == nil {
		t.versions[table] = &TableVersion{Edits: map[string]EditMark{}, lookups: map[string]uint64{}}
	}
	return t.versions[table]
}

// keyRange returns the bounds of the sorted rows that begin with key.
func keyRange(rows [][]string, key []string) (from, to int) {
	compare := func(row, key []string) int { return slices.Compare(row[:min(len(row), len(key))], key) }
	from, _ = slices.BinarySearchFunc(rows, key, compare)
	for to = from; to < len(rows) && compare(rows[to], key) == 0; {
		to++
	}
	return from, to
}

func rowsOf(rows [][]string, key []string) [][]string {
	from, to := keyRange(rows, key)
	return rows[from:to]
}

// replaceRows modifies rows, which must not be served yet.
func replaceRows(rows [][]string, key []string, with [][]string) [][]string {
	from, to := keyRange(rows, key)
	return slices.Replace(rows, from, to, with...)
}

func equalRows(a, b [][]string) bool { return slices.EqualFunc(a, b, slices.Equal) }

// StampEdits orders the edits of a local write. Call it in the transaction, while the rows are locked.
func (t *Tracker) StampEdits(edits []Edit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous := map[[2]string]int64{} // a batch can edit a key twice
	for i := range edits {
		e := &edits[i]
		id := [2]string{e.Table, editID(e.Key)}
		t.clock = max(t.clock+1, t.node.Now().UnixMicro())
		e.Stamp, e.After = t.clock, max(previous[id], t.version(e.Table).Edits[id[1]].Stamp)
		previous[id] = e.Stamp
	}
}

// ApplyEdits serves the edits of a peer's write. It returns false if the tables must be read, because the
// order of an edit is in doubt.
func (t *Tracker) ApplyEdits(edits []Edit) (isCertain bool) { return t.applyEdits(edits, false) }

// CommitEdits is ApplyEdits for a write that this node has just committed.
func (t *Tracker) CommitEdits(edits []Edit) (isCertain bool) { return t.applyEdits(edits, true) }

func (t *Tracker) applyEdits(edits []Edit, isOwn bool) (isCertain bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isCertain = true
	var names []string
	applied := map[string][]Edit{}
	for _, e := range edits {
		t.clock = max(t.clock, e.Stamp)
		isNew, isSure := t.judgeEdit(&e, isOwn)
		isCertain = isCertain && isSure
		if !isNew {
			continue
		}
		if applied[e.Table] == nil { // readers keep the previous rows
			served := t.tables[e.Table]
			names, t.tables[e.Table] = append(names, e.Table), append(make([][]string, 0, len(served)+1), served...)
		}
		applied[e.Table], t.tables[e.Table] = append(applied[e.Table], e), replaceRows(t.tables[e.Table], e.Key, e.Rows)
		t.remember(e.Table, EditMark{Key: e.Key, Stamp: e.Stamp, After: e.After, Applied: t.node.Now().UnixMilli()})
	}
	for _, name := range names {
		t.node.StoreTable(name, t.tables[name], applied[name])
		t.node.Schedule(SaveCheckpoint)
	}
	return isCertain
}

// remember needs t.mu to be held.
func (t *Tracker) remember(table string, m EditMark) {
	t.editCount++
	m.number = t.editCount
	t.version(table).Edits[editID(m.Key)] = m
}

// judgeEdit reports whether e must be applied, and whether that is certain. t.mu must be held.
func (t *Tracker) judgeEdit(e *Edit, isOwn bool) (isNew, isCertain bool) {
	v := t.version(e.Table)
	last := v.Edits[editID(e.Key)]
	isServed := equalRows(rowsOf(t.tables[e.Table], e.Key), e.Rows)
	isRemembered := t.node.Now().UnixMilli()-last.Applied < editRetention.Milliseconds()/2 // by the writer too
	switch {
	case e.Stamp == last.Stamp && isServed, e.Stamp <= last.After:
		return false, true
	case slices.Contains(t.state.HeldTables, e.Table): // only a read can end the hold
		return e.Stamp > last.Stamp, false
	case isServed:
		return e.Stamp > last.Stamp, true
	case e.Stamp <= last.Stamp:
		return false, false
	case time.UnixMicro(e.Stamp).Add(lateAfter).UnixMilli() < v.Read: // fail closed, unless only the commit was slow
		return len(e.Rows) == 0 || isOwn, false
	}
	return true, e.After >= last.Stamp || !isRemembered
}

// completeRead returns the rows of a table that a read has found, with the edits and lookups that the read may have
// missed. It modifies rows. t.mu must be held.
func (t *Tracker) completeRead(table string, rows [][]string, start ReadStart) [][]string {
	v := t.version(table)
	v.Read, v.readNumber = start.at, start.number
	maps.DeleteFunc(v.lookups, func(_ string, number uint64) bool { return number < start.number })
	for value := range v.lookups {
		rows = replaceRows(rows, []string{value}, rowsOf(t.tables[table], []string{value}))
	}
	for id, m := range v.Edits {
		switch {
		case m.number > start.number:
			rows = replaceRows(rows, m.Key, rowsOf(t.tables[table], m.Key))
		case start.at-m.Applied > editRetention.Milliseconds():
			delete(v.Edits, id)
		}
	}
	return rows
}
