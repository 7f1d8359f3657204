package persistence_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func jdbcSource(s database.Server, name string) jdbc.Source {
	set := s.Settings(name)
	return jdbc.Source{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}
}

// openTracked opens a database as a server does.
func openTracked(ctx context.Context, o persistence.ExternalOptions) (*persistence.External, error) {
	db, _, err := tracker.Open(ctx, o)
	return db, err
}

func openExternal(tb testing.TB, o persistence.ExternalOptions) *persistence.DB {
	tb.Helper()
	db, err := openTracked(tb.Context(), o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Error(err)
		}
	})
	return db.DB
}

func TestOnExternal(t *testing.T) {
	database.Each(t, testOnExternal)
}

func testOnExternal(t *testing.T, s database.Server) {
	t.Helper()
	for name, fn := range operationTests {
		t.Run(name, func(t *testing.T) {
			fn(t, openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}}))
		})
	}
	t.Run("writers at once", func(t *testing.T) {
		db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
		testConcurrentWriters(t, db)
	})
	t.Run("nodes at once", func(t *testing.T) {
		o := optionsFor(s, s.Create("nacos"), "")
		testConcurrentWriters(t, openExternal(t, o), openExternal(t, o), openExternal(t, o))
	})
	t.Run("copies of Nacos 3 follow", func(t *testing.T) { testCompatRowsAreMigrated(t, s) })
	t.Run("full pool", func(t *testing.T) { testFullPool(t, s) })
	t.Run("fenced write", func(t *testing.T) { testFencedExternalWrite(t, s) })
	t.Run("restore in several statements", func(t *testing.T) { testRestoreInSeveralStatements(t, s) })
	if m, ok := s.(*mariadb.Server); ok {
		t.Run("interrupted schema creation", func(t *testing.T) { testInterruptedSchemaCreation(t, m) })
		t.Run("one writer at a time may not create", func(t *testing.T) { testWithoutCreatePrivilege(t, m) })
	}
}

// Starting with the Nacos 3 layout copies the rows that an older server wrote under the empty
// tenant.
func testCompatRowsAreMigrated(t *testing.T, s database.Server) {
	t.Helper()
	o, op := optionsFor(s, s.Create("nacos"), ""), publish("a", "")
	op.Tenant = ""
	for _, content := range []string{"new", "changed"} {
		o.Layout, op.Content, op.MD5 = "2", content, digest(content)
		mustApply(t, openExternal(t, o), op)
		o.Layout = "3"
		if c := must(openExternal(t, o).Config(t.Context(), op.ConfigKey))(t); c == nil || c.Content != content {
			t.Errorf("%s: %+v", content, c)
		}
	}
}

