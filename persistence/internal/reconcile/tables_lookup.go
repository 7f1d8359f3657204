package reconcile

import "slices"

// A lookup reads the rows of a few keys. The node serves new and changed rows without waiting for a read of the
// whole tables. Only such a read can tell a deletion from a restore in progress, or end a hold.

// Lookup is the result of a query by the first column of a table.
type Lookup struct {
	Table  string
	Values []string
	Rows   [][]string // sorted; the collation can match other spellings of Values
}

// DiffersFrom reports whether a lookup has found a change that the node does not serve.
func (t *Tracker) DiffersFrom(l Lookup, start ReadStart) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.differences(l, start)) > 0
}

// ApplyLookups serves the changes that the lookups of one transaction have found, and returns the changed tables.
// If the tables must be read instead, it changes nothing.
func (t *Tracker) ApplyLookups(lookups []Lookup, start ReadStart) (changed []string, needsRead bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	edits := make([][]Edit, len(lookups))
	for i, l := range lookups {
		edits[i] = t.differences(l, start)
		isHeld := slices.Contains(t.state.HeldTables, l.Table)
		if slices.ContainsFunc(edits[i], func(e Edit) bool { return isHeld || len(e.Rows) == 0 }) {
			return nil, true
		}
	}
	for i, l := range lookups {
		if len(edits[i]) == 0 {
			continue
		}
		rows := slices.Clone(t.tables[l.Table])
		for _, e := range edits[i] {
			rows, t.version(l.Table).lookups[e.Key[0]] = replaceRows(rows, e.Key, e.Rows), start.number
		}
		t.storeTable(l.Table, rows)
		changed = append(changed, l.Table)
	}
	return changed, false
}

// differences returns an edit without a stamp for each value whose rows differ from the served ones. The edits,
// reads and lookups that began after start take precedence. t.mu must be held.
func (t *Tracker) differences(l Lookup, start ReadStart) (edits []Edit) {
	v, served := t.version(l.Table), t.tables[l.Table]
	if v.readNumber > start.number || (slices.Contains(t.state.HeldTables, l.Table) && len(l.Rows) == 0) {
		return nil
	}
	values, found := slices.Clone(l.Values), slices.Clone(l.Rows)
	for _, row := range found {
		values = append(values, row[0])
	}
	slices.Sort(values)
	for _, m := range v.Edits {
		if m.number > start.number {
			found = replaceRows(found, m.Key, rowsOf(served, m.Key))
		}
	}
	for _, value := range slices.Compact(values) {
		key := []string{value}
		if rows := rowsOf(found, key); v.lookups[value] < start.number && !equalRows(rowsOf(served, key), rows) {
			edits = append(edits, Edit{Table: l.Table, Key: key, Rows: rows})
		}
	}
	return edits
}
