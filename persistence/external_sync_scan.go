package persistence

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// maxScanSpan limits the span of the ID ranges that share a query, which may also read the gaps.
const maxScanSpan = 5 * limits.ScanPage

// EachSummary calls fn for each main version in the given ascending ranges, without its content. With namesOnly,
// it reads only IDs and keys.
func (s *Source) EachSummary(ctx context.Context, ranges []IDRange, namesOnly bool, fn func(*ConfigInfo)) error {
	return s.db.eachSummary(ctx, ranges, namesOnly, fn)
}

// Canaries summarizes all canary versions.
func (s *Source) Canaries(ctx context.Context) (map[ConfigKey][]reconcile.Canary, error) {
	return s.db.readCanaries(ctx)
}

func (d *DB) eachSummary(ctx context.Context, ranges []IDRange, namesOnly bool, fn func(*ConfigInfo)) error {
	for len(ranges) > 0 {
		n := 1
		for n < len(ranges) && ranges[n].Last < ranges[0].First+maxScanSpan {
			n++
		}
		r := IDRange{First: ranges[0].First, Last: ranges[n-1].Last}
		for more := true; more; {
			rows, err := d.summaryPage(ctx, r, ranges[:n], namesOnly)
			if err != nil {
				return err
			}
			for i := range rows {
				fn(&rows[i])
				r.First = rows[i].ID + 1
			}
			more = len(rows) == limits.ScanPage
		}
		ranges = ranges[n:]
	}
	return nil
}

// summaryPage returns the first rows of r, except those in the gaps between parts.
func (d *DB) summaryPage(ctx context.Context, r IDRange, parts []IDRange, namesOnly bool) ([]ConfigInfo, error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	within, args := q.layout.between("c.id"), []any{r.First, r.Last}
	for i := 1; i < len(parts); i++ {
		args = append(args, parts[i-1].Last+1, parts[i].First-1)
	}
	cond := within + strings.Repeat(" AND NOT ("+within+")", len(parts)-1) + " ORDER BY c.id LIMIT ?"
	args = append(args, limits.ScanPage)
	if from, and := q.layout.configSource(); namesOnly {
		return queryAll(ctx, q, "SELECT "+q.layout.configColsWith("''", "''", false)+from+and+cond, args, q.scanRawConfig)
	}
	rows, err := q.configs(ctx, false, false, cond, args, "")
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	tags, err := q.tagsBetween(ctx, rows[0].ID, rows[len(rows)-1].ID)
	for i := range rows {
		if list, ok := tags[rows[i].ID]; ok {
			rows[i].Tags = &list
		}
	}
	return rows, err
}

// between returns the condition that a column is within two bounds. On PostgreSQL, it casts the bounds,
// because they may not fit the column's type.
func (l *layout) between(column string) string {
	if l.dialect == postgresDialect {
		return column + " BETWEEN CAST(? AS bigint) AND CAST(? AS bigint)"
	}
	return column + " BETWEEN ? AND ?"
}

// readCanaries summarizes all canary versions.
func (d *DB) readCanaries(ctx context.Context) (map[ConfigKey][]reconcile.Canary, error) {
	q, err := d.querier(liveOnly)
	all := map[ConfigKey][]reconcile.Canary{}
	for after, more := int64(-1), true; more && err == nil; {
		var rows []Gray
		rows, err = q.graysWithoutContent(ctx, func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{after, limits.ScanPage} })
		for i := range rows {
			g := &rows[i]
			all[g.ConfigKey] = withCanary(all[g.ConfigKey], g)
			after = g.ID
		}
		more = len(rows) == limits.ScanPage
	}
	return all, err
}

// notice takes the rows that a query has just returned, and asks the tracker to reread each config whose
// content differs from the served content.
func (d *DB) notice(rows []ConfigInfo) {
	t := d.tracker()
	if t == nil {
		return
	}
	for i := range rows {
		if k := reconcile.Key(rows[i].ConfigKey); t.state.IsFilled() && t.state.Served(k).MD5 != rows[i].MD5 {
			t.state.Request(k)
		}
	}
}
