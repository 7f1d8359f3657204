package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
)

const (
	// probeInterval is how often the hosts are probed while a primary is available, as in Nacos.
	probeInterval = 10 * time.Second

	probeTimeout = dbhost.ProbeTimeout
	writeTimeout = dbhost.WriteTimeout
)

// ExternalOptions configures an external MySQL or PostgreSQL database.
type ExternalOptions struct {
	Sources []jdbc.Source // in order of preference; after a failover, the chosen host stays the primary
	Pool    Pool
	Log     *slog.Logger
	// LocalCopy is the path of the local copy, a local file that serves reads during an outage. Only
	// package tracker maintains it. If it is empty, there is no local copy.
	LocalCopy string
	// Hold is how long the local copy keeps serving configs when many vanish without history; see
	// [DB.Missing]. Zero disables it.
	Hold time.Duration
	// OneGrayModel stores canary versions only in config_info_gray, if that table exists.
	// Otherwise, writes also update the legacy beta and tag tables.
	OneGrayModel bool
	// Keys encrypts content at rest, including in the local copy. If it is nil, content is stored
	// as plaintext.
	Keys *seal.Keyring
	// Foreign marks the database as another server's: opening it creates no tables and migrates no
	// rows.
	Foreign bool
	// Layout selects the tenant ID under which the public namespace is stored: "2" for the empty ID of
	// Nacos 2, or "3" for the ID "public" of Nacos 3. With any other value the layout is detected, and
	// opening fails if it is ambiguous.
	Layout string
	// Nacos is the major version of Nacos that the server's settings were written for. It is 0 if the
	// version is unknown, and 2 for every version before 3. It decides the layout if the stored configs
	// fit both layouts.
	Nacos int
	// Takeover records in the database whether it comes from Nacos 3; see [External.Nacos3].
	Takeover bool
	// Zone is the time zone in which Nacos ran. It applies if the URL specifies no zone and the
	// database has not been used with a different one. If it is empty, the local zone is used.
	Zone string
}

// Pool configures the connection pool of each database host. A zero field selects the default.
type Pool struct {
	Max      int // maximum number of open connections
	Idle     int
	IdleTime time.Duration // how long a connection may stay idle
	Lifetime time.Duration // maximum age of a connection
	Wait     time.Duration // timeout for getting a connection from the pool
	Test     time.Duration // timeout of a health probe
}

// External is an external database. It has the reads and writes of every [DB], and adds the methods that
// have no meaning for an embedded database.
type External struct{ *DB }

// externalDB is a MySQL or PostgreSQL database with one or more hosts. All statements go to the
// current primary.
type externalDB struct {
	db            *DB
	hosts         *dbhost.Group
	sources       []*dataSource
	cache         *LocalCopy // nil if there is no local copy
	tracker       *tracking  // nil unless package tracker has opened the database
	writeLocks    writeLocks // keeps observer notifications in commit order
	oneGrayModel  bool       // do not update the legacy beta and tag tables
	foreign       bool       // another server's database; create and migrate nothing
	rehearsal     bool       // validate writes instead of executing them; see RehearseExternal
	layoutSetting string     // "2" or "3" forces that Nacos layout; otherwise it is detected
	nacosVersion  int        // ExternalOptions.Nacos
	takeover      takeover   // the value of the mark of ExternalOptions.Takeover: whether the database came from Nacos 3
	zone          zoneResolver
	digests       digestMemo
	historyIDs    historyIDs                 // whether the IDs of history rows are allocated in order
	epochGuard    atomic.Pointer[EpochGuard] // nil unless the node belongs to a cluster

	primary atomic.Pointer[primaryHost] // nil while the database is unavailable

	// Only the goroutine that probes uses these fields.
	lastPrimary *primaryHost   // survives an outage
	started     bool           // the first probe has ended
	generation  generationFile // remembers the primary across restarts

	wasNacos3     atomic.Bool // the last connection found the layout of Nacos 3
	createdSchema atomic.Bool // this process created the Nacos tables

	probeNow chan struct{} // requests an immediate probe
	stop     context.CancelFunc
	done     sync.WaitGroup
	closed   closeOnce
}

// dataSource is one database host from a db.url.N setting.
type dataSource struct {
	*dbhost.Host

	name     string // "host:port/database"
	location string // the name, and the schema on PostgreSQL; see CopyTables.Locations
	db       *gorm.DB
	watch    dumpWatch // detects that a DBA is loading an SQL dump, which replaces the tables one by one
	wasUsed  bool      // the host has been the primary; only probes use it

	layoutSetting string // the URL's pharosLayout parameter
}

// primaryHost is the host in use, together with its schema layout.
type primaryHost struct {
	*dataSource

	layout *layout

	readAt       time.Time    // when the layout was read
	tables       *dumpVerdict // the state of the tables at that time
	wrongColumns atomic.Bool  // a statement has failed because a column was dropped or added
}

