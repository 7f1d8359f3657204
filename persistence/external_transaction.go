package persistence

import (
	"context"
	"errors"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// transact runs fn in a transaction, with the retries of [dbhost.Host.Transact]. It commits nothing
// while a dump is known to be loading.
func (s *dataSource) transact(ctx context.Context, fn func(*gorm.DB) error) error {
	before := s.watch.verdict()
	if before.isLoading {
		return ErrDumpLoading
	}
	if before.precondition != "" {
		ctx = dbhost.WithPrecondition(ctx, before.precondition)
	}
	return translateExternal(s.Transact(ctx, func(g *gorm.DB) error {
		err := fn(g)
		if s.watch.verdict().loads != before.loads { // fn may have waited for a lock of the dump
			return ErrDumpLoading
		}
		return err
	}))
}

// transactOp runs the transaction of an op. If it fails because a table is missing or has been replaced, and no
// dump is loading, transactOp retries it once. The retry can succeed because missing account tables are created
// first, and because a dropped pharos_marks table is no longer read.
func (e *externalDB) transactOp(ctx context.Context, c *primaryHost, fn func(tx *txn, isRetry bool) error) error {
	try := func(isRetry bool) error {
		inCommit := false // fn has succeeded, so an error comes from the commit
		err := c.transact(ctx, func(g *gorm.DB) error {
			err := firstErr(fn(&txn{g, c.layout, e.db.keyring}, isRetry), c.checkNoDump())
			inCommit = err == nil
			return err
		})
		c.RecordWrite(err, inCommit)
		return err
	}
	if err := try(false); dbhost.ClassOf(err) != dbhost.NoTable && !errors.Is(err, dbhost.ErrPrecondition) {
		return err
	} else if dbhost.ClassOf(err) == dbhost.NoTable && len(c.layout.absentTables) > 0 {
		if err := e.createAbsentTables(ctx, c); err != nil {
			return err
		}
	}
	if err := e.confirmNoDump(ctx, c); err != nil {
		return err
	}
	return try(true)
}

// transactOwn runs a write to Pharos's own rows, which bypasses the observers and the local copy.
func (e *externalDB) transactOwn(ctx context.Context, c *primaryHost, fn func(*txn) error) error {
	free, err := e.hosts.Acquire(ctx)
	if err != nil {
		return err
	}
	defer free()
	if err = e.confirmNoDump(ctx, c); err == nil {
		err = c.transact(ctx, func(g *gorm.DB) error { return fn(&txn{g, c.layout, nil}) })
	}
	if errors.Is(err, dbhost.ErrPrecondition) {
		e.requestProbe()
		return ErrDumpLoading
	}
	return e.diagnose(ctx, c, err)
}
