package persistence

import (
	"context"
	"database/sql"
	"sync"
)

// configPageSize is the number of rows that ScanConfigs reads per query.
const configPageSize = 1000

// ScanConfigs calls fn for every config in ID order, and stops at the first error. A row has its Size
// and Tags, but no Content, SrcIP, Use, Effect, Schema or Created. fn may query the database, and
// must not modify or retain the row.
func (d *DB) ScanConfigs(ctx context.Context, fn func(*ConfigInfo) error) error {
	// Two buffers alternate: while fn processes page, a goroutine reads the following rows into next. After a
	// short page, next stays empty, which ends the loop.
	var next []ConfigInfo
	var readAhead sync.WaitGroup
	defer readAhead.Wait()
	page, readErr := d.appendConfigPage(ctx, nil, 0)
	for ; readErr == nil && len(page) > 0; page, next = next, page[:0] {
		if len(page) >= configPageSize {
			readAhead.Go(func() { next, readErr = d.appendConfigPage(ctx, next, page[len(page)-1].ID) })
		}
		for i := range page {
			if err := fn(&page[i]); err != nil {
				return err
			}
		}
		readAhead.Wait()
	}
	return readErr
}

// appendConfigPage appends the next rows for ScanConfigs to the empty slice page.
func (d *DB) appendConfigPage(ctx context.Context, page []ConfigInfo, afterID int64) ([]ConfigInfo, error) {
	q, err := d.querier(withHeld)
	if err != nil {
		return nil, err
	}
	var c ConfigInfo
	var size string
	columns := "c.id, c.data_id, c.group_id, c.tenant_id, c.app_name, c.type, c.src_user, c.c_desc, c.gmt_modified, " +
		q.layout.digestColumn("c") + ", " + q.layout.dataKeyColumn("c") + ", " + q.sizeExpression("c.content")
	into := []any{
		&c.ID, &c.DataID,
		stringScanner{&c.Group},
		stringScanner{&c.Tenant},
		stringScanner{&c.AppName},
		repeatScanner{&c.Type},
		repeatScanner{&c.SrcUser},
		repeatScanner{&c.Desc},
		timeScanner{&c.Modified},
		stringScanner{&c.MD5},
		stringScanner{&c.EncryptedDataKey},
		stringScanner{&size},
	}
	from, and := q.layout.configSource()
	err = q.eachRow(ctx, "SELECT "+columns+from+and+"c.id > ? ORDER BY c.id LIMIT ?", []any{afterID, configPageSize}, func(r *sql.Rows) error {
		if err := r.Scan(into...); err != nil {
			return err
		}
		c.Tenant, c.Size = q.layout.namespaceOf(c.Tenant), parseSize(size)
		page = append(page, c)
		return nil
	})
	if err != nil || len(page) == 0 {
		return nil, err
	}
	tags, err := q.tagsBetween(ctx, page[0].ID, c.ID)
	if err != nil {
		return nil, err
	}
	for i := range page {
		if list, ok := tags[page[i].ID]; ok {
			page[i].Tags = new(list)
		}
	}
	return page, q.completeConfigs(ctx, page, false)
}

// repeatScanner scans a nullable string. If the previous row has the same value, both rows
// share a pointer.
type repeatScanner struct{ p **string }

// Scan implements sql.Scanner.
func (r repeatScanner) Scan(v any) error {
	var s string
	err := stringScanner{&s}.Scan(v)
	if v == nil {
		*r.p = nil
	} else if *r.p == nil || **r.p != s {
		*r.p = new(s)
	}
	return err
}
