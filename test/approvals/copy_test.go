package approvals

import (
	"encoding/base64"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	restoredFromCopyLog = "restored empty data directory from its copy"
	copyFailedLog       = "failed to copy embedded data"
	publish             = "POST " + app + "&content=new"
	deniedPattern       = "^403.*require approval"
	putZone             = "POST /v3/admin/dns/zone?zone="
)

// countCopyRows counts the rows of the recovery copy that contain text, in which % is a wildcard.
func countCopyRows(db database.Server, text string) (n int) {
	conn := db.DB("nacos")
	defer func() { _ = conn.Close() }()
	_ = conn.QueryRow("SELECT COUNT(*) FROM pharos_copy_rows WHERE body LIKE '%" + text + "%'").Scan(&n) // the table may not exist yet
	return n
}

func awaitCopy(t *testing.T, db database.Server, text string) {
	t.Helper()
	wait.True(t, "the copy has "+text, func() bool { return countCopyRows(db, text) > 0 })
}

func awaitLog(t *testing.T, s *server.Server, text string) {
	t.Helper()
	wait.True(t, "the log says "+text, func() bool { return strings.Contains(s.Log(), text) })
}

// startWithApproval starts a server on an external database, with a namespace that requires
// approval.
func startWithApproval(t *testing.T, set map[string]string) (*server.Server, caller) {
	t.Helper()
	s := server.Start(t, server.Options{Settings: set})
	admin, _ := createUsers(t, s)
	admin.expect(requireApproval, "^200")
	return s, admin
}

func withSetting(set map[string]string, key, value string) map[string]string {
	set = maps.Clone(set)
	set[key] = value
	return set
}

func TestStandaloneRestoresFromCopy(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.Each(t, testStandaloneRestoresFromCopy)
}

func testStandaloneRestoresFromCopy(t *testing.T, db database.Server) {
	t.Helper()
	s, admin := startWithApproval(t, db.Settings(db.Create("nacos")))
	admin.expect(putZone+"first.example", "^200")
	awaitCopy(t, db, "first.example")

	db.Kill()
	admin.expect("POST /v1/ns/instance?serviceName=s&ip=127.0.0.9&port=80&weight=2.5&ephemeral=false", "^200")
	db.Restart()
	awaitCopy(t, db, "127.0.0.9")

	s.Kill()
	wipeDataDir(t, s)
	s.Restart()
	awaitLog(t, s, restoredFromCopyLog)
	admin = admin.logIn("nacos")
	admin.expect(publish, deniedPattern)
	admin.expect("GET /v1/ns/instance/list?serviceName=s", `"weight":2.5`)
	admin.expect("DELETE /v1/ns/instance?serviceName=s&ip=127.0.0.9&port=80&ephemeral=false", "^200")
	wait.True(t, "the instance leaves the copy", func() bool { return countCopyRows(db, "pharos_instance\t%127.0.0.9") == 0 })
}

func TestCopyIsNotOverwritten(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testCopyIsNotOverwritten)
}

