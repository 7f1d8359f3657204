package persistence

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Servers keep only config metadata in memory and read content on demand. With an external
// database, content comes from the local copy if possible.

// Text is the content of a config or canary version, with its digest.
type Text struct {
	MD5     string // the stored digest; "" if the column is NULL
	Content string
	Err     error // set if the content cannot be decrypted
}

// Is reports whether the content has the given MD5 digest.
func (t *Text) Is(digest string) bool {
	if t.MD5 != "" {
		return t.MD5 == digest
	}
	return textutil.MD5(t.Content) == digest
}

// Text returns the content of the canary version named gray, or of the main version if gray is
// empty. It returns ErrNotFound if the version does not exist, and ErrConflict if its MD5 differs
// from digest.
func (d *DB) Text(ctx context.Context, k ConfigKey, gray, digest string) (string, error) {
	if c := d.localCopy(); c != nil {
		if text, ok := c.content(ctx, k, gray, digest); ok {
			return text, nil
		}
		if t := d.tracker(); t != nil {
			t.RequestCopy(k)
		}
	}
	s, err := d.querier(liveOnly)
	if err != nil {
		return "", err
	}
	if d.external == nil {
		return d.verifiedText(ctx, s, k, gray, digest)
	}
	return s.content(OnPrimary(ctx), k, gray, digest)
}

func (q querier) content(ctx context.Context, k ConfigKey, gray, digest string) (string, error) {
	from, and := q.layout.configSource()
	cond, args := q.layout.matchKey("", k)
	query := "SELECT md5, content" + from + and + cond
	if gray != "" {
		cond, args = q.layout.matchKey("", k, "gray_name", gray)
		query = "SELECT md5, content FROM " + q.layout.graySource() + " WHERE " + cond
	}
	var t Text
	found, err := q.queryRow(ctx, query, args, stringScanner{&t.MD5}, stringScanner{&t.Content})
	switch {
	case err != nil:
		return "", err
	case !found:
		return "", ErrNotFound
	}
	if t.Content, t.MD5, err = q.open(k, t.Content, t.MD5); err != nil {
		return "", err
	}
	if !t.Is(digest) {
		return "", ErrConflict
	}
	return t.Content, nil
}

// Texts returns the content of up to a few hundred configs by ID, omitting unknown IDs. It uses the
// local copy if there is one, so the content may be stale and callers must check the digests.
func (d *DB) Texts(ctx context.Context, ids []int64) (map[int64]Text, error) {
	if c := d.localCopy(); c != nil {
		d = c.db
	}
	s, err := d.querier(liveOnly)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	in, args := idPlaceholders(ids)
	out := make(map[int64]Text, len(ids))
	err = s.eachRow(ctx, "SELECT id, data_id, group_id, tenant_id, md5, content FROM config_info WHERE id IN "+in, args, func(r *sql.Rows) error {
		var id int64
		var k ConfigKey
		var t Text
		if err := r.Scan(&id, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant}, stringScanner{&t.MD5}, stringScanner{&t.Content}); err != nil {
			return err
		}
		k.Tenant = s.layout.namespaceOf(k.Tenant)
		t.Content, t.MD5, t.Err = s.open(k, t.Content, t.MD5)
		out[id] = t
		return nil
	})
	return out, err
}

// Notified waits until the observers have been notified of every write to a config that this node
// had committed before the call.
func (d *DB) Notified(ctx context.Context, k ConfigKey) error {
	return d.backend().awaitNotified(ctx, k)
}

func (e *externalDB) awaitNotified(_ context.Context, k ConfigKey) error {
	e.writeLocks.acquire(k)()
	return nil
}

func (d *sqliteDB) awaitNotified(ctx context.Context, _ ConfigKey) error {
	notified := make(chan struct{})
	select {
	case d.tasks <- func() { close(notified) }:
	case <-d.done:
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

// sizeExpression returns the SQL expression that parseSize needs: the column's length and, if it
// may be encrypted, its prefix.
func (q querier) sizeExpression(column string) string {
	if q.keyring == nil {
		return q.layout.byteLength.apply(column)
	}
	return "CONCAT(" + q.layout.byteLength.apply(column) + ", ' ', substr(" + column + ", 1, " + strconv.Itoa(seal.Head) + "))"
}

// parseSize returns the plaintext size in bytes, given the value of a sizeExpression.
func parseSize(measured string) int {
	length, head, _ := strings.Cut(measured, " ")
	n, err := strconv.Atoi(length)
	if err != nil {
		return 0
	}
	return seal.Size(n, head)
}

// IsMoved reports whether an error from [DB.Text] means that the content was changed or deleted.
func IsMoved(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) }
