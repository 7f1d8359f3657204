package persistence

import (
	"errors"
	"iter"
	"os"
	"slices"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// A damaged local copy is discarded, because the external database has all of its data.

const logCacheDamaged = "discarding damaged local copy of external database"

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

// discard empties the cache file.
func (c *localCopy) discard(damage error) error {
	c.src.log.Warn(logCacheDamaged, "error", damage)
	empty := c.db.file.path + restoreSuffix
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		return err
	}
	return c.db.file.replace(empty)
}

// reset notes that the file is empty, and lacks the given configs.
func (c *localCopy) reset(keys iter.Seq[reconcile.Key]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = slices.Insert(c.queue, 0, Op(pruneOutbox{}))
	for k := range keys {
		c.uncopied[ConfigKey(k)] = true
	}
}

// requestCopy schedules a config whose content the local copy lacks to be copied again.
func (d *DB) requestCopy(k ConfigKey) {
	if t := d.tracker(); t != nil && t.cache != nil {
		k = ConfigKey(k.retained())
		t.cache.mu.Lock()
		t.cache.uncopied[k] = true
		t.cache.mu.Unlock()
		t.Request(reconcile.Key(k))
	}
}
