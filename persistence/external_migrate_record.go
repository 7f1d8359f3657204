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

// fingerprintRows is how many of a table's oldest rows identify a file. One is not enough, because
// a lagging replica may have rows that the other replicas have deleted.
const fingerprintRows = 8

// fingerprint is a row that identifies an SQLite file and its replicas. It consists of a name and a
// value that an unrelated database would not share: a creation time in milliseconds, or a salted
// password hash.
type fingerprint struct {
	table string
	cols  []string
	row   []any
}

func (f fingerprint) markName() string {
	return fmt.Sprintf("moved:%.16x", sha256.Sum256(fmt.Appendf(nil, "%s %v %v", f.table, f.row[0], f.row[1])))
}

// readFingerprints returns the oldest configs, namespaces and users, in that order.
func readFingerprints(ctx context.Context, db *DB) (fingerprints []fingerprint, _ error) {
	for _, w := range []fingerprint{
		{table: "config_info", cols: []string{"data_id", "gmt_create"}},
		{table: "tenant_info", cols: []string{"tenant_id", "gmt_create"}},
		{table: "users", cols: []string{"username", "password"}},
	} {
		err := Image{db}.querier().eachRawRow(ctx, w.cols, w.table+" ORDER BY rowid LIMIT "+strconv.Itoa(fingerprintRows), func(row []any) error {
			fingerprints = append(fingerprints, fingerprint{w.table, w.cols, slices.Clone(row)})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return fingerprints, nil
}

// distinctiveFingerprints drops the users if there are other fingerprints, because servers that
// imported the same Nacos data have the same password hashes.
func distinctiveFingerprints(fingerprints []fingerprint) []fingerprint {
	if i := slices.IndexFunc(fingerprints, func(w fingerprint) bool { return w.table == "users" }); i > 0 {
		return fingerprints[:i]
	}
	return fingerprints
}

func recordMigration(ctx context.Context, from, to *DB, at time.Time) error {
	fingerprints, err := readFingerprints(ctx, from)
	for i := 0; i < len(fingerprints) && err == nil && to.external != nil; i++ {
		_, err = to.setMark(ctx, fingerprints[i].markName(), at.UTC().Format(time.RFC3339Nano))
	}
	return err
}

// MovedTo returns when the source database, or a replica of it, was migrated to the target. It
// returns the zero time if that never happened. If only one of the databases has a record of the
// migration, MovedTo adds the record to the other. A record that only the source has counts only if
// the target contains one of the source's oldest rows.
func MovedTo(ctx context.Context, source, target *DB) (time.Time, error) {
	fingerprints, err := readFingerprints(ctx, source)
	if err != nil {
		return time.Time{}, err
	}
	fingerprints = distinctiveFingerprints(fingerprints)
	sourceTime, err := source.MovedAt(ctx)
	if err != nil {
		return time.Time{}, err
	}
	at, err := recordedMigrationTime(ctx, target, fingerprints)
	switch {
	case err != nil:
	case !at.IsZero() && sourceTime.IsZero():
		_, err = source.Apply(ctx, markMoved{at})
	case at.IsZero() && !sourceTime.IsZero():
		return adoptMigration(ctx, source, target, fingerprints, sourceTime)
	}
	return at, err
}

// WasMoved reports whether source or target records that the source's data was migrated. Unlike
// [MovedTo], it writes nothing.
func WasMoved(ctx context.Context, source, target *DB) (bool, error) {
	if at, err := source.MovedAt(ctx); err != nil || !at.IsZero() {
		return err == nil, err
	}
	fingerprints, err := readFingerprints(ctx, source)
	if err != nil {
		return false, err
	}
	at, err := recordedMigrationTime(ctx, target, distinctiveFingerprints(fingerprints))
	return !at.IsZero(), err
}

func recordedMigrationTime(ctx context.Context, to *DB, fingerprints []fingerprint) (time.Time, error) {
	for _, w := range fingerprints {
		if value, err := to.readMark(ctx, w.markName()); err != nil {
			return time.Time{}, err
		} else if value != "" {
			return time.Parse(time.RFC3339Nano, value)
		}
	}
	return time.Time{}, nil
}

// adoptMigration copies the record of a migration to the target. Earlier versions recorded
// migrations only in the source file, without naming the target, so a fingerprint row must be found
// in the target first.
func adoptMigration(ctx context.Context, from, to *DB, fingerprints []fingerprint, sourceTime time.Time) (time.Time, error) {
	s, err := to.querier(liveOnly)
	if err != nil {
		return time.Time{}, err
	}
	for _, w := range fingerprints {
		row := slices.Clone(w.row)
		s.layout.convertRow(w.table, w.cols, row)
		found, err := s.queryRow(ctx, "SELECT 1 FROM "+w.table+" WHERE "+w.cols[0]+" = ? AND "+w.cols[1]+" = ? LIMIT 1", row, new(int))
		if err != nil && !errors.Is(err, ErrValue) {
			return time.Time{}, err
		}
		if found {
			if err = recordMigration(ctx, from, to, sourceTime); errors.Is(err, ErrUnsupported) {
				err = nil // the source file still has the record
			}
			return sourceTime, err
		}
	}
	return time.Time{}, nil
}
