package persistence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// Missing describes the data that an external database has lost. Each list of configs is sorted.
type Missing struct {
	// Since and Until delimit the hold, during which clients still receive the vanished data. They are
	// zero if there is no hold.
	Since, Until time.Time
	Configs      []ConfigKey // the held configs
	Tables       []string    // the held tables of accounts and namespaces, which the database has emptied
	Restoring    bool        // the hold looks like a completed restore, and is about to end by itself

	Lost []ConfigKey // the configs whose last change a restore or a failover has undone, newest first
}

// Missing returns what this node knows without a query.
func (d *DB) Missing() (m Missing) {
	t := d.tracker()
	if t == nil {
		return m
	}
	x := t.state.Missing()
	return Missing{Since: x.Since, Until: x.Until, Configs: configKeys(x.Configs), Tables: x.Tables, Restoring: x.Restoring, Lost: configKeys(x.Lost)}
}

// HeldConfig returns the versions of a held config without querying the external database. The
// main version is nil if the config is not held.
func (d *DB) HeldConfig(ctx context.Context, k ConfigKey) (*ConfigInfo, []Gray, error) {
	t := d.tracker()
	if t == nil {
		return nil, nil, nil
	}
	v, err := t.heldVersions(ctx, k)
	return v.Main, v.Grays, err
}

// HeldVersions returns the served versions of a held config. They are empty if the config is not held, or if the
// local copy lacks them.
func (s *Source) HeldVersions(ctx context.Context, k ConfigKey) (Versions, error) {
	return s.db.external.tracker.heldVersions(ctx, k)
}

func (t *tracking) heldVersions(ctx context.Context, k ConfigKey) (Versions, error) {
	if !t.state.IsHeld(reconcile.Key(k)) {
		return Versions{}, nil
	}
	return t.copiedVersions(ctx, k)
}

// copiedVersions returns the served versions of a config, or nothing if the local copy lacks them.
func (t *tracking) copiedVersions(ctx context.Context, k ConfigKey) (Versions, error) {
	if t.IsQueued(k) {
		_ = t.Flush(ctx) // the comparison below rejects outdated content
	}
	all, err := t.cache.db.readVersions(ctx, []ConfigKey{k})
	v, served := all[k], t.state.Served(reconcile.Key(k))
	if err != nil || v.Main == nil || v.Main.Err != nil || v.Main.MD5 != served.MD5 {
		return Versions{}, err
	}
	v.Main.ID = served.ID
	return v, nil
}

// heldByID returns the held configs that have the given IDs.
func (d *DB) heldByID(ids []int64) map[int64]ConfigKey {
	t, found := d.tracker(), map[int64]ConfigKey{}
	if t == nil || !slices.ContainsFunc(ids, IsParked) {
		return found
	}
	ids = slices.Sorted(slices.Values(ids))
	t.state.EachServed(func(k reconcile.Key, v reconcile.Version, held bool) {
		if _, ok := slices.BinarySearch(ids, v.ID); ok && held {
			found[v.ID] = ConfigKey(k)
		}
	})
	return found
}

// modeFor returns the read mode for the served versions of one config.
func (d *DB) modeFor(k ConfigKey) readMode {
	if t := d.tracker(); t != nil && t.state.IsHeld(reconcile.Key(k)) {
		return withHeld
	}
	return allowCache
}

// writeImage is like externalDB.writeImage, but includes the held data. Rows can vanish or come back
// while the image is written, so it looks before and after.
func (t *tracking) writeImage(ctx context.Context, path string, embedded *sqliteDB) error {
	var keys []reconcile.Key
	var tables []TableRows
	collect := func() error {
		err := t.Sync(OnPrimary(ctx), &SyncScope{Modified: true, Tables: true})
		keys = append(keys, t.state.Missing().Configs...)
		tables = append(tables, t.heldTables()...)
		return err
	}
	if err := collect(); err != nil {
		return err
	}
	if err := t.db.external.writeImage(ctx, path, embedded); err != nil {
		return err
	}
	if err := collect(); err != nil || len(keys)+len(tables) == 0 {
		return err
	}
	db, err := Open(path) //nolint:contextcheck // opening a file cannot be canceled
	if err != nil {
		return err
	}
	slices.SortFunc(keys, reconcile.CompareKeys)
	return errors.Join(Image{db}.transact(func(tx *txn) error { return t.addToImage(ctx, tx, configKeys(slices.Compact(keys)), tables) }), db.Close())
}

func (t *tracking) addToImage(ctx context.Context, tx *txn, keys []ConfigKey, tables []TableRows) error {
	tx.keyring = t.db.keyring
	if _, err := tx.exec("DELETE FROM config_tags_relation WHERE id NOT IN (SELECT id FROM config_info)"); err != nil {
		return err
	}
	for _, table := range tables {
		if _, err := table.run(tx); err != nil {
			return err
		}
	}
	for _, k := range keys {
		v, err := t.copiedVersions(ctx, k)
		if err == nil && v.Main == nil && t.state.IsHeld(reconcile.Key(k)) {
			err = fmt.Errorf("config %s/%s has vanished from the database, and this node's local copy lacks it; create the backup on another node", k.Group, k.DataID)
		}
		if err == nil {
			err = tx.reinstate(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
