package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"time"
)

// Doubts are signs that a MySQL is not read as Nacos has written it.
type Doubts struct {
	Mistaken bool          // an earlier version took it for one of Nacos 3, and it is still served so
	Hidden   string        // names configs whose row under Tenant is not served and differs from what is
	Tenant   string        // "" or "public"
	Zone     string        // the time zone that is kept although MySQLOptions.Zone is another one
	Ahead    time.Duration // by which the last row of the history lies in the future
}

// Doubts examines a MySQL. The embedded database raises none.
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
		return Doubts{}, translateMySQL(err)
	}
	found := Doubts{Zone: d.ext.zone.unlike()}
	if c.lay.public == "" {
		found.Tenant, found.Hidden = publicTenant, all.names(func(p publicPair) bool { return p.public != nil && p.differs() })
	} else {
		found.Mistaken = cmp.Or(c.layout, d.ext.layout) == "" && all.mistaken(c.lay)
		found.Hidden = all.names(func(p publicPair) bool { return p.disputed() || p.public == nil })
	}
	err = runQuery(ctx, c.g.Statement.ConnPool, "SELECT gmt_modified FROM his_config_info ORDER BY nid DESC LIMIT 1", nil, func(r *sql.Rows) error {
		const skew = 10 * time.Minute // less is a matter of clocks
		var last sql.NullTime
		err := r.Scan(&last)
		if ahead := time.Until(last.Time); ahead > skew {
			found.Ahead = ahead.Round(time.Minute)
		}
		return err
	})
	return found, translateMySQL(err)
}

// CheckLayout returns the refusal that OpenMySQL would give to a first start because the layout is
// not clear. It writes nothing, and leaves all other faults to PingMySQL.
func CheckLayout(ctx context.Context, o MySQLOptions) error {
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e := &external{db: &DB{log: slog.New(slog.DiscardHandler)}, layout: o.Layout}
	defer func() { _ = e.closeSources() }() // they were only read
	if err := e.dial(o.Sources); err != nil {
		return err
	}
	for _, s := range e.sources {
		s.link.first.Create = false
		lay, made, err := mysqlLayout(ctx, s.g, s.loc)
		if made && err == nil {
			_, err = e.decidePublic(ctx, s, lay)
		}
		if errors.Is(err, errAmbiguous) {
			return err
		}
	}
	return nil
}
