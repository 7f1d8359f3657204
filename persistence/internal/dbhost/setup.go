package dbhost

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// hostSetup does the one-time work that a URL requires before the first connection: creating the
// database and determining the time zone.
type hostSetup struct {
	*jdbc.Target

	zone ZoneFunc // nil if the URL specifies a time zone or the local zone is used

	rehearsal bool        // connections execute no writes
	readOnly  atomic.Bool // the host was read-only at the last probe

	mu   sync.Mutex // guards the fields below; held during initialize
	done bool
	loc  *time.Location
}

// prepare is the MySQL driver's BeforeConnect hook. It receives a separate copy of the settings for
// each connection, which matters because the driver removes TLS from them if the server lacks it.
func (h *hostSetup) prepare(ctx context.Context, c *mysql.Config) error {
	if !h.Create && !h.Zoned && h.zone == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.done {
		if err := h.initialize(ctx, c.Clone()); err != nil {
			return err
		}
		h.done = true
	}
	if h.loc != nil {
		c.Loc = h.loc
	}
	return nil
}

// initialize creates the database and determines the time zone as needed, on a connection with no
// default database.
func (h *hostSetup) initialize(ctx context.Context, c *mysql.Config) (err error) {
	c.DBName = ""
	if err := c.Apply(mysql.BeforeConnect(func(context.Context, *mysql.Config) error { return nil })); err != nil {
		return err
	}
	link, err := mysql.NewConnector(c)
	if err != nil {
		return err
	}
	in, err := link.Connect(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	m, ok := in.(driverConn)
	if !ok {
		return errUnsupportedDriver
	}
	database := "`" + strings.ReplaceAll(h.DBName, "`", "``") + "`"
	m = h.rehearsed(m)
	if h.Create && h.rehearsal {
		if err := rehearseCreateDatabase(ctx, m, database); err != nil {
			return err
		}
	} else if h.Create {
		if _, err := m.ExecContext(ctx, "CREATE DATABASE IF NOT EXISTS "+database, nil); err != nil {
			return err
		}
	}
	if h.zone != nil {
		if _, err = m.ExecContext(ctx, "USE "+database, nil); err == nil {
			h.loc, err = h.zone(ctx, (&conn{driverConn: m}).queryString)
		}
		return err
	}
	if !h.Zoned {
		return nil
	}
	name, err := (&conn{driverConn: m}).queryString(ctx, "SELECT IF(@@session.time_zone = 'SYSTEM', @@system_time_zone, @@session.time_zone)")
	if err != nil {
		return err
	}
	h.loc = jdbc.Zone(name)
	if h.loc == nil {
		return fmt.Errorf("the database server's time zone %.64q is ambiguous or unknown; in the database URL, replace connectionTimeZone=SERVER with a name such as connectionTimeZone=Asia/Shanghai", name)
	}
	return nil
}
