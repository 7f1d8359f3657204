package persistence

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"
)

// Look requests an immediate probe for the primary.
func Look(db *DB) { db.external.requestProbe() }

// ExternalOf returns the External whose DB is db.
func ExternalOf(db *DB) *External { return &External{db} }

// HoldWriters blocks this node's writes to a config until release is called.
func HoldWriters(db *DB, k ConfigKey) (release func()) { return db.external.writeLocks.acquire(k) }

// IsLoading exports isLoading.
func IsLoading(ctx context.Context, db *DB) (bool, error) { return db.external.isLoading(ctx) }

// CloseSockets closes the connections to the first database host, as a failover does.
func CloseSockets(db *DB) { db.external.sources[0].Abort() }

// LocalCopyHas reports whether the local copy contains the given config, canary version, user and
// namespace.
func LocalCopyHas(db *DB, k ConfigKey, gray, user, tenant string) bool {
	c := db.external.cache.db
	ctx := context.Background()
	if db.external.cache.isUnfilled(ctx) {
		return false
	}
	config, err := c.Config(ctx, k)
	if err != nil || config == nil {
		return false
	}
	g, err := c.Gray(ctx, k, gray)
	if err != nil || g == nil {
		return false
	}
	u, err := c.User(ctx, user)
	if err != nil || u == nil {
		return false
	}
	t, err := c.Tenant(ctx, tenant)
	return err == nil && t != nil
}

// ResealRows is like Reseal, but does not vacuum the file.
func ResealRows(ctx context.Context, db *DB) (Resealed, error) { return db.resealAll(ctx) }

// TenantPlan returns SQLite's query plan for looking up a namespace.
func TenantPlan(ctx context.Context, db *DB) (plan string, err error) {
	s, err := db.querier(liveOnly)
	if err != nil {
		return "", err
	}
	cond, args := s.layout.tenantCondition("dev")
	err = s.eachRow(ctx, "EXPLAIN QUERY PLAN SELECT tenant_name FROM tenant_info WHERE "+cond, args, func(r *sql.Rows) error {
		var id, parent, unused int
		var detail string
		err := r.Scan(&id, &parent, &unused, &detail)
		plan += detail + "\n"
		return err
	})
	return plan, err
}

// AddPart inserts a part of an aggregated config, as Nacos 1.x does. Pharos itself never creates
// parts.
type AddPart struct {
	ConfigKey

	Datum string
}

func (AddPart) code() opCode { return 0 }

func (p AddPart) run(tx *txn) (Result, error) {
	n, err := tx.exec("INSERT INTO config_info_aggr (data_id, group_id, tenant_id, datum_id, content, gmt_modified) VALUES (?,?,?,?,'part',?)",
		p.DataID, p.Group, p.Tenant, p.Datum, tx.layout.timeValue(time.Unix(1e9, 0)))
	return Result{N: n}, err
}

// BeforeCommit returns an op that calls fn after op has run, while its transaction is open.
func BeforeCommit(op Op, fn func()) Op { return hookedOp{op, fn} }

type hookedOp struct {
	Op

	fn func()
}

func (o hookedOp) run(tx *txn) (Result, error) {
	res, err := o.Op.run(tx)
	o.fn()
	return res, err
}

// SessionValue evaluates an SQL expression on a connection of d.
func SessionValue(ctx context.Context, d *DB, expression string) (value string, _ error) {
	s, err := d.querier(liveOnly)
	if err == nil {
		_, err = s.queryRow(ctx, "SELECT "+expression, nil, &value)
	}
	return value, err
}

// AfterBegin returns an op that calls fn before op runs, while its transaction is open.
func AfterBegin(op Op, fn func()) Op { return delayedOp{op, fn} }

type delayedOp struct {
	Op

	fn func()
}

func (o delayedOp) run(tx *txn) (Result, error) {
	o.fn()
	return o.Op.run(tx)
}

// PoolWaits returns how many statements have had to wait for a connection to the first host.
func PoolWaits(d *DB) int64 {
	pool, err := d.external.sources[0].db.DB()
	if err != nil {
		return 0
	}
	return pool.Stats().WaitCount
}

// DigestCorrection exports digestCorrection.
type DigestCorrection = digestCorrection

// DisableHashes makes d act as if its server lacked the first n hash functions. Call it before d is
// used concurrently.
func DisableHashes(ctx context.Context, d *DB, n int) error {
	q, err := d.querier(liveOnly)
	if err != nil {
		return err
	}
	reduced, lay := *q.layout.dialect, *q.layout
	reduced.hashes = slices.Clone(reduced.hashes)
	for i := range n {
		reduced.hashes[i].sql = "missing_function(%)"
	}
	lay.dialect = &reduced
	target := q.layout
	q.layout = &lay
	target.hash, err = q.detectHash(ctx)
	return err
}

// CacheOf returns the local copy of an external database.
func CacheOf(d *DB) *DB { return d.external.cache.db }

// WithStalledCache calls fn while the local copy cannot write.
func WithStalledCache(d *DB, fn func()) {
	stalled, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	go func() {
		_ = d.external.cache.db.file.runExclusive(func() error { close(stalled); <-resume; return nil })
	}()
	<-stalled
	fn()
}

// CheckLayout returns the error of [RehearseExternal], unless the database is unavailable.
func CheckLayout(ctx context.Context, o ExternalOptions) error {
	d, _, err := RehearseExternal(ctx, o)
	switch {
	case errors.Is(err, ErrUnavailable):
		return nil
	case err != nil:
		return err
	}
	return d.Close()
}

// CountConfigs counts the configs of all namespaces.
func (d *DB) CountConfigs(ctx context.Context) (n int64, err error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return 0, err
	}
	from, _ := s.layout.configSource()
	_, err = s.queryRow(ctx, "SELECT COUNT(*)"+from, nil, &n)
	return n, err
}

// HistoryKeys lists the keys of the configs in a namespace that have history rows.
func (d *DB) HistoryKeys(ctx context.Context, tenant string) ([]ConfigKey, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	cond, args := s.layout.match("tenant_id", s.layout.storedTenant(tenant))
	return queryAll(ctx, s, "SELECT data_id, group_id FROM his_config_info WHERE "+cond+" GROUP BY "+s.layout.exactGroups("data_id", "group_id")+" ORDER BY group_id, data_id", args,
		func(r *sql.Rows, k *ConfigKey) error {
			k.Tenant = s.layout.namespaceOf(tenant)
			return r.Scan(stringScanner{&k.DataID}, stringScanner{&k.Group})
		})
}
