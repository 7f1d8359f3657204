package persistence

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
)

// syncAllConfigs compares all configs and copies those that differ. It reads content only for
// those.
func (c *readCache) syncAllConfigs(ctx context.Context) error {
	stale, gone, err := c.diffConfigs(ctx)
	if err != nil {
		return err
	}
	if err := c.removeUnlessHeld(ctx, gone); err != nil {
		return err
	}
	for len(stale) > 0 {
		rows, rest, err := c.src.readConfigBatch(ctx, allowCache, stale)
		if err != nil {
			return err
		}
		op := mirrorRows{Configs: rows}
		for i := range rows {
			op.Keys = append(op.Keys, rows[i].ConfigKey)
		}
		if _, err := c.db.Apply(ctx, op); err != nil {
			return err
		}
		stale = rest
	}
	return nil
}

// removeUnlessHeld removes configs from the cache, except those that are held or exist again.
func (c *readCache) removeUnlessHeld(ctx context.Context, gone []ConfigKey) error {
	if len(gone) > 0 && c.canHold() {
		n, err := c.updateHold(ctx)
		if err != nil {
			return err
		}
		gone = slices.DeleteFunc(gone, func(k ConfigKey) bool {
			_, stored := n.stored[k]
			return stored || c.isHeld(k)
		})
	}
	_, err := c.db.Apply(ctx, mirrorRows{Keys: gone})
	return err
}

// diffConfigs compares the cache with the external database in ID order. It returns the IDs of
// configs that are missing or outdated in the cache, and the configs whose rows exist only in the cache.
func (c *readCache) diffConfigs(ctx context.Context) (stale []int64, gone []ConfigKey, err error) {
	cached, remote := configCursor{db: c.db}, configCursor{db: c.src}
	for {
		h, err := cached.current(ctx)
		if err != nil {
			return nil, nil, err
		}
		remote.idsOnly = h == nil // the remaining configs are copied in any case
		t, err := remote.current(ctx)
		switch {
		case err != nil:
			return nil, nil, err
		case h == nil && t == nil:
			return stale, gone, nil
		case t == nil || h != nil && (h.ID < t.ID || h.ID == t.ID && h.ConfigKey != t.ConfigKey):
			gone = append(gone, h.ConfigKey)
			cached.pos++
		case h == nil || t.ID < h.ID:
			stale = append(stale, t.ID)
			remote.pos++
		default:
			if h.MD5 != t.MD5 || !h.Modified.Equal(t.Modified) {
				stale = append(stale, t.ID)
			}
			cached.pos++
			remote.pos++
		}
	}
}

// configCursor iterates over a database's configs in ID order, one page at a time.
type configCursor struct {
	db    *DB
	rows  []ConfigInfo
	pos   int // current position in rows
	ended bool

	idsOnly bool // omits the MD5s from further pages, which saves the database from hashing content
}

// current returns the config at the cursor, or nil at the end.
func (c *configCursor) current(ctx context.Context) (*ConfigInfo, error) {
	if c.pos < len(c.rows) {
		return &c.rows[c.pos], nil
	}
	if c.ended {
		return nil, nil //nolint:nilnil // nil marks the end
	}
	after := int64(-1)
	if len(c.rows) > 0 {
		after = c.rows[len(c.rows)-1].ID
	}
	rows, err := c.readPage(ctx, after)
	if err != nil {
		return nil, err
	}
	c.rows, c.pos, c.ended = rows, 0, len(rows) < cachePageSize
	if len(rows) == 0 {
		return nil, nil //nolint:nilnil // nil marks the end
	}
	return &c.rows[0], nil
}

// readPage reads the columns that diffConfigs compares, for the configs whose IDs follow after.
func (c *configCursor) readPage(ctx context.Context, after int64) ([]ConfigInfo, error) {
	s, err := c.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	digest := s.layout.digestColumn("c")
	if c.idsOnly {
		digest = "''"
	}
	from, and := s.layout.configSource()
	query := "SELECT c.id, c.data_id, c.group_id, c.tenant_id, c.gmt_modified, " + digest + from + and + "c.id > ? ORDER BY c.id LIMIT ?"
	rows, err := queryAll(ctx, s, query, []any{after, cachePageSize}, func(r *sql.Rows, row *ConfigInfo) error {
		err := r.Scan(&row.ID, &row.DataID, stringScanner{&row.Group}, stringScanner{&row.Tenant}, timeScanner{&row.Modified}, stringScanner{&row.MD5})
		row.Tenant = s.layout.namespaceOf(row.Tenant)
		return err
	})
	if err != nil || c.idsOnly {
		return rows, err
	}
	return rows, resolveDigests(ctx, s, "config_info", "id", rows)
}

// syncAllGrays recopies the canary versions of each config for which any version differs.
func (c *readCache) syncAllGrays(ctx context.Context) error {
	cached, err := grayFingerprints(ctx, c.db)
	if err != nil {
		return err
	}
	remote, err := grayFingerprints(ctx, c.src)
	if err != nil {
		return err
	}
	for k, state := range remote {
		if cached[k] == state {
			delete(cached, k)
		} else {
			cached[k] = state
		}
	}
	for k := range cached { // configs that differ or exist only in the cache
		if err := c.syncConfig(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// grayFingerprints returns a fingerprint of each config's canary versions.
func grayFingerprints(ctx context.Context, db *DB) (map[ConfigKey]string, error) {
	s, err := db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	out := map[ConfigKey]string{}
	for after := int64(-1); ; {
		rows, err := s.graysWithoutContent(ctx, func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{after, cachePageSize} })
		if err != nil {
			return nil, err
		}
		for i := range rows {
			g := &rows[i]
			out[g.ConfigKey] += fmt.Sprintf("%d %q %q %s %d\n", g.ID, g.Name, g.Rule, g.MD5, g.Modified.UnixMilli())
			after = g.ID
		}
		if len(rows) < cachePageSize {
			return out, nil
		}
	}
}
