package persistence

import (
	"context"
	"database/sql"
	"net"
	"strings"
)

// SourceState is the health of a database host at its last probe.
type SourceState struct {
	Host   string // "" for an SQLite file
	Master bool   // the host is the primary; during an outage, set for the first host
	Down   error  // the probe's error, or nil; set for a standby only if there is no primary
	Addr   string // Host with its port

	// Unwritable is the reason why the primary accepts no writes although it serves reads, or nil.
	Unwritable error
}

// Health returns the state of each database host, in configuration order.
func (d *DB) Health(ctx context.Context) []SourceState { return d.backend().health(ctx) }

func (d *sqliteDB) health(ctx context.Context) []SourceState {
	err := d.query(ctx, "SELECT 1 FROM config_info LIMIT 1", nil, func(*sql.Rows) error { return nil })
	return []SourceState{{Master: true, Down: err}}
}

func (e *externalDB) health(context.Context) []SourceState {
	primary := e.primary.Load()
	out := make([]SourceState, 0, len(e.sources))
	for i, s := range e.sources {
		addr, _, _ := strings.Cut(s.name, "/")
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		st := SourceState{Host: host, Addr: addr, Master: (primary != nil && primary.dataSource == s) || (primary == nil && i == 0)}
		if isStandby, down := s.Down(); down != nil && (primary == nil || !isStandby) {
			st.Down = down
		} else if primary == nil {
			st.Down = e.unavailableError()
		} else if st.Master {
			st.Unwritable = firstErr(primary.checkNoDump(), s.Unwritable())
		}
		out = append(out, st)
	}
	return out
}

// IsUnreachable reports whether an external database has no primary that responds. It takes no lock.
func (x *External) IsUnreachable() bool {
	primary := x.external.primary.Load()
	if primary == nil {
		return true
	}
	isStandby, down := primary.Down()
	return down != nil && !isStandby
}
