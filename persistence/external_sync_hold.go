package persistence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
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
	x := t.Missing()
	return Missing{Since: x.Since, Until: x.Until, Configs: configKeys(x.Configs), Tables: x.Tables, Restoring: x.Restoring, Lost: configKeys(x.Lost)}
}

// Resolution is an operator's decision about [Missing] data.
type Resolution uint8

// The resolutions.
const (
	AcceptDatabase Resolution = iota + 1 // end the hold, and record the held configs as deleted
	WriteBack                            // store the held data in the database
	DismissLosses                        // stop reporting the lost changes
)

// Resolve carries out a decision. Peers learn of it through [External.Exchange] and through the history.
func (x *External) Resolve(ctx context.Context, r Resolution, by Writer) error {
	t := x.tracker()
	if t == nil || t.cache == nil {
		return nil
	}
	defer t.checkpoint()
	ctx = OnPrimary(ctx)
	switch r {
	case AcceptDatabase:
		t.Accept()
		if err := t.review(ctx); err != nil {
			return err
		}
		_ = t.record(ctx, nil) // the recorder retries
	case WriteBack:
		return t.writeBack(ctx, by)
	case DismissLosses:
		t.Dismiss()
	}
	return nil
}

// writeBack continues after a config that the database rejects, and returns the first such error.
func (t *tracker) writeBack(ctx context.Context, by Writer) error {
	m := t.db.Missing()
	if err := t.writeBackTables(ctx, m.Tables); err != nil {
		return err
	}
	const writers = 8 // a large hold must be written before it expires
	var g errgroup.Group
	for keys := range slices.Chunk(m.Configs, max(len(m.Configs)/writers+1, limits.BatchRows)) {
		g.Go(func() error { return t.writeBackConfigs(ctx, keys, by) })
	}
	return g.Wait()
}

func (t *tracker) writeBackConfigs(ctx context.Context, keys []ConfigKey, by Writer) (rejected error) {
	for _, k := range keys {
		by.Time = time.Now()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		_, err := t.db.Apply(context.WithoutCancel(ctx), writeBackConfig{k, by})
		if _, isRefusal := errors.AsType[Refusal](err); err != nil && !isRefusal {
			return err
		} else if err != nil && rejected == nil && t.IsHeld(reconcile.Key(k)) {
			rejected = fmt.Errorf("%s/%s/%s: %w", cmp.Or(k.Tenant, "public"), k.Group, k.DataID, err)
		}
	}
	return rejected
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

func (t *tracker) heldVersions(ctx context.Context, k ConfigKey) (versions, error) {
	if !t.IsHeld(reconcile.Key(k)) {
		return versions{}, nil
	}
	return t.copiedVersions(ctx, k)
}

// copiedVersions returns the served versions of a config, or nothing if the local copy lacks them.
func (t *tracker) copiedVersions(ctx context.Context, k ConfigKey) (versions, error) {
	if t.cache.isPending(k) {
		_ = t.cache.flush(ctx, cacheReadTimeout) // the comparison below rejects outdated content
	}
	all, err := t.cache.db.readVersions(ctx, []ConfigKey{k})
	v, served := all[k], t.Served(reconcile.Key(k))
	if err != nil || v.Main == nil || v.Main.Err != nil || v.Main.MD5 != served.MD5 {
		return versions{}, err
	}
	v.Main.ID = served.ID
	return v, nil
}

// heldByID returns the held configs that have the given IDs.
func (d *DB) heldByID(ids []int64) map[int64]ConfigKey {
	t, found := d.tracker(), map[int64]ConfigKey{}
	if t == nil || !slices.ContainsFunc(ids, isParked) {
		return found
	}
	ids = slices.Sorted(slices.Values(ids))
	t.EachServed(func(k reconcile.Key, v reconcile.Version, held bool) {
		if _, ok := slices.BinarySearch(ids, v.ID); ok && held {
			found[v.ID] = ConfigKey(k)
		}
	})
	return found
}

// modeFor returns the read mode for the served versions of one config.
func (d *DB) modeFor(k ConfigKey) readMode {
	if t := d.tracker(); t != nil && t.IsHeld(reconcile.Key(k)) {
		return withHeld
	}
	return allowCache
}

// writeImage is like externalDB.writeImage, but includes the held data. Rows can vanish or come back
// while the image is written, so it looks before and after.
func (t *tracker) writeImage(ctx context.Context, path string, embedded *sqliteDB) error {
	var keys []reconcile.Key
	var tables []localCopyTable
	collect := func() error {
		err := t.sync(OnPrimary(ctx), &SyncScope{Modified: true, Tables: true})
		keys = append(keys, t.Missing().Configs...)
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

func (t *tracker) addToImage(ctx context.Context, tx *txn, keys []ConfigKey, tables []localCopyTable) error {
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
		if err == nil && v.Main == nil && t.IsHeld(reconcile.Key(k)) {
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
