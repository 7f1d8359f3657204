package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
)

// MoveConflicts names the configs and users that Move would not copy, because the target has them with other
// content or another password. It returns none after a completed migration, which Move does not repeat.
func MoveConflicts(ctx context.Context, from, to *DB) (names []string, _ error) {
	if at, err := MovedTo(ctx, from, to); err != nil || !at.IsZero() {
		return nil, err
	}
	target, err := to.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	own, err := Image{from}.querier().namedDigests(ctx)
	if err != nil {
		return nil, err
	}
	existing, err := target.namedDigests(ctx)
	for name, digest := range own {
		if other, ok := existing[name]; ok && other != digest {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// namedDigests returns the MD5 of each config and the password hash of each user, under names for messages.
func (q querier) namedDigests(ctx context.Context) (map[string]string, error) {
	configs, err := q.configs(ctx, false, false, "1 = 1", nil, "")
	if err != nil {
		return nil, err
	}
	users, err := queryAll(ctx, q, "SELECT "+userColumns+" FROM users", nil, func(r *sql.Rows, u *User) error { return r.Scan(u.scanners()...) })
	digests := make(map[string]string, len(configs)+len(users))
	for i := range configs {
		c := &configs[i]
		digests["config "+cmp.Or(c.Tenant, "public")+"/"+c.Group+"/"+c.DataID] = c.MD5
	}
	for _, u := range users {
		digests["user "+u.Name] = u.Password
	}
	return digests, err
}