// OpenExternal opens a MySQL or PostgreSQL database that has the Nacos schema, or creates the
// schema in an empty database. It suits a tool that only reads and writes. To follow other writers
// with [DB.Sync], or to have a local copy, use package tracker.
func OpenExternal(ctx context.Context, o ExternalOptions) (*External, error) {
	if o.LocalCopy != "" {
		return nil, errUntracked
	}
	return openExternal(ctx, o, false)
}

func openExternal(ctx context.Context, o ExternalOptions, rehearsal bool) (*External, error) {
	e, err := newExternalDB(o, rehearsal) //nolint:contextcheck // opening a local file is not cancelable
	if err == nil {
		err = e.open(ctx, o)
	}
	if err != nil {
		return nil, err
	}
	return &External{e.db}, nil
}

// newExternalDB creates the connection pools and opens the local copy, without connecting.
func newExternalDB(o ExternalOptions, rehearsal bool) (*externalDB, error) {
	d := &DB{log: Options{Log: o.Log}.logger(), keyring: o.Keys}
	e := &externalDB{
		db: d, oneGrayModel: o.OneGrayModel, foreign: o.Foreign, layoutSetting: o.Layout, nacosVersion: o.Nacos,
		writeLocks: writeLocks{byKey: map[ConfigKey]*keyLock{}}, probeNow: make(chan struct{}, 1),
	}
	e.rehearsal = rehearsal
	d.external = e
	err := e.openPools(o)
	if err == nil && o.LocalCopy != "" {
		e.cache, err = openLocalCopy(o.LocalCopy, d)
	}
	if err != nil {
		e.hosts.Close()
		return nil, err
	}
	return e, nil
}

// open connects, and starts the background work. It closes e if it fails.
func (e *externalDB) open(ctx context.Context, o ExternalOptions) error {
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	e.stop = stop
	e.done.Go(func() { e.hosts.EnforceStallLimits(run) })
	outage := e.start(ctx, o)
	if outage != nil && !e.canStartDespite(ctx, outage) {
		return errors.Join(outage, e.close())
	}
	if e.rehearsal {
		return nil
	}
	if e.tracker != nil {
		e.tracker.Start(ctx, run, &e.done, outage)
	}
	e.done.Go(func() { e.monitorPrimary(run) })
	return nil
}

// canStartDespite reports whether err is an outage during which the local copy can serve reads.
func (e *externalDB) canStartDespite(ctx context.Context, err error) bool {
	if errors.Is(err, dbhost.ErrWouldCreate) { // a rehearsal has found an empty database
		return false
	}
	hasFilledCache := e.cache != nil && !e.cache.isUnfilled(ctx)
	onlyHostMisconfigured := errors.Is(err, dbhost.ErrMisconfigured) && len(e.sources) == 1
	return hasFilledCache && errors.Is(err, ErrUnavailable) && !onlyHostMisconfigured
}

// openPools creates a connection pool for each host, without connecting.
func (e *externalDB) openPools(o ExternalOptions) error {
	e.hosts = dbhost.NewGroup(dbhost.Pool(o.Pool), e.db.log, e.rehearsal)
	if len(o.Sources) == 0 {
		return errNoDatabase
	}
	for i, s := range o.Sources {
		targets, err := s.Targets()
		if err != nil {
			return fmt.Errorf("db.url.%d: %w", i, err)
		}
		for _, t := range targets {
			h, err := e.hosts.Add(t, gormConfig())
			if err != nil {
				return fmt.Errorf("db.url.%d: %w", i, err)
			}
			location := h.Name
			if t.Postgres != nil {
				location += "/" + t.Postgres.RuntimeParams["search_path"]
			}
			e.sources = append(e.sources, &dataSource{
				Host: h, name: h.Name, location: location, db: h.DB, layoutSetting: t.Layout, watch: dumpWatch{turn: make(chan struct{}, 1)},
			})
		}
	}
	return nil
}

func (e *externalDB) close() error {
	return e.closed.do(func() error {
		e.stop()
		e.done.Wait()
		e.hosts.Close()
		if e.cache != nil {
			return e.cache.close()
		}
		return nil
	})
}

// unavailableError returns ErrUnavailable, wrapped with the cause of the outage if it is known.
func (e *externalDB) unavailableError() error { return e.hosts.Outage() }

