package persistence

import (
	"context"
	"errors"
)

// marksTable holds marks: metadata about the external database itself. Backups and the
// local copy do not include them.
const marksTable = "pharos_marks"

// putMark stores a mark, or fails with ErrExists if the name is taken. Its op code is 0, because it
// is never written to the Raft log.
type putMark struct{ Name, Value string }

func (putMark) code() opCode { return 0 }

func (putMark) requiredTable(*layout) string { return marksTable }

func (m putMark) run(tx *txn) (Result, error) {
	if !tx.layout.external {
		return Result{}, ErrUnsupported
	}
	found, err := tx.queryRow("SELECT 1 FROM pharos_marks WHERE name = ?", []any{m.Name}, new(int))
	if err != nil || found {
		return Result{}, firstErr(err, ErrExists)
	}
	_, err = tx.exec("INSERT INTO pharos_marks (name, value) VALUES (?,?)", m.Name, m.Value)
	return Result{N: 1}, err
}

// readMark returns the value of a mark, or "" if it is not set.
func (d *DB) readMark(ctx context.Context, name string) (value string, err error) {
	s, err := d.querier(liveOnly)
	if err != nil || !s.layout.external {
		return "", err
	}
	if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil || !s.layout.hasPharosTable(marksTable) { // another node may have created the table
		return "", err
	}
	_, err = s.queryRow(ctx, "SELECT value FROM pharos_marks WHERE name = ?", []any{name}, &value)
	return value, err
}

// setMark stores a mark unless it is already set, and returns the stored value.
func (d *DB) setMark(ctx context.Context, name, value string) (string, error) {
	if old, err := d.readMark(ctx, name); err != nil || old != "" {
		return old, err
	}
	if _, err := d.Apply(ctx, putMark{name, value}); err != nil && !errors.Is(err, ErrExists) {
		return "", err
	}
	return d.readMark(ctx, name)
}
