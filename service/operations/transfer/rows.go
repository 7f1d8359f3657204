package transfer

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

// Rows reads records from a database with the Nacos schema.
type Rows struct{ DB *persistence.DB }

// Namespaces lists the namespaces that are declared or have configs.
func (r Rows) Namespaces(ctx context.Context) ([]string, error) {
	counts, err := r.DB.CountByTenant(ctx)
	if err != nil {
		return nil, err
	}
	all := slices.Collect(maps.Keys(counts))
	declared, err := r.DB.Tenants(ctx)
	for _, t := range declared {
		all = append(all, t.ID)
	}
	return all, err
}

// List lists the records of all namespaces.
func (r Rows) List(ctx context.Context, _ []string, _ []Kind) ([]Entry, error) {
	const pageSize = 5000
	all, err := r.listNamespacesAndAccounts(ctx)
	for after, more := int64(0), true; more && err == nil; {
		var rows []persistence.ConfigInfo
		rows, err = r.DB.ConfigPage(ctx, after, pageSize, false)
		for _, c := range rows {
			all, after = append(all, Entry{ConfigKey(c.ConfigKey), Sum(c)}), c.ID
		}
		more = len(rows) == pageSize
	}
	if err != nil {
		return nil, err
	}
	grays, err := r.DB.GraySizes(ctx, 0, math.MaxInt32)
	for _, g := range grays {
		all = append(all, Entry{ConfigKey(g.ConfigKey).As(Gray, g.Name), Sum(g)})
	}
	return all, err
}

// listNamespacesAndAccounts lists the namespaces, users, roles and permissions.
func (r Rows) listNamespacesAndAccounts(ctx context.Context) (all []Entry, _ error) {
	var matchAll persistence.Match
	tenants, err := r.DB.Tenants(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range tenants {
		all = append(all, Entry{Key{Kind: Namespace, Namespace: t.ID}, Sum(t)})
	}
	users, errUsers := r.DB.Users(ctx, matchAll, 1, math.MaxInt32)
	for _, u := range users.Items {
		all = append(all, Entry{Key{Kind: User, Name: u.Name}, Sum(u)})
	}
	roles, errRoles := r.DB.Roles(ctx, matchAll, matchAll, 1, math.MaxInt32)
	for _, b := range roles.Items {
		all = append(all, Entry{Key{Kind: Role, Name: b.Role, Part: b.User}, Sum(b)})
	}
	grants, err := r.DB.Permissions(ctx, matchAll, 1, math.MaxInt32)
	for _, p := range grants.Items {
		all = append(all, Entry{Key{Kind: Permission, Group: p.Role, Name: p.Resource, Part: p.Action}, Sum(p)})
	}
	return all, errors.Join(errUsers, errRoles, err)
}

// Get reads a record, or returns nil if it does not exist. It never reads configs from the read
// cache that covers external database outages, because a stale value would look like a change.
func (r Rows) Get(ctx context.Context, k Key) (Record, error) {
	switch k.Kind {
	case Namespace:
		t, err := r.DB.Tenant(ctx, k.Namespace)
		if t == nil {
			return nil, err
		}
		return Record{"namespaceName": t.Name, "namespaceDesc": Text(t.Desc)}, err
	case Config:
		c, err := r.DB.Config(persistence.WithoutFallback(ctx), k.configKey())
		if c == nil {
			return nil, err
		}
		return configRecord(c), c.Err
	case Gray:
		all, err := r.DB.GraysOf(persistence.WithoutFallback(ctx), k.configKey())
		for _, g := range all {
			if g.Name == k.Part {
				return Record{"content": g.Content, "encryptedDataKey": g.EncryptedDataKey, "rule": g.Rule}, g.Err
			}
		}
		return nil, err
	case User:
		u, err := r.DB.User(ctx, k.Name)
		if u == nil {
			return nil, err
		}
		return UserRecord(u.Password, u.Disabled), err
	case Role:
		p, err := r.DB.Roles(ctx, persistence.Match{Text: k.Part}, persistence.Match{}, 1, math.MaxInt32)
		return presenceRecord(p.Items, persistence.Role{Role: k.Name, User: k.Part}), err
	default:
		p, err := r.DB.Permissions(ctx, persistence.Match{Text: k.Group}, 1, math.MaxInt32)
		return presenceRecord(p.Items, persistence.Permission{Role: k.Group, Resource: k.Name, Action: k.Part}), err
	}
}

func configRecord(c *persistence.ConfigInfo) Record {
	if c == nil {
		return nil
	}
	return Record{
		"content": c.Content, "encryptedDataKey": c.EncryptedDataKey, "type": Text(c.Type), "appName": c.AppName, "desc": Text(c.Desc),
		"config_tags": Text(c.Tags), "use": Text(c.Use), "effect": Text(c.Effect), "schema": Text(c.Schema),
	}
}

// presenceRecord returns an empty record if rows contains row, and nil otherwise. It is for kinds
// whose key is the whole row.
func presenceRecord[T comparable](rows []T, row T) Record {
	if slices.Contains(rows, row) {
		return Record{}
	}
	return nil
}

// History reads the newest versions of a config.
func (r Rows) History(ctx context.Context, k Key) ([]Version, error) {
	p, err := r.DB.HistoryOf(ctx, k.configKey(), 1, MaxVersions)
	if err != nil {
		return nil, err
	}
	return Newest(p.Items, func(v Version) (*Version, error) { return r.DB.History(ctx, v.NID) })
}
