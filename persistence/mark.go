package persistence

import (
	"context"
	"errors"
)

// marks is the table of facts about an external database itself. They stay with that database: backups
// and the local copy do not have them.
const marks = "pharos_marks"

// putMark stores a mark, and is refused with ErrExists if the name has one. It has no code,
// as it is never written to a log.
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

// mark returns the value of a mark, "" if there is none.
func (d *DB) mark(ctx context.Context, name string) (value string, err error) {
	s, err := d.source(live)
	if err != nil || !s.lay.external {
		return "", err
	}
	if err := s.lay.own.look(ctx, s.run); err != nil || !s.lay.owns(marks) { // another node may have been the first to need it
		return "", err
	}
	_, err = s.one(ctx, "SELECT value FROM pharos_marks WHERE name = ?", []any{name}, &value)
	return value, err
}

// setMark stores a mark unless the name has one, and returns the value that stands.
func (d *DB) setMark(ctx context.Context, name, value string) (string, error) {
	if old, err := d.mark(ctx, name); err != nil || old != "" {
		return old, err
	}
	if _, err := d.Apply(ctx, putMark{name, value}); err != nil && !errors.Is(err, ErrExists) {
		return "", err
	}
	return d.mark(ctx, name)
}
