package persistence

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// start makes the first connection and determines the database's time zone.
func (e *externalDB) start(ctx context.Context, o ExternalOptions) error {
	if err := errors.Join(e.loadZone(ctx, o), e.takeover.load(o)); err != nil {
		return err
	}
	e.trackGenerations(ctx, o)
	err := e.hosts.Start(ctx, e.useHost)
	e.started = true
	if err != nil {
		return err
	}
	e.noteMisdetection(ctx)
	if o.Takeover && !e.foreign {
		if err := e.markTakeover(ctx); err != nil {
			return err
		}
	}
	if e.rehearsal {
		return nil
	}
	e.syncHistoryIDs(ctx)
	if err := e.saveZone(ctx); err != nil {
		return err
	}
	e.ensureNotesTable(ctx)
	e.recordGeneration(ctx)
	return nil
}

// monitorPrimary watches the tables and probes the hosts until ctx is canceled. It probes every
// probeInterval while the primary accepts writes, and every second otherwise. Between probes, it inspects
// the tables every second, but only on a node that writes or that may be waiting for a locked table.
func (e *externalDB) monitorPrimary(ctx context.Context) {
	nextProbe := time.Now().Add(probeInterval)
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.probeNow:
		case <-time.After(dbhost.RetryInterval):
			if c := e.primary.Load(); c != nil && time.Now().Before(nextProbe) {
				if !c.watch.hasRecentWrite() && !c.IsInUse() && !c.isOutdated() {
					continue
				}
				// Inspect the tables unless a write has just done so.
				if _, err := e.inspect(ctx, c.dataSource, dbhost.RetryInterval); err == nil && !c.isOutdated() {
					continue
				}
			}
		}
		nextProbe = time.Now()
		if e.probe(ctx) {
			nextProbe = time.Now().Add(probeInterval)
		}
	}
}

// probe selects the primary, and reports whether it accepts writes. It notifies the restore observers
// after a recovery, a failover or a change of the layout.
func (e *externalDB) probe(ctx context.Context) bool {
	before := e.primary.Load()
	changed, err := e.hosts.Probe(ctx, e.useHost)
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		if e.primary.Swap(nil) != nil {
			e.db.log.Warn("external database is unavailable; serving reads from the local copy and rejecting writes", "error", err)
		}
		return false
	}
	e.recordGeneration(ctx)
	c := e.primary.Load()
	if changed || c != before {
		e.db.notifyRestored()
	}
	e.syncHistoryIDs(ctx)
	e.ensureNotesTable(ctx)
	// Pharos never writes to a foreign database, so it is not probed for writes.
	return e.foreign || (c.checkNoDump() == nil &&
		c.ProbeWrites(ctx, "SELECT id FROM config_info WHERE 1 = 0 FOR UPDATE", "SELECT nid FROM his_config_info WHERE 1 = 0 FOR UPDATE"))
}

func (e *externalDB) sourceOf(h *dbhost.Host) *dataSource {
	return e.sources[slices.IndexFunc(e.sources, func(s *dataSource) bool { return s.Host == h })]
}

// useHost implements dbhost.UseFunc. A dump on the primary causes no failover, because the other
// hosts replicate it.
func (e *externalDB) useHost(ctx context.Context, h *dbhost.Host) (stay bool, _ error) {
	s := e.sourceOf(h)
	c := e.lastPrimary
	wasPrimary := c != nil && c.dataSource == s
	v, err := e.followLoad(ctx, s)
	switch {
	case err != nil:
		return false, err
	case v.isLoading && (!wasPrimary || v.unreadable != nil):
		// The host is unusable: it has no layout yet, or the dump prevents reads. Do not try the next host if
		// this host was the primary, or if there has been no primary yet.
		stay = wasPrimary || c == nil
		return stay, firstErr(v.unreadable, ErrDumpLoading)
	case v.isLoading: // reads continue with the old layout
	case wasPrimary && e.primary.Load() != nil && !c.isOutdated(): // the host remains the primary
		c.layout.pharosTables.addFrom(v.catalog)
		// A Galera node without quorum rejects only statements that read a table.
		_, err = s.hasRow(ctx, "SELECT id FROM config_info LIMIT 1")
		return dbhost.ClassOf(err) == dbhost.NoTable, err
	default: // a new primary, the end of an outage, or an outdated layout
		lay, err := e.connect(ctx, s)
		if err != nil {
			return false, err
		}
		c = &primaryHost{dataSource: s, layout: lay, tables: v, readAt: time.Now()}
		e.wasNacos3.Store(lay.publicTenantID != "")
	}
	e.lastPrimary = c
	s.wasUsed = true
	e.primary.Store(c)
	return false, nil
}

