package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"sync"

	"gorm.io/gorm"
)

// readPool is the pool of SQLite read connections, with a prepared statement cache. GORM's own
// cache is not used, because it leaks a goroutine, which breaks tests that run under fake time.
type readPool struct {
	*sql.DB // handles everything except QueryContext

	mu    sync.RWMutex // guards stmts
	stmts map[string]*sql.Stmt
}

var (
	_ gorm.ConnPool       = (*readPool)(nil)
	_ gorm.GetDBConnector = (*readPool)(nil)
)

func newReadPool(db *sql.DB) *readPool { return &readPool{DB: db, stmts: map[string]*sql.Stmt{}} }

// QueryContext implements gorm.ConnPool.
func (p *readPool) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	s, err := p.statement(ctx, query) //nolint:sqlclosecheck // the statement is cached
	switch {
	case err != nil:
		return nil, err
	case s == nil:
		return p.DB.QueryContext(ctx, query, args...)
	}
	return s.QueryContext(ctx, args...)
}

// statement returns the cached prepared statement for query, or nil if the cache is full.
func (p *readPool) statement(ctx context.Context, query string) (*sql.Stmt, error) {
	p.mu.RLock()
	s, cacheFull := p.stmts[query], len(p.stmts) >= maxCachedStatements
	p.mu.RUnlock()
	if s != nil || cacheFull {
		return s, nil
	}
	s, err := p.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	cached := cmp.Or(p.stmts[query], s)
	p.stmts[query] = cached
	p.mu.Unlock()
	if cached != s { // another query prepared it first
		return cached, s.Close() //nolint:sqlclosecheck // only a duplicate is closed
	}
	return s, nil
}

// GetDBConn implements gorm.GetDBConnector.
func (p *readPool) GetDBConn() (*sql.DB, error) { return p.DB, nil }
