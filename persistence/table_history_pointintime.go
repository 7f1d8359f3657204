package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// Scope queries one namespace for point-in-time restore. It reads no content and never uses the
// local copy.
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
	s, err := sc.DB.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	first := map[ConfigKey]int64{}
	byTime := s.layout.isHistoryByTime()
	err = sc.aggregateAfter(ctx, s, t, s.layout.mainVersionRows(), s.layout.edgeOfGroup("MIN"), func(k ConfigKey, nid int64) {
		// Periods arrive oldest first. If the history is ordered by NID, a later period can still have the first row.
		if known, ok := first[k]; !ok || (!byTime && nid < known) {
			first[k] = nid
		}
	})
	if err != nil {
		return nil, err
	}
	return sc.DB.HistoryByIDs(ctx, slices.Sorted(maps.Values(first)))
}

// LastChanges returns the last history row at or before t of each of the given configs of the
// namespace, ignoring canary versions.
func (sc Scope) LastChanges(ctx context.Context, keys []ConfigKey, t time.Time) ([]History, error) {
	s, err := sc.DB.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	keys = slices.Clone(keys)
	for i := range keys {
		keys[i].Tenant = s.layout.storedTenant(sc.Tenant)
	}
	last, err := s.newestOfEach(ctx, keys, s.layout.mainVersionRows().and("gmt_modified <= ?", s.layout.timeValue(t)), 0)
	if err != nil {
		return nil, err
	}
	return sc.DB.HistoryByIDs(ctx, slices.Sorted(maps.Values(last)))
}

// aggregateAfter computes an SQL aggregate over each config's history rows that are newer than t and
// match p. It calls fn with the stored key once for each period that has such rows, oldest first.
func (sc Scope) aggregateAfter(ctx context.Context, s querier, t time.Time, p predicate, aggregate string, fn func(ConfigKey, int64)) error {
	k := ConfigKey{Tenant: s.layout.storedTenant(sc.Tenant)}
	periods, err := s.periodsAfter(ctx, k.Tenant, t)
	for i := 0; err == nil && i < len(periods); i++ {
		rows := predicateOf(s.layout.match("tenant_id", k.Tenant)).with(periods[i]).with(p)
		query := "SELECT data_id, group_id, " + aggregate + " FROM his_config_info" + rows.where() + " GROUP BY " + s.layout.exactGroups("group_id", "data_id")
		err = s.eachRow(ctx, query, rows.args, func(r *sql.Rows) error {
			var value int64
			err := r.Scan(stringScanner{&k.DataID}, stringScanner{&k.Group}, &value)
			fn(k, value)
			return err
		})
	}
	return err
}

// periodsAfter divides the time after t into periods in which one statement can read the history of
// a stored tenant.
func (q querier) periodsAfter(ctx context.Context, tenant string, t time.Time) (periods []predicate, _ error) {
	divide, err := q.needsPeriods(ctx, tenant)
	for err == nil {
		rest := predicate{}.and("gmt_modified > ?", q.layout.timeValue(t))
		var last Change
		if divide {
			last, err = q.historyAt(ctx, rest, "gmt_modified", historyWindow)
		}
		if last.NID == 0 || last.Modified.Before(t) { // a change to daylight saving time can move a time back
			return append(periods, rest), err
		}
		t = last.Modified.Add(time.Millisecond) // timeValue rounds down
		periods = append(periods, rest.and("gmt_modified <= ?", q.layout.timeValue(t)))
	}
	return nil, err
}

// needsPeriods reports whether the history of a stored tenant should be read in periods, through the time index.
// That requires a time index, and is unnecessary if the tenant index finds at most historyWindow rows.
func (q querier) needsPeriods(ctx context.Context, tenant string) (bool, error) {
	if !q.layout.external {
		return false, nil
	}
	indexes, err := q.historyIndexes(ctx)
	if err != nil || !indexes.has("gmt_modified") || !indexes.has("tenant_id,nid") {
		return indexes.has("gmt_modified"), err
	}
	beyond, err := q.historyAt(ctx, predicate{}.and("tenant_id = ?", tenant), "nid", historyWindow)
	return beyond.NID != 0, err
}

// TrimmedBy returns the configs that may have lost history rows newer than t to the per-config row
// limit of r. The policy r need not still be in effect.
func (sc Scope) TrimmedBy(ctx context.Context, t time.Time, r Retention) ([]ConfigKey, error) {
	s, err := sc.DB.querier(liveOnly)
	if err != nil || r.Keep == 0 {
		return nil, err
	}
	// A config may have lost rows if it reached the limit between t and the end of the policy, and no row at or
	// before t remains.
	counts := map[ConfigKey]int64{}
	enforced := predicate{}.and("gmt_modified <= ?", s.layout.timeValue(r.end().Add(time.Second)))
	if err := sc.aggregateAfter(ctx, s, t, enforced, "COUNT(*)", func(k ConfigKey, n int64) { counts[k] += n }); err != nil {
		return nil, err
	}
	maps.DeleteFunc(counts, func(_ ConfigKey, n int64) bool { return n < int64(r.Keep) })
	earlier, err := s.newestOfEach(ctx, slices.Collect(maps.Keys(counts)), predicate{}.and("gmt_modified <= ?", s.layout.timeValue(t)), 0)
	if err != nil {
		return nil, err
	}
	trimmed := []ConfigKey{}
	for k := range counts {
		if _, ok := earlier[k]; !ok {
			k.Tenant = sc.Tenant
			trimmed = append(trimmed, k)
		}
	}
	return trimmed, nil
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
	if doc, err = d.StoreDocument(ctx, retentionsName); doc.Body != "" {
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
		all[i].Until = all[i].end() // ends the policy that was in effect
	}
	body, err := json.Marshal(append(all, r))
	if err != nil {
		return err
	}
	doc.Body = string(body)
	return PutStoreDocument(ctx, write, doc)
}
