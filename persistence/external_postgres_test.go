package persistence_test

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/postgres"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// optionsFor returns the options for a database, with extra parameters appended to its URL.
func optionsFor(s database.Server, name, parameters string) persistence.ExternalOptions {
	src := jdbcSource(s, name)
	src.URL += parameters
	return persistence.ExternalOptions{Sources: []jdbc.Source{src}}
}

func mustExec(t *testing.T, s database.Server, name, statements string) {
	t.Helper()
	must(s.DB(name).ExecContext(t.Context(), statements))(t)
}

func createNacosDatabase(s *postgres.Server, schema string) string {
	s.Load(s.Create("nacos"), filepath.Join("testdata", "postgresql", schema+".sql"))
	return "nacos"
}

func TestPostgreSQL(t *testing.T) {
	t.Parallel()
	s := postgres.Start(t)
	for _, schema := range []string{"nacos-3.2", "plugin-2.2"} {
		t.Run("takes over "+schema, func(t *testing.T) { testTakesOver(t, s, schema) })
		t.Run("users of "+schema, func(t *testing.T) { testUsersWithoutAKey(t, s, createNacosDatabase(s, schema)) })
		t.Run("operations on "+schema, func(t *testing.T) {
			need.Long(t)
			tests := maps.Clone(operationTests)
			if schema == "nacos-3.2" { // the two capacity tests expect public configs to count toward their groups
				delete(tests, "capacity of all")
				tests["capacity"] = testNacos3Capacity
			}
			for name, fn := range tests {
				if schema == "plugin-2.2" && slices.Contains([]string{"gray", "notes of changes", "publish keeps history"}, name) {
					continue // this schema lacks the required columns
				}
				mustExec(t, s, createNacosDatabase(s, schema), "TRUNCATE config_info, config_tags_relation, his_config_info, tenant_info, users")
				t.Run(name, func(t *testing.T) { fn(t, openExternal(t, optionsFor(s, "nacos", "&prepareThreshold=0"))) })
			}
		})
	}
	for name, fn := range map[string]func(*testing.T, *postgres.Server){
		"refusals": testPostgresStartupErrors, "errors": testPostgresErrors, "NUL": testNUL, "schemas": testSearchPath, "restore by a narrow user": testRestoreWithLimitedPrivileges,
		"a user twice": testDuplicateUser, "no writes, then no connections": testClosedDatabase,
		"a sequence far behind": testSequenceFarBehind, "revocations at once": testConcurrentRevocations,
	} {
		t.Run(name, func(t *testing.T) { fn(t, s) })
	}
}

