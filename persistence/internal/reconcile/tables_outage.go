package reconcile

import (
	"maps"
	"slices"
)

// A node that cannot read the database also compares its tables with those of its peers. It takes the rows of the
// later read, and adds the edits of both nodes that this read may have missed.

// TableCopy is a served table. It is sent as JSON, so fields may only be added.
type TableCopy struct {
	Name    string       `json:"name"`
	Rows    [][]string   `json:"rows"`
	Version TableVersion `json:"version"`
}

func tableChecksum(rows [][]string) (sum uint64) {
	for _, row := range rows {
		sum += Hash(row...)
	}
	return sum
}

// TableChecksums returns a checksum for each of the given tables.
func (t *Tracker) TableChecksums(names []string) map[string]uint64 {
	sums := make(map[string]uint64, len(names))
	for name, rows := range t.Tables(names) {
		sums[name] = tableChecksum(rows)
	}
	return sums
}

// DifferingTables responds to a peer that has the given checksums. A node whose data may be from another database
// returns nothing. Held tables are exchanged separately.
func (t *Tracker) DifferingTables(theirs map[string]uint64) (all []TableCopy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(t.versions)) {
		sum, isWanted := theirs[name]
		if isWanted && t.state.Trusted && !slices.Contains(t.state.HeldTables, name) && sum != tableChecksum(t.tables[name]) {
			all = append(all, TableCopy{name, t.tables[name], t.versions[name].unread()})
		}
	}
	return all
}

// unread returns a copy of v without the edits that its read has covered.
func (v *TableVersion) unread() TableVersion {
	c := TableVersion{Read: v.Read, Edits: map[string]EditMark{}}
	for id, m := range v.Edits {
		if m.Applied >= v.Read {
			c.Edits[id] = m
		}
	}
	return c
}

// AdoptNewerRows serves the rows that are newer on a peer, and reports whether the table has changed.
func (t *Tracker) AdoptNewerRows(theirs *TableCopy) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.state.HeldTables, theirs.Name) {
		return false
	}
	own, served := t.version(theirs.Name), t.tables[theirs.Name]
	rows := slices.Clone(served)
	if theirs.Version.Read > own.Read {
		rows, own.Read = slices.Clone(theirs.Rows), theirs.Version.Read
		for _, m := range own.unread().Edits {
			rows = replaceRows(rows, m.Key, rowsOf(served, m.Key))
		}
	}
	for _, m := range theirs.Version.Edits {
		t.clock = max(t.clock, m.Stamp)
		if m.Applied >= own.Read && m.Stamp > own.Edits[editID(m.Key)].Stamp && len(m.Key) > 0 {
			rows = replaceRows(rows, m.Key, rowsOf(theirs.Rows, m.Key))
			t.remember(theirs.Name, m)
		}
	}
	changed = !equalRows(rows, served)
	if changed {
		t.storeTable(theirs.Name, rows)
	}
	return changed
}

// savedVersions returns the versions for a checkpoint. t.mu must be held.
func (t *Tracker) savedVersions() map[string]TableVersion {
	all := make(map[string]TableVersion, len(t.versions))
	for name, v := range t.versions {
		all[name] = v.unread()
	}
	return all
}

// resumeVersions restores the versions in a checkpoint. t.mu must be held.
func (t *Tracker) resumeVersions(o *Checkpoint) {
	for name := range t.tables { // 0.9.0 stored no versions
		t.version(name).Read = o.Seen.UnixMilli()
	}
	for name, v := range o.Tables {
		t.version(name).Read = v.Read
		for _, m := range v.Edits {
			t.clock = max(t.clock, m.Stamp)
			t.remember(name, m)
		}
	}
}
