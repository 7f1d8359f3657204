package persistence

import (
	"context"
	"database/sql"
	"time"
)

// Scope reads one namespace of a database, never from the mirror, and without contents.
type Scope struct {
	DB     *DB
	Tenant string
}

// Configs lists the configs, with their tags, and the gray copies.
func (n Scope) Configs(ctx context.Context) ([]ConfigInfo, []Gray, error) {
	s, err := n.DB.source(live)
	if err != nil {
		return nil, nil, err
	}
	args := []any{s.lay.tenant(n.Tenant)}
	configs, err := s.configs(ctx, false, true, "c.tenant_id = ?", args, "")
	if err != nil {
		return nil, nil, err
	}
	grays, err := s.graysWithout(ctx, func(*layout) (string, []any) { return "g.tenant_id = ?", args })
	return configs, grays, err
}

// FirstChanges returns the first history row after t of each config that has one. Unless it is
// an insert, it has the config as it was at t.
func (n Scope) FirstChanges(ctx context.Context, t time.Time) ([]History, error) {
	s, err := n.DB.source(live)
	if err != nil {
		return nil, err
	}
	formal := ""
	if s.lay.historyExt {
		formal = " AND COALESCE(publish_type, '') <> 'gray'"
	}
	return list(ctx, s, "SELECT "+s.lay.historyCols(false)+" FROM his_config_info h JOIN (SELECT MIN(nid) AS nid FROM his_config_info"+
		" WHERE tenant_id = ? AND gmt_modified > ?"+formal+" GROUP BY data_id, group_id) f ON f.nid = h.nid",
		[]any{s.lay.tenant(n.Tenant), s.lay.at(t)}, s.scanHistory)
}

// Trimmed returns the configs that may have lost history rows after t, as only keep rows are kept.
func (n Scope) Trimmed(ctx context.Context, t time.Time, keep int) ([]ConfigKey, error) {
	s, err := n.DB.source(live)
	if err != nil || keep == 0 {
		return nil, err
	}
	return list(ctx, s, "SELECT data_id, group_id FROM his_config_info WHERE tenant_id = ? GROUP BY data_id, group_id HAVING COUNT(*) >= ? AND MIN(gmt_modified) > ?",
		[]any{s.lay.tenant(n.Tenant), keep, s.lay.at(t)}, func(r *sql.Rows, k *ConfigKey) error {
			k.Tenant = n.Tenant
			return r.Scan(&k.DataID, &k.Group)
		})
}