// diagnose requests a probe if the error of a statement suggests that the primary is down or that its
// schema has changed. It returns ErrDumpLoading if a loading dump explains err, and
// dbhost.ErrPrecondition if a new mandatory column does. Both tell the caller to retry later. Otherwise, it
// returns err.
func (e *externalDB) diagnose(ctx context.Context, c *primaryHost, err error) error {
	switch class := dbhost.ClassOf(err); {
	case errors.Is(err, ErrDumpLoading): // already diagnosed
	case class == dbhost.NoTable, class == dbhost.NoColumn:
		c.layout.forgetNotesIfDropped(err)
		if class == dbhost.NoColumn && !c.wrongColumns.Swap(true) {
			e.requestProbe()
		}
		if errors.Is(e.confirmNoDump(ctx, c), ErrDumpLoading) {
			return ErrDumpLoading
		}
	case dbhost.RequiresColumn(err, "encrypted_data_key"): // the only column that Nacos has added without a default
		if !c.wrongColumns.Swap(true) {
			e.requestProbe()
		}
		return dbhost.ErrPrecondition
	case errors.Is(err, ErrUnavailable):
		e.requestProbe()
	}
	return err
}

// requestProbe makes monitorPrimary probe the hosts immediately. It does not block.
func (e *externalDB) requestProbe() {
	select {
	case e.probeNow <- struct{}{}:
	default:
	}
}

// querier returns a querier for the primary, or for the local copy if there is an outage and the
// mode allows it.
func (e *externalDB) querier(mode readMode) (querier, error) {
	c := e.primary.Load()
	if c == nil {
		if mode == allowCache && e.cache != nil {
			return e.cache.fallback()
		}
		return querier{}, e.unavailableError()
	}
	return querier{
		run: func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
			if run, ok := ctx.Value(snapshotKey{}).(queryFunc); ok {
				return run(ctx, query, args, fn)
			}
			free, err := e.hosts.Acquire(ctx)
			if err != nil {
				return err
			}
			defer free()
			err = translateExternal(c.query(ctx, query, args, fn))
			if c.layout.lacksTableOf(query, err) {
				return nil
			}
			return e.diagnose(ctx, c, err)
		},
		layout: c.layout, keyring: e.db.keyring,
	}, nil
}

// tableRequirer is an op that writes to a Pharos table, which an external database creates on first
// use. requiredTable returns "" if the op needs no such table.
type tableRequirer interface{ requiredTable(l *layout) string }

// ensureRequiredTable creates the Pharos table that op writes to, if it needs one.
func (e *externalDB) ensureRequiredTable(ctx context.Context, c *primaryHost, op Op) error {
	if n, ok := op.(tableRequirer); ok && n.requiredTable(c.layout) != "" {
		return e.ensurePharosTable(ctx, c, n.requiredTable(c.layout))
	}
	return nil
}

// apply runs op in its own transaction, then notifies the observers and the local copy. It rejects op while
// a dump is loading. The write locks of the configs that op changes are held until after the notification.
func (e *externalDB) apply(ctx context.Context, op Op) (Result, error) {
	c := e.primary.Load()
	if c == nil {
		return Result{}, e.unavailableError()
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := e.ensureRequiredTable(ctx, c, op); errors.Is(err, dbhost.ErrNotRehearsed) {
		return Result{N: 1}, nil
	} else if err != nil {
		return Result{}, err
	}
	if err := e.admit(ctx, c, op); err != nil {
		return Result{}, err
	}
	op, release := e.writeLocks.acquireFor(op)
	defer release()
	free, err := e.hosts.Acquire(ctx)
	if err != nil {
		return Result{}, err
	}
	defer free()
	var res Result
	wasByTime := c.layout.isHistoryByTime()
	done := e.db.beginAttempt(op)
	defer func() { done(err) }() // reports the result of transactOp below
	// Three checks run after op, in its transaction, so that each can roll op back.
	run := func(tx *txn, isRetry bool) (err error) {
		res, err = e.db.runReinstating(ctx, tx, op)
		if f := fenceOf(ctx); err == nil && f != nil && f.Check != nil {
			err = f.Check(ctx) // the caller's own precondition
		}
		// An unexpected creation can mean that a dump is loading. transactOp retries only after it has ruled that out.
		if err == nil && res.Created && !isRetry {
			err = e.checkCreation(ctx, c, tx, op)
		}
		if err != nil {
			return err
		}
		return e.checkEpoch(ctx, tx.querier()) // fails if another cluster has replaced this one
	}
	if err = e.transactOp(ctx, c, run); errors.Is(err, dbhost.ErrNotRehearsed) {
		return Result{N: 1}, nil // a rehearsal reports success for a write that it cannot validate
	}
	// Probe the hosts after a reconnect, or if the history order has switched from IDs to times during this write.
	if c.Reconnected() || (!wasByTime && c.layout.isHistoryByTime()) {
		e.requestProbe()
	}
	if err != nil {
		return Result{}, e.diagnose(ctx, c, err)
	}
	e.db.notify(op, res)
	return res, nil
}
