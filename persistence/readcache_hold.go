package persistence

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"strings"
	"time"
)

// A config has vanished if the read cache has it, the primary does not, and the history records no
// deletion. When many configs vanish, a dump is probably loading. The read cache then holds them:
// it retains and serves them for a limited time.
const (
	// holdThreshold is the number of vanished configs that starts a hold.
	holdThreshold = 10
	// holdSettleTime is how long a database that looks restored must stay so for a hold to end early.
	holdSettleTime = 15 * time.Second
)

// rowVersion identifies a row of config_info.
type rowVersion struct {
	id                int64
	created, modified time.Time
}

// census is the result of comparing the names in the read cache with those on the primary.
type census struct {
	stored, vanished map[ConfigKey]rowVersion
	lastHistory      int64
	accountsGone     bool // the users or the roles exist only in the read cache
}

// holdState is the state of a hold. readCache.mu guards it.
type holdState struct {
	since     time.Time // zero if there is no hold
	configs   map[ConfigKey]rowVersion
	changed   time.Time // when a census last showed progress
	returned  bool      // a held row has come back, so a dump is being loaded
	noHistory bool      // the history is empty, so canary versions may not be loaded yet
}

func (h *holdState) isActive() bool { return !h.since.IsZero() }

// release stops holding a config that exists again, as a row with the given creation time.
func (h *holdState) release(k ConfigKey, created time.Time) {
	if was, ok := h.configs[k]; ok {
		h.returned, h.changed = h.returned || was.created.Equal(created), time.Now()
		delete(h.configs, k)
	}
}

// update starts or continues a hold, and reports whether the hold is over. knownHistory is the
// highest history ID that the database had earlier.
func (h *holdState) update(n *census, knownHistory int64, limit time.Duration) (over bool) {
	many := len(n.vanished) >= holdThreshold || len(n.vanished) > 0 && len(n.stored) == 0 && n.lastHistory == 0
	if !h.isActive() {
		if !many && (!n.accountsGone || n.lastHistory >= knownHistory) {
			return false
		}
		h.since = time.Now()
	}
	for k := range h.configs {
		if row, ok := n.stored[k]; ok {
			h.release(k, row.created)
		}
	}
	if many || n.accountsGone || len(n.vanished) != len(h.configs) {
		h.changed = time.Now()
	}
	h.returned = h.returned || len(n.vanished) == 0
	h.configs, h.noHistory = maps.Clone(n.vanished), n.lastHistory == 0
	return time.Since(h.since) >= limit || h.returned && time.Since(h.changed) >= holdSettleTime
}

// readCache returns the read cache, or nil if there is none.
func (d *DB) readCache() *readCache {
	if d.external == nil {
		return nil
	}
	return d.external.cache
}

// Held returns the configs that are still served although they have vanished from the external
// database, and when that ends at the latest. The time is zero if there is no hold.
func (d *DB) Held() (configs []ConfigKey, until time.Time) {
	c := d.readCache()
	if c == nil {
		return nil, until
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.hold.isActive() {
		return nil, until
	}
	return slices.Collect(maps.Keys(c.hold.configs)), c.hold.since.Add(c.holdTime)
}

// UpdateHold looks for vanished configs, and starts or ends a hold; see [DB.Held].
func (d *DB) UpdateHold(ctx context.Context) (err error) {
	if c := d.readCache(); c != nil && c.canHold() {
		_, err = c.updateHold(ctx)
	}
	return err
}

func (c *readCache) canHold() bool { return c.holdTime > 0 && c.trusted.Load() }

func (c *readCache) isHolding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hold.isActive()
}

func (c *readCache) isHeld(k ConfigKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.hold.configs[k]
	return ok
}

func (c *readCache) updateHold(ctx context.Context) (*census, error) {
	n, err := c.takeCensus(OnPrimary(ctx))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	wasActive := c.hold.isActive()
	over := c.hold.update(n, c.knownHistory, c.holdTime)
	active := c.hold.isActive()
	c.mu.Unlock()
	switch {
	case !active:
		return n, nil
	case over:
		return n, c.endHold(ctx, n)
	case !wasActive:
		c.src.log.Warn("data vanished from the database without history; serving it from the local copy", "configs", len(n.vanished), "accounts", n.accountsGone, "limit", c.holdTime.String())
	}
	op := mirrorRows{}
	for k, row := range n.vanished {
		if row.id < firstParkedID {
			op.Park = append(op.Park, k)
		}
	}
	_, err = c.db.Apply(ctx, op)
	return n, firstErr(err, c.saveOrigin(ctx))
}

