package persistence

import (
	"context"
	"crypto/md5" //nolint:gosec // the digest that configs have on the wire
	"database/sql"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/seal"
)

// Contents are read one by one when they are needed: a server keeps only the description
// of a config in memory.
//
// If the database is an external one, they are read from the mirror as far as it has them.

// Text is the content of one copy of a config, as a query for many returns it.
type Text struct {
	MD5     string // as stored; "" if there is none
	Content string
	Err     error // why the content cannot be read
}

// Is reports whether this is the content with a digest.
func (t *Text) Is(digest string) bool {
	if t.MD5 != "" {
		return t.MD5 == digest
	}
	sum := md5.Sum([]byte(t.Content)) //nolint:gosec // as above
	return hex.EncodeToString(sum[:]) == digest
}

// Text reads the content of the gray copy of a config, or of the config itself if gray is
// "". It is refused with ErrNotFound if there is none, and with ErrConflict if its digest
// differs.
func (d *DB) Text(ctx context.Context, k ConfigKey, gray, digest string) (string, error) {
	if d.ext != nil && d.ext.mirror != nil {
		if text, ok := d.ext.mirror.text(ctx, k, gray, digest); ok {
			return text, nil
		}
	}
	s, err := d.source(live)
	if err != nil {
		return "", err
	}
	return s.text(ctx, k, gray, digest)
}

func (s source) text(ctx context.Context, k ConfigKey, gray, digest string) (string, error) {
	const where = " WHERE data_id = ? AND group_id = ? AND tenant_id = ?"
	query, args := "SELECT md5, content FROM config_info"+where, []any{k.DataID, k.Group, s.lay.tenant(k.Tenant)}
	if gray != "" {
		query, args = "SELECT md5, content FROM "+s.lay.graySource()+where+" AND gray_name = ?", append(args, gray)
	}
	var t Text
	found, err := s.one(ctx, query, args, text{&t.MD5}, &t.Content)
	switch {
	case err != nil:
		return "", err
	case !found:
		return "", ErrNotFound
	}
	if t.Content, err = s.open(k, t.Content); err != nil {
		return "", err
	}
	if !t.Is(digest) {
		return "", ErrConflict
	}
	return t.Content, nil
}

// Texts reads the contents of the configs with these ids, of which there may be some
// hundreds at most. Ids that do not exist are missing in the result. The contents may be
// older than those that Text reads: compare their digests.
func (d *DB) Texts(ctx context.Context, ids []int64) (map[int64]Text, error) {
	if d.ext != nil && d.ext.mirror != nil {
		d = d.ext.mirror.db
	}
	s, err := d.source(live)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	in, args := inIDs(ids)
	out := make(map[int64]Text, len(ids))
	err = s.each(ctx, "SELECT id, data_id, group_id, tenant_id, md5, content FROM config_info WHERE id IN "+in, args, func(r *sql.Rows) error {
		var id int64
		var k ConfigKey
		var t Text
		if err := r.Scan(&id, &k.DataID, text{&k.Group}, text{&k.Tenant}, text{&t.MD5}, &t.Content); err != nil {
			return err
		}
		k.Tenant = s.lay.tenantOf(k.Tenant)
		t.Content, t.Err = s.open(k, t.Content)
		out[id] = t
		return nil
	})
	return out, err
}

// Notified waits until observers have been notified of everything that could be read of
// a config at the time of the call.
func (d *DB) Notified(ctx context.Context, k ConfigKey) error {
	if d.ext != nil {
		d.HoldWriters(k)()
		return nil
	}
	notified := make(chan struct{})
	select {
	case d.file.tasks <- func() { close(notified) }:
	case <-d.file.done:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-notified:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// measure selects what sizeOf needs of a column: its length, and how it begins where
// it may be sealed. The rest of the content is not read.
func (s source) measure(column string) string {
	if s.ring == nil {
		return s.lay.size.of(column)
	}
	return "CONCAT(" + s.lay.size.of(column) + ", ' ', substr(" + column + ", 1, " + strconv.Itoa(seal.Head) + "))"
}

// sizeOf returns how many bytes a content has, whether it is sealed or not.
func sizeOf(measured string) int {
	length, head, _ := strings.Cut(measured, " ")
	n, err := strconv.Atoi(length)
	if err != nil {
		return 0
	}
	return seal.Size(n, head)
}

// IsMoved reports whether Text found another state than the requested one.
func IsMoved(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) }
