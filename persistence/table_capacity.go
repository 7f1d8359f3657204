package persistence

import (
	"context"
	"database/sql"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// Quotas holds the default limits on the number of configs. If a group, a namespace or the cluster
// is already at or above its default limit when its capacity row is created, the row gets a quota
// of the current usage plus Percent percent of that limit.
type Quotas struct {
	Cluster int64 // configs in the whole cluster (Nacos: defaultClusterQuota)
	Group   int64 // configs per group (Nacos: defaultGroupQuota)
	Tenant  int64 // configs per namespace (Nacos: defaultTenantQuota)
	Percent int64 // headroom for a new counter (Nacos: initialExpansionPercent)
}

// CapacityOf identifies the scope of a capacity row: a namespace, a group or the whole cluster.
type CapacityOf struct {
	Tenant bool   // Name is a namespace, not a group
	Name   string // the empty group name means the whole cluster
}

func (c CapacityOf) table() (table, column string) {
	if c.Tenant {
		return "tenant_capacity", "tenant_id"
	}
	return "group_capacity", "group_id"
}

// capacityScope returns the scope that a config counts toward in addition to the cluster: its
// namespace, or its group if it is in the public namespace. In the Nacos 3 layout, public configs
// count toward the namespace "public".
func (l *layout) capacityScope(k ConfigKey) CapacityOf {
	if t := l.storedTenant(k.Tenant); t != "" {
		return CapacityOf{true, t}
	}
	return CapacityOf{false, k.Group}
}

// adjustUsage adds delta to the usage counters of the cluster and of the config's namespace or group.
// It does nothing if q is nil.
func (q *Quotas) adjustUsage(tx *txn, k ConfigKey, delta int64, now time.Time) error {
	return q.adjustUsages(tx, map[CapacityOf]int64{tx.layout.capacityScope(k): delta}, now)
}

// adjustUsages adds a delta to the usage counter of each scope, and their sum to the cluster's counter.
// It does nothing if q is nil.
func (q *Quotas) adjustUsages(tx *txn, deltas map[CapacityOf]int64, now time.Time) error {
	if q == nil {
		return nil
	}
	var sum int64
	// A fixed order prevents deadlocks.
	for _, scope := range slices.SortedFunc(maps.Keys(deltas), func(a, b CapacityOf) int { return strings.Compare(a.Name, b.Name) }) {
		if err := q.adjustCounter(tx, scope, deltas[scope], now); err != nil {
			return err
		}
		sum += deltas[scope]
	}
	// All writers contend for the cluster's row, so it is updated last to hold its lock for the
	// shortest time.
	return q.adjustCounter(tx, CapacityOf{}, sum, now)
}

// adjustCounter adds delta to a scope's usage. If the scope has no row, it inserts one with the current
// number of configs.
func (q *Quotas) adjustCounter(tx *txn, scope CapacityOf, delta int64, now time.Time) error {
	if delta == 0 {
		return nil
	}
	table, column := scope.table()
	cond, args := tx.layout.match(column, scope.Name)
	move := func() (int64, error) {
		return tx.exec("UPDATE "+table+" SET `usage` = CASE WHEN COALESCE(`usage`, 0) > ? THEN COALESCE(`usage`, 0) + ? ELSE 0 END, gmt_modified = ? WHERE "+cond,
			append([]any{-delta, delta, tx.layout.timeValue(tx.layout.truncateTime(now))}, args...)...)
	}
	n, err := move()
	if err == nil && n == 0 {
		n, err = tx.insertCapacity(scope, *q, now, max(delta-1, 0))
	}
	if err == nil && n == 0 { // another writer inserted the row without counting these configs
		_, err = move()
	}
	return err
}

// capacityInsert returns the start of an INSERT into a capacity table, and the zero values for its
// limit columns. The caller supplies the leading values: name, quota, usage, creation time and
// modification time.
func (l *layout) capacityInsert(table, column string) (insert, zeros string) {
	limits, zeros := "max_size, max_aggr_count, max_aggr_size", "0, 0, 0"
	if l.hasMaxHistory {
		limits, zeros = limits+", max_history_count", zeros+", 0"
	}
	return "INSERT INTO " + table + " (" + column + ", quota, `usage`, gmt_create, gmt_modified, " + limits + ") ", zeros
}

// insertCapacity inserts a capacity row with the current usage. If the usage has reached the
// default quota, the row gets its own quota: the usage plus q.Percent percent of the default. It
// does nothing if the row already exists. The quota ignores the given number of configs, which a batch
// has added after its first one.
func (t *txn) insertCapacity(scope CapacityOf, q Quotas, now time.Time, later int64) (n int64, err error) {
	table, column := scope.table()
	usage, err := t.countUsage(scope)
	if err != nil {
		return 0, err
	}
	defaultQuota := q.Group
	switch {
	case scope.Tenant:
		defaultQuota = q.Tenant
	case scope.Name == "":
		defaultQuota = q.Cluster
	}
	var quota int64
	if defaultQuota > 0 && usage-later >= defaultQuota {
		quota = usage - later + defaultQuota*q.Percent/100
	}
	at := t.layout.timeValue(t.layout.truncateTime(now))
	insert, zeros := t.layout.capacityInsert(table, column)
	return t.exec(insert+"VALUES (?,?,?,?,?,"+zeros+")"+t.layout.ignoreDuplicates(column), scope.Name, quota, usage, at, at)
}

func (t *txn) countUsage(scope CapacityOf) (n int64, err error) {
	cond, args := "", []any{}
	switch {
	case scope.Tenant:
		cond, args = t.layout.match("tenant_id", scope.Name)
	case scope.Name != "":
		cond, args = t.layout.match("group_id", scope.Name, "tenant_id", "")
	}
	if cond != "" {
		cond = " WHERE " + cond
	}
	_, err = t.queryRow("SELECT COUNT(*) FROM config_info"+cond, args, &n)
	return n, err
}

// EnsureCapacity inserts the capacity row of a group or namespace, with its current usage, unless
// the row exists.
type EnsureCapacity struct {
	Of     CapacityOf // the group or namespace
	Quotas Quotas
	Time   time.Time
}

func (EnsureCapacity) code() opCode  { return opEnsureCapacity }
func (EnsureCapacity) rejectsEarly() {}

func (c EnsureCapacity) run(tx *txn) (Result, error) {
	if !fitsWidth(c.Of.Name, 128) {
		return Result{}, ErrValue
	}
	n, err := tx.insertCapacity(c.Of, c.Quotas, c.Time, 0)
	return Result{N: n}, err
}

// InitCapacity inserts the missing capacity rows of the cluster and of every group and namespace
// that has configs. Result.N is the number of affected rows.
type InitCapacity struct {
	Quotas Quotas
	Time   time.Time
}

func (InitCapacity) code() opCode  { return opInitCapacity }
func (InitCapacity) rejectsEarly() {}

func (c InitCapacity) run(tx *txn) (Result, error) {
	n, err := tx.insertCapacity(CapacityOf{}, c.Quotas, c.Time, 0)
	if err != nil {
		return Result{}, err
	}
	res := Result{N: n}
	at := tx.layout.timeValue(tx.layout.truncateTime(c.Time))
	for _, t := range []struct {
		table, column, of string
		defaultQuota      int64
	}{
		{"group_capacity", "group_id", "tenant_id = '' AND group_id <> ''", c.Quotas.Group},
		{"tenant_capacity", "tenant_id", "tenant_id <> ''", c.Quotas.Tenant},
	} {
		defaultQuota := t.defaultQuota
		if defaultQuota <= 0 {
			defaultQuota = math.MaxInt64 // unlimited
		}
		insert, zeros := tx.layout.capacityInsert(t.table, t.column)
		n, err := tx.exec(insert+"SELECT "+t.column+", CASE WHEN COUNT(*) >= ? THEN COUNT(*) + ? ELSE 0 END, COUNT(*), ?, ?, "+zeros+" FROM config_info WHERE "+t.of+
			" GROUP BY "+t.column+tx.layout.ignoreDuplicates(t.table+"."+t.column),
			defaultQuota, t.defaultQuota*c.Quotas.Percent/100, at, at)
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}

// UpdateCapacity sets the non-nil limits of a capacity row, inserting the row if necessary.
type UpdateCapacity struct {
	EnsureCapacity

	Quota, MaxSize, MaxAggrCount, MaxAggrSize *int64
}

func (UpdateCapacity) code() opCode { return opUpdateCapacity }

func (c UpdateCapacity) run(tx *txn) (Result, error) {
	if _, err := c.EnsureCapacity.run(tx); err != nil {
		return Result{}, err
	}
	table, column := c.Of.table()
	set, args := "gmt_modified = ?", []any{tx.layout.timeValue(tx.layout.truncateTime(c.Time))}
	for _, c := range []struct {
		name  string
		value *int64
	}{{"quota", c.Quota}, {"max_size", c.MaxSize}, {"max_aggr_count", c.MaxAggrCount}, {"max_aggr_size", c.MaxAggrSize}} {
		if c.value != nil {
			set, args = set+", "+c.name+" = ?", append(args, *c.value)
		}
	}
	cond, name := tx.layout.match(column, c.Of.Name)
	n, err := tx.exec("UPDATE "+table+" SET "+set+" WHERE "+cond, append(args, name...)...)
	if err == nil && n == 0 {
		err = tx.checkCollision(table, []string{column, c.Of.Name})
	}
	return Result{N: n}, err
}

// CorrectUsage recounts the configs for every capacity row. Result.N is the number of updated rows.
type CorrectUsage struct{ Time time.Time }

func (CorrectUsage) code() opCode  { return opCorrectUsage }
func (CorrectUsage) rejectsEarly() {}

func (u CorrectUsage) run(tx *txn) (Result, error) {
	at := tx.layout.timeValue(tx.layout.truncateTime(u.Time))
	var res Result
	for _, q := range []string{
		"UPDATE group_capacity SET `usage` = (SELECT COUNT(*) FROM config_info), gmt_modified = ? WHERE group_id = ''",
		"UPDATE group_capacity SET `usage` = (SELECT COUNT(*) FROM config_info c WHERE " + tx.layout.sameName("c.group_id", "group_capacity.group_id") + " AND (c.tenant_id = '' OR c.tenant_id IS NULL)), gmt_modified = ? WHERE group_id <> ''",
		"UPDATE tenant_capacity SET `usage` = (SELECT COUNT(*) FROM config_info c WHERE " + tx.layout.sameName("c.tenant_id", "tenant_capacity.tenant_id") + "), gmt_modified = ?",
	} {
		n, err := tx.exec(q, at)
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}

// Capacity returns the capacity row of a group or namespace, or nil if it does not exist.
func (d *DB) Capacity(ctx context.Context, of CapacityOf) (*Capacity, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	table, column := of.table()
	var c Capacity
	const numbers = "COALESCE(quota, 0), COALESCE(`usage`, 0), COALESCE(max_size, 0), COALESCE(max_aggr_count, 0), COALESCE(max_aggr_size, 0)"
	cond, args := s.layout.match(column, of.Name)
	ok, err := s.queryRow(ctx, "SELECT id, "+column+", "+numbers+", gmt_create, gmt_modified FROM "+table+" WHERE "+cond+" ORDER BY id",
		args, &c.ID, stringScanner{&c.Name}, &c.Quota, &c.Usage, &c.MaxSize, &c.MaxAggrCount, &c.MaxAggrSize, timeScanner{&c.Created}, timeScanner{&c.Modified})
	if !ok {
		return nil, err
	}
	return &c, nil
}

// Usages returns all usage counters.
func (d *DB) Usages(ctx context.Context) (map[CapacityOf]int64, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	out := map[CapacityOf]int64{}
	// MySQL rejects a UNION of tables with different collations.
	for _, q := range []string{"SELECT 0, group_id, COALESCE(`usage`, 0) FROM group_capacity", "SELECT 1, tenant_id, COALESCE(`usage`, 0) FROM tenant_capacity"} {
		err = s.eachRow(ctx, q, nil, func(r *sql.Rows) error {
			var of CapacityOf
			var n int64
			err := r.Scan(&of.Tenant, stringScanner{&of.Name}, &n)
			out[of] = n
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// MergeAggregate deletes the parts of a Nacos 1.x aggregated config. The merged config is published
// by a separate op.
type MergeAggregate struct{ ConfigKey }

func (MergeAggregate) code() opCode  { return opMergeAggregate }
func (MergeAggregate) rejectsEarly() {}

func (a MergeAggregate) run(tx *txn) (Result, error) {
	if !tx.layout.hasAggr {
		return Result{}, ErrUnsupported
	}
	cond, args := tx.layout.matchKey("", a.ConfigKey)
	n, err := tx.exec("DELETE FROM config_info_aggr WHERE "+cond, args...)
	return Result{N: n}, err
}

// Aggregated lists the configs that are stored as parts. Only Nacos 1.x to 2.4 create such configs.
func (d *DB) Aggregated(ctx context.Context) ([]ConfigKey, error) {
	s, err := d.querier(liveOnly)
	if err != nil || !s.layout.hasAggr {
		return nil, err
	}
	return queryAll(ctx, s, "SELECT DISTINCT data_id, group_id, tenant_id FROM config_info_aggr ORDER BY tenant_id, group_id, data_id", nil, func(r *sql.Rows, k *ConfigKey) error {
		err := r.Scan(&k.DataID, &k.Group, stringScanner{&k.Tenant})
		k.Tenant = s.layout.namespaceOf(k.Tenant)
		return err
	})
}

// Aggregates lists the parts of an aggregated config, ordered by datum ID.
func (d *DB) Aggregates(ctx context.Context, k ConfigKey) ([]Aggregate, error) {
	s, err := d.querier(liveOnly)
	if err != nil || !s.layout.hasAggr {
		return nil, err
	}
	cond, args := s.layout.matchKey("", k)
	return queryAll(ctx, s, "SELECT id, data_id, group_id, tenant_id, datum_id, content, app_name, gmt_modified FROM config_info_aggr"+
		" WHERE "+cond+" ORDER BY datum_id", args,
		func(r *sql.Rows, a *Aggregate) error {
			err := r.Scan(&a.ID, &a.DataID, &a.Group, stringScanner{&a.Tenant}, &a.DatumID, stringScanner{&a.Content}, stringScanner{&a.AppName}, timeScanner{&a.Modified})
			a.Tenant = s.layout.namespaceOf(a.Tenant)
			return err
		})
}
