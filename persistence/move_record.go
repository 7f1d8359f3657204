package persistence

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// witnessRows is how many of the oldest rows of a table identify a file. One would do, but a
// replica that lags may have rows that the others have deleted.
const witnessRows = 8

// witness is a row by which an SQLite file and its replicas are recognised, by a name and by
// what another database would not have with it: a time in milliseconds, or a salted hash.
type witness struct {
	table string
	cols  []string
	row   []any
}

func (w witness) mark() string {
	return fmt.Sprintf("moved:%.16x", sha256.Sum256(fmt.Appendf(nil, "%s %v %v", w.table, w.row[0], w.row[1])))
}

// witnesses returns the oldest configs, namespaces and, last, users.
func witnesses(ctx context.Context, db *DB) (all []witness, _ error) {
	for _, w := range []witness{
		{table: "config_info", cols: []string{"data_id", "gmt_create"}},
		{table: "tenant_info", cols: []string{"tenant_id", "gmt_create"}},
		{table: "users", cols: []string{"username", "password"}},
	} {
		err := Image{db}.source().values(ctx, w.cols, w.table+" ORDER BY rowid LIMIT "+strconv.Itoa(witnessRows), func(row []any) error {
			all = append(all, witness{w.table, w.cols, slices.Clone(row)})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// telling leaves out the users if there are other witnesses: servers that were filled from one
// Nacos have the same hashes.
func telling(all []witness) []witness {
	if i := slices.IndexFunc(all, func(w witness) bool { return w.table == "users" }); i > 0 {
		return all[:i]
	}
	return all
}

func recordMove(ctx context.Context, from, to *DB, at time.Time) error {
	all, err := witnesses(ctx, from)
	for i := 0; i < len(all) && err == nil && to.ext != nil; i++ {
		_, err = to.setMark(ctx, all[i].mark(), at.UTC().Format(time.RFC3339Nano))
	}
	return err
}

// MovedTo returns when the rows of an SQLite file, or those of a replica of it, were moved to
// a database; zero is never. If only one of the two has a note of that, the other gets one.
func MovedTo(ctx context.Context, from, to *DB) (time.Time, error) {
	all, err := witnesses(ctx, from)
	if err != nil {
		return time.Time{}, err
	}
	all = telling(all)
	noted, err := from.MovedAt(ctx)
	if err != nil {
		return time.Time{}, err
	}
	at, err := recordedMove(ctx, to, all)
	switch {
	case err != nil:
	case !at.IsZero() && noted.IsZero():
		_, err = from.Apply(ctx, markMoved{at})
	case at.IsZero() && !noted.IsZero():
		return adoptMove(ctx, from, to, all, noted)
	}
	return at, err
}

func recordedMove(ctx context.Context, to *DB, all []witness) (time.Time, error) {
	for _, w := range all {
		if value, err := to.mark(ctx, w.mark()); err != nil {
			return time.Time{}, err
		} else if value != "" {
			return time.Parse(time.RFC3339Nano, value)
		}
	}
	return time.Time{}, nil
}

// adoptMove records a move that is noted only in the file, as earlier versions left it. The note
// does not say where the rows went, so one of them has to be found in the database.
func adoptMove(ctx context.Context, from, to *DB, all []witness, noted time.Time) (time.Time, error) {
	s, err := to.source(live)
	if err != nil {
		return time.Time{}, err
	}
	for _, w := range all {
		row := slices.Clone(w.row)
		s.lay.convert(w.table, w.cols, row)
		found, err := s.one(ctx, "SELECT 1 FROM "+w.table+" WHERE "+w.cols[0]+" = ? AND "+w.cols[1]+" = ? LIMIT 1", row, new(int))
		if err != nil && !errors.Is(err, ErrValue) {
			return time.Time{}, err
		}
		if found {
			if err = recordMove(ctx, from, to, noted); errors.Is(err, ErrUnsupported) {
				err = nil // the file goes on knowing it
			}
			return noted, err
		}
	}
	return time.Time{}, nil
}
