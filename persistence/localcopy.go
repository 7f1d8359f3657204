package persistence

import (
	"context"
	"database/sql"
	"errors"
	"math"
	"os"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const logCacheDamaged = "discarding damaged local copy of external database"

// LocalCopy is a local SQLite copy of the data that a node serves from an external database. It serves
// reads during an outage or a hold, and allows the server to start. A [Tracker] writes it.
type LocalCopy struct {
	db  *DB // the cache file
	src *DB // the external database
}

func openLocalCopy(path string, src *DB) (*LocalCopy, error) {
	db, err := openCacheFile(path, src)
	if err != nil {
		return nil, err
	}
	src.external.digests.load(path + digestMemoSuffix)
	return &LocalCopy{db: db, src: src}, nil
}

// openCacheFile discards a damaged file, because the external database has all of its data.
func openCacheFile(path string, src *DB) (*DB, error) {
	o := Options{Log: src.log, Replayed: true, Keys: src.keyring, Checksums: true} // the next sync restores lost commits
	if src.external.rehearsal {
		db, err := RehearseFile(path, o)
		if errors.Is(err, ErrDamaged) {
			return RehearseFile("", o)
		}
		return db, err
	}
	db, err := OpenFile(path, o)
	if !errors.Is(err, ErrDamaged) {
		return db, err
	}
	src.log.Warn(logCacheDamaged, "error", err)
	if err := errors.Join(os.RemoveAll(path), removeSideFiles(path)); err != nil {
		return nil, err
	}
	return OpenFile(path, o)
}

// Discard empties the cache file.
func (c *LocalCopy) Discard(damage error) error {
	c.src.log.Warn(logCacheDamaged, "error", damage)
	empty := c.db.file.path + restoreSuffix
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		return err
	}
	return c.db.file.replace(empty)
}

// isUnfilled reports whether the cache has never been complete, and therefore cannot be served.
func (c *LocalCopy) isUnfilled(ctx context.Context) bool {
	at, err := c.db.MovedAt(ctx)
	return err != nil || at.IsZero()
}

func (c *LocalCopy) close() error { return c.db.Close() }

// current returns a querier that first waits for the queued writes. If they cannot be written in time, the
// query runs anyway, because even an outdated file has more of the held data than the external database.
func (c *LocalCopy) current() (querier, error) {
	q, err := c.db.querier(liveOnly)
	run := q.run
	q.run = func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
		_ = c.src.external.tracker.Flush(ctx)
		return run(ctx, query, args, fn)
	}
	return q, err
}

// content returns the content with the given MD5 digest from the queue or the file. An acknowledged
// write thus stays readable if an outage follows immediately.
func (c *LocalCopy) content(ctx context.Context, k ConfigKey, gray, digest string) (string, bool) {
	if t := c.src.tracker(); t != nil {
		if text, ok := t.QueuedContent(k, digest); ok {
			return text, true
		}
	}
	s, err := c.db.querier(liveOnly)
	if err != nil {
		return "", false
	}
	text, err := s.content(ctx, k, gray, digest)
	return text, err == nil && textutil.MD5(text) == digest // an earlier release may have cached a stale MD5
}

// DB returns the file as an embedded database.
func (c *LocalCopy) DB() *DB { return c.db }

// Write applies ops in one transaction, such as [ConfigUpdate] and [TableUpdate].
func (c *LocalCopy) Write(ctx context.Context, ops ...Op) error {
	_, err := c.db.Apply(ctx, localCopyBatch(ops))
	return err
}

// MarkComplete records that the file was complete at the given time, prunes the outbox, and stores the known digests.
func (c *LocalCopy) MarkComplete(ctx context.Context, at time.Time, isFirst bool) error {
	err := c.Write(ctx, markMoved{at}, PruneOutbox{})
	if err == nil && isFirst {
		c.src.log.Info("created local copy of external database for use during outages", "file", c.db.file.path)
	}
	return errors.Join(err, c.src.external.digests.save(c.db.file.path+digestMemoSuffix))
}

// Versions returns the versions of a config that the file has.
func (c *LocalCopy) Versions(ctx context.Context, k ConfigKey) (Versions, error) {
	all, err := c.db.readVersions(ctx, []ConfigKey{k})
	return all[k], err
}

// ReadServed adds a summary of each config to served, and the rows of each small table to tables.
func (c *LocalCopy) ReadServed(ctx context.Context, served map[reconcile.Key]reconcile.Version, tables map[string][][]string) error {
	db, all := c.db, []IDRange{{First: math.MinInt32, Last: math.MaxInt64}}
	if err := db.eachSummary(ctx, all, false, func(row *ConfigInfo) { served[reconcile.Key(row.ConfigKey).Retained()] = Versions{Main: row}.Summary() }); err != nil {
		return err
	}
	canaries, err := db.readCanaries(ctx)
	for k, list := range canaries {
		v := served[reconcile.Key(k)]
		v.Canaries = list
		served[reconcile.Key(k)] = v
	}
	for i := 0; i < len(smalltable.All) && err == nil; i++ {
		var rows [][]string
		if rows, err = db.readSmallTable(ctx, smalltable.All[i], nil); len(rows) > 0 {
			tables[smalltable.All[i].Name] = rows
		}
	}
	return err
}
