package config

import (
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
)

// SeesAll reports whether a user may read every config in a namespace, or in all namespaces if
// tenant is nil. It checks the literal name "*", because only a wildcard permission matches that
// name, and a wildcard permission matches every other name too.
func SeesAll(who auth.Viewer, tenant *string) bool {
	if tenant == nil {
		tenant = new("*")
	}
	return who.Sees(Resource(Key{Tenant: *tenant}))
}

// accessibleTenants returns the namespaces in which the user may be able to read some config. A
// non-nil tenant limits the result to that namespace.
func (c *Cache) accessibleTenants(who auth.Viewer, tenant *string) []string {
	var all []string
	if tenant == nil {
		all = c.Tenants()
	} else {
		all = []string{*tenant}
	}
	return slices.DeleteFunc(all, func(t string) bool {
		some, _ := who.SeesIn(t, auth.Config)
		return !some
	})
}

// Seen returns the configs that satisfy match and that the user may read, in unspecified order. A
// nil tenant means all namespaces. Namespaces that the user cannot access are not scanned.
func (c *Cache) Seen(who auth.Viewer, tenant *string, match func(Found) bool) (found []Found) {
	add := func(tenant *string) {
		all, _ := c.ByID(tenant)
		whole := SeesAll(who, tenant)
		for x := range all {
			if match(x) && (whole || who.Sees(Resource(*x.Key))) {
				found = append(found, x)
			}
		}
	}
	if SeesAll(who, tenant) {
		add(tenant)
		return found
	}
	for _, t := range c.accessibleTenants(who, tenant) {
		add(&t)
	}
	return found
}

// CountsFor counts the configs that the user may read. A nil tenant means all namespaces. It scans
// only the namespaces to which the user has partial access.
func (c *Cache) CountsFor(who auth.Viewer, tenant *string) (n Counts) {
	if SeesAll(who, tenant) {
		return c.counts(tenant)
	}
	parts := map[string]bool{}
	for _, t := range c.accessibleTenants(who, tenant) {
		if SeesAll(who, &t) {
			more := c.counts(&t)
			n.Total, n.Gray = n.Total+more.Total, n.Gray+more.Gray
			continue
		}
		parts[t] = true
		all, _ := c.ByID(&t)
		for x := range all {
			if who.Sees(Resource(*x.Key)) {
				n.Total++
			}
		}
	}
	c.forEachGrayed(func(e *entry) {
		if parts[e.key.Tenant] && who.Sees(Resource(e.key)) {
			n.Gray++
		}
	})
	return n
}