func testTakesOver(t *testing.T, s *postgres.Server, schema string) {
	t.Helper()
	const columns = "SELECT CONCAT_WS(' ', table_name, column_name, data_type, character_maximum_length, column_default) FROM information_schema.columns " +
		"WHERE table_schema = 'public' AND table_name NOT LIKE 'pharos%'"
	ctx, raw := t.Context(), s.DB(createNacosDatabase(s, schema))
	before := querySorted(t, raw, columns)
	o := optionsFor(s, "nacos", "&pharosTimeZone=Asia/Shanghai&serverTimezone=UTC")
	o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
	db := openExternal(t, o)
	nacosKey, written := persistence.ConfigKey{Group: "G", DataID: "theirs"}, time.Date(2026, 3, 4, 5, 6, 7, 891e6, time.UTC)
	if c := must(db.Config(ctx, nacosKey))(t); c == nil || c.Content != "旧" || *c.Tags != "b,a" || !c.Modified.Equal(written) {
		t.Fatalf("%+v", c)
	}
	if h := must(db.HistoryOf(ctx, nacosKey, 1, 9))(t); h.Total != 1 || h.Items[0].Op != "I" {
		t.Errorf("%+v", h)
	}

	ours := publish("ours", "new")
	ours.SrcIP, ours.Tags, ours.Count = "2001:db8:1111:2222:3333:4444:5555:6666", new("x"), &persistence.Quotas{}
	mustApply(t, db, ours)
	ours.ConfigKey = nacosKey
	mustApply(t, db, ours)
	mustApply(t, db, persistence.PublishGray{ConfigKey: nacosKey, Writer: ours.Writer, Name: "beta", Rule: persistence.BetaRule("127.0.0.1"), Content: "g", MD5: digest("g")})
	mustApply(t, db, persistence.CreateTenant{ID: "new", Name: "New", Time: now})
	mustApply(t, db, persistence.InitCapacity{Time: now})
	if c := must(db.Config(ctx, nacosKey))(t); *c.SrcIP != "2001:db8:1111:222..." {
		t.Errorf("the address is %q", *c.SrcIP)
	}
	if got := querySorted(t, raw, "SELECT to_char(gmt_modified, 'HH24:MI') FROM config_info WHERE data_id = 'ours'"); got[0] != now.UTC().Add(8*time.Hour).Format("15:04") {
		t.Errorf("%v is stored as %s", now, got)
	}
	if h := must(db.HistoryOf(ctx, nacosKey, 1, 9))(t); h.Items[len(h.Items)-1].Op != "I" {
		t.Errorf("new history is not after the old: %+v", h)
	}
	want := []persistence.Tenant{{ID: "old", Name: "Old", Created: written, Modified: written}, {ID: "new", Name: "New", Created: now.Truncate(time.Millisecond), Modified: now.Truncate(time.Millisecond)}}
	if d := cmp.Diff(want, must(db.Tenants(ctx))(t)); d != "" {
		t.Error(d)
	}
	wait.True(t, "the copy is complete", func() bool { return persistence.LocalCopyHas(db, nacosKey, "beta", "theirs", "new") })

	file := filepath.Join(t.TempDir(), "image")
	if err := persistence.WriteImage(ctx, file, open(t), db); err != nil {
		t.Fatal(err)
	}
	image := must(persistence.OpenImage(file, nil))(t)
	all := func(db *persistence.DB) []any {
		return []any{must(db.Tenants(ctx))(t), must(db.Config(ctx, nacosKey))(t), must(db.GraysOf(ctx, nacosKey))(t), must(db.HistoryOf(ctx, nacosKey, 1, 9))(t)}
	}
	if d := cmp.Diff(all(db), all(image.DB)); d != "" {
		t.Errorf("-database +backup:\n%s", d)
	}
	if err := image.DB.Close(); err != nil {
		t.Error(err)
	}
	if d := cmp.Diff(before, querySorted(t, raw, columns)); d != "" {
		t.Errorf("the tables were altered:\n%s", d)
	}
}

// Neither concurrent creation nor a migration may duplicate a user.
func testUsersWithoutAKey(t *testing.T, s *postgres.Server, name string) {
	t.Helper()
	var nodes sync.WaitGroup
	const users = 20
	for _, db := range []*persistence.DB{openExternal(t, optionsFor(s, name, "")), openExternal(t, optionsFor(s, name, "")), openExternal(t, optionsFor(s, name, ""))} {
		nodes.Go(func() {
			for i := range users {
				if _, err := db.Apply(t.Context(), persistence.CreateUser{Name: fmt.Sprint("u", i), Password: "p"}); err != nil && !errors.Is(err, persistence.ErrExists) {
					t.Error(err)
				}
			}
		})
	}
	nodes.Wait()
	from := newReplica(t, persistence.CreateUser{Name: "theirs", Password: "p"}, persistence.CreateUser{Name: "moved", Password: "p"})
	must(persistence.Move(t.Context(), from, openExternal(t, optionsFor(s, name, "")), now))(t)
	if got := querySorted(t, s.DB(name), "SELECT username FROM users"); len(got) != users+2 {
		t.Errorf("%q", got)
	}
}

