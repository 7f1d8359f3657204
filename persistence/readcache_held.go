package persistence

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// ServedConfig returns the main version, or nil, and the canary versions that clients should
// receive. They come from the primary, or from the read cache if they are held; see [DB.Held].
func (d *DB) ServedConfig(ctx context.Context, k ConfigKey) (*ConfigInfo, []Gray, error) {
	ctx = OnPrimary(ctx)
	row, grays, err := d.liveVersions(ctx, k)
	c := d.readCache()
	if err != nil || c == nil || !c.canHold() {
		return row, grays, err
	}
	if row == nil {
		return c.resolveMissing(ctx, k, grays)
	}
	c.mu.Lock()
	c.hold.release(k, row.Created)
	loading := c.hold.noHistory
	c.mu.Unlock()
	if loading && len(grays) == 0 {
		var hasHistory bool // ending a rollout adds history
		if hasHistory, err = d.hasAnyRow(ctx, "his_config_info"); err == nil && !hasHistory {
			grays, err = c.db.LiveGrays(ctx, k)
		}
	}
	return row, grays, err
}

// HeldConfig returns the versions of a held config without querying the external database. The
// main version is nil if the config is not held.
func (d *DB) HeldConfig(ctx context.Context, k ConfigKey) (*ConfigInfo, []Gray, error) {
	if c := d.readCache(); c != nil && c.isHeld(k) {
		return c.db.liveVersions(ctx, k)
	}
	return nil, nil, nil
}

func (d *DB) liveVersions(ctx context.Context, k ConfigKey) (*ConfigInfo, []Gray, error) {
	row, err := d.LiveConfig(ctx, k)
	if err != nil {
		return nil, nil, err
	}
	grays, err := d.LiveGrays(ctx, k)
	return row, grays, err
}

// resolveMissing returns the versions to serve for a config of which the primary has only grays.
func (c *readCache) resolveMissing(ctx context.Context, k ConfigKey, grays []Gray) (*ConfigInfo, []Gray, error) {
	cached, err := c.db.LiveConfig(ctx, k)
	if err != nil || cached == nil {
		return nil, grays, nil //nolint:nilerr // a broken read cache must not block deletions
	}
	missing := map[ConfigKey]rowVersion{k: {cached.ID, cached.Created, cached.Modified}}
	if err := c.src.dropDeleted(ctx, missing, k); err != nil {
		return nil, nil, err
	}
	if len(missing) == 0 {
		c.mu.Lock()
		delete(c.hold.configs, k)
		c.mu.Unlock()
		return nil, grays, nil
	}
	if !c.isHeld(k) {
		n, err := c.updateHold(ctx)
		if err != nil {
			return nil, nil, err
		}
		if _, returned := n.stored[k]; returned {
			return c.src.liveVersions(ctx, k)
		}
		if !c.isHolding() {
			return nil, grays, nil
		}
	}
	return c.db.liveVersions(ctx, k)
}

// runReinstating runs op, after reinstating the config that op changes if that config is held.
func (d *DB) runReinstating(ctx context.Context, tx *txn, op Op) (_ Result, err error) {
	var row *ConfigInfo
	switch op := op.(type) {
	case PublishConfig:
		if !op.InsertOnly { // an import may bring the config back
			row, _, err = d.HeldConfig(ctx, op.ConfigKey)
		}
	case RemoveConfig:
		row, _, err = d.HeldConfig(ctx, op.ConfigKey)
	case UpdateMetadata:
		row, _, err = d.HeldConfig(ctx, op.ConfigKey)
	}
	if err := firstErr(err, tx.reinstate(row)); err != nil {
		return Result{}, err
	}
	return op.run(tx)
}

// reinstate inserts a held config, unless c is nil or the config exists. The op that follows then
// acts on the version that clients see, and leaves the history that other nodes need.
func (t *txn) reinstate(c *ConfigInfo) error {
	if c == nil {
		return nil
	}
	if old, err := t.lockConfig(c.ConfigKey); err != nil || old != nil {
		return err
	}
	sealed, err := t.encrypt(c.ConfigKey, c.Content)
	if err := firstErr(c.Err, err); err != nil {
		return err
	}
	_, err = PublishConfig{
		ConfigKey: c.ConfigKey, Writer: Writer{SrcUser: c.SrcUser, Time: time.Now()}, MD5: c.MD5, EncryptedDataKey: c.EncryptedDataKey,
		AppName: &c.AppName, Tags: c.Tags, Type: c.Type, Desc: c.Desc, Use: c.Use, Effect: c.Effect, Schema: c.Schema,
	}.insertRow(t, t.layout.storedTenant(c.Tenant), sealed)
	return err
}

// firstParkedID is the lowest ID of a parked row. A restored database reuses IDs, so the read cache
// parks a vanished row under an ID that no database reaches, but that JavaScript can still represent.
const firstParkedID = 1 << 52

// parkedID returns the ID under which every node parks a version.
func parkedID(k ConfigKey, gray string) int64 {
	sum := sha256.Sum256(append(k.associatedData(), gray...))
	return firstParkedID + int64(binary.BigEndian.Uint64(sum[:])%firstParkedID)
}

// parkConfig parks the config that matches cond, if there is one.
func (t *txn) parkConfig(cond string, args ...any) error {
	var id int64
	var k ConfigKey
	found, err := t.queryRow("SELECT id, data_id, group_id, tenant_id FROM config_info WHERE "+cond, args, &id, &k.DataID, &k.Group, &k.Tenant)
	if !found {
		return err
	}
	for _, table := range []string{"config_info", "config_tags_relation"} {
		if _, err := t.exec("UPDATE "+table+" SET id = ? WHERE id = ?", parkedID(k, ""), id); err != nil {
			return err
		}
	}
	return nil
}

// parkGray parks the canary version with the given ID, if there is one.
func (t *txn) parkGray(id int64) error {
	var k ConfigKey
	var name string
	found, err := t.queryRow("SELECT data_id, group_id, tenant_id, gray_name FROM config_info_gray WHERE id = ?", []any{id}, &k.DataID, &k.Group, &k.Tenant, &name)
	if found {
		_, err = t.exec("UPDATE config_info_gray SET id = ? WHERE id = ?", parkedID(k, name), id)
	}
	return err
}
