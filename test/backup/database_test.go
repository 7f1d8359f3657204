package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func emptyDatabase(m database.Server, name string) settingMap { return m.Settings(m.Create(name)) }

func openExternal(t *testing.T, set settingMap) *persistence.DB {
	t.Helper()
	db, err := persistence.OpenExternal(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}}})
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, db.Close()) })
	return db.DB
}

func TestDatabase(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	database.Each(t, testDatabase)
}

// A backup moves all data from either kind of database to the other, and new IDs continue after the
// restored IDs.
func TestMoveBetweenDatabases(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	my, pg := database.MariaDB.Start(t), database.PostgreSQL.Start(t)
	s := start(t, emptyDatabase(my, "first")).seed()
	for i, next := range []settingMap{emptyDatabase(pg, "second"), emptyDatabase(my, "third")} {
		dump, file := s.dumpAll(), s.downloadBackup()
		s.Stop()
		s = startFromBackup(t, next, file)
		checkEqual(t, s.dumpAll(), dump)
		s.do("POST"+configPath+"app&config_tags=c&content="+strconv.Itoa(i), "POST"+configPath+"new"+strconv.Itoa(i)+"&content=😀")
	}

	// Migrate without a backup, directly from the database tables to a running server.
	fresh, from := start(t, emptyDatabase(my, "fourth")), emptyDatabase(pg, "plain")
	from["pharos.auth.admin.password"] = password
	plain := logIn(t, server.Start(t, server.Options{Settings: from})).seed()
	code, out := server.Run(t, []string{"PHAROS_SERVER=" + fresh.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password, "PHAROS_DB_PASSWORD=" + from["db.password.0"]},
		"migrate", "--from", from["db.url.0"], "--state", filepath.Join(t.TempDir(), "state.db"))
	checkEqual(t, code, 0)
	checkContains(t, out, "PostgreSQL")
	reads := []string{configPath + "app", configPath + "app&tag=blue", " /v1/auth/permissions?search=accurate&pageNo=1&pageSize=99"}
	checkEqual(t, fresh.read(reads...), plain.read(reads...))
}

func testDatabase(t *testing.T, m database.Server) {
	t.Helper()
	set := emptyDatabase(m, "backup_source")
	s := start(t, set).seed()
	file, check := backupUnderLoad(t, s)
	embedded := startFromBackup(t, nil, file)
	check(embedded)
	check(restoreWithInterruptions(t, m, embedded.downloadBackup()))

	restore(t, "--keep-database", t.TempDir(), withEncryption(set), file)
	dump := s.dumpAll()
	s.Stop()
	s = startFromBackup(t, set, file, "--keep-database")
	checkEqual(t, s.dumpAll(), dump)

	at := time.Now()
	wait.True(t, "the next second", func() bool { return time.Now().Unix() > at.Unix() })
	damageAndRestore(t, s)
	content, err := s.backups.Content(t.Context(), client.Past{At: at, Group: "G", Name: "app"})
	st.Must(t, err)
	checkEqual(t, content, "public")
	if len(killDelays()) > 1 {
		killBackups(t, s)
		killNamespaceRestores(t, s)
	}
	if database.Of(m) == database.MariaDB {
		checkNacosDatabaseImage(t, m, "2.0.3")
		checkNacosDatabaseImage(t, m, "3.0.3")
	}
}

// restoreWithInterruptions interrupts a restore at each stage: while it creates the tables, before
// the commit, and after the commit. It returns a server with the restored data.
func restoreWithInterruptions(t *testing.T, m database.Server, file string) *adminSession {
	t.Helper()
	set, dir, db := withEncryption(emptyDatabase(m, "backup_target")), t.TempDir(), m.DB("backup_target")
	count := func(from string) (n int) {
		st.Must(t, db.QueryRow("SELECT COUNT(*) FROM "+from).Scan(&n))
		return n
	}
	st.Must(t, openExternal(t, set).Close())
	// Only the restore's statement has a column list. The pattern must not match the blocker's
	// statement below, because MariaDB can still list a statement after it has responded to it.
	const lastInsert = "'INSERT INTO users (%'"
	waiting := "pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE " + lastInsert
	if database.Of(m) == database.MariaDB { // PostgreSQL creates the tables atomically
		waiting = "information_schema.processlist WHERE db = DATABASE() AND info LIKE " + lastInsert
		_, err := db.Exec("DROP TABLE roles, permissions")
		st.Must(t, err)
	}
	blocker, err := db.Begin()
	st.Must(t, err)
	_, err = blocker.Exec("INSERT INTO users VALUES ('ann', '', TRUE)") // users is restored last
	st.Must(t, err)
	p := server.Spawn(t, dir, server.Binary(t), commandArgs(dir, set, "storage", "restore", file)...)
	wait.True(t, "the last insert", func() bool { return count(waiting) > 0 })
	p.End(os.Kill)
	st.Must(t, blocker.Rollback())
	checkEqual(t, count("config_info"), 0)
	_, out := server.Run(t, nil, commandArgs(dir, set, "--bind", "127.0.0.1", "--port", strconv.Itoa(server.FreePort(t)))...)
	checkContains(t, out, "did not finish")

	obstacle := filepath.Join(dir, "pharos.db")
	st.Must(t, os.Mkdir(obstacle, 0o700))
	restore(t, "rename", dir, set, file)
	checkEqual(t, count("users"), 2)
	st.Must(t, os.Remove(obstacle))
	restore(t, "already contains data", dir, set, sampleBackup())
	restore(t, "Restored", dir, set, file)
	return logIn(t, server.Start(t, server.Options{Dir: dir, Settings: set}))
}

// checkNacosDatabaseImage checks the backup image of a database that Nacos wrote. Such a database
// has different tables and a different ID for the public namespace.
func checkNacosDatabaseImage(t *testing.T, m database.Server, version string) {
	t.Helper()
	ctx, dir, name := t.Context(), t.TempDir(), "backup_"+strings.ReplaceAll(version, ".", "_")
	set := emptyDatabase(m, name)
	m.Load(name, filepath.Join(server.Root(), "persistence/testdata/mysql/nacos-"+version+".sql"))
	from := openExternal(t, set)
	_, err := from.Apply(ctx, persistence.PublishConfig{ConfigKey: st.Config("", "cipher-a"), Content: "x", EncryptedDataKey: "wrapped", Time: time.Now()})
	st.Must(t, err)
	embedded, err := persistence.Open(dir + "/embedded")
	st.Must(t, err)
	_, err = embedded.Apply(ctx, persistence.CreateUser{Name: "left behind", Password: "x"})
	st.Must(t, errors.Join(err, persistence.WriteImage(ctx, dir+"/image", embedded, from), embedded.Close()))
	image, err := persistence.OpenImage(dir+"/image", nil)
	st.Must(t, err)
	st.Must(t, image.Rehash(ctx)) // as when a backup is opened; the md5 column of cipher-a is empty
	rows := func(db *persistence.DB) (all []any) {
		add := func(v any, err error) {
			st.Must(t, err)
			all = append(all, v)
		}
		add(db.Users(ctx, persistence.Match{}, 1, 999))
		add(db.ConfigPage(ctx, 0, 999, true))
		add(db.SearchConfigs(ctx, persistence.ConfigSearch{TagColumn: true}, 1, 999))
		add(db.GrayPage(ctx, 0, 999))
		add(db.HistoryPage(ctx, persistence.HistoryFilter{Tenant: new("")}, 999))
		add(db.Tenants(ctx))
		return all
	}
	checkEqual(t, rows(image.DB), rows(from))
	st.Must(t, image.DB.Close())
}