func testPostgresStartupErrors(t *testing.T, s *postgres.Server) {
	t.Helper()
	need.NotOn(t, "the proxy handles TLS and logins instead of PostgreSQL", need.PgBouncer, need.Pgpool)
	name := createNacosDatabase(s, "plugin-2.2")
	opens := func(o persistence.ExternalOptions, want string) {
		t.Helper()
		db, err := openTracked(t.Context(), o)
		if err == nil {
			err = db.Close()
		}
		if got := fmt.Sprint(err, " ", persistence.Advice(err)); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "wrong word") {
			t.Errorf("%s: %s; want %q", o.Sources[0].URL, got, want)
		}
	}
	opens(optionsFor(s, "nowhere", ""), "database named in db.url does not exist")
	opens(optionsFor(s, name, "&password=wrong word"), "check db.user and db.password")
	opens(optionsFor(s, name, "&currentSchema=nowhere"), "check currentSchema")
	opens(optionsFor(s, name, "&sslmode=verify-full&sslrootcert="+s.Certificate()), "")
	opens(optionsFor(s, name, "&sslmode=require&channelBinding=require"), "")
	opens(optionsFor(s, name, "&ssl=true"), "certificate is not trusted")
	opens(optionsFor(s, name, "&sslmode=require&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory"), "certificate is not trusted")
	for _, tc := range []struct{ damage, want string }{
		{"ALTER TABLE config_info DROP CONSTRAINT config_info_data_id_group_id_tenant_id_key", "CREATE UNIQUE INDEX ON config_info (data_id, group_id, tenant_id)"},
		{"DROP SEQUENCE his_config_info_nid_seq CASCADE", "ALTER TABLE his_config_info ALTER nid ADD GENERATED BY DEFAULT AS IDENTITY"},
	} {
		mustExec(t, s, name, tc.damage)
		opens(optionsFor(s, name, ""), tc.want)
		if err := persistence.CheckLayout(t.Context(), optionsFor(s, name, "")); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("the preflight after %s: %v", tc.damage, err)
		}
		mustExec(t, s, name, tc.want)
	}
	db := openExternal(t, optionsFor(s, name, ""))
	mustApply(t, db, publish("cured", "text"))
	if last := must(db.LastHistory(t.Context()))(t); last <= 5000000 {
		t.Errorf("the history goes on at %d", last)
	}
}

// Transaction conflicts are retried, and other errors are not.
func testPostgresErrors(t *testing.T, s *postgres.Server) {
	t.Helper()
	name := s.Create("nacos")
	db := openExternal(t, optionsFor(s, name, ""))
	mustExec(t, s, name, "CREATE SEQUENCE tries")
	for i, tc := range []struct {
		code   string
		times  int
		want   error // nil if a retry succeeds
		reason string
	}{
		{"40001", 3, nil, ""},
		{"40P01", 3, nil, ""},
		{"55P03", 3, nil, ""},
		{"23505", 3, nil, ""},
		{"40003", 1, persistence.ErrUnavailable, ""},
		{"08007", 1, persistence.ErrUnavailable, ""},
		{"57014", 1, persistence.ErrUnavailable, ""},
		{"53100", 1, persistence.ErrUnavailable, "server's disk is full"},
		{"26000", 1, persistence.ErrUnavailable, "prepareThreshold=0"},
		{"25006", 1000, persistence.ErrUnavailable, "server is read-only"},
		{"22001", 1, persistence.ErrValue, ""},
		{"42501", 1, persistence.ErrDenied, ""},
	} {
		mustExec(t, s, name, fmt.Sprintf("SELECT setval('tries', 1, false); CREATE OR REPLACE FUNCTION fault() RETURNS trigger LANGUAGE plpgsql AS "+
			"$$ BEGIN IF nextval('tries') <= %d THEN RAISE SQLSTATE '%s'; END IF; RETURN NEW; END $$", tc.times, tc.code))
		if i == 0 { // a deferred trigger fails the commit itself
			mustExec(t, s, name, "CREATE CONSTRAINT TRIGGER fault AFTER INSERT ON config_info INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fault()")
		}
		if _, err := db.Apply(t.Context(), publish(tc.code, "text")); !errors.Is(err, tc.want) || !strings.Contains(persistence.Advice(err), tc.reason) {
			t.Errorf("%s, %d times: %v", tc.code, tc.times, err)
		}
	}
}

