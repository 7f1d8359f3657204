package health

import (
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/pharos-registry/pharos/persistence/panics"
)

const (
	mysqlTimeout     = time.Second // covers the login and the statement
	mysqlIdleTimeout = time.Minute // an unused connection is closed after this time
)

// readOnlyQuery is the statement that distinguishes a read-only replica from a primary.
const readOnlyQuery = "show global variables where variable_name='read_only'"

var errReplica = errors.New("server is a read-only replica")

// mysqlProbe checks MySQL servers. It reuses one connection per address and credentials.
type mysqlProbe struct {
	dialer *net.Dialer

	mu        sync.Mutex // guards the following fields
	dbs       map[mysqlLogin]*mysqlDB
	lastSweep time.Time
}

type mysqlLogin struct{ address, user, pwd string }

type mysqlDB struct {
	db       *sql.DB
	lastUsed time.Time
	refCount int
}

// newMySQLProbe returns a probe that passes if the configured statement succeeds. Any error,
// including a failed login, is a hard failure, like a JDBC exception in Nacos. If the statement is
// readOnlyQuery and the server is read-only, the result is a soft failure.
func newMySQLProbe(d *net.Dialer) Probe {
	p := &mysqlProbe{dialer: d, dbs: map[mysqlLogin]*mysqlDB{}, lastSweep: time.Now()}
	return p.probe
}

func (p *mysqlProbe) probe(ctx context.Context, t *Target) Result {
	login := mysqlLogin{t.Address, t.User, t.Pwd}
	db, err := p.acquire(login)
	if err != nil {
		return hardFailure(err)
	}
	defer p.release(login)
	ctx, cancel := context.WithTimeout(ctx, mysqlTimeout)
	defer cancel()
	began := time.Now()
	isReadOnly, err := runStatement(ctx, db, t.Cmd)
	if err != nil && time.Since(began) >= probeTimeout && (errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn)) {
		err = fmt.Errorf("%w: %w", context.DeadlineExceeded, err) // the driver does not report the timeout
	}
	if err != nil {
		return hardFailure(err)
	}
	if isReadOnly {
		return softFailure(errReplica)
	}
	return pass()
}

// runStatement runs a check's statement, and reports whether it is readOnlyQuery and returned ON.
//
// It calls the driver through Raw, which discards the connection after a panic. DB.QueryContext would
// keep the pool's only connection in use, and can read rows in a goroutine in which nothing recovers.
func runStatement(ctx context.Context, db *sql.DB, statement string) (isReadOnly bool, err error) {
	c, err := db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	err = c.Raw(func(raw any) error {
		queryer, ok := raw.(driver.QueryerContext)
		if !ok {
			return errors.ErrUnsupported
		}
		rows, err := queryer.QueryContext(ctx, statement, nil)
		if err != nil {
			return err
		}
		if strings.TrimSpace(statement) == readOnlyQuery {
			isReadOnly, err = isVariableOn(rows)
		}
		_ = rows.Close() // The rest of the result does not matter.
		return err
	})
	return isReadOnly, err
}

// isVariableOn reports whether the first row of SHOW VARIABLES has the value ON.
func isVariableOn(rows driver.Rows) (bool, error) {
	row := make([]driver.Value, len(rows.Columns()))
	switch err := rows.Next(row); {
	case errors.Is(err, io.EOF):
		return false, nil
	case err != nil:
		return false, err
	case len(row) != 2:
		return false, fmt.Errorf("the server returned %d columns for a variable; expected its name and value", len(row))
	}
	value, _ := row[1].([]byte) // a value of another type is not ON
	return string(value) == "ON", nil
}

// acquire returns the single-connection pool for a login. The caller must call release.
func (p *mysqlProbe) acquire(login mysqlLogin) (*sql.DB, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.closeIdle(now)
	d := p.dbs[login]
	if d == nil {
		cfg := mysql.NewConfig()
		cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "tcp", login.address, login.user, login.pwd
		cfg.DialFunc = p.dialer.DialContext
		cfg.Timeout, cfg.ReadTimeout, cfg.WriteTimeout = probeTimeout, probeTimeout, probeTimeout
		cfg.TLS, cfg.AllowFallbackToPlaintext = permissiveTLS(), true
		cfg.Logger = &mysql.NopLogger{}
		connector, err := mysql.NewConnector(cfg)
		if err != nil {
			return nil, err
		}
		d = &mysqlDB{db: sql.OpenDB(panics.Connector{Connector: connector})}
		d.db.SetMaxOpenConns(1)
		p.dbs[login] = d
	}
	d.refCount++
	d.lastUsed = now
	return d.db, nil
}

// permissiveTLS returns a configuration that accepts any TLS version, cipher suite and certificate.
// With the defaults, the check would fail on MySQL 5.7, which shares no cipher suite with Go,
// because the driver does not fall back to plaintext after a failed handshake (go-sql-driver issue
// 1635).
func permissiveTLS() *tls.Config {
	c := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10} //nolint:gosec // the check accepts plaintext too
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		c.CipherSuites = append(c.CipherSuites, s.ID)
	}
	return c
}

func (p *mysqlProbe) release(login mysqlLogin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dbs[login].refCount--
}

// closeIdle closes the connections that have been unused for mysqlIdleTimeout. It looks for them at
// most once in that period. p.mu must be held.
func (p *mysqlProbe) closeIdle(now time.Time) {
	if now.Sub(p.lastSweep) < mysqlIdleTimeout {
		return
	}
	p.lastSweep = now
	for login, d := range p.dbs {
		if d.refCount == 0 && now.Sub(d.lastUsed) >= mysqlIdleTimeout {
			delete(p.dbs, login)
			go func() { _ = d.db.Close() }() // Close waits for the server, which may be slow
		}
	}
}
