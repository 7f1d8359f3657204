package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"time"
)

// Doubts holds diagnostics that suggest Pharos interprets an external database differently than
// Nacos did.
type Doubts struct {
	Mistaken bool          // an earlier version wrongly chose the Nacos 3 layout, which is still in use
	Hidden   string        // names of configs whose row under Tenant is not served and differs from the served row
	Tenant   string        // the tenant_id that is not served: "" or "public"
	Zone     string        // UTC offset of the zone in use, if it differs from ExternalOptions.Zone
	Ahead    time.Duration // how far the latest history row is in the future; 0 if within 10 minutes

	Unserved        string // IDs of config_info rows that have no name, or whose name another row takes
	CaseInsensitive string // tables that ignore the case of names, with their collations

	// The features that the database or its proxy has rejected since this node started.
	NoIdleTimeout bool // session variables that limit idle transactions
	NoSchemaLock  bool // GET_LOCK
	NoReadOnly    bool // read-only transactions
}

// Doubts diagnoses the layout and time zone of the database.
func (x *External) Doubts(ctx context.Context) (Doubts, error) {
	c := x.external.primary.Load()
	if c == nil {
		return Doubts{}, x.external.unavailableError()
	}
	all, err := readPublicPairs(ctx, c.db, c.layout)
	if err != nil {
		return Doubts{}, translateExternal(err)
	}
	found := Doubts{Zone: x.external.zone.mismatchedOffset(), CaseInsensitive: c.layout.caseInsensitiveTables()}
	found.NoIdleTimeout, found.NoSchemaLock, found.NoReadOnly = c.Fallbacks()
	if found.Unserved, err = (&txn{c.db, c.layout, nil}).querier().unservedConfigs(ctx); err != nil {
		return Doubts{}, err
	}
	if c.layout.publicTenantID == "" {
		found.Tenant, found.Hidden = publicTenant, all.summarize(func(p publicPair) bool { return p.publicTenant != nil && p.differs() })
	} else {
		found.Mistaken = cmp.Or(c.layoutSetting, x.external.layoutSetting) == "" && all.isMisdetected(c.layout)
		found.Hidden = all.summarize(func(p publicPair) bool { return (p.emptyTenant != nil && p.isInconsistent()) || p.publicTenant == nil })
	}
	err = runQuery(ctx, c.db.Statement.ConnPool, "SELECT gmt_modified FROM his_config_info ORDER BY "+c.layout.newestFirst()+" LIMIT 1", nil, func(r *sql.Rows) error {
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
