package main

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	_ "github.com/go-sql-driver/mysql" // registers the driver

	"github.com/pharos-registry/pharos/test/support/postgres"
)

// postgresGoal is the minimum publish rate on PostgreSQL, as a fraction of the rate on MySQL.
const postgresGoal = 0.8

// databases measures publishing on external databases. Each server has its own database.
func (b *bench) databases(ctx context.Context) error {
	b.printf("\n%s In each pair, the first figure is for this build and the second for the last release.", b.describeMethod())
	b.table("HTTP publish 1 KB on", "requests/s", "÷ MySQL (goal)", "CPU µs of the server", "÷ release", "CPU µs of the database", "p99 ms")
	at := []serverKind{kindPharos, kindPostgres}
	if b.release != "" {
		at = append(at, kindRelease)
	}
	return compare(ctx, at, b.startWithDatabase, func(l deploymentSet) error {
		return b.measureOperations(ctx, l, []*operation{b.dataset().httpPublish()}, true, func(_ *operation, t *results) {
			b.row("MySQL (MariaDB)", t.pair(kindRelease, perSecond), "", t.pair(kindRelease, serverCPU), t.cpuRatio(kindRelease),
				t.pair(kindRelease, databaseCPU), t.pair(kindRelease, latency))
			rate := t.median(kindPostgres, perSecond)
			b.row("PostgreSQL", rate, atLeast(rate/t.median(kindPharos, perSecond), postgresGoal), t.median(kindPostgres, serverCPU), "",
				t.median(kindPostgres, databaseCPU), t.median(kindPostgres, latency))
		})
	})
}

// database is an external database server.
type database struct {
	*target

	args   string  // Pharos arguments that select this database
	client *sql.DB // nil for PostgreSQL
}

func (d *database) execute(ctx context.Context, statements ...string) error {
	ctx, cancel := context.WithTimeout(ctx, bulkTimeout)
	defer cancel()
	for _, s := range statements {
		if _, err := d.client.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%.50s: %w", s, err)
		}
	}
	return nil
}

func (c *deployment) databaseCPU() time.Duration {
	if c.database == nil {
		return 0
	}
	return c.database.cpu()
}

// countStatements runs work, and returns the number of SQL statements that MySQL or MariaDB received
// meanwhile. It returns 0 for other storage.
func (c *deployment) countStatements(ctx context.Context, work func() error) (int, error) {
	if c.database == nil || c.database.client == nil {
		return 0, work()
	}
	n, err := c.countStatus(ctx, "Questions", work)
	return n - 1, err // the second read counts itself
}

// countStatus runs work, and returns the increase of a database status variable.
func (c *deployment) countStatus(ctx context.Context, variable string, work func() error) (int, error) {
	read := func(into *int) error {
		ctx, cancel := context.WithTimeout(ctx, readyTimeout)
		defer cancel()
		return c.database.client.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE '"+variable+"'").Scan(new(string), into)
	}
	var before, after int
	err := errors.Join(read(&before), work(), read(&after))
	return after - before, err
}

func (b *bench) startWithDatabase(ctx context.Context, p serverKind) (*deployment, error) {
	start := startMariaDB
	if p == kindPostgres {
		start = startPostgres
	}
	return withDatabase(ctx, start, func(db *database) (*deployment, error) {
		own := b.withArgs(db.args)
		own.base = ""
		return own.standalone(ctx, p)
	})
}

// withDatabase starts a database and a deployment on it. The database stops with the deployment.
func withDatabase(ctx context.Context, start func(ctx context.Context, dir string, port int) (*database, error), deploy func(*database) (*deployment, error)) (*deployment, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "pharos-database-")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	db, err := start(ctx, dir, port)
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	end := func() {
		db.kill()
		_ = os.RemoveAll(dir)
	}
	c, err := deploy(db)
	if err != nil {
		end()
		return nil, err
	}
	stop := c.stop
	c.database, c.stop = db, func() {
		stop()
		end()
	}
	return c, nil
}