// endHold deletes the vanished configs from the read cache, so that they cannot start another hold.
func (c *readCache) endHold(ctx context.Context, n *census) error {
	keys := slices.Collect(maps.Keys(n.vanished))
	if _, err := c.db.Apply(ctx, mirrorRows{Keys: keys, GrayKeys: keys}); err != nil {
		return err
	}
	c.mu.Lock()
	c.hold, c.knownHistory = holdState{}, n.lastHistory
	c.mu.Unlock()
	c.src.log.Warn("stopped serving vanished data; following the database", "deleted_configs", len(keys))
	c.requestFullSync()
	return c.saveOrigin(ctx)
}

func (c *readCache) takeCensus(ctx context.Context) (_ *census, err error) {
	var n census
	if n.vanished, err = c.db.rowVersions(ctx); err != nil {
		return nil, err
	}
	if n.lastHistory, err = c.src.LastHistory(ctx); err != nil {
		return nil, err
	}
	if n.stored, err = c.src.rowVersions(ctx); err != nil {
		return nil, err
	}
	for k := range n.stored {
		delete(n.vanished, k)
	}
	for part := range slices.Chunk(slices.DeleteFunc(slices.Collect(maps.Keys(n.vanished)), c.isHeld), maxBatchRows) {
		if err := c.src.dropDeleted(ctx, n.vanished, part...); err != nil {
			return nil, err
		}
	}
	n.accountsGone, err = c.areAccountsGone(ctx)
	return &n, err
}

func (d *DB) rowVersions(ctx context.Context) (map[ConfigKey]rowVersion, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	all := map[ConfigKey]rowVersion{}
	from, _ := s.layout.configSource()
	return all, s.eachRowVersion(ctx, from, nil, func(k ConfigKey, v rowVersion) { all[k] = v })
}

// eachRowVersion reads configs or history rows. from is the rest of the query, with the table aliased c.
func (q querier) eachRowVersion(ctx context.Context, from string, args []any, fn func(ConfigKey, rowVersion)) error {
	return q.eachRow(ctx, "SELECT COALESCE(c.id, 0), c.data_id, c.group_id, c.tenant_id, c.gmt_create, c.gmt_modified"+from, args, func(r *sql.Rows) error {
		var k ConfigKey
		var v rowVersion
		if err := r.Scan(&v.id, stringScanner{&k.DataID}, stringScanner{&k.Group}, stringScanner{&k.Tenant}, timeScanner{&v.created}, timeScanner{&v.modified}); err != nil {
			return err
		}
		k.Tenant = q.layout.namespaceOf(k.Tenant)
		fn(k, v)
		return nil
	})
}

// dropDeleted removes each of keys from missing if the history records the deletion of that row.
func (d *DB) dropDeleted(ctx context.Context, missing map[ConfigKey]rowVersion, keys ...ConfigKey) error {
	s, err := d.querier(liveOnly)
	if err != nil {
		return err
	}
	args := make([]any, len(keys))
	for i, k := range keys {
		args[i] = k.DataID
	}
	from := " FROM his_config_info c WHERE op_type = 'D' AND data_id IN (?" + strings.Repeat(",?", len(keys)-1) + ")"
	if s.layout.hasHistoryExt {
		from += " AND " + isMainVersionRow
	}
	return s.eachRowVersion(ctx, from, args, func(k ConfigKey, deletion rowVersion) {
		// A row that is dated in the future does not show which came first.
		if row := missing[k]; deletion.id == row.id || !deletion.modified.Before(row.modified) || row.modified.After(time.Now()) {
			delete(missing, k)
		}
	})
}

// areAccountsGone reports whether the users or the roles exist only in the read cache.
func (c *readCache) areAccountsGone(ctx context.Context) (bool, error) {
	for _, table := range []string{"users", "roles"} {
		cached, err := c.db.hasAnyRow(ctx, table)
		if err != nil || !cached {
			return false, err
		}
		if stored, err := c.src.hasAnyRow(ctx, table); err != nil || !stored {
			return err == nil, err
		}
	}
	return false, nil
}

func (d *DB) hasAnyRow(ctx context.Context, table string) (bool, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return false, err
	}
	return s.queryRow(ctx, "SELECT 1 FROM "+table+" LIMIT 1", nil, new(int))
}

// HeldAccounts returns the read cache if the users or the roles have vanished during a hold, and
// otherwise nil. The caller may only read from it.
func (d *DB) HeldAccounts(ctx context.Context) (held *DB, _ error) {
	c := d.readCache()
	if c == nil || !c.canHold() || d.external.primary.Load() == nil {
		return held, nil
	}
	gone, err := c.areAccountsGone(OnPrimary(ctx))
	if gone && !c.isHolding() {
		err = d.UpdateHold(ctx)
	}
	if gone && c.isHolding() {
		held = c.db
	}
	return held, err
}
