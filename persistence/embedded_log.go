package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ncruces/go-sqlite3/gormlite"
	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// Log is the Raft state machine on top of an embedded database. It stores the applied index in the
// same transaction as the entries' changes, so each entry takes effect exactly once.
type Log struct{ db *DB }

// NewLog returns the state machine for db. All replicated writes must then go through the Raft log.
func NewLog(db *DB) Log { return Log{db} }

// Entry is a committed Raft log entry that holds an encoded op.
type Entry struct {
	Index uint64
	Data  []byte
}

// Answer is the result of applying a log entry. It is sent between nodes.
type Answer struct {
	Result Result
	Err    error // a Refusal if the op was rejected; otherwise nil
}

type wireAnswer struct {
	Result  Result
	Refusal Refusal `json:",omitempty"`
}

// MarshalJSON implements json.Marshaler. It encodes Err as the numeric value of its Refusal.
func (a Answer) MarshalJSON() ([]byte, error) {
	w := wireAnswer{Result: a.Result}
	errors.As(a.Err, &w.Refusal)
	return json.Marshal(w)
}

// UnmarshalJSON implements json.Unmarshaler.
func (a *Answer) UnmarshalJSON(b []byte) error {
	var w wireAnswer
	if err := json.Unmarshal(b, &w); err != nil {
		return err
	}
	*a = Answer{Result: w.Result}
	if w.Refusal != 0 {
		a.Err = w.Refusal
	}
	return nil
}

// Apply applies one entry and returns its result. It skips an entry that was already applied, and
// panics if the entry cannot be decoded or written.
func (l Log) Apply(index uint64, data []byte) Answer {
	return l.ApplyBatch([]Entry{{index, data}})[0]
}

// ApplyBatch applies entries in one transaction and returns their results. It skips entries that
// were already applied.
//
// It panics if this node cannot follow the log, for example because an entry does not decode. If
// the disk is at fault, the panic value wraps ErrUnavailable, and the entries may be retried.
func (l Log) ApplyBatch(entries []Entry) []Answer {
	ops := make([]decodedEntry, len(entries))
	for i, e := range entries {
		var err error
		if ops[i], err = l.decode(e.Data); err != nil {
			panic(fmt.Sprintf("log entry %d: %v", e.Index, err))
		}
	}
	var results []Answer
	err := l.db.file.runExclusive(func() error {
		succeeded, out, err := l.applyEntries(entries, ops, false)
		if err != nil {
			// The database may have rejected an op after it wrote. Retry with a savepoint around
			// each op.
			succeeded, out, err = l.applyEntries(entries, ops, true)
		}
		results = out
		for i, ok := range succeeded {
			if ok && err == nil {
				after := ops[i].hooks.Notify.begin(nil)
				l.db.notify(ops[i].op, out[i].Result)
				after(out[i].Result)
			}
		}
		return err
	})
	if err != nil {
		panic(fmt.Errorf("log entries starting at index %d: %w", entries[0].Index, l.db.file.translateWriteError(err)))
	}
	return results
}

// decodedEntry is a log entry that is ready to be applied.
type decodedEntry struct {
	op    Op
	fence *Fence
	hooks Hooks
}

func (l Log) decode(data []byte) (d decodedEntry, _ error) {
	annotation, data, err := cutAnnotation(data)
	if err != nil {
		return d, err
	}
	if d.fence, data, err = cutFence(data); err != nil {
		return d, err
	}
	if d.op, err = l.db.Unseal(data); err == nil && annotation != nil && l.db.hooksFor != nil {
		d.hooks = l.db.hooksFor(d.op, annotation)
	}
	return d, err
}