// Concurrent writes to the same and to different configs all succeed, and each adds a history row.
func testConcurrentWriters(t *testing.T, nodes ...*persistence.DB) {
	t.Helper()
	db := nodes[0]
	var wg sync.WaitGroup
	for w := range 16 {
		wg.Go(func() {
			for i := range 20 {
				op := publish(fmt.Sprint("k", i%4), fmt.Sprint(w, ".", i))
				op.Tags = new("a,b")
				op.Count = &persistence.Quotas{Cluster: 100, Group: 100, Tenant: 100}
				if _, err := nodes[w%len(nodes)].Apply(t.Context(), op); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	var rows, inserts int64
	for i := range 4 {
		h := must(db.HistoryOf(t.Context(), key(fmt.Sprint("k", i)), 1, 500))(t)
		rows += h.Total
		for _, r := range h.Items {
			if r.Op == "I" {
				inserts++
			}
		}
	}
	if rows != 320 || inserts != 4 {
		t.Errorf("%d rows of history, %d inserts", rows, inserts)
	}
	if c := must(db.Capacity(t.Context(), persistence.CapacityOf{}))(t); c.Usage != 4 {
		t.Errorf("%+v", c)
	}
}

// A database user without the CREATE privilege can use every feature that needs no Pharos table.
func testWithoutCreatePrivilege(t *testing.T, s *mariadb.Server) {
	t.Helper()
	name := s.Create("nacos")
	s.Load(name, filepath.Join("testdata", "mysql", "nacos-2.0.3.sql"))
	admin := s.DB(name)
	for _, q := range []string{
		"DROP USER IF EXISTS 'rows'@'127.0.0.1'",
		"CREATE USER 'rows'@'127.0.0.1' IDENTIFIED BY 'a secret word'",
		"GRANT SELECT, INSERT, UPDATE, DELETE ON nacos.* TO 'rows'@'127.0.0.1'",
	} {
		if _, err := admin.ExecContext(t.Context(), q); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	src := jdbcSource(s, name)
	src.User, src.Password = "rows", "a secret word"
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}, Log: slog.New(slog.NewTextHandler(&out, nil))})
	wantRejection(t, db, persistence.RevokeTokens{User: "x", Before: now}, persistence.ErrUnsupported)
	sealed := publish("cipher-x", "text")
	sealed.EncryptedDataKey = "key"
	wantRejection(t, db, sealed, persistence.ErrUnsupported)
	mustApply(t, db, publish("plain", "text"))
	if n := strings.Count(out.String(), "lacks permission to create"); n != 3 { // once for each table
		t.Errorf("said %d times:\n%s", n, out.String())
	}
	s.Create("nacos")
	_, err := openTracked(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{src}})
	if err == nil || !strings.Contains(err.Error(), "cannot access or create the Nacos tables") || strings.Contains(err.Error(), "secret word") {
		t.Errorf("%v", err)
	}
}

// When several nodes start on an empty database together, one creates the tables and all succeed.
func TestConcurrentSchemaCreation(t *testing.T) {
	t.Parallel()
	database.Each(t, testConcurrentSchemaCreation)
}

func testConcurrentSchemaCreation(t *testing.T, s database.Server) {
	t.Helper()
	for round := range 3 {
		src := jdbcSource(s, s.Create("nacos"+strconv.Itoa(round)))
		var group sync.WaitGroup
		for range 6 {
			group.Go(func() {
				db, err := openTracked(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{src}, Pool: persistence.Pool{Max: 1}})
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := db.Apply(t.Context(), persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "tag_x", Rule: persistence.TagRule("x"), Content: "c", MD5: digest("c"), Max: 9}); err != nil {
					t.Error(err)
				}
				if err := db.Close(); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
	}
}

func TestMySQLRejectsUnusableDatabase(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	name := s.Create("other")
	if _, err := s.DB(name).ExecContext(t.Context(), "CREATE TABLE config_info (id int)"); err != nil {
		t.Fatal(err)
	}
	for what, tc := range map[string]struct {
		src  jdbc.Source
		want string
	}{
		"half a schema":  {jdbcSource(s, name), "schema does not match Nacos"},
		"no database":    {jdbcSource(s, "nowhere"), "nowhere"},
		"wrong password": {jdbc.Source{URL: jdbcSource(s, name).URL, User: "nacos", Password: "wrong word"}, "Access denied"},
		"no host":        {jdbc.Source{URL: "jdbc:mysql://127.0.0.1:1/x"}, persistence.ErrUnavailable.Error()},
	} {
		_, err := openTracked(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{tc.src}})
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "wrong word") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// During an outage, reads continue and writes fail, even after a restart. Writes resume when the
// database returns.
func TestExternalOutage(t *testing.T) {
	t.Parallel()
	database.Each(t, testExternalOutage)
}

func testExternalOutage(t *testing.T, s database.Server) {
	t.Helper()
	o := persistence.ExternalOptions{
		Sources:   []jdbc.Source{jdbcSource(s, s.Create("nacos"))},
		LocalCopy: filepath.Join(t.TempDir(), "copy.db"),
	}
	db := openExternal(t, o)
	back := make(chan struct{}, 8)
	db.ObserveRestore(func() { back <- struct{}{} })
	op := publish("a", "one")
	op.Tags = new("x,y")
	mustApply(t, db, op)
	mustApply(t, db, persistence.PublishGray{ConfigKey: key("a"), Writer: writer("ann"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "b", MD5: digest("b")})
	mustApply(t, db, persistence.CreateUser{Name: "u", Password: "p"})
	mustApply(t, db, persistence.CreateTenant{ID: "dev", Name: "Dev", Time: now})
	want := must(db.Config(t.Context(), key("a")))(t)
	wait.True(t, "the copy is complete", func() bool { return persistence.LocalCopyHas(db, key("a"), "beta", "u", "dev") })

	s.Kill()
	wait.True(t, "writes are refused", func() bool {
		_, err := db.Apply(t.Context(), publish("b", "two"))
		return errors.Is(err, persistence.ErrUnavailable)
	})
	check := func(db *persistence.DB) {
		t.Helper()
		var got *persistence.ConfigInfo
		wait.True(t, "reads go on", func() bool {
			var err error
			got, err = db.Config(t.Context(), key("a"))
			return err == nil && got != nil
		})
		if got.Content != want.Content || got.ID != want.ID || *got.Tags != "x,y" || !got.Modified.Equal(want.Modified) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if u := must(db.User(t.Context(), "u"))(t); u == nil {
			t.Error("the user is gone")
		}
		if _, err := db.HistoryOf(t.Context(), key("a"), 1, 10); !errors.Is(err, persistence.ErrUnavailable) {
			t.Errorf("history without the database: %v", err)
		}
	}
	check(db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = openExternal(t, o)
	db.ObserveRestore(func() { back <- struct{}{} })
	check(db)
	s.Restart()
	wait.Receive(t, "the database is back", back)
	mustApply(t, db, publish("b", "two"))
	if h := must(db.HistoryOf(t.Context(), key("a"), 1, 10))(t); h.Total != 2 {
		t.Errorf("%+v", h)
	}
}

// The first writable host is the primary.
func TestMySQLFailover(t *testing.T) {
	t.Parallel()
	one, two := mariadb.Start(t), mariadb.Start(t)
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(one, one.Create("nacos")), jdbcSource(two, two.Create("nacos"))}})
	mustApply(t, db, publish("a", "one"))
	if _, err := one.DB("").ExecContext(t.Context(), "SET GLOBAL read_only = 1"); err != nil {
		t.Fatal(err)
	}
	one.Kill()
	wait.True(t, "the second is the master", func() bool {
		_, err := db.Apply(t.Context(), publish("a", "two"))
		return err == nil
	})
	if c := must(db.Config(t.Context(), key("a")))(t); c.Content != "two" {
		t.Errorf("%+v", c)
	}
}

// With a read-only database user, writes return ErrDenied and are logged only once.
func TestMySQLReadOnlyUser(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	name := s.Create("nacos")
	mustApply(t, openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, name)}}), publish("a", "one"))
	for _, statement := range []string{"CREATE USER reader@'127.0.0.1' IDENTIFIED BY 'only'", "GRANT SELECT ON `" + name + "`.* TO reader@'127.0.0.1'"} {
		if _, err := s.DB("").ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	from := jdbcSource(s, name)
	from.User, from.Password = "reader", "only"
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{from}, Log: slog.New(slog.NewTextHandler(&log, nil))})
	if c := must(db.Config(t.Context(), key("a")))(t); c == nil || c.Content != "one" {
		t.Errorf("%+v", c)
	}
	for range 3 {
		if _, err := db.Apply(t.Context(), publish("a", "two")); !errors.Is(err, persistence.ErrDenied) {
			t.Errorf("%v", err)
		}
	}
	if got := log.String(); strings.Count(got, "database write failed") != 1 || !strings.Contains(got, "PublishConfig") || strings.Contains(got, "two") {
		t.Errorf("logged:\n%s", got)
	}
}