// PostgreSQL cannot store NUL characters or invalid UTF-8.
func testNUL(t *testing.T, s *postgres.Server) {
	t.Helper()
	o, ctx := optionsFor(s, s.Create("nacos"), ""), t.Context()
	db := openExternal(t, o)
	for _, odd := range []string{"a\x00b", "a\xffb"} {
		wantRejection(t, db, publish("odd", odd), persistence.ErrValue)
		if u := must(db.User(ctx, odd))(t); u != nil {
			t.Errorf("%+v", u)
		}
	}
	err := persistence.Image{DB: newReplica(t, publish("odd", "a\x00b"))}.Load(ctx, persistence.ExternalOf(db), false, func() error { return nil })
	if err == nil || !strings.Contains(err.Error(), `column content of config "odd"`) || !strings.Contains(err.Error(), "encryption.key") {
		t.Errorf("a restore: %v", err)
	}
	o.Keys = newKeyring(t, false, "k")
	db = openExternal(t, o)
	mustApply(t, db, publish("odd", "a\x00b"))
	if c, scanned := must(db.Config(ctx, key("odd")))(t), scanOnly(t, db); c.Content != "a\x00b" || scanned.Size != 3 {
		t.Errorf("%+v, %+v", c, scanned)
	}
}

// Tables are looked up along the search path and created in its first schema.
func testSearchPath(t *testing.T, s *postgres.Server) {
	t.Helper()
	need.NotOn(t, "PgBouncer rejects search_path as a startup parameter", need.PgBouncer)
	name := createNacosDatabase(s, "nacos-3.2")
	mustExec(t, s, name, "CREATE SCHEMA nacos; CREATE SCHEMA other") // "nacos" is the user's name, so it precedes public
	for parameters, want := range map[string]int64{"": 1, "&currentSchema=other": 0, "&options=-c%20search_path=other": 0} {
		if got := must(openExternal(t, optionsFor(s, name, parameters)).CountConfigs(t.Context()))(t); got != want {
			t.Errorf("%q: %d configs", parameters, got)
		}
	}

	name = s.Create("shared")
	mustExec(t, s, name, "CREATE SCHEMA cfg; CREATE TABLE public.users (id serial, email text)") // another application's table
	for range 2 {
		mustApply(t, openExternal(t, optionsFor(s, name, "&currentSchema=cfg,public")), publish("a", "one"))
	}
}

func testDuplicateUser(t *testing.T, s *postgres.Server) {
	t.Helper()
	name := createNacosDatabase(s, "nacos-3.2")
	mustExec(t, s, name, "INSERT INTO users SELECT * FROM users")
	o := optionsFor(s, name, "")
	o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
	db := openExternal(t, o)
	if err := persistence.WriteImage(t.Context(), filepath.Join(t.TempDir(), "image"), open(t), db); err != nil {
		t.Error(err)
	}
	nacosKey := persistence.ConfigKey{Group: "G", DataID: "theirs"}
	mustApply(t, db, persistence.PublishGray{ConfigKey: nacosKey, Writer: publish("", "").Writer, Name: "beta", Rule: persistence.BetaRule("127.0.0.1"), Content: "g", MD5: digest("g")})
	wait.True(t, "the copy is complete", func() bool { return persistence.LocalCopyHas(db, nacosKey, "beta", "theirs", "old") })
}