// applyEntries applies the entries beyond the applied index in one transaction, and advances that
// index. succeeded marks the entries whose op took effect.
func (l Log) applyEntries(entries []Entry, ops []decodedEntry, savepoints bool) (succeeded []bool, results []Answer, err error) {
	f := l.db.file
	succeeded, results = make([]bool, len(ops)), make([]Answer, len(ops))
	err = f.write.Transaction(func(g *gorm.DB) error {
		tx := &txn{g, f.layout, l.db.keyring}
		var applied uint64
		if _, err := tx.queryRow("SELECT applied FROM pharos_meta WHERE id = 1", nil, &applied); err != nil {
			return err
		}
		last := applied
		for i, d := range ops {
			if entries[i].Index <= applied {
				continue
			}
			last = entries[i].Index
			if holds, err := d.fence.isValid(tx); err != nil {
				return err
			} else if !holds {
				results[i].Err = ErrConflict
				continue
			}
			after := d.hooks.Write.begin(tx)
			res, rejection, err := l.db.runOp(g, f.layout, d.op, savepoints)
			if err != nil {
				return err
			}
			results[i], succeeded[i] = Answer{res, rejection}, rejection == nil
			if succeeded[i] {
				after(res)
			}
		}
		if last == applied {
			return nil
		}
		_, err := tx.exec("UPDATE pharos_meta SET applied = ? WHERE id = 1", int64(last))
		return err
	})
	return succeeded, results, err
}

// Applied returns the index of the last applied entry.
func (l Log) Applied() (uint64, error) {
	s, err := l.db.querier(liveOnly)
	if err != nil {
		return 0, err
	}
	var n uint64
	_, err = s.queryRow(context.Background(), "SELECT applied FROM pharos_meta WHERE id = 1", nil, &n)
	return n, err
}

// Forget resets the applied index to 0 after the Raft log has been discarded. The data is
// unchanged.
func (l Log) Forget() error {
	f := l.db.file
	return f.runExclusive(func() error {
		return f.write.Transaction(func(g *gorm.DB) error {
			_, err := (&txn{g, f.layout, l.db.keyring}).exec("UPDATE pharos_meta SET applied = 0 WHERE id = 1 AND applied <> 0")
			return err
		})
	})
}

// Restore atomically replaces the database with the snapshot in r, and notifies the restore
// observers. The snapshot is synced and checked before it replaces the old file.
func (l Log) Restore(r io.Reader) error {
	f := l.db.file
	next := f.path + restoreSuffix
	defer func() { _ = os.Remove(next) }() // already renamed on success
	if err := writeFile(next, r); err != nil {
		return err
	}
	if err := checkSQLiteFile(next); err != nil {
		return err
	}
	if err := f.replace(next); err != nil {
		return err
	}
	l.db.notifyRestored()
	return nil
}

// replace makes the file at next the database.
func (d *sqliteDB) replace(next string) error {
	return d.runExclusive(func() error {
		defer d.excludeReaders()()
		if err := d.closeFile(); err != nil {
			return err
		}
		if err := errors.Join(removeSideFiles(d.path), atomicfile.SyncDir(filepath.Dir(d.path))); err != nil {
			return err
		}
		if err := os.Rename(next, d.path); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(filepath.Dir(d.path)); err != nil {
			return err
		}
		return d.open()
	})
}

func writeFile(path string, r io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600) //nolint:gosec // the path is derived from the database's
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Sync(), f.Close())
}

// checkSQLiteFile returns an error if the SQLite file at path is corrupt or has a schema version that
// this build does not support.
func checkSQLiteFile(path string) error {
	g, err := gorm.Open(gormlite.Open(fileURI(path, "mode=ro&immutable=1")), gormConfig())
	if err != nil {
		return fmt.Errorf("failed to open the snapshot: %w", err)
	}
	var ok string
	err = runQuery(context.Background(), g.Statement.ConnPool, "PRAGMA quick_check", nil, func(r *sql.Rows) error {
		if ok != "" {
			return nil
		}
		return r.Scan(&ok)
	})
	if err == nil && ok != "ok" {
		err = errors.New(ok)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("the snapshot is corrupt: %w", err), closeDB(g))
	}
	at, _, err := schemaVersion(g)
	if err == nil && at == 0 {
		err = errors.New("the snapshot is not a Pharos database")
	}
	return errors.Join(err, closeDB(g))
}
