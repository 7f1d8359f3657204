// Package mariadb starts a private MariaDB or MySQL server for a test.
//
//	db := mariadb.Start(t)              // skips the test if mariadbd is not installed
//	db := mariadb.Start(t, "--event-scheduler=ON") // with more options for mariadbd
//	name := db.Create("nacos")          // an empty database, utf8mb4
//	server.Options{Settings: db.Settings(name)}
//	db.Kill(); db.Restart()             // a database outage
//
// The server combines the troublesome settings of real installations. It rolls back a transaction
// whose reads were changed concurrently (as MariaDB 11.8 does), limits packets to 4 MB, offers only
// the TLS ciphers of MySQL 5.7, and defaults to latin1. Plain turns these settings off.
//
// PHAROS_TEST_MYSQL=user:password@tcp(host:port) uses a running server, and skips the tests that
// must kill it. PHAROS_TEST_MYSQLD=path starts that MySQL server instead of MariaDB, as make
// test-mysql does.
package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// File names in a server's directory and in the template.
const (
	dataDir         = "data"
	certificateFile = "server.pem"
)

// Credentials of the test account.
const (
	user     = "nacos"
	password = "nacos"
)

// troublesomeOptions returns the settings of real installations that clients often mishandle.
func (s *Server) troublesomeOptions() []string {
	if s.mysqld != "" {
		return []string{"--max-allowed-packet=4M", "--character-set-server=latin1"}
	}
	return []string{
		"--loose-innodb-snapshot-isolation=ON", "--max-allowed-packet=4M",
		"--character-set-server=latin1", "--skip-character-set-client-handshake",
		"--tls-version=TLSv1.2", "--ssl-cipher=DHE-RSA-AES256-GCM-SHA384:AES256-GCM-SHA384:AES256-SHA:AES128-SHA",
	}
}

// Plain returns options that restore the MariaDB 10.11 defaults and disable TLS.
func Plain() []string {
	return []string{"--loose-innodb-snapshot-isolation=OFF", "--max-allowed-packet=16M", "--character-set-server=utf8mb4", "--character-set-client-handshake", "--skip-ssl"}
}

// Server is one MariaDB process with its own data directory, on loopback.
type Server struct {
	Port int

	t       testing.TB
	dir     string
	mysqld  string        // the MySQL program; "" for MariaDB
	options []string      // extra options for the server
	cfg     *mysql.Config // the test's account, no database chosen
	cmd     *exec.Cmd     // nil for a server from PHAROS_TEST_MYSQL
	done    chan struct{} // closed when the process has exited
	admin   *sql.DB

	galeraAddr  string // the address for other Galera nodes
	galeraState string // the grastate.dat of a joining node
}

// Start starts a database server with extra mariadbd options, and waits until it responds. If
// MariaDB is not installed, it calls need.Missing.
func Start(tb testing.TB, options ...string) *Server {
	tb.Helper()
	need.Process(tb)
	need.Full(tb)
	if dsn := os.Getenv("PHAROS_TEST_MYSQL"); dsn != "" {
		return connectExisting(tb, dsn)
	}
	return start(tb, os.Getenv("PHAROS_TEST_MYSQLD"), options)
}

func start(tb testing.TB, mysqld string, options []string) *Server {
	tb.Helper()
	s := &Server{t: tb, Port: server.FreePort(tb), dir: tb.TempDir(), mysqld: mysqld}
	s.options = append(s.troublesomeOptions(), options...)
	s.cfg = config("127.0.0.1:"+strconv.Itoa(s.Port), user, password)
	if err := os.CopyFS(s.dir, os.DirFS(s.template())); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(s.cleanup)
	s.launch()
	s.createAccount()
	s.admin = s.open("")
	return s
}

// Create creates an empty database, replacing any existing one, and returns its name.
func (s *Server) Create(name string) string {
	s.t.Helper()
	s.exec(s.admin, "DROP DATABASE IF EXISTS `"+name+"`")
	s.exec(s.admin, "CREATE DATABASE `"+name+"` DEFAULT CHARACTER SET utf8mb4")
	return name
}

