package backup_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/bucket"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func withKeys(endpoint string) backup.S3Options {
	return backup.S3Options{Endpoint: endpoint, Region: "here", AccessKey: bucket.AccessKey, SecretKey: bucket.SecretKey}
}

func openStore(t *testing.T, o backup.S3Options, allowed string) backup.Store {
	t.Helper()
	rule, err := egress.New([]string{allowed}, nil)
	st.Must(t, err)
	store, err := backup.NewStore("s3://backups/pharos/prod", o, rule)
	st.Must(t, err)
	return store
}

func listError(t *testing.T, store backup.Store) error {
	t.Helper()
	_, err := store.List(t.Context())
	return err
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

func TestBusyBucketWithObjectLock(t *testing.T) {
	t.Parallel()
	b := bucket.Start(t)
	synctest.Test(t, func(t *testing.T) {
		s := backup.New(options(t, st.New(t, 0).DB, openStore(t, withKeys(b.URL+"/behind/a/gateway"), egress.Loopback)))
		defer func() { st.Must(t, s.Close()) }()
		b.SlowPuts.Store(2)
		b.SlowGets.Store(2)
		_, err := s.Create(t.Context())
		st.Must(t, err)

		b.SlowGets.Store(100)
		_, err = s.Create(t.Context())
		wantError(t, err, "503 SlowDown: Please reduce your request rate")
		b.SlowGets.Store(0)
		all, err := s.List(t.Context())
		st.Must(t, err)
		st.Equal(t, "backups, with the one that could not be read back", len(all), 2)
		_, err = s.Verify(t.Context(), all[0].Name)
		st.Must(t, err)
	})
}

// unreadableStore accepts writes but fails reads until readable is set.
type unreadableStore struct {
	backup.Directory

	readable *atomic.Bool
}

func (u unreadableStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if !u.readable.Load() {
		return nil, os.ErrPermission
	}
	return u.Directory.Get(ctx, name)
}

func TestUnverifiedBackupDoesNotDisplaceOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := unreadableStore{backup.Directory(t.TempDir()), new(atomic.Bool)}
		o := options(t, st.New(t, 0).DB, store)
		o.Interval, o.Keep, o.Schedules = time.Hour, 1, func() bool { return true }
		s := backup.New(o)
		run := func(d time.Duration, readable bool, want string) {
			t.Helper()
			store.readable.Store(readable)
			st.RunFor(t, d, s.Run)
			all, err := s.List(t.Context())
			st.Must(t, err)
			st.Equal(t, "backups", st.Join(all, func(f backup.File) string { return f.Created.Format("15:04") }), want)
			st.Equal(t, "the schedule is sound", s.Schedule().Error == "", readable)
		}
		run(55*time.Minute, true, "00:00")
		run(30*time.Minute, false, "01:00, 00:00")
		run(time.Minute, true, "01:00")
	})
}

func TestBucketWithPrivateCA(t *testing.T) {
	t.Parallel()
	b := bucket.StartTLS(t)
	synctest.Test(t, func(t *testing.T) {
		o := withKeys(b.URL)
		wantError(t, listError(t, openStore(t, o, egress.Loopback)), "pharos.backup.s3.ca-file")
		o.CAFile = b.CAFile
		st.Must(t, listError(t, openStore(t, o, egress.Loopback)))
		o.CAFile = os.DevNull
		_, err := backup.NewStore("s3://backups", o, egress.Rule{})
		wantError(t, err, "no PEM certificate")
	})
}

// setPodEnv clears the inherited AWS environment variables and sets the given ones.
func setPodEnv(t *testing.T, variables map[string]string) {
	t.Helper()
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
}

func TestPodCredentialsAreRefreshed(t *testing.T) {
	b, file := bucket.Start(t), filepath.Join(t.TempDir(), "token")
	for path, variables := range map[string]map[string]string{
		"":           {"AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": "the-role"},
		"/container": {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": file, "AWS_CONTAINER_CREDENTIALS_FULL_URI": b.URL + "/container"},
	} {
		setPodEnv(t, variables)
		synctest.Test(t, func(t *testing.T) {
			store := openStore(t, backup.S3Options{Endpoint: b.URL, Region: "here", RoleEndpoint: b.URL + path}, egress.Loopback)
			st.Must(t, os.WriteFile(file, []byte("an old token"), 0o600))
			wantError(t, listError(t, store), "failed to get credentials from pharos.backup.s3.role-endpoint")
			st.Must(t, os.WriteFile(file, []byte(bucket.Identity), 0o600))
			for _, passed := range []time.Duration{0, time.Hour, time.Minute} { // the last credentials are revoked before they expire
				faketime.Pass(passed)
				b.Rotate(time.Now().Add(time.Hour))
				st.Must(t, listError(t, store))
			}
		})
	}
}

func TestCredentialsComeOnlyFromConfiguredEndpoint(t *testing.T) {
	b, other, file := bucket.Start(t), bucket.Start(t), filepath.Join(t.TempDir(), "token")
	st.Must(t, os.WriteFile(file, []byte(bucket.Identity), 0o600))
	setPodEnv(t, map[string]string{"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": file, "AWS_CONTAINER_CREDENTIALS_FULL_URI": other.URL + "/container"})
	synctest.Test(t, func(t *testing.T) {
		_, err := backup.NewStore("s3://backups", backup.S3Options{Endpoint: b.URL}, egress.Rule{})
		wantError(t, err, "requires either pharos.backup.s3.access-key")
		wantError(t, listError(t, openStore(t, backup.S3Options{Endpoint: b.URL, RoleEndpoint: b.URL}, egress.Loopback)), "an address other than the configured endpoint")

		// The address in the setting is allowed only for credential requests.
		err = listError(t, openStore(t, backup.S3Options{Endpoint: b.URL, RoleEndpoint: other.URL}, egress.None))
		if _, refused := errors.AsType[*egress.RefusalError](err); !refused || strings.Contains(err.Error(), "failed to get credentials") {
			t.Errorf("%v, want credentials and a refused store", err)
		}
	})
}
