package persistence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// This file decides whether a dump is loading, by comparing snapshots of the system catalog.
//
// mysqldump drops, creates, locks and fills one table after another, from config_info to users.
// pg_dump drops all keys and tables, creates and fills the tables, and adds the keys last. A load
// therefore begins when a Nacos table vanishes, is replaced or loses its keys. It ends when nothing
// has changed for a time that depends on how unfinished the tables look.

// How long the tables must stay unchanged before a load counts as finished; see patience.
const (
	settleTime = time.Second      // the tables look complete
	shortPause = 20 * time.Second // one or two tables look unfinished, which may be deliberate
	longPause  = time.Minute      // more tables are affected, or a new table awaits its rows
	forever    = time.Duration(1<<63 - 1)
)

var (
	// ErrDumpLoading means that a DBA may be loading an SQL dump. The caller should retry.
	ErrDumpLoading = fmt.Errorf("%w: %w", ErrUnavailable,
		publicError("its tables are incomplete or locked, as while a dump is loading; writes resume when the tables and their keys are complete"))
	errTablesMissing = fmt.Errorf("%w: %w", ErrUnavailable,
		publicError("Nacos tables are missing, as while a dump is loading; complete the restore, or restart Pharos to create the tables in an empty database"))
)

// dumpVerdict is the immutable result of inspecting a host's tables.
type dumpVerdict struct {
	catalog // the latest snapshot from outside a load

	isLoading    bool
	unreadable   error  // why the load prevents reads too, or nil
	loads, drops int    // how often a load has begun, and an optional table has vanished
	precondition string // SQL condition that config_info is still the same table; only for PostgreSQL
}

// dumpWatch follows the tables of one host. Any goroutine may begin a load, and only probes end it.
type dumpWatch struct {
	latest    atomic.Pointer[dumpVerdict]
	lastWrite atomic.Pointer[time.Time] // when an op that relies on the last inspection was admitted

	turn        chan struct{} // lets concurrent callers share an inspection; guards the next three fields
	inspectedAt time.Time
	counts      ddlCounts // read before the verdict's catalog
	countedAt   time.Time

	progress     catalog // the snapshot in which the load last advanced; only probes use it
	progressRows int64   // the result of loadedRows at that time
	progressedAt time.Time
}

// hasRecentWrite reports whether the tables are being inspected every second for the sake of writes.
func (w *dumpWatch) hasRecentWrite() bool {
	last := w.lastWrite.Load()
	return last != nil && time.Since(*last) < probeInterval
}

func (w *dumpWatch) verdict() *dumpVerdict {
	if v := w.latest.Load(); v != nil {
		return v
	}
	return &dumpVerdict{}
}

// accept makes now the normal state of the tables.
func (w *dumpWatch) accept(now catalog) *dumpVerdict {
	old := w.verdict()
	v := &dumpVerdict{catalog: now, loads: old.loads, drops: old.drops}
	if len(old.where(func(name string, _ tableState) bool { return !now.has(name) })) > 0 {
		v.drops++
	}
	if now.isPostgres && now.has("config_info") {
		v.precondition = fmt.Sprintf("CAST(CAST('config_info' AS regclass) AS oid) = %d", now.tables["config_info"].id)
	}
	w.latest.Store(v)
	return v
}

// isInEveryDump reports whether a table belongs to every Nacos version that has accounts.
func isInEveryDump(table string) bool { return nacosTables[table] != "" && table != "config_info_gray" }

// beginsLoad reports whether the change from before to now is the work of a dump. replaced is true if
// MySQL has dropped and created any table in between. Replacing only the history is a way to purge it.
func beginsLoad(before, now catalog, replaced bool) bool {
	return len(before.where(func(name string, old tableState) bool {
		switch t, exists := now.tables[name]; {
		case !isInEveryDump(name):
			return false
		case !exists, t.keys == 0 && old.keys > 0: // dropped, or stripped of its keys
			return true
		case t.id == old.id, name == "his_config_info":
			return false
		default:
			// The table has a new ID. In MySQL, the ID is the creation time, and counts only if it is recent: a
			// table that is much older than the previous snapshot belongs to another server behind the same name.
			return now.isPostgres || (replaced && t.id >= before.at-int64(longPause.Seconds()))
		}
	})) > 0
}

