package persistence

import (
	"context"
	"errors"
)

// marksTable holds marks: write-once metadata about the external database itself. Backups and the
// read cache do not include them.
const marks = "pharos_marks"

// putMark stores a mark, or fails with ErrExists if the name is taken. Its op code is 0, because it
// is never written to the Raft log.
type putMark struct{ Name, Value string }

func (putMark) code() opCode { return 0 }

func (putMark) needs(*layout) string { return marks }

func (o putMark) run(tx *txn) (Result, error) {
	if !tx.lay.external {
		return Result{}, ErrUnsupported
	}
	found, err := tx.one("SELECT 1 FROM pharos_marks WHERE name = ?", []any{o.Name}, new(int))
	if err != nil || found {
		return Result{}, firstErr(err, ErrExists)
	}
	_, err = tx.exec("INSERT INTO pharos_marks (name, value) VALUES (?,?)", o.Name, o.Value)
	return Result{N: 1}, err
}

// readMark returns the value of a mark, or "" if it is not set.
func (d *DB) mark(ctx context.Context, name string) (value string, err error) {
	s, err := d.source(live)
	if err != nil || !s.lay.external {
		return "", err
	}
	if err := s.lay.own.look(ctx, s.run); err != nil || !s.lay.owns(marks) { // another node may have created the table
		return "", err
	}
	_, err = s.one(ctx, "SELECT value FROM pharos_marks WHERE name = ?", []any{name}, &value)
	return value, err
}

// setMark stores a mark unless it is already set, and returns the stored value.
func (d *DB) setMark(ctx context.Context, name, value string) (string, error) {
	if old, err := d.mark(ctx, name); err != nil || old != "" {
		return old, err
	}
	if _, err := d.Apply(ctx, putMark{name, value}); err != nil && !errors.Is(err, ErrExists) {
		return "", err
	}
	return d.mark(ctx, name)
}
