package tracker

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// ServesAccounts implements [persistence.Tracker].
func (t *Tracker) ServesAccounts() bool { return t.servesAccounts.Load() }

// SyncAccounts implements [persistence.Tracker].
func (t *Tracker) SyncAccounts(ctx context.Context) error {
	return t.lookAt(ctx, smalltable.AccountNames(), nil)
}

// lookAtTables applies the changes to all small tables. A node has written to the given tables.
func (t *Tracker) lookAtTables(ctx context.Context, writtenTables []string) error {
	return t.lookAt(ctx, smalltable.Names(), writtenTables)
}

// lookAt is lookAtTables for the named tables. The tables of the accounts are always read together.
func (t *Tracker) lookAt(ctx context.Context, names, writtenTables []string) error {
	if writtenTables != nil {
		ctx = persistence.OnPrimary(ctx)
	}
	return t.tablesTurn.run(ctx, func(ctx context.Context) error {
		start, served := t.state.BeginRead(), t.state.Tables(smalltable.Names())
		stored, err := t.source.ReadTables(ctx, names, served)
		if err != nil {
			return err
		}
		var tables []reconcile.Table
		current := t.state.Tables(smalltable.Names()) // a write may have emptied a table during the read
		for _, name := range smalltable.Names() {
			if rows, isRead := stored[name]; isRead {
				tables = append(tables, reconcile.Table{
					Name: name, Rows: rows, Emptied: len(served[name]) > 0 && len(current[name]) > 0 && len(rows) == 0 && name != smalltable.Preferences,
					Written: slices.Contains(writtenTables, name), Essential: name == smalltable.Users || name == smalltable.Roles,
				})
			}
		}
		changed, err := t.state.ApplyTables(ctx, tables, start, func() error { return t.syncConfigs(persistence.OnPrimary(ctx), &persistence.SyncScope{Modified: true}) })
		if _, hasAccounts := stored[smalltable.Users]; err == nil && hasAccounts && !t.servesAccounts.Swap(true) {
			changed = append(changed, smalltable.Users)
		}
		t.source.EmitTables(changed)
		return err
	})
}

func (t *Tracker) lookAtHeldTables(ctx context.Context) error {
	if len(t.state.HeldTables()) == 0 {
		return nil
	}
	return t.lookAtTables(ctx, nil)
}

// WriteBackTables implements [persistence.Tracker].
func (t *Tracker) WriteBackTables(ctx context.Context, names []string) error {
	held := slices.DeleteFunc(t.source.HeldTables(), func(table persistence.TableRows) bool { return !slices.Contains(names, table.Table) })
	if len(held) == 0 {
		return nil
	}
	for _, table := range held {
		if err := t.source.WriteBackTable(ctx, table); err != nil {
			return err
		}
	}
	return t.lookAtTables(persistence.OnPrimary(ctx), nil)
}

// CommitEdits implements [persistence.Tracker].
func (t *Tracker) CommitEdits(op persistence.Op, tables []string, edits []persistence.Edit) {
	if len(edits) == 0 || !t.state.CommitEdits(edits) {
		t.requestTables(tables)
	} else if _, ok := op.(persistence.RemoveUser); ok {
		t.requestTables([]string{smalltable.Preferences})
	}
}

// ApplyReportedEdits serves the edits of a peer's writes, and tells the watchers. It performs no I/O. If it
// returns false, the caller must pass the tables to [persistence.DB.Sync].
func (t *Tracker) ApplyReportedEdits(edits []persistence.Edit) bool {
	if !t.active.Load() || len(edits) == 0 || !smalltable.AreValidEdits(edits) {
		return false
	}
	isCertain := t.state.ApplyEdits(edits)
	var tables []string
	for i := range edits {
		tables = append(tables, edits[i].Table)
	}
	t.source.EmitTables(slices.Compact(tables))
	return isCertain
}
