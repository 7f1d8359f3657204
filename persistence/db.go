package persistence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/internal/throttle"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// ErrClosed is returned for a write to a closed database.
var ErrClosed = errors.New("the database is closed")

// DB is an embedded SQLite database, or an external MySQL or PostgreSQL database that other nodes
// share.
type DB struct {
	log              *slog.Logger
	keyring          *seal.Keyring
	feed             feed
	observers        []observer
	restoreObservers []func()
	hooksFor         func(Op, []byte) Hooks // set by ObserveAnnotated; may be nil

	attemptObserver func(ConfigKey) func(error) // set by ObserveAttempts; may be nil

	failures throttle.Failures
	standing atomic.Pointer[Standing] // nil without a recovery copy

	file     *sqliteDB   // nil for an external database
	external *externalDB // nil for SQLite
}

// backend has the operations that both kinds of database implement, each in its own way.
type backend interface {
	dialect() *dialect
	health(ctx context.Context) []SourceState
	awaitNotified(ctx context.Context, k ConfigKey) error
	close() error
}

func (d *DB) backend() backend {
	if d.external != nil {
		return d.external
	}
	return d.file
}

// localCopy returns the local copy of an external database, or nil if there is none.
func (d *DB) localCopy() *LocalCopy {
	if d.external == nil {
		return nil
	}
	return d.external.cache
}

type observer func(Op, Result)

// Options configures an embedded database. The zero value is valid.
type Options struct {
	Log *slog.Logger // nil discards logs
	// Replayed disables the fsync on each commit. Set it only if commits that a power failure loses
	// can be replayed, for example from the Raft log.
	Replayed bool
	// Keys encrypts content at rest. If it is nil, content is stored as plaintext.
	Keys *seal.Keyring
	// Checksums creates a checksum file, with which every page is verified; see [ChecksumSuffix].
	Checksums bool
}

func (o Options) logger() *slog.Logger {
	if o.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Log
}

// Open opens the SQLite file at path with default options, so every write is durable when Apply
// returns.
func Open(path string) (*DB, error) { return OpenFile(path, Options{}) }

// OpenFile opens the SQLite file at path, migrates its schema, and starts the writer goroutine.
func OpenFile(path string, o Options) (*DB, error) {
	d := &DB{log: o.logger(), keyring: o.Keys}
	if err := removeTempFiles(path); err != nil {
		return nil, err
	}
	d.file = newSQLiteDB(path, d, !o.Replayed)
	d.file.checksums = o.Checksums
	if !d.file.hasSealedMarker(d.keyring) {
		if err := d.file.removeSealedMarker(); err != nil {
			return nil, err
		}
	}
	if err := d.file.open(); err != nil {
		return nil, d.file.layout.translate(err)
	}
	go d.file.run()
	return d, nil
}

// Observe registers fn to be called after each successful op. For SQLite, the calls are in commit
// order. fn must not block. Call Observe before the first write.
func (d *DB) Observe(fn func(Op, Result)) { d.observers = append(d.observers, fn) }

// ObserveRestore registers fn to be called when any row may have changed without an op: after a
// snapshot is restored, or after an external database recovers or fails over. Call it before the
// first write.
func (d *DB) ObserveRestore(fn func()) { d.restoreObservers = append(d.restoreObservers, fn) }

func (d *DB) notifyRestored() {
	d.feed.emitTables([]string{smalltable.Users, smalltable.Tenants}, Reloaded, nil)
	for _, fn := range d.restoreObservers {
		fn()
	}
}

func (d *DB) notify(op Op, res Result) {
	if b, ok := op.(ConfigBatch); ok {
		for i, one := range res.Batch {
			if one != nil {
				d.notify(b.Ops[i], *one)
			}
		}
		return
	}
	d.emitCommit(op, &res)
	for _, fn := range d.observers {
		fn(op, res)
	}
	if _, ok := op.(FollowCopy); ok {
		d.notifyRestored()
	}
}

