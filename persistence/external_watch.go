package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"gorm.io/gorm"
)

// start makes the first connection and determines the database's time zone.
func (e *external) begin(ctx context.Context, o ExternalOptions) error {
	if err := e.recallZone(ctx, o); err != nil {
		return err
	}
	if err := e.firstProbe(ctx); err != nil {
		return err
	}
	return e.keepZone(ctx)
}

// initialProbe probes the hosts at startup. It retries if the connection breaks, because a proxy or
// a busy server that closes a connection should not abort startup.
func (e *external) firstProbe(ctx context.Context) error {
	const most = 3
	err := e.probe(ctx)
	for i := 1; i < most && broken(err); i++ {
		select {
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return err
		}
		err = e.probe(ctx)
	}
	return err
}

// monitorPrimary probes the hosts until ctx is canceled: every probeInterval while a primary is
// available, and every probeRetryInterval otherwise. It notifies the restore observers after a
// recovery or failover.
func (e *external) watch(ctx context.Context) {
	timer := time.NewTimer(probeEvery)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-e.kick:
		}
		was := e.now.Load()
		err := e.probe(ctx)
		if ctx.Err() != nil {
			return
		}
		is := e.now.Load()
		e.closeDeadConnections(was, is)
		switch {
		case was != nil && is == nil:
			e.db.log.Warn("external database is unavailable; serving reads from the local copy and rejecting writes", "error", err)
		case was == nil && is != nil:
			e.db.log.Info("external database is available again", "database", is.name)
			e.db.notifyRestored()
		case was != nil && is.dataSource != was.dataSource:
			e.db.log.Warn("failed over to another database server", "database", is.name, "was", was.name)
			e.db.notifyRestored()
		case is != nil && !is.readOnly.Load() && is.link.moved.Swap(false):
			e.db.log.Warn("database server became read-only; reconnected to a writable server", "database", is.name)
			e.db.notifyRestored()
		}
		if is == nil {
			timer.Reset(retryEvery)
		} else {
			timer.Reset(probeEvery)
		}
	}
}

// closeDeadConnections aborts the statements that are waiting for a host that failed its probe.
// before and after are the primary before and after the probe.
func (e *external) closeDeadConnections(was, is *connected) {
	for _, s := range e.sources {
		switch {
		case s.down.Load() == nil || s.isStandby():
		case is != nil && (was == nil || was.dataSource == s): // a failover
			s.link.age.Add(1)
			s.link.sockets.closeAll()
		default: // the host may only be overloaded, so work that makes progress continues
			s.link.age.Add(1)
			s.link.sockets.closeStalled(probeTimeout)
		}
	}
}

// errStandby is the result of probing a host that responds but accepts no writes.
var errStandby = fmt.Errorf("%w: %w", ErrUnavailable, reason(whyReadOnly))

func (s *dataSource) isStandby() bool {
	down := s.down.Load()
	return down != nil && errors.Is(*down, errStandby)
}

// probeTimeout is how long a host has to respond to a probe.
const probeTimeout = 3 * time.Second

// probe selects the first usable host as the primary. If there is no such host, it marks the
// database unavailable.
func (e *external) probe(ctx context.Context) error {
	var errs []error
	for _, s := range e.sources {
		if err := e.test(ctx, s); err != nil {
			s.down.Store(&err)
			errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
			continue
		}
		s.down.Store(nil)
		if c := e.now.Load(); c != nil && c.dataSource == s {
			run := func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
				ctx, cancel := context.WithTimeout(ctx, writeLimit)
				defer cancel()
				return translateExternal(runQuery(ctx, s.g.Statement.ConnPool, query, args, fn))
			}
			// A Galera node without quorum rejects only statements that read a table.
			err := run(ctx, "SELECT id FROM config_info LIMIT 1", nil, func(*sql.Rows) error { return nil })
			if err == nil {
				return c.lay.own.look(ctx, run)
			}
			s.down.Store(&err)
			errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
			continue
		}
		c, err := e.connect(ctx, s)
		if err == nil {
			e.now.Store(c)
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
	}
	err := errors.Join(errs...)
	e.why.Store(&err)
	e.now.Store(nil)
	return err
}

