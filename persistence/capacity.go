package persistence

import (
	"context"
	"database/sql"
	"math"
	"time"
)

// Quotas holds the default limits on the number of configs. If a new usage counter starts at or
// above its default, it gets a quota of its usage plus Percent percent of the default.
type Quotas struct {
	Cluster int64 // defaultClusterQuota
	Group   int64 // defaultGroupQuota
	Tenant  int64 // defaultTenantQuota
	Percent int64 // initialExpansionPercent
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
func (l *layout) counter(k ConfigKey) CapacityOf {
	if t := l.tenant(k.Tenant); t != "" {
		return CapacityOf{true, t}
	}
	return CapacityOf{false, k.Group}
}

// adjustUsage increments (d > 0) or decrements the usage counters of the cluster and of the
// config's namespace or group. It does nothing if q is nil.
func (q *Quotas) add(tx *txn, k ConfigKey, d int, now time.Time) error {
	if q == nil {
		return nil
	}
	who := tx.lay.counter(k)
	if err := q.bump(tx, who, d, now); err != nil {
		return err
	}
	// All writers contend for the cluster's row, so it is updated last to hold its lock for the
	// shortest time.
	return q.bump(tx, CapacityOf{}, d, now)
}

func (q *Quotas) bump(tx *txn, who CapacityOf, d int, now time.Time) error {
	table, column := who.table()
	set := "`usage` + 1"
	if d < 0 {
		set = "CASE WHEN `usage` > 0 THEN `usage` - 1 ELSE 0 END"
	}
	move := func() (int64, error) {
		return tx.exec("UPDATE "+table+" SET `usage` = "+set+", gmt_modified = ? WHERE "+column+" = ?", tx.lay.at(tx.lay.second(now)), who.Name)
	}
	n, err := move()
	if err == nil && n == 0 {
		n, err = tx.makeCapacity(who, *q, now)
	}
	if err == nil && n == 0 { // another writer inserted the row without counting this config
		_, err = move()
	}
	return err
}

// capacityInsert returns the start of an INSERT into a capacity table, and the zero values for its
// limit columns. The caller supplies the leading values: name, quota, usage, creation time and
// modification time.
func (l *layout) newCapacity(table, column string) (insert, zeros string) {
	limits, zeros := "max_size, max_aggr_count, max_aggr_size", "0, 0, 0"
	if l.historyMost {
		limits, zeros = limits+", max_history_count", zeros+", 0"
	}
	return "INSERT INTO " + table + " (" + column + ", quota, `usage`, gmt_create, gmt_modified, " + limits + ") ", zeros
}

// insertCapacity inserts a capacity row with the current usage. It does nothing if the row already
// exists.
func (t *txn) makeCapacity(who CapacityOf, q Quotas, now time.Time) (n int64, err error) {
	table, column := who.table()
	usage, err := t.countUsage(who)
	if err != nil {
		return 0, err
	}
	std := q.Group
	switch {
	case who.Tenant:
		std = q.Tenant
	case who.Name == "":
		std = q.Cluster
	}
	var quota int64
	if std > 0 && usage >= std {
		quota = usage + std*q.Percent/100
	}
	at := t.lay.at(t.lay.second(now))
	insert, zeros := t.lay.newCapacity(table, column)
	return t.exec(insert+"VALUES (?,?,?,?,?,"+zeros+")"+t.lay.orSkip(column), who.Name, quota, usage, at, at)
}

func (t *txn) countUsage(who CapacityOf) (n int64, err error) {
	q, args := "SELECT COUNT(*) FROM config_info", []any{}
	switch {
	case who.Tenant:
		q, args = q+" WHERE tenant_id = ?", []any{who.Name}
	case who.Name != "":
		q, args = q+" WHERE group_id = ? AND tenant_id = ''", []any{who.Name}
	}
	_, err = t.one(q, args, &n)
	return n, err
}

// EnsureCapacity inserts the capacity row of a group or namespace, with its current usage, unless
// the row exists.
type EnsureCapacity struct {
	Of     CapacityOf
	Quotas Quotas
	Time   time.Time
}

func (EnsureCapacity) code() opCode  { return opEnsureCapacity }
func (EnsureCapacity) refusesFirst() {}

func (o EnsureCapacity) run(tx *txn) (Result, error) {
	if !fit(o.Of.Name, 128) {
		return Result{}, ErrValue
	}
	n, err := tx.makeCapacity(o.Of, o.Quotas, o.Time)
	return Result{N: n}, err
}

// InitCapacity inserts the missing capacity rows of the cluster and of every group and namespace
// that has configs. Result.N is the number of affected rows.
type InitCapacity struct {
	Quotas Quotas
	Time   time.Time
}

func (InitCapacity) code() opCode  { return opInitCapacity }
func (InitCapacity) refusesFirst() {}

func (o InitCapacity) run(tx *txn) (Result, error) {
	n, err := tx.makeCapacity(CapacityOf{}, o.Quotas, o.Time)
	if err != nil {
		return Result{}, err
	}
	res := Result{N: n}
	at := tx.lay.at(tx.lay.second(o.Time))
	for _, t := range []struct {
		table, column, of string
		std               int64
	}{
		{"group_capacity", "group_id", "tenant_id = '' AND group_id <> ''", o.Quotas.Group},
		{"tenant_capacity", "tenant_id", "tenant_id <> ''", o.Quotas.Tenant},
	} {
		std := t.std
		if std <= 0 {
			std = math.MaxInt64 // no default quota, so it is never reached
		}
		insert, zeros := tx.lay.newCapacity(t.table, t.column)
		n, err := tx.exec(insert+"SELECT "+t.column+", CASE WHEN COUNT(*) >= ? THEN COUNT(*) + ? ELSE 0 END, COUNT(*), ?, ?, "+zeros+" FROM config_info WHERE "+t.of+
			" GROUP BY "+t.column+tx.lay.orSkip(t.table+"."+t.column),
			std, t.std*o.Quotas.Percent/100, at, at)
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

func (o UpdateCapacity) run(tx *txn) (Result, error) {
	if _, err := o.EnsureCapacity.run(tx); err != nil {
		return Result{}, err
	}
	table, column := o.Of.table()
	set, args := "gmt_modified = ?", []any{tx.lay.at(tx.lay.second(o.Time))}
	for _, c := range []struct {
		name  string
		value *int64
	}{{"quota", o.Quota}, {"max_size", o.MaxSize}, {"max_aggr_count", o.MaxAggrCount}, {"max_aggr_size", o.MaxAggrSize}} {
		if c.value != nil {
			set, args = set+", "+c.name+" = ?", append(args, *c.value)
		}
	}
	n, err := tx.exec("UPDATE "+table+" SET "+set+" WHERE "+column+" = ?", append(args, o.Of.Name)...)
	return Result{N: n}, err
}

// CorrectUsage recounts the configs for every capacity row. Result.N is the number of updated rows.
type CorrectUsage struct{ Time time.Time }

func (CorrectUsage) code() opCode  { return opCorrectUsage }
func (CorrectUsage) refusesFirst() {}

func (o CorrectUsage) run(tx *txn) (Result, error) {
	at := tx.lay.at(tx.lay.second(o.Time))
	var res Result
	for _, q := range []string{
		"UPDATE group_capacity SET `usage` = (SELECT COUNT(*) FROM config_info), gmt_modified = ? WHERE group_id = ''",
		"UPDATE group_capacity SET `usage` = (SELECT COUNT(*) FROM config_info c WHERE c.group_id = group_capacity.group_id AND c.tenant_id = ''), gmt_modified = ? WHERE group_id <> ''",
		"UPDATE tenant_capacity SET `usage` = (SELECT COUNT(*) FROM config_info c WHERE c.tenant_id = tenant_capacity.tenant_id), gmt_modified = ?",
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
	s, err := d.source(live)
	if err != nil {
		return nil, err
	}
	table, column := of.table()
	var c Capacity
	ok, err := s.one(ctx, "SELECT id, "+column+", quota, `usage`, max_size, max_aggr_count, max_aggr_size, gmt_create, gmt_modified FROM "+table+" WHERE "+column+" = ?",
		[]any{of.Name}, &c.ID, &c.Name, &c.Quota, &c.Usage, &c.MaxSize, &c.MaxAggrCount, &c.MaxAggrSize, stamp{&c.Created}, stamp{&c.Modified})
	if !ok {
		return nil, err
	}
	return &c, nil
}

// Usages returns all usage counters.
func (d *DB) Usages(ctx context.Context) (map[CapacityOf]int64, error) {
	s, err := d.source(live)
	if err != nil {
		return nil, err
	}
	out := map[CapacityOf]int64{}
	const q = "SELECT 0, group_id, `usage` FROM group_capacity UNION ALL SELECT 1, tenant_id, `usage` FROM tenant_capacity"
	err = s.each(ctx, q, nil, func(r *sql.Rows) error {
		var of CapacityOf
		var n int64
		err := r.Scan(&of.Tenant, text{&of.Name}, &n)
		out[of] = n
		return err
	})
	return out, err
}

// MergeAggregate deletes the parts of a Nacos 1.x aggregated config. The merged config is published
// by a separate op.
type MergeAggregate struct{ ConfigKey }

func (MergeAggregate) code() opCode  { return opMergeAggregate }
func (MergeAggregate) refusesFirst() {}

func (o MergeAggregate) run(tx *txn) (Result, error) {
	if !tx.lay.aggr {
		return Result{}, ErrUnsupported
	}
	n, err := tx.exec("DELETE FROM config_info_aggr WHERE data_id = ? AND group_id = ? AND tenant_id = ?", o.DataID, o.Group, tx.lay.tenant(o.Tenant))
	return Result{N: n}, err
}

// Aggregated lists the configs that are stored as parts. Only Nacos 1.x to 2.4 create such configs.
func (d *DB) Aggregated(ctx context.Context) ([]ConfigKey, error) {
	s, err := d.source(live)
	if err != nil || !s.lay.aggr {
		return nil, err
	}
	return list(ctx, s, "SELECT DISTINCT data_id, group_id, tenant_id FROM config_info_aggr ORDER BY tenant_id, group_id, data_id", nil, func(r *sql.Rows, k *ConfigKey) error {
		err := r.Scan(&k.DataID, &k.Group, text{&k.Tenant})
		k.Tenant = s.lay.tenantOf(k.Tenant)
		return err
	})
}

// Aggregates lists the parts of an aggregated config, ordered by datum ID.
func (d *DB) Aggregates(ctx context.Context, k ConfigKey) ([]Aggregate, error) {
	s, err := d.source(live)
	if err != nil || !s.lay.aggr {
		return nil, err
	}
	return list(ctx, s, "SELECT id, data_id, group_id, tenant_id, datum_id, content, app_name, gmt_modified FROM config_info_aggr"+
		" WHERE data_id = ? AND group_id = ? AND tenant_id = ? ORDER BY datum_id", []any{k.DataID, k.Group, s.lay.tenant(k.Tenant)},
		func(r *sql.Rows, a *Aggregate) error {
			err := r.Scan(&a.ID, &a.DataID, &a.Group, text{&a.Tenant}, &a.DatumID, &a.Content, text{&a.AppName}, stamp{&a.Modified})
			a.Tenant = s.lay.tenantOf(a.Tenant)
			return err
		})
}
