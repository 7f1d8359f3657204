package dbhost

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// Host is the connection pool of one database server.
type Host struct {
	Name   string // "host:port/database"
	DB     *gorm.DB
	Target *jdbc.Target

	pool      *sql.DB
	connector *connector
	probeErr  atomic.Pointer[error] // error of the last probe; nil if it succeeded
	writes    writeHealth
}

// StringQuery returns the first column of a query's first row, or "" if it is NULL.
type StringQuery func(ctx context.Context, query string) (string, error)

// ZoneFunc determines the time zone of timestamp columns on a new connection.
type ZoneFunc func(context.Context, StringQuery) (*time.Location, error)

// SetDefaultZone makes the host use zone if its URL specifies none. Call it before the first
// connection.
func (h *Host) SetDefaultZone(zone ZoneFunc) {
	if !h.Target.Zoned && h.Target.Loc == time.Local { //nolint:gosmopolitan // the URL specifies no zone
		h.connector.setup.zone = zone
	}
}

// Reconnected reports whether the host has replaced its connections since the last probe, so that
// they may reach another server.
func (h *Host) Reconnected() bool { return h.connector.recycled.Load() }

// IsInUse reports whether a statement or transaction is in progress.
func (h *Host) IsInUse() bool { return h.pool.Stats().InUse > 0 }

// Abort closes the host's connections, which fails their statements.
func (h *Host) Abort() { h.connector.sockets.closeAll() }

// Down returns the error of the last probe, and whether the host is merely a read-only standby.
func (h *Host) Down() (isStandby bool, _ error) {
	if err := h.probeErr.Load(); err != nil {
		return errors.Is(*err, errStandby), *err
	}
	return false, nil
}

// isNewConnWritable reports whether a new connection reaches a writable server. The host name may
// resolve to a different server after a failover.
func (h *Host) isNewConnWritable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	pool := sql.OpenDB(h.connector)
	readOnly, err := h.isReadOnly(ctx, pool)
	return errors.Join(err, pool.Close()) == nil && !readOnly
}

// isReadOnly reports whether the server behind pool rejects writes.
func (h *Host) isReadOnly(ctx context.Context, pool *sql.DB) (readOnly bool, _ error) {
	query := "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'innodb_read_only')" // an Aurora reader sets innodb_read_only
	if h.Target.Postgres != nil {
		query = "SELECT 'transaction_read_only', current_setting('transaction_read_only')" // on for a standby
	}
	rows, err := pool.QueryContext(ctx, query)
	if err != nil {
		return false, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var name, value string
		if err := rows.Scan(&name, &value); err != nil {
			return false, err
		}
		readOnly = readOnly || isSwitchedOn(value)
	}
	return readOnly, rows.Err()
}

// isSwitchedOn parses the value of a read-only variable. MariaDB 12 has several values that mean
// "on".
func isSwitchedOn(value string) bool { return value != "0" && !strings.EqualFold(value, "OFF") }

// LogIn opens and closes one connection, without creating anything.
func LogIn(ctx context.Context, t *jdbc.Target) error {
	const timeout = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if t.Create { // the database need not exist yet
		t.Create, t.DBName = false, ""
	}
	link, err := newConnector(t, t.Addr, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	c, err := link.Connect(ctx)
	if err != nil {
		return err
	}
	return c.Close()
}
