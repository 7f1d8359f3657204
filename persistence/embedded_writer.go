package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ncruces/go-sqlite3"
	"gorm.io/gorm"
)

const (
	// maxGroupCommitOps limits the number of ops in one group commit.
	maxGroupCommitOps = 256
	// checkpointInterval is how often the write-ahead log is checkpointed if there were writes.
	checkpointInterval = time.Minute
)

// sqliteDB is an SQLite file and its writer goroutine. Queued writes are committed as a group, so
// that many writers share one fsync.
type sqliteDB struct {
	sqliteConns

	db          *DB
	path        string
	syncCommits bool
	checksums   bool
	damage      chan error
	layout      *layout

	queue  chan writeRequest
	tasks  chan func() // functions for the writer goroutine to run between commits
	stop   chan struct{}
	done   chan struct{}
	closed closeOnce
}

type writeRequest struct {
	op       Op
	response chan writeResponse
}

type writeResponse struct {
	res Result
	err error
}

func newSQLiteDB(path string, db *DB, syncCommits bool) *sqliteDB {
	return &sqliteDB{
		readers: make(chan struct{}, maxReadConns),

		db: db, path: path, syncCommits: syncCommits, layout: sqliteLayout(), damage: make(chan error, 1),
		queue: make(chan writeRequest, maxGroupCommitOps), tasks: make(chan func()), stop: make(chan struct{}), done: make(chan struct{}),
	}
}

func (d *sqliteDB) apply(ctx context.Context, op Op) (Result, error) {
	r := writeRequest{op: op, response: make(chan writeResponse, 1)}
	select {
	case d.queue <- r:
	case <-d.stop:
		return Result{}, ErrClosed
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
	select {
	case a := <-r.response:
		return a.res, a.err
	case <-d.done:
		select {
		case a := <-r.response:
			return a.res, a.err
		default:
			return Result{}, ErrClosed
		}
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
}

// run is the writer goroutine.
func (d *sqliteDB) run() {
	defer close(d.done)
	tick := time.NewTicker(checkpointInterval)
	defer tick.Stop()
	group := make([]writeRequest, 0, maxGroupCommitOps)
	wrote := false
	var flusher walFlusher
	defer flusher.wg.Wait()
	for {
		select {
		case r := <-d.queue:
			group = d.commit(d.drainQueue(append(group[:0], r)))
			wrote = true
		case task := <-d.tasks:
			task()
		case <-tick.C:
			if !wrote {
				continue
			}
			wrote = false
			if err := d.checkpoint(); err != nil {
				d.db.log.Warn("failed to checkpoint SQLite write-ahead log", "file", d.path, "error", err)
			}
		case <-d.stop:
			return
		}
		if !d.syncCommits {
			flusher.noteCommit(d.path + "-wal")
		}
	}
}

// drainQueue appends queued requests to group, without blocking.
func (d *sqliteDB) drainQueue(group []writeRequest) []writeRequest {
	for len(group) < maxGroupCommitOps {
		select {
		case r := <-d.queue:
			group = append(group, r)
		default:
			return group
		}
	}
	return group
}

// commit runs a group of ops in one transaction, notifies the observers and responds to each
// request. If the transaction fails, it retries the ops individually, so that one bad op does not
// fail the others. It returns group for reuse.
func (d *sqliteDB) commit(group []writeRequest) []writeRequest {
	results := make([]writeResponse, len(group))
	err := d.write.Transaction(func(g *gorm.DB) error {
		for i, r := range group {
			res, rejection, err := d.db.runOp(g, d.layout, r.op, false)
			if err != nil {
				return err
			}
			results[i] = writeResponse{res, rejection}
		}
		return nil
	})
	switch {
	case err != nil && len(group) > 1:
		for i := range group {
			d.commit(group[i : i+1])
		}
		return group
	case err != nil:
		results[0] = writeResponse{err: d.translateWriteError(err)}
	}
	for i, r := range group {
		if results[i].err == nil {
			d.db.notify(r.op, results[i].res)
		}
		r.response <- results[i]
	}
	return group
}

// translateWriteError translates the error of a write. It checks the free space, because the driver
// can report a full disk as a generic I/O error.
func (d *sqliteDB) translateWriteError(err error) error {
	if errors.Is(err, sqlite3.IOERR) && isDiskFull(filepath.Dir(d.path)) {
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, publicError("the disk is full"), err)
	}
	return d.layout.translate(err)
}

// vacuum rewrites the file to erase its free pages, which still contain deleted content. It blocks
// all writes.
func (d *sqliteDB) vacuum(ctx context.Context) error {
	return d.runExclusive(func() error {
		for _, q := range []string{"VACUUM", "PRAGMA wal_checkpoint(TRUNCATE)"} {
			if err := runQuery(ctx, d.conn, q, nil, func(*sql.Rows) error { return nil }); err != nil {
				return d.translateWriteError(err)
			}
		}
		return nil
	})
}

// runExclusive runs fn on the writer goroutine, between commits, and returns its error.
func (d *sqliteDB) runExclusive(fn func() error) error {
	errs := make(chan error, 1)
	select {
	case d.tasks <- func() { errs <- fn() }:
		return <-errs
	case <-d.done:
		return ErrClosed
	}
}

func (d *sqliteDB) close() error {
	return d.closed.do(func() error {
		close(d.stop)
		<-d.done
		defer d.excludeReaders()()
		return errors.Join(d.closeFile())
	})
}
