package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/ncruces/go-sqlite3/gormlite"
	"gorm.io/gorm"
)

// Doubts holds diagnostics that suggest Pharos interprets an external database differently than
// Nacos did.
type Doubts struct {
	Mistaken bool          // an earlier version wrongly chose the Nacos 3 layout, which is still in use
	Hidden   string        // configs whose row under Tenant is not served and differs from the served row
	Tenant   string        // "" or "public"
	Zone     string        // UTC offset of the zone in use, if it differs from ExternalOptions.Zone
	Ahead    time.Duration // how far the latest history row is in the future
}

// Doubts diagnoses the layout and time zone of an external database. It returns the zero value for
// an embedded database.
func (d *DB) Doubts(ctx context.Context) (Doubts, error) {
	if d.ext == nil {
		return Doubts{}, nil
	}
	c := d.ext.now.Load()
	if c == nil {
		return Doubts{}, d.ext.unavailable()
	}
	all, err := readPublic(ctx, c.g)
	if err != nil {
		return Doubts{}, translateExternal(err)
	}
	found := Doubts{Zone: d.ext.zone.unlike()}
	if c.lay.public == "" {
		found.Tenant, found.Hidden = publicTenant, all.names(func(p publicPair) bool { return p.public != nil && p.differs() })
	} else {
		found.Mistaken = cmp.Or(c.layout, d.ext.layout) == "" && all.mistaken(c.lay)
		found.Hidden = all.names(func(p publicPair) bool { return p.disputed() || p.public == nil })
	}
	err = runQuery(ctx, c.g.Statement.ConnPool, "SELECT gmt_modified FROM his_config_info ORDER BY nid DESC LIMIT 1", nil, func(r *sql.Rows) error {
		const skew = 10 * time.Minute // smaller differences are treated as clock skew
		var last sql.NullTime
		err := r.Scan(&last)
		if ahead := time.Until(last.Time); ahead > skew {
			found.Ahead = ahead.Round(time.Minute)
		}
		return err
	})
	return found, translateExternal(err)
}

// CheckLayout returns the error that OpenExternal would return on first startup for an ambiguous
// layout or an incomplete PostgreSQL schema. It writes nothing, and leaves other failures to
// PingExternal. It skips the check once the read cache at o.Mirror has been filled.
func CheckLayout(ctx context.Context, o ExternalOptions) error {
	if !neverComplete(ctx, o.Mirror) {
		return nil
	}
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e := &external{db: &DB{log: slog.New(slog.DiscardHandler)}, layout: o.Layout}
	defer e.closeSources()
	if err := e.dial(o.Sources); err != nil {
		return err
	}
	for _, s := range e.sources {
		s.link.first.Create = false
		lay, made, err := externalLayout(ctx, s.g, s.loc)
		if made && err == nil && lay.dialect == postgresDialect {
			if why, ok := e.checkPostgres(ctx, (&txn{s.g, lay, nil}).source()).(reason); ok { //nolint:errorlint // server errors are wrapped and must not match
				return why
			}
		}
		if made && err == nil {
			_, err = e.decidePublic(ctx, s, lay)
		}
		if errors.Is(err, errAmbiguous) {
			return err
		}
	}
	return nil
}

// isCacheUnused reports whether the read cache file is missing or was never filled. It takes no
// lock and writes nothing, so it cannot read the write-ahead log; a cache with a nonempty log
// counts as used.
func neverComplete(ctx context.Context, path string) bool {
	if st, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && st.Size() == 0 {
		return true
	}
	if st, err := os.Stat(path + "-wal"); err == nil && st.Size() > 0 {
		return false
	}
	g, err := gorm.Open(gormlite.Open(fileURI(path, "mode=ro&immutable=1")), gormConfig())
	if err != nil {
		return false
	}
	defer func() { _ = closeDB(g) }() // opened read-only
	var at sql.NullInt64
	err = runQuery(ctx, g.Statement.ConnPool, "SELECT moved FROM pharos_meta WHERE id = 1", nil, func(r *sql.Rows) error { return r.Scan(&at) })
	return err == nil && at.Int64 == 0
}
