package review

import (
	"encoding/base64"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/database"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

const (
	beganFromCopy = "restored empty data directory from its copy"
	notCopied     = "failed to copy embedded data"
	publish       = "POST " + app + "&content=new"
	unreviewed    = "^403.*require approval"
	putZone       = "POST /v3/admin/dns/zone?zone="
)

// countCopyRows counts the rows of the recovery copy that contain text, in which % is a wildcard.
func copied(db database.Server, text string) (n int) {
	conn := db.DB("nacos")
	defer func() { _ = conn.Close() }()
	_ = conn.QueryRow("SELECT COUNT(*) FROM pharos_copy_rows WHERE body LIKE '%" + text + "%'").Scan(&n) // the table may not exist yet
	return n
}

func awaitCopy(t *testing.T, db database.Server, text string) {
	t.Helper()
	wait.True(t, "the copy has "+text, func() bool { return copied(db, text) > 0 })
}

func awaitLog(t *testing.T, s *server.Server, text string) {
	t.Helper()
	wait.True(t, "the log says "+text, func() bool { return strings.Contains(s.Log(), text) })
}

// startWithApproval starts a server on an external database, with a namespace that requires
// approval.
func reviewed(t *testing.T, set map[string]string) (*server.Server, caller) {
	t.Helper()
	s := server.Start(t, server.Options{Settings: set})
	admin, _ := team(t, s)
	admin.want(requireReview, "^200")
	return s, admin
}

func with(set map[string]string, key, value string) map[string]string {
	set = maps.Clone(set)
	set[key] = value
	return set
}

func TestStandaloneBeginsFromTheCopy(t *testing.T) {
	t.Parallel()
	database.Each(t, testStandaloneBeginsFromTheCopy)
}

func testStandaloneBeginsFromTheCopy(t *testing.T, db database.Server) {
	t.Helper()
	s, admin := reviewed(t, db.Settings(db.Create("nacos")))
	admin.want(putZone+"first.example", "^200")
	awaitCopy(t, db, "first.example")

	db.Kill()
	admin.want("POST /v1/ns/instance?serviceName=s&ip=127.0.0.9&port=80&weight=2.5&ephemeral=false", "^200")
	db.Restart()
	awaitCopy(t, db, "127.0.0.9")

	s.Kill()
	wipe(t, s)
	s.Restart()
	awaitLog(t, s, beganFromCopy)
	admin = admin.logIn("nacos")
	admin.want(publish, unreviewed)
	admin.want("GET /v1/ns/instance/list?serviceName=s", `"weight":2.5`)
	admin.want("DELETE /v1/ns/instance?serviceName=s&ip=127.0.0.9&port=80&ephemeral=false", "^200")
	wait.True(t, "the instance leaves the copy", func() bool { return copied(db, "pharos_instance\t%127.0.0.9") == 0 })
}

func TestCopyIsNotOverwritten(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testCopyIsNotOverwritten)
}

func testCopyIsNotOverwritten(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	first, admin := reviewed(t, set)
	awaitCopy(t, db, "reviewed namespace")
	foreign := func(s *server.Server, zone string) {
		t.Helper()
		c := caller{t: t, s: s}.logIn("nacos")
		c.want(putZone+zone, "^200")
		c.until(askDoctor, "copy_foreign")
		awaitLog(t, s, notCopied)
		s.Stop()
		if copied(db, zone) > 0 {
			t.Fatalf("%s is in the copy", zone)
		}
	}

	// A second server must not overwrite the copy, even if it restarts while the first server is
	// down.
	second := server.Start(t, server.Options{Settings: set})
	first.Stop()
	second.Restart()
	foreign(second, "second.example")

	// A server with an older state of the same data directory must not overwrite the copy.
	older := filepath.Join(t.TempDir(), "older")
	must(t, os.CopyFS(older, os.DirFS(first.Dir)))
	first.Restart()
	admin.logIn("nacos").want(putZone+"newer.example", "^200")
	first.Stop()
	foreign(server.Start(t, server.Options{Settings: set, Dir: older}), "older.example")

	// The original data directory must not overwrite the copy after another server was restored
	// from it.
	heir := server.Start(t, server.Options{Settings: set})
	caller{t: t, s: heir}.logIn("nacos").want(putZone+"heir.example", "^200")
	heir.Stop()
	first.Restart()
	foreign(first, "back.example")
	awaitCopy(t, db, "newer.example")
	awaitCopy(t, db, "heir.example")

	_, err := db.DB("nacos").Exec("DELETE FROM pharos_copy")
	must(t, err)
	first.Restart()
	awaitCopy(t, db, "back.example")
	if copied(db, "heir.example") > 0 {
		t.Error("rows of the former copy are left")
	}
}

func TestRestoreReplacesTheCopy(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testRestoreReplacesTheCopy)
}

func testRestoreReplacesTheCopy(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	s, admin := reviewed(t, set)
	file := filepath.Join(t.TempDir(), "backup")
	login := []string{"PHAROS_SERVER=" + s.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password}
	if code, out := server.Run(t, login, "backup", "save", file); code != 0 {
		t.Fatal(out)
	}
	admin.want(putZone+"later.example", "^200")
	awaitCopy(t, db, "later.example")
	s.Kill()
	wipe(t, s)
	args := []string{"restore", file, "--keep-mysql", "--data", s.Dir}
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	if code, out := server.Run(t, nil, args...); code != 0 {
		t.Fatal(out)
	}
	s.Restart()
	wait.True(t, "the copy is that of the backup", func() bool { return copied(db, "later.example") == 0 })
	if strings.Contains(s.Log(), notCopied) {
		t.Errorf("a false alarm:\n%s", s.Log())
	}
}

func TestCopyIsSealed(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testCopyIsSealed)
}

func testCopyIsSealed(t *testing.T, db database.Server) {
	t.Helper()
	plain := db.Settings(db.Create("nacos"))
	s, admin := reviewed(t, plain)
	admin.want("PUT /v3/admin/governance/alarm/receiver?name=ops&type=webhook&secretUrl=http://127.0.0.1:19099/hook&secret=hook-secret&teams=nobody", "^200")
	awaitCopy(t, db, "hook-secret")
	s.Change(func(o *server.Options) {
		o.Settings = with(plain, "pharos.config.encryption.key", base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
	})
	s.Restart()
	wait.True(t, "the secret is sealed", func() bool { return copied(db, "hook-secret") == 0 })
	wipe(t, s)

	args := []string{"--bind", "127.0.0.1", "--data", s.Dir}
	for k, v := range plain {
		args = append(args, "--set", k+"="+v)
	}
	if code, out := server.Run(t, nil, args...); code == 0 || !strings.Contains(out, "set the original key") {
		t.Fatalf("a start without the key: %d %s", code, out)
	}
	s.Restart()
	admin.logIn("nacos").want(publish, unreviewed)
}

func TestCopyWithoutTheRightToCreateTables(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testCopyWithoutTheRightToCreateTables)
}

func testCopyWithoutTheRightToCreateTables(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	server.Start(t, server.Options{Settings: set}).Stop() // creates the Nacos tables
	db.Grant("nacos", "narrow")
	s, admin := reviewed(t, with(with(set, "db.user.0", "narrow"), "db.password.0", "narrow"))
	admin.until(askDoctor, "copy_failing.*lacks permission to create tables")
	awaitLog(t, s, notCopied)
}