// startPostgres is like startMariaDB, but for PostgreSQL.
func startPostgres(ctx context.Context, dir string, port int) (*database, error) {
	c := postgres.Cluster{Dir: dir, Port: port}
	if err := c.Create(ctx); err != nil {
		return nil, err
	}
	if err := c.Start(ctx); err != nil {
		return nil, err
	}
	err := c.Run(ctx, fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", benchUser, benchPassword), "CREATE DATABASE nacos OWNER "+benchUser)
	if err != nil {
		c.Crash()
		return nil, err
	}
	host := "127.0.0.1:" + strconv.Itoa(port)
	t := &target{name: "PostgreSQL", host: host, port: port, pid: c.PID(), kill: c.Crash, forks: true}
	return &database{target: t, args: databaseArgs("postgresql", host+"/nacos")}, nil
}

// databaseArgs returns the server arguments that select an external database.
func databaseArgs(platform, url string) string {
	return fmt.Sprintf("--set spring.datasource.platform=%s --set db.num=1 --set db.url.0=jdbc:%[1]s://%s --set db.user.0=%s --set db.password.0=%s "+
		"--set db.pool.config.connectionTimeout=20000", // on a busy machine, wait rather than fail a publish
		platform, url, benchUser, benchPassword)
}

// childrenCPU returns the CPU time of a process's running children.
func childrenCPU(pid int) (sum time.Duration) {
	all, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	for _, file := range all {
		if text, _ := os.ReadFile(file); bytes.Contains(text, fmt.Appendf(nil, "\nPPid:\t%d\n", pid)) { // unreadable if the process has exited
			child, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			sum += (&target{pid: child}).cpu()
		}
	}
	return sum
}

// startMariaDB starts MariaDB in an empty directory with default settings, which make commits
// durable.
func startMariaDB(ctx context.Context, dir string, port int) (*database, error) {
	options := mysqlOptions(dir)
	install := exec.CommandContext(ctx, "mariadb-install-db", append(options, "--skip-test-db", "--force")...) // --force skips a DNS lookup of this host
	if out, err := install.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("install (Debian: apt-get install mariadb-server): %w\n%s", err, out)
	}
	return launchMySQL(ctx, dir, port, "mariadbd", options)
}

// startMySQL is like startMariaDB, but for MySQL 8. It does not sync commits, because simultaneous
// databases would wait for the same disk.
func (b *bench) startMySQL(ctx context.Context, dir string, port int) (*database, error) {
	options := append(mysqlOptions(dir), "--secure-file-priv=NULL", "--innodb-flush-method=nosync", "--sync-binlog=0")
	install := exec.CommandContext(ctx, b.mysqld, append(options, "--initialize-insecure")...)
	if out, err := install.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initialize MySQL 8 (run make mysql, or set -mysqld): %w\n%s", err, out)
	}
	return launchMySQL(ctx, dir, port, b.mysqld, append(options, "--mysqlx=OFF"))
}

func mysqlOptions(dir string) []string {
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--tmpdir=" + dir}
	if os.Getuid() == 0 {
		options = append(options, "--user=root") // required to run as root
	}
	return options
}

// launchMySQL starts MySQL or MariaDB on an initialized directory, and creates the database and its user.
func launchMySQL(ctx context.Context, dir string, port int, program string, options []string) (*database, error) {
	first, log, host := filepath.Join(dir, "first.sql"), filepath.Join(dir, "log"), "127.0.0.1:"+strconv.Itoa(port)
	setup := fmt.Sprintf("CREATE DATABASE nacos DEFAULT CHARACTER SET utf8mb4;\nCREATE USER '%s'@'127.0.0.1' IDENTIFIED BY '%s';\n"+
		"GRANT ALL ON nacos.* TO '%[1]s'@'127.0.0.1';\n", benchUser, benchPassword)
	if err := os.WriteFile(first, []byte(setup), 0o600); err != nil {
		return nil, fmt.Errorf("the first statements: %w", err)
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), program, append(options, "--init-file="+first, "--log-error="+log,
		"--socket="+filepath.Join(dir, "socket"), "--bind-address=127.0.0.1", "--port="+strconv.Itoa(port), "--skip-name-resolve", "--default-time-zone=+00:00")...)
	client, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(%s)/nacos?multiStatements=true", benchUser, benchPassword, host)) // connects on first use
	if err != nil {
		return nil, fmt.Errorf("create a database client: %w", err)
	}
	if err := cmd.Start(); err != nil {
		_ = client.Close()
		return nil, fmt.Errorf("start: %w", err)
	}
	t := &target{name: program, host: host, port: port, pid: cmd.Process.Pid, kill: func() {
		_ = client.Close()
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the exit status is irrelevant
	}}
	for start := time.Now(); !sendsGreeting(ctx, host); {
		if time.Since(start) > readyTimeout || !pause(ctx, 20*time.Millisecond) {
			t.kill()
			text, _ := os.ReadFile(log)
			return nil, fmt.Errorf("it does not answer:\n%s", text)
		}
	}
	return &database{target: t, client: client, args: databaseArgs("mysql", host+"/nacos?characterEncoding=utf8&serverTimezone=UTC")}, nil
}

// sendsGreeting reports whether a server sends data on a new connection, as MySQL does once it is
// ready.
func sendsGreeting(ctx context.Context, host string) bool {
	w, err := dial(ctx, host)
	if err != nil {
		return false
	}
	defer w.close()
	_ = w.conn.SetReadDeadline(time.Now().Add(readyTimeout)) // on failure, the read fails too
	_, err = w.in.ReadByte()
	return err == nil
}