// lastTable returns the table that a MySQL dump loads last.
func (c catalog) lastTable() string {
	if c.has("users") {
		return "users"
	}
	return "tenant_info"
}

// isAhead reports whether a MySQL table is newer than the table that a dump loads last. During a load, this is
// true of the tables that the dump has already replaced.
func (c catalog) isAhead(table string) bool {
	return !c.isPostgres && c.tables[table].id > c.tables[c.lastTable()].id
}

func (c catalog) replacedSince(before catalog) []string {
	return c.where(func(name string, t tableState) bool { return isInEveryDump(name) && t.id != before.tables[name].id })
}

func (c catalog) missingSince(before catalog) []string {
	return before.where(func(name string, _ tableState) bool { return isInEveryDump(name) && !c.has(name) })
}

// patience returns how long a load may make no progress before it counts as finished. before is the state of the
// tables before the load, and now is their current state. isEmptied reports whether a table has lost its rows.
func patience(before, now catalog, isEmptied func(table string) bool) time.Duration {
	const few = 2
	missing := now.missingSince(before)
	replaced := slices.DeleteFunc(now.replacedSince(before), func(name string) bool { return name == "his_config_info" })
	keyless := now.where(func(name string, t tableState) bool { return t.keys < before.tables[name].keys })
	// A MySQL dump has replaced its first table, but not yet its last table.
	isMidway := len(replaced) > 0 && now.isAhead("config_info") && !slices.Contains(replaced, now.lastTable())
	// Unlike replaced, ahead includes the tables that were replaced before an earlier pause of the same dump.
	ahead := now.where(func(name string, _ tableState) bool { return isInEveryDump(name) && now.isAhead(name) })
	// isUnfilled reports whether the newest MySQL table still awaits its rows, with which a write could collide.
	isUnfilled := func() bool {
		slices.Reverse(replaced) // among tables from the same second, MaxFunc then picks the one that is loaded last
		if len(replaced) == 0 {
			return false
		}
		newest := slices.MaxFunc(replaced, func(a, b string) int { return cmp.Compare(now.tables[a].id, now.tables[b].id) })
		return !now.isPostgres && isEmptied(newest)
	}
	switch {
	case slices.ContainsFunc(missing, func(name string) bool { return !isAccountTable(name) }):
		return forever // a required table is missing
	case len(replaced) > few && slices.Contains(keyless, "config_info") && now.tables["config_info"].keys == 0:
		return forever // a PostgreSQL dump has yet to add the keys, and its COPY statements show no progress
	case len(keyless) > few, len(replaced) > few && len(missing) > 0, isMidway && len(ahead) > few, isUnfilled():
		return longPause
	case len(keyless) > 0, len(missing) > 0, isMidway:
		return shortPause
	}
	return settleTime
}

// joinsLoad reports whether the first snapshot of a host shows a load in progress. There is no earlier snapshot to
// compare it with, so only signs that an existing Nacos database would not have count. At a startup without a
// filled local copy, missing tables do not count: connect then fails and says how to complete the schema.
func (e *externalDB) joinsLoad(ctx context.Context, s *dataSource, now catalog) bool {
	switch {
	case !now.has("config_info"):
		return false
	case !now.has("tenant_info"):
		return e.started || (e.wasUsedBefore(ctx) && !isSchemaPartial(ctx, s.db))
	case now.isPostgres:
		own := now.where(func(name string, _ tableState) bool { return strings.HasPrefix(name, "pharos_") })
		hasKey := func(name string) bool { return now.tables[name].keys > 0 }
		if hasKey("tenant_info") || slices.ContainsFunc(own, hasKey) {
			return false
		}
		if hasKey("config_info") { // a load only if there are Pharos tables, which then all lack their keys
			return len(own) > 0
		}
		return e.wasUsedBefore(ctx)
	case !now.isAhead("config_info"):
		return false
	}
	began := now.tables["config_info"].id // older tables are not part of this load, even if they are ahead
	ahead := now.where(func(name string, t tableState) bool { return isInEveryDump(name) && t.id >= began })
	all := now.where(func(name string, _ tableState) bool { return isInEveryDump(name) })
	if !slices.Equal(ahead, all[:len(ahead)]) { // a dump skips no table
		return false
	}
	isRecent := slices.ContainsFunc(ahead, func(name string) bool { return now.at-now.tables[name].id < int64(shortPause.Seconds()) })
	switch {
	case s.firstLocked(ctx, ahead...) != "":
		return true
	case !isRecent:
		return false
	case slices.Contains(ahead, "group_capacity"): // the replacement has gone beyond the config tables
		return true
	}
	// The new config_info still awaits its rows, while the history shows that the database had configs.
	return s.isEmpty(ctx, "config_info") && !s.isEmpty(ctx, "his_config_info")
}

