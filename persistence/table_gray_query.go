package persistence

import (
	"context"
	"database/sql"
	"strings"
)

func (q querier) scanGray(r *sql.Rows, g *Gray) error {
	if err := q.layout.scanGray(r, g); err != nil {
		return err
	}
	g.Content, g.MD5, g.Err = q.open(g.ConfigKey, g.Content, g.MD5)
	return nil
}

func (d *DB) grays(ctx context.Context, mode readMode, cond func(l *layout) (string, []any)) ([]Gray, error) {
	s, err := d.querier(mode)
	if err != nil {
		return nil, err
	}
	return s.grays(ctx, grayCols, cond, s.scanGray)
}

// grays lists the matching canary versions, selecting the given columns.
func (q querier) grays(ctx context.Context, cols string, cond func(l *layout) (string, []any), scan func(*sql.Rows, *Gray) error) ([]Gray, error) {
	where := " WHERE "
	if q.layout.publicTenantID != "" {
		where = " WHERE g.tenant_id <> '' AND "
	}
	text, args := cond(q.layout)
	return queryAll(ctx, q, "SELECT "+cols+" FROM "+q.layout.graySource()+where+text, args, scan)
}

// graysWithoutContent lists the matching canary versions without their content.
func (q querier) graysWithoutContent(ctx context.Context, cond func(l *layout) (string, []any)) ([]Gray, error) {
	return q.graySummaries(ctx, "''", cond, q.layout.scanGray)
}

// graySummaries lists the matching canary versions, selecting the SQL expression body instead of
// their content.
func (q querier) graySummaries(ctx context.Context, body string, cond func(l *layout) (string, []any), scan func(*sql.Rows, *Gray) error) ([]Gray, error) {
	rows, err := q.grays(ctx, strings.Replace(grayCols, "g.content, g.md5", body+", "+q.layout.digestColumn("g"), 1), cond, scan)
	if err != nil {
		return nil, err
	}
	return rows, resolveDigests(ctx, q, q.layout.graySource(), "id", rows)
}

// grayCondition returns the SQL condition that selects the config's canary versions, ordered by
// name.
func (k ConfigKey) grayCondition(l *layout) (string, []any) {
	cond, args := l.matchKey("g.", k)
	return cond + " ORDER BY g.gray_name", args
}

// Gray returns a canary version of a config, or nil if it does not exist.
func (d *DB) Gray(ctx context.Context, k ConfigKey, name string) (*Gray, error) {
	return firstOrNil(d.grays(ctx, d.modeFor(k), func(l *layout) (string, []any) {
		return l.matchKey("g.", k, "g.gray_name", name)
	}))
}

// GraysOf returns all canary versions of a config, ordered by name.
func (d *DB) GraysOf(ctx context.Context, k ConfigKey) ([]Gray, error) {
	return d.grays(ctx, d.modeFor(k), k.grayCondition)
}

// GrayPage returns up to limit canary versions whose ID is greater than afterID, in ID order.
func (d *DB) GrayPage(ctx context.Context, afterID int64, limit int) ([]Gray, error) {
	return d.grays(ctx, withHeld, func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{afterID, limit} })
}

// GraySizes returns up to limit canary versions whose ID is greater than afterID, in ID order. Each
// has its Size set, but no content.
func (d *DB) GraySizes(ctx context.Context, afterID int64, limit int) ([]Gray, error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return nil, err
	}
	return s.graySummaries(ctx, s.sizeExpression("g.content"), func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{afterID, limit} },
		func(r *sql.Rows, g *Gray) error {
			err := s.layout.scanGray(r, g)
			g.Size, g.Content = parseSize(g.Content), ""
			return err
		})
}
