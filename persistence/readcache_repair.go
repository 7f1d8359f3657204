package persistence

import (
	"errors"
	"os"
)

// A damaged read cache is discarded, because the external database has all of its data.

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

// discard empties the cache file, and requests a full sync.
func (c *readCache) discard(damage error) error {
	c.src.log.Warn(logCacheDamaged, "error", damage)
	defer c.requestFullSync()
	empty := c.db.file.path + restoreSuffix
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		return err
	}
	return c.db.file.replace(empty)
}
