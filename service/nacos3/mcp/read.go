package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Server is the JSON form of a server in a response. It includes the members that Pharos does not know.
type Server map[string]any

// Get returns a version of a server with its tools, resources and endpoints.
func (r *Registry) Get(ctx context.Context, q *Request) (Server, error) {
	if err := r.authorize(ctx, q, auth.Read); err != nil {
		return nil, err
	}
	var server object
	err := r.view(ctx, q, func(ctx context.Context, s store) (err error) {
		server, err = s.detail(ctx, q)
		return err
	})
	if err == nil && !isLocal(server) {
		err = r.addEndpoints(q, server)
	}
	if err != nil {
		return nil, err
	}
	if q.Nulls {
		detailShape().addNulls(server)
	}
	return Server(server), nil
}

// detail joins the configs of a version.
func (s store) detail(ctx context.Context, q *Request) (object, error) {
	x, err := s.index(ctx, q)
	if err != nil {
		return nil, err
	}
	current, err := s.current(ctx, x)
	if err != nil {
		return nil, err
	}
	server, err := s.version(ctx, x, cmp.Or(q.Version, current.defaultVersion(x)))
	if err != nil {
		return nil, err
	}
	for _, part := range []struct {
		group, ref, member string
		shape              shape
	}{{toolsGroup, toolsRef, "toolSpec", toolsShape()}, {resourcesGroup, resourcesRef, "resourceSpec", nil}} {
		k := config.Key{Tenant: s.tenant, Group: part.group, DataID: server.text(part.ref)}
		delete(server, part.ref)
		if k.DataID == "" {
			continue
		}
		doc, _, err := s.read(ctx, k, part.shape)
		if err != nil {
			return nil, err
		} else if doc == nil {
			return nil, service.Errorf(service.ServiceMissing, "the config %s/%s is missing; restore it from its history, or update the MCP server", k.Group, k.DataID).
				Because("mcp_config_missing", "name", k.Group+"/"+k.DataID)
		}
		q.maskSecrets(k, doc, "securitySchemes")
		for tool := range doc.child("toolsMeta") {
			q.maskSecrets(k, doc.child("toolsMeta").child(tool), "invokeContext", "templates")
		}
		server[part.member] = doc
	}
	k := s.versionKey(serverGroup, x.text("id"), server.text("version"))
	q.maskSecrets(k, server, "repository", "packages", "localServerConfig")
	for _, front := range frontends(server) {
		q.maskSecrets(k, front, "headers")
	}
	x.markLatest(current.version)
	if !q.Nulls && !isLocal(current.server) { // q.Nulls marks an HTTP request; SDKs subscribe only over gRPC
		s.switches.stamp(s.indexKey(x.text("id")), x, current.version, q.Version == "")
	}
	server.child("versionDetail")["is_latest"] = server.text("version") == current.version
	server["allVersions"], server["namespaceId"] = x.versions(), q.namespace()
	return server, nil
}

// maskSecrets masks the named members of o, which is part of config k. Masking a whole config would
// also hide a tool named reset_password, or the schema of its parameters.
func (q *Request) maskSecrets(k config.Key, o object, names ...string) {
	for _, name := range names {
		if o[name] == nil || !q.Secrets.Masks() {
			continue
		}
		plain := encode(o[name])
		if shown := q.Secrets.Show(k, plain); shown != plain {
			o[name] = json.RawMessage(shown)
		}
	}
}

// List returns a page of the visible servers, oldest first, and their total number. q.Name filters by
// name, or with blur by a part of the name. Each name is listed once.
func (r *Registry) List(ctx context.Context, q *Request, visible func(auth.Resource) bool, blur bool, pageNo, size int) (page []Server, total int, _ error) {
	s := r.cached(q.Tenant)
	part := service.NewPattern("*" + q.Name + "*")
	all, _ := s.scan(ctx, "")
	ids := map[string][]string{} // the IDs of all servers with each label, collected while filtering
	all = slices.DeleteFunc(all, func(e entry) bool {
		ids[e.label()] = append(ids[e.label()], e.id)
		matches := q.Name == "" || e.name == q.Name || (blur && part.Match(e.name))
		isDuplicate := len(ids[e.label()]) > 1
		return !matches || isDuplicate || !visible(q.Resource(e.name))
	})
	skipped := min(int64(pageNo-1)*int64(size), int64(len(all)))
	rest := all[skipped:]
	page = []Server{}
	pageBytes := 0
	for _, e := range rest[:min(size, len(rest))] {
		x, err := s.summary(ctx, e.name, ids[e.label()])
		if err != nil {
			return nil, 0, err
		}
		pageBytes += len(encode(x.object))
		if pageBytes > maxResponseBytes {
			return nil, 0, service.Errorf(service.TooLarge, "a page is limited to %d MiB; use a smaller pageSize", maxResponseBytes>>20).
				Because("page_too_large", "mib", maxResponseBytes>>20).At("pageSize")
		}
		q.maskSecrets(s.indexKey(x.text("id")), x.object, "repository")
		indexShape().addNulls(x.object)
		x.remove(pinnedMember, directMember)
		page = append(page, Server(x.object))
	}
	return page, len(all), nil
}

// label returns the server's name, or its ID if it has none.
func (e entry) label() string { return cmp.Or(e.name, e.id) }

// summary returns the list item for the servers with one name. It describes the current version.
func (s store) summary(ctx context.Context, name string, ids []string) (index, error) {
	var namesakes []index
	for _, id := range ids {
		if x, err := s.indexByID(ctx, id); x.object != nil {
			namesakes = append(namesakes, x)
		} else if err != nil && !service.Is(err, service.Internal) {
			return x, err
		}
	}
	x, err := s.preferred(ctx, namesakes)
	if err != nil || x.object == nil { // an invalid config must not hide the other servers
		return index{object: object{"id": ids[0], "name": name, "enabled": false}}, err
	}
	current, err := s.current(ctx, x)
	if current.version != x.marked() {
		x.markLatest(current.version)
		x.describe(current.server)
	}
	if i := x.position(current.version); i >= 0 {
		latest := x.versions()[i]
		latest["is_latest"] = true
		x.object["versionDetail"] = latest
		x.object["version"] = latest["version"]
	}
	return x, err
}
