package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

const transferPath = "/v3/admin/core/transfer/"

// pharosClient reads from and writes to a Pharos server through the endpoints of
// controller/migration.
type pharosClient struct {
	*apiClient

	registry                  *registryClient
	cachedList, cachedRecords atomic.Pointer[transfer.Listing]
}

func keyParams(k transfer.Key) url.Values {
	return url.Values{"kind": {string(k.Kind)}, "namespaceId": {k.Namespace}, "groupName": {k.Group}, "name": {k.Name}, "part": {k.Part}}
}

func (p *pharosClient) Namespaces(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, p.apiClient, transferPath+"namespaces", nil)
}

func (p *pharosClient) List(ctx context.Context, namespaces []string, kinds []transfer.Kind) ([]transfer.Entry, error) {
	services, err := p.registry.list(ctx, namespaces, kinds) // list services first, so that the store identity read below is at least as new
	if err != nil {
		return nil, err
	}
	if slices.Contains(kinds, transfer.Governing) {
		records, err := p.fetchListing(ctx, "records", &p.cachedRecords)
		if err != nil {
			return nil, err
		}
		services = append(services, records...)
	}
	rest, err := p.fetchListing(ctx, "list", &p.cachedList)
	return append(services, rest...), err
}

// fetchListing returns the entries at path, downloading them only if they differ from the cached
// listing.
func (p *pharosClient) fetchListing(ctx context.Context, path string, cached *atomic.Pointer[transfer.Listing]) ([]transfer.Entry, error) {
	last := cmp.Or(cached.Load(), &transfer.Listing{})
	l, err := get[transfer.Listing](ctx, p.apiClient, transferPath+path, url.Values{"sum": {last.Sum}})
	if err != nil {
		return nil, err
	}
	if l.Sum == last.Sum {
		l.Entries = last.Entries
	}
	cached.Store(&l)
	return l.Entries, nil
}

func (p *pharosClient) identity() persistence.Identity {
	return cmp.Or(p.cachedList.Load(), &transfer.Listing{}).Identity
}

func (p *pharosClient) Get(ctx context.Context, k transfer.Key) (transfer.Record, error) {
	if k.Kind.IsNaming() {
		return p.registry.get(ctx, k)
	}
	return get[transfer.Record](ctx, p.apiClient, transferPath+"record", keyParams(k))
}

func (p *pharosClient) History(ctx context.Context, k transfer.Key) ([]transfer.Version, error) {
	return get[[]transfer.Version](ctx, p.apiClient, transferPath+"history", keyParams(k))
}

func (p *pharosClient) Put(ctx context.Context, c transfer.Change) error {
	path := "record"
	if c.Key.Kind.IsNaming() {
		return p.registry.put(ctx, c)
	} else if c.Key.Kind.IsAccount() {
		path = "account"
	}
	return p.write(ctx, http.MethodPost, transferPath+path, setParams(keyParams(c.Key), map[string]string{"content": transfer.JSON(c)}), nil)
}

// batchEntry is one config in a batch request.
type batchEntry struct {
	*transfer.Change // nil in a read

	Group string `json:"group"`
	Name  string `json:"name"`
}

// sendBatch posts entries, and returns the results of at least the first entry.
func sendBatch[T any](ctx context.Context, p *pharosClient, path, namespace string, entries []batchEntry) ([]T, error) {
	results, err := fetch[[]T](ctx, p.apiClient, http.MethodPost, transferPath+path, url.Values{"namespaceId": {namespace}, "content": {transfer.JSON(entries)}})
	if err == nil && (len(results) == 0 || len(results) > len(entries)) {
		return nil, fmt.Errorf("invalid response from %s: %d results for %d configs", path, len(results), len(entries))
	}
	return results, err
}

func (p *pharosClient) ReadConfigs(ctx context.Context, keys []transfer.Key, history bool) ([]transfer.Item, error) {
	entries := make([]batchEntry, len(keys))
	for i, k := range keys {
		entries[i] = batchEntry{Group: k.Group, Name: k.Name}
	}
	path := "configs/read"
	if history {
		path = "configs/history"
	}
	return sendBatch[transfer.Item](ctx, p, path, keys[0].Namespace, entries)
}

func (p *pharosClient) PutConfigs(ctx context.Context, changes []transfer.Change) ([]string, error) {
	entries := make([]batchEntry, len(changes))
	for i := range changes {
		c := &changes[i]
		entries[i] = batchEntry{c, c.Key.Group, c.Key.Name}
	}
	reasons, err := sendBatch[string](ctx, p, "configs", changes[0].Key.Namespace, entries)
	if err == nil && len(reasons) < len(changes) {
		return nil, errors.New("server did not confirm all writes of a batch")
	}
	return reasons, err
}
