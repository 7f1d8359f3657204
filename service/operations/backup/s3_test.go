package backup_test

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/bucket"
)

func bucketStore(t *testing.T, b *bucket.Server, allowed string) backup.Store {
	t.Helper()
	return openStore(t, withKeys(b.URL), allowed)
}

func TestStoreImplementations(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for _, store := range []backup.Store{backup.Directory(t.TempDir() + "/new"), bucketStore(t, bucket.Start(t), egress.Loopback)} {
		names := func() string {
			all, err := store.List(ctx)
			st.Must(t, err)
			return st.Join(all, func(f backup.File) string { return f.Name })
		}
		st.Equal(t, store.String(), names(), "")
		for _, name := range []string{"a.zip", "b.zip", "c.zip"} {
			sum := sha256.Sum256([]byte(name))
			st.Must(t, store.Put(ctx, name, io.NewSectionReader(strings.NewReader(name), 0, int64(len(name))), sum[:]))
		}
		st.Must(t, store.Delete(ctx, "b.zip"))
		st.Equal(t, store.String(), names(), "a.zip, c.zip")
		r, err := store.Get(ctx, "c.zip")
		st.Must(t, err)
		content, err := io.ReadAll(r)
		st.Must(t, errors.Join(err, r.Close()))
		st.Equal(t, "the content", string(content), "c.zip")
		if _, err := store.Get(ctx, "b.zip"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a deleted file of %s: %v", store, err)
		}
	}
}

func TestBucketAccessErrors(t *testing.T) {
	t.Parallel()
	b := bucket.Start(t)
	synctest.Test(t, func(t *testing.T) {
		if _, err := bucketStore(t, b, egress.None).List(t.Context()); egress.Refused(err) == nil {
			t.Errorf("an address that is not allowed: %v", err)
		}
	})
	b.Denies.Store(true)
	if _, err := bucketStore(t, b, egress.Loopback).List(t.Context()); err == nil || err.Error() != "S3 GET request failed with status 403 AccessDenied: ****** may not do that" {
		t.Errorf("%v, want the explanation without the credentials", err)
	}
}