func testCopyIsNotOverwritten(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	first, admin := startWithApproval(t, set)
	awaitCopy(t, db, "reviewed namespace")
	foreign := func(s *server.Server, zone string) {
		t.Helper()
		c := caller{t: t, s: s}.logIn("nacos")
		c.expect(putZone+zone, "^200")
		c.await(getDoctorReport, "copy_foreign")
		awaitLog(t, s, copyFailedLog)
		s.Stop()
		if countCopyRows(db, zone) > 0 {
			t.Fatalf("%s is in the copy", zone)
		}
	}

	// An independent server must not overwrite a copy that has a later change, even if it restarts while
	// the holder is down.
	second := server.Start(t, server.Options{Settings: set})
	caller{t: t, s: second}.logIn("nacos").expect(putZone+"own.example", "^200")
	admin.expect(putZone+"later.example", "^200")
	first.Stop()
	second.Restart()
	foreign(second, "second.example")

	// A server with an older state of the same data directory must not overwrite the copy.
	older := filepath.Join(t.TempDir(), "older")
	must(t, os.CopyFS(older, os.DirFS(first.Dir)))
	first.Restart()
	admin.logIn("nacos").expect(putZone+"newer.example", "^200")
	first.Stop()
	foreign(server.Start(t, server.Options{Settings: set, Dir: older}), "older.example")

	// The original data directory must not overwrite the copy after another server was restored
	// from it.
	successor := server.Start(t, server.Options{Settings: set})
	caller{t: t, s: successor}.logIn("nacos").expect(putZone+"heir.example", "^200")
	successor.Stop()
	first.Restart()
	foreign(first, "back.example")
	awaitCopy(t, db, "newer.example")
	awaitCopy(t, db, "heir.example")

	_, err := db.DB("nacos").Exec("DELETE FROM pharos_copy")
	must(t, err)
	first.Restart()
	awaitCopy(t, db, "back.example")
	if countCopyRows(db, "heir.example") > 0 {
		t.Error("rows of the former copy are left")
	}
}

func TestRestoreReplacesTheCopy(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testRestoreReplacesTheCopy)
}

func testRestoreReplacesTheCopy(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	s, admin := startWithApproval(t, set)
	file := filepath.Join(t.TempDir(), "backup")
	login := []string{"PHAROS_SERVER=" + s.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password}
	if code, out := server.Run(t, login, "backup", "save", file); code != 0 {
		t.Fatal(out)
	}
	admin.expect(putZone+"later.example", "^200")
	awaitCopy(t, db, "later.example")
	s.Kill()
	wipeDataDir(t, s)
	args := []string{"storage", "restore", file, "--keep-mysql", "--data", s.Dir}
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	if code, out := server.Run(t, nil, args...); code != 0 {
		t.Fatal(out)
	}
	s.Restart()
	wait.True(t, "the copy is that of the backup", func() bool { return countCopyRows(db, "later.example") == 0 })
	if strings.Contains(s.Log(), copyFailedLog) {
		t.Errorf("a false alarm:\n%s", s.Log())
	}
}

func TestCopyIsEncrypted(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testCopyIsEncrypted)
}

func testCopyIsEncrypted(t *testing.T, db database.Server) {
	t.Helper()
	plain := db.Settings(db.Create("nacos"))
	s, admin := startWithApproval(t, plain)
	admin.expect("PUT /v3/admin/governance/alarm/receiver?name=ops&type=webhook&secretUrl=http://127.0.0.1:19099/hook&secret=hook-secret&teams=nobody", "^200")
	awaitCopy(t, db, "hook-secret")
	s.Change(func(o *server.Options) {
		o.Settings = withSetting(plain, "pharos.config.encryption.key", base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
	})
	s.Restart()
	wait.True(t, "the secret is sealed", func() bool { return countCopyRows(db, "hook-secret") == 0 })
	wipeDataDir(t, s)

	args := []string{"--bind", "127.0.0.1", "--data", s.Dir}
	for k, v := range plain {
		args = append(args, "--set", k+"="+v)
	}
	if code, out := server.Run(t, nil, args...); code == 0 || !strings.Contains(out, "set the original key") {
		t.Fatalf("a start without the key: %d %s", code, out)
	}
	s.Restart()
	admin.logIn("nacos").expect(publish, deniedPattern)
}

func TestCopyWithoutCreatePermission(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	database.EachLong(t, testCopyWithoutCreatePermission)
}

func testCopyWithoutCreatePermission(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	server.Start(t, server.Options{Settings: set}).Stop() // creates the Nacos tables
	db.Grant("nacos", "narrow")
	s, admin := startWithApproval(t, withSetting(withSetting(set, "db.user.0", "narrow"), "db.password.0", "narrow"))
	admin.await(getDoctorReport, "copy_failing.*lacks permission to create tables")
	awaitLog(t, s, copyFailedLog)
}
