package persistence

import "context"

// Contents holds the row counts of a database.
type Contents struct{ Configs, Grays, Tenants, Users int64 }

// Empty reports whether all counts are zero.
func (c Contents) Empty() bool { return c == Contents{} }

// Contents counts the configs, canary versions, namespaces and users.
func (d *DB) Contents(ctx context.Context) (c Contents, err error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return c, err
	}
	from, _ := s.layout.configSource()
	for _, q := range []struct {
		from string
		n    *int64
	}{{from, &c.Configs}, {" FROM " + s.layout.graySource(), &c.Grays}, {" FROM tenant_info", &c.Tenants}, {" FROM users", &c.Users}} {
		if _, err := s.queryRow(ctx, "SELECT COUNT(*)"+q.from, nil, q.n); err != nil {
			return c, err
		}
	}
	return c, nil
}

// Blank reports whether the database holds no user data: no configs, canary versions, namespaces,
// users, DNS zones, documents, locks or service discovery state.
func (d *DB) Blank(ctx context.Context) (bool, error) {
	c, err := d.Contents(ctx)
	if err != nil || !c.Empty() {
		return false, err
	}
	if zones, err := d.Zones(ctx); err != nil || len(zones) > 0 {
		return false, err
	}
	if docs, err := d.documents(ctx, "WHERE kind <> ? LIMIT 1", KindStore); err != nil || len(docs) > 0 {
		return false, err
	}
	if leases, err := d.Leases(ctx); err != nil || len(leases) > 0 {
		return false, err
	}
	n, err := d.Naming(ctx)
	return err == nil && len(n.Services)+len(n.Instances)+len(n.Held)+len(n.Overlays)+len(n.Switches) == 0, err
}

// CountServed is like [DB.CountByTenant], but also counts the public configs that the next startup
// would copy from the tenant "" in the Nacos 3 layout.
func (d *DB) CountServed(ctx context.Context) (map[string]int64, error) {
	counts, err := d.CountByTenant(ctx)
	if err != nil {
		return nil, err
	}
	s, err := d.querier(allowCache)
	if err != nil || s.layout.publicTenantID == "" {
		return counts, err
	}
	var pending int64
	_, err = s.queryRow(ctx, "SELECT COUNT(*) FROM config_info c LEFT JOIN config_info p ON p.data_id = c.data_id AND p.group_id = c.group_id"+
		" AND p.tenant_id = 'public' WHERE c.tenant_id = '' AND p.id IS NULL", nil, &pending)
	counts[""] += pending
	return counts, err
}
