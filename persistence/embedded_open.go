package persistence

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/driver" // called directly, because users of pharostest may register another "sqlite3"
	"github.com/ncruces/go-sqlite3/gormlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/pharos-registry/pharos/persistence/internal/pagesum"
)

// maxReadConns is the number of read connections to an SQLite file.
const maxReadConns = 4

// sqliteConns holds the open connections to an SQLite file.
type sqliteConns struct {
	// readers is a semaphore with a unit for each read connection. The fields below are replaced only by the writer
	// goroutine or after its end, while holding all units.
	readers chan struct{}
	guard   *pagesum.Guard // nil without checksums
	conn    *writeConn
	write   *gorm.DB // used only by the writer goroutine
	read    *gorm.DB
}

// openFile opens the SQLite file at path and migrates it to the latest schema. If syncCommits is
// false, a power failure may lose the last commits, which the Raft log then replays.
func (c *sqliteConns) openFile(path string, syncCommits bool) (err error) {
	sync := "normal"
	if syncCommits {
		sync = "full"
	}
	dsn := fileURI(path, "_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)&_pragma=synchronous("+sync+")"+
		"&_pragma=journal_size_limit(67108864)&_pragma=wal_autocheckpoint(1000)") // a checkpoint blocks all writes, so it must be small
	if c.guard != nil {
		dsn += "&vfs=" + c.guard.VFS
	}
	defer func() {
		if err != nil {
			err = errors.Join(asDamage(path, err), c.closeFile())
		}
	}()
	pool, err := driver.Open(dsn + "&_pragma=cache_size(-8192)") // in KiB; each reader has the default of 2,000 and relies on the OS cache
	if err != nil {
		return err
	}
	if c.conn, err = newWriteConn(pool); err != nil {
		return errors.Join(err, pool.Close())
	}
	if c.write, err = gorm.Open(gormlite.OpenDB(c.conn), gormConfig()); err != nil {
		return err
	}
	if err = migrateSchema(c.write); err != nil {
		return err
	}
	r, err := driver.Open(dsn)
	if err != nil {
		return err
	}
	r.SetMaxOpenConns(maxReadConns)
	r.SetMaxIdleConns(maxReadConns)
	if c.read, err = gorm.Open(gormlite.OpenDB(newReadPool(r)), gormConfig()); err != nil {
		return errors.Join(err, r.Close())
	}
	return nil
}

func gormConfig() *gorm.Config {
	return &gorm.Config{
		Logger:                 logger.Discard,
		SkipDefaultTransaction: true,
		TranslateError:         true,
		// Every op carries its own timestamps. A column that GORM fills automatically gets the zero
		// time, which is visibly wrong but identical on every node.
		NowFunc: func() time.Time { return time.Time{} },
	}
}

func (c *sqliteConns) closeFile() error {
	var err error
	if c.read != nil {
		err = closeDB(c.read)
	}
	if c.conn != nil {
		err = errors.Join(err, c.conn.Close())
	}
	if c.guard != nil {
		err = errors.Join(err, c.guard.Close())
	}
	c.read, c.write, c.conn, c.guard = nil, nil, nil, nil
	return err
}

func closeDB(g *gorm.DB) error {
	s, err := g.DB()
	if err != nil {
		return err
	}
	return s.Close()
}

// query runs a query on a read connection, or in the current transaction if ctx belongs to a write
// hook.
func (c *sqliteConns) query(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
	if tx, _ := ctx.Value(applyingKey{}).(*txn); tx != nil { // a write hook reads from its op's transaction
		return tx.querier().run(ctx, query, args, fn)
	}
	select {
	case c.readers <- struct{}{}:
		defer func() { <-c.readers }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.read == nil {
		return ErrClosed
	}
	err := runQuery(polledContext{ctx}, c.read.Statement.ConnPool, query, args, fn) //nolint:contextcheck // it wraps ctx
	if errors.Is(err, sqlite3.INTERRUPT) && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// polledContext reports cancellation only through Err, which the SQLite driver polls. Given a Done
// channel, database/sql starts a goroutine for each query. That goroutine waits for a mutex while
// SQLite sleeps between attempts to lock the file, which stops a fake clock forever.
type polledContext struct{ context.Context } //nolint:containedctx // it is a context

// Done implements context.Context.
func (polledContext) Done() <-chan struct{} { return nil }

// excludeReaders waits for the running queries, and blocks new ones until release is called.
func (c *sqliteConns) excludeReaders() (release func()) {
	for range maxReadConns {
		c.readers <- struct{}{}
	}
	return func() {
		for range maxReadConns {
			<-c.readers
		}
	}
}

// checkpoint copies as much of the write-ahead log into the database file as active readers allow.
func (c *sqliteConns) checkpoint() error {
	if c.conn == nil {
		return nil
	}
	return runQuery(context.Background(), c.conn, "PRAGMA wal_checkpoint(PASSIVE)", nil, func(*sql.Rows) error { return nil })
}

func runQuery(ctx context.Context, pool gorm.ConnPool, query string, args []any, fn func(*sql.Rows) error) (err error) {
	rows, err := pool.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer func() {
		if e := rows.Close(); err == nil {
			err = e
		}
	}()
	for rows.Next() {
		if err := fn(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}