// presumedBefore returns the likely state of the tables before a load that this node has joined late.
func (c catalog) presumedBefore() catalog {
	before := catalog{tables: map[string]tableState{}}
	for name := range nacosTables {
		var t tableState
		switch {
		case c.isPostgres && (name == "config_info" || name == "tenant_info"):
			t.keys = 1
		case !c.isPostgres && !c.isAhead(name):
			t = c.tables[name]
		}
		before.tables[name] = t
	}
	return before
}

// inspect checks whether a load has begun on s, unless the verdict is younger than maxAge. It usually
// costs one statement, and none during a load.
func (e *externalDB) inspect(ctx context.Context, s *dataSource, maxAge time.Duration) (*dumpVerdict, error) {
	w := &s.watch
	oldest := time.Now().Add(-maxAge)
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return nil, translateExternal(ctx.Err())
	}
	old, start := w.verdict(), time.Now()
	if e.foreign || old.isLoading || w.inspectedAt.After(oldest) {
		return old, nil
	}
	now, replaced, err := s.readChange(ctx, old.catalog)
	// If no catalog has been read before, an error other than an outage or a timeout is ignored: the database
	// product has no such catalog.
	if err != nil && (len(old.tables) > 0 || errors.Is(err, ErrUnavailable) || ctx.Err() != nil) {
		return nil, err
	}
	w.inspectedAt = start
	v := &dumpVerdict{catalog: old.catalog, isLoading: true, loads: old.loads + 1, drops: old.drops}
	switch {
	case !old.has("config_info") && e.joinsLoad(ctx, s, now):
		v.catalog = now.presumedBefore()
	case !old.has("config_info"), !beginsLoad(old.catalog, now, replaced):
		// No load has begun. Without config_info, changes do not count, because a table such as "users" may
		// belong to another application.
		return w.accept(now), nil
	}
	w.latest.Store(v)
	e.db.log.Warn("database tables are being replaced, as while a dump is loading; pausing writes", "database", s.name)
	e.requestProbe()
	return v, nil
}

// readChange reads the catalog, and confirms any difference from old on the primary. See beginsLoad
// for replaced. The caller must hold s.watch.turn.
func (s *dataSource) readChange(ctx context.Context, old catalog) (now catalog, replaced bool, err error) {
	w, d := &s.watch, dialectOf(s.db)
	if time.Since(w.countedAt) < probeInterval { // while the counters are recent, one query suffices if nothing changed
		if now, err = readCatalog(ctx, d, s.probeQuery); err != nil || now.hasSameTables(old) {
			return now, false, err
		}
	}
	countsBefore, now, err := s.readCountsAndCatalog(ctx)
	if missing := now.missingSince(old); err == nil && len(missing) > 0 && s.firstLocked(ctx, missing...) == "" {
		now, err = readCatalog(OnPrimary(ctx), d, s.probeQuery) // MariaDB briefly omits a table that it rebuilds
	}
	if err == nil && !now.hasSameTables(old) {
		var countsAfter ddlCounts
		countsAfter, err = s.readDDLCounts(ctx, s.probeQuery)
		replaced = countsAfter.showsReplacementSince(w.counts)
	}
	if err == nil {
		w.counts, w.countedAt = countsBefore, time.Now()
	}
	return now, replaced, err
}