// Load runs a file of SQL statements, such as a dump, in the database.
func (s *Server) Load(name, file string) {
	s.t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		s.t.Fatalf("load %s: %v", file, err)
	}
	db := s.DB(name)
	s.exec(db, string(text))
}

// DSN returns a database's data source name for go-sql-driver.
func (s *Server) DSN(name string) string {
	cfg := s.cfg.Clone()
	cfg.DBName = name
	return cfg.FormatDSN()
}

// DB opens a database until the test ends. The connection accepts several statements in one call.
func (s *Server) DB(name string) *sql.DB {
	s.t.Helper()
	db := s.open(name)
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// Settings returns the Nacos-style settings that make Pharos use a database. The timeouts are long
// enough for a busy machine.
func (s *Server) Settings(name string) map[string]string {
	return map[string]string{
		"spring.datasource.platform": "mysql",
		"db.num":                     "1",
		"db.url.0":                   "jdbc:mysql://" + s.cfg.Addr + "/" + name + "?characterEncoding=utf8&connectTimeout=120000&socketTimeout=120000&autoReconnect=true&useUnicode=true&serverTimezone=UTC",
		"db.user.0":                  s.cfg.User,
		"db.password.0":              s.cfg.Passwd,

		"db.pool.config.connectionTimeout": "120000",
	}
}

// Grant creates an account that may only read and write the rows of a database. Its password equals
// its name.
func (s *Server) Grant(name, account string) {
	s.t.Helper()
	s.exec(s.admin, fmt.Sprintf("DROP USER IF EXISTS %s@'127.0.0.1'; CREATE USER %[1]s@'127.0.0.1' IDENTIFIED BY '%[1]s'; GRANT SELECT, INSERT, UPDATE, DELETE ON `%s`.* TO %[1]s@'127.0.0.1'", account, name))
}

// Kill sends SIGKILL to the database server. It skips the test if the server comes from
// PHAROS_TEST_MYSQL.
func (s *Server) Kill() {
	s.t.Helper()
	if s.cmd == nil {
		need.Missing(s.t, "a database of its own to kill (unset PHAROS_TEST_MYSQL)")
	}
	_ = s.cmd.Process.Kill()
	<-s.done
}

// Restart starts a killed database server with the same data and port.
func (s *Server) Restart() {
	s.t.Helper()
	s.launch()
}

// RestartWith shuts the database server down cleanly, and starts it with additional options. Later
// restarts do not use them.
func (s *Server) RestartWith(options ...string) {
	s.t.Helper()
	if s.cmd == nil {
		need.Missing(s.t, "a database of its own to restart (unset PHAROS_TEST_MYSQL)")
	}
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	wait.Receive(s.t, "the database server exits", s.done)
	before := s.options
	s.options = slices.Concat(before, options)
	s.launch()
	s.options = before
}

func connectExisting(tb testing.TB, dsn string) *Server {
	tb.Helper()
	given, err := mysql.ParseDSN(dsn + "/")
	if err != nil {
		tb.Fatalf("PHAROS_TEST_MYSQL: %v", err)
	}
	_, port, err := net.SplitHostPort(given.Addr)
	if err != nil {
		tb.Fatalf("PHAROS_TEST_MYSQL: %v", err)
	}
	s := &Server{t: tb, cfg: config(given.Addr, given.User, given.Passwd)}
	s.Port, _ = strconv.Atoi(port)
	s.admin = s.DB("")
	s.ping(s.cfg)
	return s
}

func config(addr, name, pass string) *mysql.Config {
	c := mysql.NewConfig()
	c.Net, c.Addr, c.User, c.Passwd = "tcp", addr, name, pass
	c.MultiStatements, c.ParseTime = true, true
	c.Timeout = wait.Limit
	_ = c.Apply(mysql.Charset("utf8mb4", "utf8mb4_general_ci")) // cannot fail
	return c
}

func (s *Server) launch() {
	s.t.Helper()
	args := append([]string{
		"--no-defaults", "--datadir=" + s.data(), "--tmpdir=" + s.dir, // private, because startup deletes other servers' temporary files
		"--socket=" + filepath.Join(s.dir, "m.sock"), "--pid-file=" + filepath.Join(s.dir, "m.pid"),
		"--port=" + strconv.Itoa(s.Port), "--bind-address=127.0.0.1", "--skip-name-resolve", "--log-error=" + s.logFile(),
		"--default-time-zone=+00:00", "--max-connections=500",
		"--ssl-cert=" + s.certificatePath(), "--ssl-key=" + s.certificatePath(),
	}, slices.Concat(s.lightweightOptions(), s.prepareGalera(), s.options)...)
	// The process must outlive the test's context, which is canceled before cleanups run.
	cmd := exec.CommandContext(context.WithoutCancel(s.t.Context()), s.program(), args...)
	cmd.SysProcAttr = diesWithParent()
	if err := cmd.Start(); err != nil {
		s.t.Fatalf("start mariadbd: %v", err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the exit status does not matter
		close(done)
	}()
	s.cmd, s.done = cmd, done
	root := config(s.cfg.Addr, "root", "")
	s.ping(root)
}

// ping waits until the server accepts statements.
func (s *Server) ping(cfg *mysql.Config) {
	s.t.Helper()
	db, err := sql.Open("mysql", cfg.FormatDSN())
	if err != nil {
		s.t.Fatalf("open mariadb: %v", err)
	}
	defer func() { _ = db.Close() }()
	err = wait.Poll(s.t.Context(), func() error {
		select {
		case <-s.done:
			s.t.Fatalf("mariadbd ended: %s", s.log())
		default:
		}
		// A Galera node responds to pings before it accepts statements on tables.
		return db.QueryRowContext(s.t.Context(), "SELECT COUNT(*) FROM mysql.db").Scan(new(int))
	})
	if err != nil {
		s.t.Fatalf("mariadb does not answer: %v\n%s", err, s.log())
	}
}

func (s *Server) createAccount() {
	s.t.Helper()
	db, err := sql.Open("mysql", config(s.cfg.Addr, "root", "").FormatDSN())
	if err != nil {
		s.t.Fatalf("open mariadb: %v", err)
	}
	defer func() { _ = db.Close() }()
	if s.mysqld != "" { // since 9.6, the function MD5 that tests use is in a component; earlier versions lack the component
		_, _ = db.ExecContext(s.t.Context(), "INSTALL COMPONENT 'file://component_classic_hashing'")
	}
	for _, host := range []string{"127.0.0.1", "localhost"} {
		s.exec(db, fmt.Sprintf("CREATE USER '%s'@'%s' IDENTIFIED BY '%s'", user, host, password))
		s.exec(db, fmt.Sprintf("GRANT ALL PRIVILEGES ON *.* TO '%s'@'%s' WITH GRANT OPTION", user, host))
	}
}

func (s *Server) open(name string) *sql.DB {
	s.t.Helper()
	db, err := sql.Open("mysql", s.DSN(name))
	if err != nil {
		s.t.Fatalf("open database %q: %v", name, err)
	}
	return db
}

func (s *Server) exec(db *sql.DB, statement string) {
	s.t.Helper()
	if _, err := db.ExecContext(s.t.Context(), statement); err != nil {
		s.t.Fatalf("%.200s: %v", statement, err)
	}
}

func (s *Server) cleanup() {
	if s.admin != nil {
		_ = s.admin.Close()
	}
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Kill() // the data is discarded, so no clean shutdown is needed
	<-s.done
}

func (s *Server) data() string    { return filepath.Join(s.dir, dataDir) }
func (s *Server) logFile() string { return filepath.Join(s.dir, "error.log") }

func (s *Server) log() string {
	text, err := os.ReadFile(s.logFile())
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text[max(0, len(text)-4096):]))
}
