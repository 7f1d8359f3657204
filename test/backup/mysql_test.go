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
	"github.com/pharos-registry/pharos/test/mariadb"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

func database(m *mariadb.Server, name string) keys { return m.Settings(m.Create(name)) }

func openMySQL(t *testing.T, set keys) *persistence.DB {
	t.Helper()
	db, err := persistence.OpenMySQL(t.Context(), persistence.MySQLOptions{Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}}})
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, db.Close()) })
	return db
}

func TestMySQL(t *testing.T) {
	t.Parallel()
	m := mariadb.Start(t, mariadb.Plain()...)
	set := database(m, "backup_source")
	s := start(t, set).fill()
	file, check := underLoad(t, s)
	embedded := restored(t, nil, file)
	check(embedded)
	check(killedRestore(t, m, embedded.save()))

	restore(t, "--keep-mysql", t.TempDir(), sealed(set), file)
	facts := s.facts()
	s.Stop()
	s = restored(t, set, file, "--keep-mysql")
	same(t, s.facts(), facts)

	at := time.Now()
	wait.True(t, "the next second", func() bool { return time.Now().Unix() > at.Unix() })
	damageAndRestore(t, s)
	content, err := s.backups.Content(t.Context(), client.Past{At: at, Group: "G", Name: "app"})
	st.Must(t, err)
	same(t, content, "public")
	if len(delays()) > 1 {
		killBackups(t, s)
		killNamespaceRestores(t, s)
	}
	for _, version := range []string{"2.0.3", "3.0.3"} {
		imageOfNacos(t, m, version)
	}
}

// killedRestore interrupts a restore at each stage: creating the tables, before the commit, and after it.
func killedRestore(t *testing.T, m *mariadb.Server, file string) *site {
	t.Helper()
	set, dir, db := sealed(database(m, "backup_target")), t.TempDir(), m.DB("backup_target")
	count := func(from string) (n int) {
		st.Must(t, db.QueryRow("SELECT COUNT(*) FROM "+from).Scan(&n))
		return n
	}
	st.Must(t, openMySQL(t, set).Close())
	_, err := db.Exec("DROP TABLE roles, permissions")
	st.Must(t, err)
	blocker, err := db.Begin()
	st.Must(t, err)
	_, err = blocker.Exec("INSERT INTO users VALUES ('ann', '', 1)") // the last table
	st.Must(t, err)
	p := server.Spawn(t, dir, server.Binary(t), flags(dir, set, "restore", file)...)
	wait.True(t, "the last insert", func() bool {
		return count("information_schema.processlist WHERE db = DATABASE() AND info LIKE 'INSERT INTO users%'") > 0
	})
	p.End(os.Kill)
	st.Must(t, blocker.Rollback())
	same(t, count("config_info"), 0)
	_, out := server.Run(t, nil, flags(dir, set, "--bind", "127.0.0.1", "--port", strconv.Itoa(server.FreePort(t)))...)
	contains(t, out, "did not finish")

	obstacle := filepath.Join(dir, "pharos.db")
	st.Must(t, os.Mkdir(obstacle, 0o700))
	restore(t, "rename", dir, set, file)
	same(t, count("users"), 2)
	st.Must(t, os.Remove(obstacle))
	restore(t, "has data already", dir, set, sample())
	restore(t, "Restored", dir, set, file)
	return enter(t, server.Start(t, server.Options{Dir: dir, Settings: set}))
}

// The databases of real Nacos servers have other tables, and other names for the public namespace.
func imageOfNacos(t *testing.T, m *mariadb.Server, version string) {
	t.Helper()
	ctx, dir, name := t.Context(), t.TempDir(), "backup_"+strings.ReplaceAll(version, ".", "_")
	set := database(m, name)
	m.Load(name, filepath.Join(server.Root(), "persistence/testdata/mysql/nacos-"+version+".sql"))
	from := openMySQL(t, set)
	_, err := from.Apply(ctx, persistence.PublishConfig{ConfigKey: st.Config("", "cipher-a"), Content: "x", EncryptedDataKey: "wrapped", Writer: persistence.Writer{Time: time.Now()}})
	st.Must(t, err)
	embedded, err := persistence.Open(dir + "/embedded")
	st.Must(t, err)
	_, err = embedded.Apply(ctx, persistence.CreateUser{Name: "left behind", Password: "x"})
	st.Must(t, errors.Join(err, persistence.WriteImage(ctx, dir+"/image", embedded, from), embedded.Close()))
	image, err := persistence.OpenImage(dir+"/image", nil)
	st.Must(t, err)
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
	same(t, rows(image.DB), rows(from))
	st.Must(t, image.DB.Close())
}