// followLoad is inspect for a probe. It also ends a load that has stood still for long enough.
func (e *externalDB) followLoad(ctx context.Context, s *dataSource) (*dumpVerdict, error) {
	v, err := e.inspect(ctx, s, 0)
	if err != nil || !v.isLoading {
		return v, err
	}
	counts, now, err := s.readCountsAndCatalog(ctx)
	if err != nil {
		return nil, err
	}
	w, next := &s.watch, *v
	if len(now.missingSince(v.catalog)) > 0 {
		next.unreadable = errTablesMissing
	}
	locked := s.firstLocked(ctx, now.replacedSince(v.catalog)...)
	if locked == "config_info" {
		next.unreadable = ErrDumpLoading
	}
	wait := patience(v.catalog, now, func(table string) bool {
		return locked == "" && e.tracker != nil && e.tracker.state.ServesRowsOf(table) && s.isEmpty(ctx, table)
	})
	var rows int64
	if locked == "" && !now.isPostgres && wait > settleTime {
		rows = s.loadedRows(ctx, now, now.replacedSince(v.catalog))
	}
	hasProgressed := locked != "" || !now.hasSameTables(w.progress) || rows > w.progressRows
	if w.progressedAt.IsZero() || hasProgressed { // progressedAt is zero in the first probe of a load
		w.progress, w.progressRows = now, rows
		w.progressedAt = time.Now()
	}
	if time.Since(w.progressedAt) < wait {
		return &next, nil
	}
	e.db.log.Info("database tables have stopped changing; resuming writes", "database", s.name, "complete", wait == settleTime)
	w.turn <- struct{}{} // during a load, no inspection waits for the database
	defer func() { <-w.turn }()
	w.counts = counts
	w.progressedAt = time.Time{}
	return w.accept(now), nil
}

// checkNoDump returns ErrDumpLoading if a load is known to have begun since c's layout was read. After
// the load, a new primaryHost replaces c.
func (c *primaryHost) checkNoDump() error {
	if c.watch.verdict().loads != c.tables.loads {
		return ErrDumpLoading
	}
	return nil
}

// confirmNoDump is checkNoDump after a new inspection.
func (e *externalDB) confirmNoDump(ctx context.Context, c *primaryHost) error {
	_, err := e.inspect(ctx, c.dataSource, 0)
	return firstErr(c.checkNoDump(), err)
}

// isLoading inspects the primary, and reports whether a dump is loading. It is true until the layout
// has been read again, and the restore observers are notified right after that.
func (e *externalDB) isLoading(ctx context.Context) (bool, error) {
	c := e.primary.Load()
	if c == nil {
		if slices.ContainsFunc(e.sources, func(s *dataSource) bool { return s.watch.verdict().isLoading }) {
			return true, nil
		}
		return false, e.unavailableError()
	}
	if err := e.confirmNoDump(OnPrimary(ctx), c); !errors.Is(err, ErrDumpLoading) {
		return false, err
	}
	return true, nil
}

// admit rejects an op while a dump is loading. The ops of a publish rely on the last inspection, which
// is about a second old. PostgreSQL's precondition and checkCreation cover that second.
func (e *externalDB) admit(ctx context.Context, c *primaryHost, op Op) error {
	switch op.(type) {
	case interface{ lockKey() ConfigKey }, ConfigBatch, ImportHistories, EnsureCapacity:
		if !c.watch.hasRecentWrite() {
			if _, err := e.inspect(ctx, c.dataSource, dbhost.RetryInterval); err != nil {
				return e.diagnose(ctx, c, err)
			}
		}
		c.watch.lastWrite.Store(new(time.Now()))
		return c.checkNoDump()
	}
	return e.diagnose(ctx, c, e.confirmNoDump(ctx, c))
}

// checkCreation guards a publish that has created a config in MySQL. If this node serves that
// config, the table may be new, and a dump would then fail on the duplicate.
func (e *externalDB) checkCreation(ctx context.Context, c *primaryHost, tx *txn, op Op) error {
	publish, ok := op.(PublishConfig)
	v := c.watch.verdict()
	if !ok || e.tracker == nil || v.isPostgres || !v.has("config_info") {
		return nil
	}
	if !e.tracker.state.Served(reconcile.Key(publish.ConfigKey)).Exists() {
		return nil
	}
	if now, err := readCatalog(ctx, mysqlDialect, tx.querier().eachRow); err != nil || now.hasSameTables(v.catalog) {
		return err
	}
	return dbhost.ErrPrecondition
}
