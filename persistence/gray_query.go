package persistence

import (
	"context"
	"database/sql"
	"strings"
	"time"
)

func (s source) scanGray(r *sql.Rows, g *Gray) error {
	if err := s.lay.scanGray(r, g); err != nil {
		return err
	}
	g.Content, g.Err = s.open(g.ConfigKey, g.Content)
	return nil
}

func (d *DB) grays(ctx context.Context, k kind, cond func(l *layout) (string, []any)) ([]Gray, error) {
	s, err := d.source(k)
	if err != nil {
		return nil, err
	}
	return s.grays(ctx, "g.content", cond, s.scanGray)
}

// grays lists the matching canary versions, selecting the SQL expression body as their content.
func (s source) grays(ctx context.Context, body string, cond func(l *layout) (string, []any), scan func(*sql.Rows, *Gray) error) ([]Gray, error) {
	where := " WHERE "
	if s.lay.public != "" {
		where = " WHERE g.tenant_id <> '' AND "
	}
	text, args := cond(s.lay)
	return list(ctx, s, "SELECT "+strings.Replace(grayCols, "g.content", body, 1)+" FROM "+s.lay.graySource()+where+text, args, scan)
}

// graysWithoutContent lists the matching canary versions without their content.
func (s source) graysWithout(ctx context.Context, cond func(l *layout) (string, []any)) ([]Gray, error) {
	return s.grays(ctx, "''", cond, s.lay.scanGray)
}

// grayCondition returns the SQL condition that selects the config's canary versions, ordered by
// name.
func (k ConfigKey) ofConfig(l *layout) (string, []any) {
	return "g.data_id = ? AND g.group_id = ? AND g.tenant_id = ? ORDER BY g.gray_name", []any{k.DataID, k.Group, l.tenant(k.Tenant)}
}

// Gray returns a canary version of a config, or nil if it does not exist.
func (d *DB) Gray(ctx context.Context, k ConfigKey, name string) (*Gray, error) {
	return first(d.grays(ctx, mirrored, func(l *layout) (string, []any) {
		return "g.data_id = ? AND g.group_id = ? AND g.tenant_id = ? AND g.gray_name = ?", []any{k.DataID, k.Group, l.tenant(k.Tenant), name}
	}))
}

// GraysOf returns all canary versions of a config, ordered by name.
func (d *DB) GraysOf(ctx context.Context, k ConfigKey) ([]Gray, error) {
	return d.grays(ctx, mirrored, k.ofConfig)
}

// LiveGrays is like GraysOf, but never falls back to the read cache.
func (d *DB) LiveGrays(ctx context.Context, k ConfigKey) ([]Gray, error) {
	return d.grays(ctx, live, k.ofConfig)
}

// GrayPage returns up to limit canary versions whose ID is greater than after, in ID order.
func (d *DB) GrayPage(ctx context.Context, after int64, limit int) ([]Gray, error) {
	return d.grays(ctx, mirrored, func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{after, limit} })
}

// GraySizes is like GrayPage, but returns the size of each version instead of its content.
func (d *DB) GraySizes(ctx context.Context, after int64, limit int) ([]Gray, error) {
	s, err := d.source(mirrored)
	if err != nil {
		return nil, err
	}
	return s.grays(ctx, s.measure("g.content"), func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{after, limit} },
		func(r *sql.Rows, g *Gray) error {
			err := s.lay.scanGray(r, g)
			g.Size, g.Content = sizeOf(g.Content), ""
			return err
		})
}

// GraysSince returns up to limit canary versions modified at or after since, oldest first and
// without content.
func (d *DB) GraysSince(ctx context.Context, since time.Time, limit int) ([]Gray, error) {
	s, err := d.source(live)
	if err != nil {
		return nil, err
	}
	return s.graysWithout(ctx, func(l *layout) (string, []any) {
		return "g.gmt_modified >= ? ORDER BY g.gmt_modified, g.id LIMIT ?", []any{l.at(since), limit}
	})
}
