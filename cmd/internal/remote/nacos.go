package remote

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// nacosClient reads from and writes to a server that has only the Nacos API.
type nacosClient struct {
	*apiClient

	registry   *registryClient
	atLeastV25 bool // 2.5 or later: publish accepts a data key, and tag releases are deleted by name
}

type namespaceRow struct {
	Namespace, NamespaceShowName string
	NamespaceDesc                *string
}

// listNamespaces returns the created namespaces by ID, without the public namespace. A record has
// no description if the list response omits it.
func (n *nacosClient) listNamespaces(ctx context.Context) (map[string]transfer.Record, error) {
	rows, err := get[[]namespaceRow](ctx, n.apiClient, n.byVersion("/v1/console/namespaces", "/v3/admin/core/namespace/list"), nil)
	if len(rows) == 0 { // the public namespace always exists
		return nil, cmp.Or(err, errEmptyResponse)
	}
	all := map[string]transfer.Record{}
	for _, r := range rows {
		if config.Namespace(r.Namespace) == "" {
			continue
		}
		all[r.Namespace] = transfer.Record{"namespaceName": r.NamespaceShowName}
		if r.NamespaceDesc != nil {
			all[r.Namespace]["namespaceDesc"] = *r.NamespaceDesc
		}
	}
	return all, err
}

// getNamespace reads one namespace. Up to Nacos 2.1.0, only the detail endpoint returns the
// description.
func (n *nacosClient) getNamespace(ctx context.Context, id string) (transfer.Record, error) {
	all, err := n.listNamespaces(ctx)
	r := all[id]
	if _, shown := r["namespaceDesc"]; r == nil || shown || n.v3 || n.isRNacos {
		return r, err
	}
	row, err := get[namespaceRow](ctx, n.apiClient, "/v1/console/namespaces", url.Values{"show": {"all"}, "namespaceId": {id}})
	r["namespaceDesc"] = transfer.Text(row.NamespaceDesc)
	return r, err
}

func (n *nacosClient) Namespaces(ctx context.Context) (ids []string, _ error) {
	all, err := n.listNamespaces(ctx)
	for id := range all {
		ids = append(ids, id)
	}
	return ids, err
}

func (n *nacosClient) List(ctx context.Context, namespaces []string, kinds []transfer.Kind) ([]transfer.Entry, error) {
	all, err := n.registry.list(ctx, namespaces, kinds)
	for _, kind := range kinds {
		var more []transfer.Entry
		switch {
		case err != nil:
		case kind == transfer.Config:
			more, err = n.listConfigs(ctx, namespaces)
		case kind == transfer.Namespace:
			var declared map[string]transfer.Record
			declared, err = n.listNamespaces(ctx)
			for id, r := range declared {
				more = append(more, transfer.Entry{Kind: kind, Namespace: id, Stamp: r.Digest()})
			}
		case kind.IsAccount():
			var rows []account
			rows, err = n.listAccounts(ctx, transfer.Key{Kind: kind})
			for _, a := range rows {
				more = append(more, transfer.Entry{Key: a.key(kind), Stamp: transfer.Sum(a)})
			}
		}
		all = append(all, more...)
	}
	return all, err
}

func (n *nacosClient) Get(ctx context.Context, k transfer.Key) (transfer.Record, error) {
	switch {
	case k.Kind.IsNaming():
		return n.registry.get(ctx, k)
	case k.Kind.IsConfig():
		return n.getConfig(ctx, k)
	case k.Kind == transfer.Namespace:
		return n.getNamespace(ctx, k.Namespace)
	}
	rows, err := n.listAccounts(ctx, k)
	if i := slices.IndexFunc(rows, func(a account) bool { return a.key(k.Kind) == k }); i >= 0 {
		return rows[i].record(k.Kind), nil
	}
	return nil, err
}

func (n *nacosClient) Put(ctx context.Context, c transfer.Change) error {
	switch k := c.Key.Kind; {
	case k.IsNaming():
		return n.registry.put(ctx, c)
	case k.IsConfig() && c.Record == nil:
		return n.remove(ctx, c.Key)
	case k.IsConfig():
		return n.publish(ctx, c)
	case k.IsAccount():
		return errors.New("the Nacos API does not accept password hashes")
	}
	method, p := http.MethodPut, setParams(url.Values{}, c.Record)
	switch {
	case c.Record == nil:
		method = http.MethodDelete
		p.Set("namespaceId", c.Key.Namespace)
	case c.Expect == "":
		method = http.MethodPost
		p.Set(n.byVersion("customNamespaceId", "namespaceId"), c.Key.Namespace)
	default:
		p.Set(n.byVersion("namespace", "namespaceId"), c.Key.Namespace)
		p.Set("namespaceShowName", c.Record["namespaceName"])
	}
	return n.write(ctx, method, n.byVersion("/v1/console/namespaces", "/v3/admin/core/namespace"), p, nil)
}

// account is a row of the users, roles or permissions table.
type account struct{ Username, Password, Role, Resource, Action string }

func (a account) key(kind transfer.Kind) transfer.Key {
	switch kind {
	case transfer.User:
		return transfer.Key{Kind: kind, Name: a.Username}
	case transfer.Role:
		return transfer.Key{Kind: kind, Name: a.Role, Part: a.Username}
	default:
		return transfer.Key{Kind: kind, Group: a.Role, Name: a.Resource, Part: a.Action}
	}
}

func (a account) record(kind transfer.Kind) transfer.Record {
	if kind == transfer.User {
		return transfer.UserRecord(a.Password, false) // the Nacos API does not report the column enabled
	}
	return transfer.Record{}
}

// listAccounts lists the users, roles or permissions that may match k; the caller must filter them.
// If only k.Kind is set, it lists all rows of that kind.
func (n *nacosClient) listAccounts(ctx context.Context, k transfer.Key) ([]account, error) {
	p := url.Values{"search": {"accurate"}, "role": {k.Group}}
	if k.Kind != transfer.Permission {
		p.Set("username", cmp.Or(k.Part, k.Name))
	}
	return listAll[account](ctx, n.apiClient, n.byVersion("/v1/auth/"+string(k.Kind)+"s", "/v3/auth/"+string(k.Kind)+"/list"), p)
}
