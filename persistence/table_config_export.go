package persistence

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// ConfigExport selects the configs to export. If IDs is set, the other fields are ignored. An empty
// Group, DataID or AppName matches everything.
type ConfigExport struct {
	IDs     []int64
	Tenant  string // "" is the public namespace
	Group   string
	DataID  string // a pattern in which "*" is a wildcard
	AppName string
}

// EachKey calls fn with the ID and key of every selected config, in ID order. It stops at the first
// error from fn and returns that error.
func (d *DB) EachKey(ctx context.Context, q ConfigExport, fn func(id int64, k ConfigKey) error) error {
	s, err := d.querier(withHeld)
	if err != nil {
		return err
	}
	if len(q.IDs) == 0 {
		cond, args := q.where(s.layout)
		return s.eachKey(ctx, cond, args, fn)
	}
	for part := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(q.IDs))), 512) {
		in, args := idPlaceholders(part)
		if err := s.eachKey(ctx, "c.id IN "+in, args, fn); err != nil {
			return err
		}
	}
	return nil
}

func (e ConfigExport) where(l *layout) (cond string, args []any) {
	names := []string{"c.tenant_id", l.storedTenant(e.Tenant)}
	if e.Group != "" {
		names = append(names, "c.group_id", e.Group)
	}
	cond, args = l.match(names...)
	w := []string{cond}
	if e.DataID != "" {
		c, a := l.like(l.exact("c.data_id"), e.DataID, true, false)
		w, args = append(w, c), append(args, a)
	}
	if e.AppName != "" {
		w, args = append(w, l.padInsensitive.apply("c.app_name")+" = ?"), append(args, e.AppName)
	}
	return strings.Join(w, " AND "), args
}

func (q querier) eachKey(ctx context.Context, cond string, args []any, fn func(id int64, k ConfigKey) error) error {
	from, and := q.layout.configSource()
	var stop error
	err := q.eachRow(ctx, "SELECT c.id, c.data_id, c.group_id, c.tenant_id"+from+and+cond+" ORDER BY c.id", args, func(r *sql.Rows) error {
		var id int64
		var k ConfigKey
		if err := r.Scan(&id, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant}); err != nil {
			return err
		}
		k.Tenant = q.layout.namespaceOf(k.Tenant)
		stop = fn(id, k)
		return stop
	})
	if stop != nil {
		return stop
	}
	return err
}
