//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/postgres"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// mySQLAccount is the nodes' account. Unlike the DBA's, it is subject to read_only and to limits.
const mySQLAccount = "app@'127.0.0.1'"

// dialect returns the argument that applies to the site's database.
func (s *site) dialect(forMySQL, forPostgreSQL string) string {
	if s.database == database.PostgreSQL {
		return forPostgreSQL
	}
	return forMySQL
}

// startDatabase starts the database servers, and returns the nodes' settings for them.
func (s *site) startDatabase() map[string]string {
	switch {
	case !s.standby:
		s.db = s.database.Start(s.t)
	case s.database == database.PostgreSQL:
		primary := postgres.Start(s.t, "wal_keep_size=64MB")
		s.db, s.replica = primary, primary.Standby()
		primary.RequireStandby()
	default:
		primary, replica := mariadb.StartMySQL(s.t, "--server-id=1"), mariadb.StartMySQL(s.t, "--server-id=2")
		replica.Follow(primary)
		s.db, s.replica = primary, replica
	}
	settings := s.db.Settings(s.db.Create(databaseName))
	if s.database != database.PostgreSQL {
		s.db.Grant(databaseName, "app")
		s.administer(s.db, "GRANT ALL ON "+databaseName+".* TO "+mySQLAccount)
		settings["db.user.0"], settings["db.password.0"] = "app", "app"
	}
	if s.oldTables {
		s.db.Load(databaseName, filepath.Join(server.Root(), "persistence/testdata", s.dialect("mysql/nacos-2.0.3.sql", "postgresql/plugin-2.2.sql")))
		s.execute("DELETE FROM users", "DELETE FROM roles")
		s.execute("UPDATE config_info_beta SET gmt_modified = CURRENT_DATE") // the doctor warns about old rollouts
	}
	if s.standby {
		return settingsFor(settings, []string{"127.0.0.1:" + portOf(s.db), "127.0.0.1:" + portOf(s.replica)})
	}
	return settings
}

func (s *site) asMySQL(db database.Server) *mariadb.Server {
	m, ok := db.(*mariadb.Server)
	if !ok {
		s.t.Fatal("the operation needs MySQL")
	}
	return m
}

func portOf(db database.Server) (port string) {
	switch db := db.(type) {
	case *mariadb.Server:
		port = strconv.Itoa(db.Port)
	case *postgres.Server:
		port = strconv.Itoa(db.Port)
	}
	return port
}

// administer runs statements about a whole database server, as its superuser.
func (s *site) administer(db database.Server, statements ...string) {
	s.l.logf("SQL: %s", strings.Join(statements, "; "))
	if pg, ok := db.(*postgres.Server); ok {
		pg.Admin(statements...)
		return
	}
	pool := db.DB("")
	defer func() { _ = pool.Close() }()
	_, err := pool.ExecContext(s.t.Context(), strings.Join(statements, "; "))
	noError(s.t, err)
}

// query returns the cells of a result, row by row.
func (s *site) query(statement string) []string {
	db := s.db.DB(databaseName)
	defer func() { _ = db.Close() }()
	return cells(s.t, db, statement)
}

// execute runs SQL statements as a DBA, each in its own transaction.
func (s *site) execute(statements ...string) {
	run, end := s.openSession()
	defer end()
	run(statements...)
}

// openSession connects as a DBA. Ending the session releases its locks.
func (s *site) openSession() (run func(statements ...string), end func()) {
	db := s.db.DB(databaseName)
	conn, err := db.Conn(s.t.Context())
	noError(s.t, err)
	run = func(statements ...string) {
		ctx, cancel := context.WithTimeout(s.t.Context(), wait.Limit)
		defer cancel()
		for _, statement := range statements {
			s.l.logf("SQL: %s", statement)
			_, err := conn.ExecContext(ctx, statement)
			noError(s.t, err)
		}
	}
	if s.database == database.PostgreSQL { // at the test server's stricter level, a concurrent publish aborts a statement
		run("SET default_transaction_isolation = 'read committed'")
	}
	return run, func() { _, _ = conn.Close(), db.Close() }
}

// dump returns a dump made by the database's own tool, with its default locking.
func (s *site) dump() string {
	out := s.runTool(map[database.Kind]string{
		database.MySQL:      "mysqldump --no-defaults --no-tablespaces",
		database.MariaDB:    "mariadb-dump --no-defaults --skip-ssl",
		database.PostgreSQL: "pg_dump --clean --if-exists",
	}[s.database], "")
	if !strings.Contains(out, "his_config_info") {
		s.t.Fatalf("the dump is incomplete: %.500s", out)
	}
	return out
}

// load loads a dump with the database's own client. Any error, such as a duplicate key, fails the test.
func (s *site) load(dump string) {
	// Nodes identify a history row by its ID, which a restore reuses, and its time in seconds. Within
	// the second of a lost row, they mistake a new record for that row, and add a duplicate.
	sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
	s.runTool(map[database.Kind]string{
		database.MySQL:      "mysql --no-defaults",
		database.MariaDB:    "mariadb --no-defaults --skip-ssl",
		database.PostgreSQL: "psql --no-psqlrc --set ON_ERROR_STOP=1",
	}[s.database], dump)
}

func (s *site) runTool(command, input string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Limit)
	defer cancel()
	args := strings.Fields(fmt.Sprintf("%s --host 127.0.0.1 --port %s %s %s %s", command, portOf(s.db), s.dialect("--user", "--username"), s.settings["db.user.0"], databaseName))
	if s.database == database.MySQL {
		args[0] = s.asMySQL(s.db).Tool(args[0])
	}
	cmd, password := exec.CommandContext(ctx, need.Program(s.t, args[0]), args[1:]...), s.settings["db.password.0"]
	cmd.Env, cmd.Stdin, cmd.Stderr = append(cmd.Environ(), "MYSQL_PWD="+password, "PGPASSWORD="+password), strings.NewReader(input), s.t.Output()
	s.l.logf("run %s", args[0])
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%s failed: %v", args[0], err)
	}
	s.l.logf("%s has finished", args[0])
	return string(out)
}