// checkHost returns an error if a host cannot be the primary. A read-only host is accepted if it is
// the only host.
func (e *external) test(ctx context.Context, s *dataSource) error {
	limit := e.pool.Test
	if limit <= 0 || limit > probeTimeout {
		limit = probeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	age := s.link.age.Load()
	off, err := s.writesOff(ctx, s.g.Statement.ConnPool)
	if err != nil {
		return translateExternal(err)
	}
	if off && s.elsewhere(ctx) {
		s.link.renew(age)
		off = false
	}
	s.readOnly.Store(off)
	if off && len(e.sources) > 1 {
		return errStandby
	}
	return nil
}

// isNewConnWritable reports whether a new connection reaches a writable server. The host name may
// resolve to a different server after a failover.
func (s *dataSource) elsewhere(ctx context.Context) bool {
	pool := sql.OpenDB(s.link)
	off, err := s.writesOff(ctx, pool)
	return errors.Join(err, pool.Close()) == nil && !off
}

// isReadOnly reports whether the server behind pool rejects writes.
func (s *dataSource) writesOff(ctx context.Context, pool gorm.ConnPool) (off bool, err error) {
	err = runQuery(ctx, pool, dialectOf(s.g).readOnly, nil, func(r *sql.Rows) error {
		var name, value string
		err := r.Scan(&name, &value)
		off = off || switchedOn(value)
		return err
	})
	return off, err
}

// isSwitchedOn parses the value of a read-only variable. MariaDB 12 has several values that mean
// "on".
func switchedOn(value string) bool { return value != "0" && !strings.EqualFold(value, "OFF") }

// ensureSchema creates the Nacos tables unless they exist. g must hold the schema lock.
func (e *external) ensureSchema(ctx context.Context, g *gorm.DB, s *dataSource) (*layout, error) {
	if lay, made, err := externalLayout(ctx, g, s.loc); made && err == nil || err != nil && !halfMade(ctx, g) {
		return lay, err
	}
	if err := createSchema(ctx, g); err != nil {
		return nil, err
	}
	e.db.log.Info("created Nacos tables in empty database", "database", s.name)
	lay, made, err := externalLayout(ctx, g, s.loc)
	if !made {
		return nil, firstErr(err, reason("the database user cannot access the Nacos tables; grant it SELECT, INSERT, UPDATE and DELETE on them"))
	}
	return lay, err
}

// connect prepares a host to be the primary: it creates the schema if needed, detects the layout,
// and runs the startup migrations.
func (e *external) connect(ctx context.Context, s *dataSource) (*connected, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	lay, made, err := externalLayout(ctx, s.g, s.loc)
	if e.foreign && !made && err == nil {
		return nil, reason("no Nacos tables found; check the database name")
	}
	if !e.foreign && (!made || err != nil) { // the database is empty, or another node may be creating the tables
		err = locked(ctx, s.g, func(g *gorm.DB) error {
			lay, err = e.ensureSchema(ctx, g, s)
			return err
		})
	}
	if err == nil && lay.dialect == postgresDialect {
		err = e.takePostgres(ctx, (&txn{s.g, lay, nil}).source())
	}
	if err == nil {
		lay.public, err = e.decidePublic(ctx, s, lay)
	}
	if err != nil {
		return nil, translateExternal(err)
	}
	if e.foreign { // a foreign database is never modified
		return &connected{s, lay}, nil
	}
	if lay.gray && e.oneGray {
		lay.beta, lay.tag = false, false
	}
	err = e.migrateRows(ctx, s, lay)
	if class := classOf(err); lay.dialect == postgresDialect && (class == readOnly || class == forbidden) { // reads still work
		e.db.log.Warn("cannot migrate rows from an earlier Nacos version because the database is not writable; will retry at next startup", "error", err)
	} else if err != nil {
		return nil, translateExternal(err)
	}
	e.describe(s, lay)
	return &connected{s, lay}, nil
}

// migrateRows runs the row migrations that Nacos runs at startup.
func (e *external) migrateRows(ctx context.Context, s *dataSource, lay *layout) error {
	if lay.public != "" {
		if err := migrateTwins(ctx, s, lay); err != nil {
			return err
		}
	}
	if lay.gray && (lay.beta || lay.tag) {
		return e.migrateLegacy(ctx, s, lay)
	}
	return nil
}

// logConnected logs the new connection and the features that its schema does not support.
func (e *external) describe(s *dataSource, lay *layout) {
	var without []string
	if !lay.gray {
		without = append(without, "config rollouts other than beta and tag")
	}
	if !lay.historyExt {
		without = append(without, "config rollout history", "config history details")
	}
	e.db.log.Info("connected to external database", "kind", lay.name, "database", s.name, "public_namespace", lay.public, "without", strings.Join(without, ", "))
}