// isOutdated reports whether the layout must be read again. A changed column counts only after a
// delay, because a new layout may not fix it.
func (c *primaryHost) isOutdated() bool {
	const delay = 3 * time.Second
	v := c.watch.verdict()
	tablesChanged := v.loads != c.tables.loads || v.drops != c.tables.drops
	return tablesChanged || (c.wrongColumns.Load() && time.Since(c.readAt) > delay)
}

// connect prepares a host to be the primary: it creates the schema if needed, detects the layout,
// and runs the startup migrations. For another server's database (e.foreign), it only detects the
// layout.
func (e *externalDB) connect(ctx context.Context, s *dataSource) (*layout, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	lay, err := e.openSchema(ctx, s)
	if err == nil {
		err = e.prepareDialect(ctx, (&txn{s.db, lay, nil}).querier())
	}
	if err == nil {
		lay.digests = &e.digests
		lay.hash, err = (&txn{s.db, lay, nil}).querier().detectHash(ctx)
	}
	if err == nil {
		lay.publicTenantID, err = e.detectPublicTenant(ctx, s, lay)
	}
	if err != nil {
		return nil, translateExternal(err)
	}
	if e.foreign { // a foreign database is never modified
		return lay, nil
	}
	if lay.hasGray && e.oneGrayModel {
		lay.hasBeta, lay.hasTag = false, false
	}
	if err = e.migrateRows(ctx, s, lay); errors.Is(err, dbhost.ErrNotRehearsed) {
		err = nil
	}
	if class := dbhost.ClassOf(err); lay.dialect == postgresDialect && (class == dbhost.ReadOnly || class == dbhost.Denied) { // reads still work
		e.db.log.Warn("cannot migrate rows from an earlier Nacos version because the database is not writable; will retry at next startup", "error", err)
	} else if err != nil {
		return nil, translateExternal(err)
	}
	e.logConnected(s, lay)
	return lay, nil
}

// prepareDialect runs the steps of connect that differ between MySQL and PostgreSQL.
func (e *externalDB) prepareDialect(ctx context.Context, q querier) error {
	if q.layout.dialect == postgresDialect {
		return e.preparePostgres(ctx, q)
	}
	q.layout.historyIDs = &e.historyIDs
	return e.historyIDs.detect(ctx, q)
}

// migrateRows runs the row migrations that Nacos runs at startup.
func (e *externalDB) migrateRows(ctx context.Context, s *dataSource, lay *layout) error {
	if lay.publicTenantID != "" {
		if err := migrateCompatRows(ctx, s, lay); err != nil {
			return err
		}
	}
	if lay.hasGray && (lay.hasBeta || lay.hasTag) {
		return e.migrateLegacyGrays(ctx, s, lay)
	}
	return nil
}

// logConnected logs the new connection and the features that its schema does not support.
func (e *externalDB) logConnected(s *dataSource, lay *layout) {
	var without []string
	if !lay.hasGray {
		without = append(without, "config rollouts other than beta and tag")
	}
	if !lay.hasHistoryExt {
		without = append(without, "config rollout history", "config attributes in the history")
	}
	e.db.log.Info("connected to external database", "kind", lay.name, "database", s.name, "public_namespace", lay.publicTenantID, "without", strings.Join(without, ", "))
}