// A server can start on a read-only Nacos 3 database, and from its local copy if the database
// rejects connections.
func testClosedDatabase(t *testing.T, s *postgres.Server) {
	t.Helper()
	name := createNacosDatabase(s, "nacos-3.2")
	o := optionsFor(s, name, "&pharosLayout=3")
	o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
	for _, change := range []string{"SET default_transaction_read_only = on", "ALLOW_CONNECTIONS false"} {
		s.Admin("ALTER DATABASE " + name + " " + change)
		db := must(openTracked(t.Context(), o))(t)
		if c := must(db.Config(t.Context(), persistence.ConfigKey{Group: "G", DataID: "theirs"}))(t); c == nil {
			t.Errorf("no config after %s", change)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Nacos's grant script does not allow setting a sequence.
func testRestoreWithLimitedPrivileges(t *testing.T, s *postgres.Server) {
	t.Helper()
	name := s.Create("nacos")
	openExternal(t, optionsFor(s, name, ""))
	s.Grant(name, "narrow")
	db := openExternal(t, optionsFor(s, name, "&user=narrow&password=narrow"))
	var ops []persistence.Op
	for i := range 20 { // more rows than a write has attempts
		ops = append(ops, publish(strconv.Itoa(i), "text"))
	}
	if err := (persistence.Image{DB: newReplica(t, ops...)}).Load(t.Context(), persistence.ExternalOf(db), false, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if res := mustApply(t, db, publish("next", "text")); res.ID != 21 {
		t.Errorf("the next config has the id %d", res.ID)
	}
	wantRejection(t, db, persistence.RevokeTokens{User: "x", Before: now}, persistence.ErrUnsupported)
}

// A sequence that is far behind is set if the user has the privilege, and is otherwise left alone.
func testSequenceFarBehind(t *testing.T, s *postgres.Server) {
	t.Helper()
	const far = 1 << 40
	name := s.Create("nacos")
	mustApply(t, openExternal(t, optionsFor(s, name, "")), publish("copied", "text"))
	mustExec(t, s, name, fmt.Sprint("UPDATE config_info SET id = ", int64(far)))
	s.Grant(name, "drawer")
	narrow := mustApply(t, openExternal(t, optionsFor(s, name, "&user=drawer&password=drawer")), publish("a", "text"))
	owner := mustApply(t, openExternal(t, optionsFor(s, name, "")), publish("b", "text"))
	if narrow.ID != 2 || owner.ID != far+1 {
		t.Errorf("the ids are %d and %d", narrow.ID, owner.ID)
	}
}

// If two nodes concurrently insert a user's first revocation, the later time wins.
func testConcurrentRevocations(t *testing.T, s *postgres.Server) {
	t.Helper()
	name, ctx := s.Create("nacos"), t.Context()
	db, raw := openExternal(t, optionsFor(s, name, "")), s.DB(name)
	mustApply(t, db, persistence.RevokeTokens{User: "makes the table", Before: now})
	other := must(raw.BeginTx(ctx, nil))(t)
	must(other.ExecContext(ctx, "INSERT INTO pharos_revocations (username, issued_before) VALUES ('ann', 1)"))(t)
	done := make(chan error, 1)
	go func() {
		_, err := db.Apply(ctx, persistence.RevokeTokens{User: "ann", Before: now})
		done <- err
	}()
	wait.True(t, "a wait for the other node", func() bool {
		return raw.QueryRowContext(ctx, "SELECT 1 FROM pg_locks WHERE NOT granted").Scan(new(int)) == nil
	})
	var stands int64
	err := errors.Join(other.Commit(), <-done, raw.QueryRowContext(ctx, "SELECT issued_before FROM pharos_revocations WHERE username = 'ann'").Scan(&stands))
	if err != nil || stands != now.UnixMilli() {
		t.Errorf("revoked before %d: %v", stands, err)
	}
}

// The primary among a URL's hosts is used, and after it crashes, the promoted standby.
func TestPostgreSQLFailover(t *testing.T) {
	t.Parallel()
	primary, ctx := postgres.Start(t, "ssl=off"), t.Context()
	o := optionsFor(primary, primary.Create("nacos"), "&targetServerType=primary")
	if _, err := openTracked(ctx, optionsFor(primary, "nacos", "&sslmode=require")); !strings.Contains(persistence.Advice(err), "db.url requires TLS") {
		t.Errorf("TLS is required: %v", err)
	}
	standby := primary.Standby()
	o.Sources[0].URL = strings.Replace(o.Sources[0].URL, "//", fmt.Sprintf("//127.0.0.1:%d,", standby.Port), 1)
	db := openExternal(t, o)
	mustApply(t, db, publish("a", "one"))
	for _, s := range db.Health(ctx) {
		if s.Down != nil {
			t.Errorf("%s is reported as down although the primary accepts writes: %v", s.Addr, s.Down)
		}
	}
	copied := standby.DB("nacos")
	wait.True(t, "the standby has it", func() bool {
		return copied.QueryRowContext(ctx, "SELECT 1 FROM config_info").Scan(new(int)) == nil
	})
	alone := openExternal(t, optionsFor(standby, "nacos", ""))
	if _, err := alone.Apply(ctx, publish("a", "no")); !strings.Contains(persistence.Advice(err), "server is read-only") || must(alone.Config(ctx, key("a")))(t) == nil {
		t.Errorf("on the standby alone: %v", err)
	}
	primary.Kill()
	standby.Admin("SELECT pg_promote()")
	wait.True(t, "the standby is the master", func() bool {
		_, err := db.Apply(ctx, publish("a", "two"))
		return err == nil
	})
	if h := must(db.HistoryOf(ctx, key("a"), 1, 9))(t); h.Total != 2 {
		t.Errorf("%+v", h)
	}
}
