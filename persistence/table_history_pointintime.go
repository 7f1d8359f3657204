package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"slices"
	"time"
)

// Scope queries one namespace for point-in-time restore. It reads no content and never uses the
// read cache.
type Scope struct {
	DB     *DB
	Tenant string
}

// Configs lists the namespace's configs, with their tags, and its canary versions.
func (sc Scope) Configs(ctx context.Context) ([]ConfigInfo, []Gray, error) {
	s, err := sc.DB.querier(liveOnly)
	if err != nil {
		return nil, nil, err
	}
	cond, args := s.layout.match("tenant_id", s.layout.storedTenant(sc.Tenant))
	configs, err := s.configs(ctx, false, true, cond, args, "")
	if err != nil {
		return nil, nil, err
	}
	grays, err := s.graysWithoutContent(ctx, func(*layout) (string, []any) { return cond, args })
	return configs, grays, err
}

// FirstChanges returns each config's first history row after t, ignoring canary versions. Unless
// that row is an insert, it holds the config's state at t.
func (sc Scope) FirstChanges(ctx context.Context, t time.Time) ([]History, error) {
	return sc.changes(ctx, "MIN", ">", t)
}

// LastChanges returns each config's last history row at or before t, ignoring canary versions.
func (sc Scope) LastChanges(ctx context.Context, t time.Time) ([]History, error) {
	return sc.changes(ctx, "MAX", "<=", t)
}

func (sc Scope) changes(ctx context.Context, pick, relation string, t time.Time) ([]History, error) {
	s, err := sc.DB.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	formal := ""
	if s.layout.hasHistoryExt {
		formal = " AND " + isMainVersionRow
	}
	cond, args := s.layout.match("tenant_id", s.layout.storedTenant(sc.Tenant))
	return s.historyRows(ctx, false, "JOIN (SELECT "+s.layout.edgeOfGroup(pick)+" AS nid FROM his_config_info"+
		" WHERE "+cond+" AND gmt_modified "+relation+" ?"+formal+" GROUP BY "+s.layout.exactGroups("data_id", "group_id")+") f ON f.nid = h.nid",
		append(args, s.layout.timeValue(t))...)
}

// Trimmed returns the configs that may have lost history rows newer than t, given that only
// maxRowsPerConfig rows are retained.
func (sc Scope) Trimmed(ctx context.Context, t time.Time, maxRowsPerConfig int) ([]ConfigKey, error) {
	return sc.TrimmedBy(ctx, t, Retention{Keep: maxRowsPerConfig})
}

// TrimmedBy returns the configs that may have lost history rows newer than t to the per-config row
// limit of r. The policy r need not still be in effect.
func (sc Scope) TrimmedBy(ctx context.Context, t time.Time, r Retention) ([]ConfigKey, error) {
	s, err := sc.DB.querier(liveOnly)
	if err != nil || r.Keep == 0 {
		return nil, err
	}
	cond, args := s.layout.match("tenant_id", s.layout.storedTenant(sc.Tenant))
	return queryAll(ctx, s, "SELECT data_id, group_id FROM his_config_info WHERE "+cond+" AND gmt_modified <= ?"+
		" GROUP BY "+s.layout.exactGroups("data_id", "group_id")+" HAVING COUNT(*) >= ? AND MIN(gmt_modified) > ?",
		append(args, s.layout.timeValue(r.end().Add(time.Second)), r.Keep, s.layout.timeValue(t)), func(r *sql.Rows, k *ConfigKey) error {
			k.Tenant = sc.Tenant
			return r.Scan(stringScanner{&k.DataID}, stringScanner{&k.Group})
		})
}

// retentionsName is the key of the store document that lists the retention policies.
const retentionsName = "retentions"

// Retention is a history retention policy that is or was in effect.
type Retention struct {
	Days  int       // maximum age of a history row
	Keep  int       `json:",omitempty"` // rows retained per config; 0 means no limit
	Until time.Time `json:",omitzero"`  // zero while the policy is in effect
}

func (r Retention) end() time.Time {
	if r.Until.IsZero() {
		return time.Now()
	}
	return r.Until
}

// Horizon returns the time before which the policy may have deleted rows by age.
func (r Retention) Horizon() time.Time { return r.end().AddDate(0, 0, -r.Days) }

// Retentions lists the policies that RecordRetention stored in an embedded database, oldest first.
func (d *DB) Retentions(ctx context.Context) ([]Retention, error) {
	_, all, err := d.retentions(ctx)
	return all, err
}

func (d *DB) retentions(ctx context.Context) (doc Document, all []Retention, err error) {
	if doc, err = d.storeDocument(ctx, retentionsName); doc.Body != "" {
		err = json.Unmarshal([]byte(doc.Body), &all)
	}
	return doc, all, err
}

// RecordRetention records in an embedded database that history is about to be purged under r. The
// record is needed because the remaining history does not reveal past purges, and the settings can
// change.
func (d *DB) RecordRetention(ctx context.Context, write func(context.Context, Op) (Result, error), r Retention) error {
	doc, all, err := d.retentions(ctx)
	if err != nil || slices.Contains(all, r) {
		return err
	}
	all = slices.DeleteFunc(all, func(old Retention) bool { return old.Days == r.Days && old.Keep == r.Keep })
	for i := range all {
		all[i].Until = all[i].end()
	}
	body, err := json.Marshal(append(all, r))
	if err != nil {
		return err
	}
	doc.Body = string(body)
	return putStoreDocument(ctx, write, doc)
}
