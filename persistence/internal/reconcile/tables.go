package reconcile

import (
	"context"
	"slices"
	"strings"
)

// Tables returns the served rows of tables of accounts or namespaces. The rows are sorted and immutable.
func (t *Tracker) Tables(names []string) map[string][][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[string][][]string, len(names))
	for _, name := range names {
		all[name] = t.tables[name]
	}
	return all
}

// HeldTables returns the served rows of the held tables.
func (t *Tracker) HeldTables() map[string][][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := map[string][][]string{}
	for _, name := range t.state.HeldTables {
		held[name] = t.tables[name]
	}
	return held
}

// IsTableHeld reports whether a table is held.
func (t *Tracker) IsTableHeld(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.state.HeldTables, name)
}

// ApplyTables serves the stored rows of the tables that need no hold, and returns the changed tables. If a
// table has just become empty, it first calls scan to find out whether configs are missing too.
func (t *Tracker) ApplyTables(ctx context.Context, tables []Table, start ReadStart, scan func() error) (changed []string, err error) {
	o := &observation{Tables: tables}
	if slices.ContainsFunc(tables, func(x Table) bool { return x.Emptied && !x.Written && !t.IsTableHeld(x.Name) }) {
		if err := scan(); err != nil {
			return nil, err
		}
		if o.History, err = t.readHistoryState(ctx); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	wasHeld := t.state.HeldTables
	t.step(o)
	held := t.state.HeldTables
	for _, table := range tables {
		if slices.Contains(held, table.Name) {
			continue
		}
		if rows := t.completeRead(table.Name, table.Rows, start); !equalRows(rows, t.tables[table.Name]) {
			t.storeTable(table.Name, rows)
			changed = append(changed, table.Name)
		}
	}
	t.mu.Unlock()
	if len(held) > len(wasHeld) {
		t.log.Warn(logHolding, "tables", strings.Join(held, ", "), "limit", t.state.HoldTime.String())
	}
	if !slices.Equal(held, wasHeld) {
		t.node.Schedule(SaveCheckpoint)
	}
	return changed, nil
}

// storeTable sets the served rows of a table. t.mu must be held.
func (t *Tracker) storeTable(name string, rows [][]string) {
	t.tables[name] = rows
	t.node.StoreTable(name, rows, nil)
	t.node.Schedule(SaveCheckpoint)
}
