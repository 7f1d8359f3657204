// Package mcp implements the MCP registry of Nacos 3. It has no storage of its own: MCP servers are
// stored as configs, and their endpoints as service instances, in the same layout as in Nacos.
package mcp

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// Registry reads and writes MCP servers. A missing server is reported as service.NotFound, and a
// missing version as service.ServiceMissing.
type Registry struct {
	configs *config.Service
	naming  *naming.Service

	switches   *switchTimes
	tombstones *namespace.Tombstones // rejects a new server in a deleted namespace
}

// New returns a Registry. Call it before the node serves requests.
func New(configs *config.Service, services *naming.Service, tombstones *namespace.Tombstones) *Registry {
	r := &Registry{configs: configs, naming: services, switches: &switchTimes{}, tombstones: tombstones}
	configs.Finish(changeKind, config.Finisher{Before: r.checkUnchanged, After: r.applyEndpoints, Derive: r.deriveMoves})
	return r
}

// Request selects an MCP server on behalf of a caller.
type Request struct {
	Tenant   string // "" for the public namespace
	ID, Name string // ID takes precedence
	Version  string // "" selects the current version

	// The JSON specifications of a write.
	Server, Tools, Resources, Endpoint string

	By      config.Author
	May     func(auth.Resource, auth.Action) error // checks one of the caller's permissions
	Lookup  func(naming.Key) error                 // checks the intentions of a service
	Secrets mask.Viewer                            // the zero value masks nothing
	Nulls   bool                                   // return missing members as null, as Nacos does over HTTP

	Saved string // set to NAME::VERSION when a version has been stored, for the audit log
}

// Resource returns the authorization resource of the named server. Nacos uses the default group.
func (q *Request) Resource(name string) auth.Resource {
	return auth.Resource{Namespace: q.Tenant, Group: naming.DefaultGroup, Kind: auth.AI, Name: name}
}

func (q *Request) namespace() string { return service.NamespaceID(q.Tenant) }

// authorize checks the permission for the selected server, and sets q.Name if q has an ID.
func (r *Registry) authorize(ctx context.Context, q *Request, action auth.Action) error {
	if q.ID != "" {
		err := r.view(ctx, q, func(ctx context.Context, s store) error {
			x, err := s.index(ctx, q)
			q.Name = x.text("name")
			return err
		})
		if err != nil {
			return err
		}
	} else if q.Name == "" {
		return service.Errorf(service.ParamMissing, "Required parameter 'mcpId' or 'mcpName' type String at lease one is not present")
	}
	return q.May(q.Resource(q.Name), action)
}

// view calls read with the cached configs. If a config is missing, another node may be writing it or
// may just have written it, so view then repeats the call with current data.
func (r *Registry) view(ctx context.Context, q *Request, read func(context.Context, store) error) error {
	err := read(ctx, r.cached(q.Tenant))
	if service.Is(err, service.NotFound) || service.Is(err, service.ServiceMissing) {
		return r.withCurrent(ctx, q, read)
	}
	return err
}

const (
	lockTimeout  = 10 * time.Second
	lockInterval = 20 * time.Millisecond
)

func lockName(server string) string { return "mcp " + server }

// withCurrent calls fn with current data. It repeats a call that fails while the server is being changed.
func (r *Registry) withCurrent(ctx context.Context, q *Request, fn func(context.Context, store) error) error {
	ctx, cancel := context.WithTimeout(persistence.OnPrimary(ctx), lockTimeout)
	defer cancel()
	for {
		err := r.configs.Unlocked(ctx, q.Tenant, lockName(q.Name))
		if err == nil {
			if err = fn(ctx, r.reloading(q.Tenant)); err == nil || config.Transient(err) {
				return err
			}
			if busy := r.configs.Unlocked(ctx, q.Tenant, lockName(q.Name)); errors.Is(busy, config.ErrBusy) {
				err = busy
			}
		}
		if !errors.Is(err, config.ErrBusy) && !service.Is(err, service.Stale) {
			return err
		}
		select {
		case <-time.After(lockInterval + rand.N(lockInterval)): //nolint:gosec // jitter
		case <-ctx.Done():
			return service.Wrap(service.Unavailable, err, "another change to this MCP server is still being applied; try again")
		}
	}
}

func invalidf(format string, args ...any) error {
	return service.Errorf(service.BadParam, format, args...)
}