// Apply runs op in a transaction and returns after the commit. A [Refusal] means that the op was
// rejected and changed nothing. If ctx is canceled first, the outcome is unknown.
func (d *DB) Apply(ctx context.Context, op Op) (res Result, err error) {
	switch t := d.tracker(); {
	case t != nil:
		res, err = t.write(ctx, op)
	case d.external != nil:
		res, err = d.external.apply(ctx, op)
	default:
		res, err = d.file.apply(ctx, op)
	}
	if err != nil {
		d.logWriteFailure(op, err)
	}
	return res, err
}

// logWriteFailure logs a write that failed for a reason the operator can fix, such as a full disk
// or a missing privilege. It logs at most once per throttle.Interval. Outages of an external
// database are logged by monitorPrimary instead.
func (d *DB) logWriteFailure(op Op, err error) {
	var r Refusal
	switch {
	case errors.Is(err, dbhost.ErrBusy) && !errors.Is(err, context.Canceled):
		if n, ok := d.failures.Record(); ok {
			d.log.Warn("database write timed out waiting for a connection", "failed", n, "error", err)
		}
		return
	case errors.As(err, &r), errors.Is(err, ErrDumpLoading), errors.Is(err, ErrClosed),
		errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return // nothing for the operator to fix
	case d.external != nil && errors.Is(err, ErrUnavailable) && (d.external.primary.Load() == nil || dbhost.Reason(err) == ""):
		return // an outage: there is no primary, or the error gives no specific reason
	}
	if n, ok := d.failures.Record(); ok {
		d.log.Error("database write failed", "op", fmt.Sprintf("%T", op), "failed", n, "error", err)
	}
}

// Product returns the name of the database product: "SQLite", "MySQL" or "PostgreSQL".
func (d *DB) Product() string { return d.backend().dialect().name }

func (*sqliteDB) dialect() *dialect { return sqliteDialect }

func (e *externalDB) dialect() *dialect { return dialectOf(e.sources[0].db) }

// Close waits for writes in progress and closes the database.
func (d *DB) Close() error { return d.backend().close() }

// readMode controls whether a query may use the local copy while the external database is
// unavailable.
type readMode int

const (
	liveOnly   readMode = iota // fail with ErrUnavailable
	allowCache                 // fall back to the local copy
	withHeld                   // like allowCache, but also use the local copy while configs are held
)

// querier returns the querier for a read in the given mode.
func (d *DB) querier(mode readMode) (querier, error) {
	if t := d.tracker(); mode == withHeld && t != nil && t.state.HoldsConfigs() {
		return t.cache.current()
	}
	if d.external != nil {
		return d.external.querier(min(mode, allowCache)) // without a hold, withHeld means allowCache
	}
	return querier{run: d.file.query, layout: d.file.layout, keyring: d.keyring}, nil
}

// earlyRejecter marks an op that never writes before it returns a Refusal, and therefore needs no
// savepoint.
type earlyRejecter interface{ rejectsEarly() }

// runOp runs op in a transaction that may contain other ops. After a rejection, the transaction is
// unchanged; after any other error, it must not be committed. The op runs in a savepoint, unless it
// is an earlyRejecter and savepoint is false.
func (d *DB) runOp(g *gorm.DB, lay *layout, op Op, savepoint bool) (res Result, rejection, err error) {
	if _, ok := op.(earlyRejecter); ok && !savepoint {
		res, err = op.run(&txn{g, lay, d.keyring})
		// Only an unwrapped Refusal is safe. A wrapped one comes from the database, such as a
		// constraint violation, and the op may already have written.
		if _, ok := err.(Refusal); ok { //nolint:errorlint // wrapped errors must not match
			return Result{}, err, nil
		}
		return res, nil, err
	}
	err = g.Transaction(func(sp *gorm.DB) error {
		res, err = op.run(&txn{sp, lay, d.keyring})
		return err
	})
	if r := Refusal(0); errors.As(err, &r) {
		return Result{}, err, nil
	}
	return res, nil, err
}

// closeOnce runs a close function once and returns its error on every call.
type closeOnce struct {
	once sync.Once
	err  error
}

func (o *closeOnce) do(fn func() error) error {
	o.once.Do(func() { o.err = fn() })
	return o.err
}
