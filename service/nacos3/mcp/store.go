package mcp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// The layout of Nacos. A server's index is the config that lists its versions.
const (
	indexGroup     = "mcp-server-versions"
	indexSuffix    = "-mcp-versions.json"
	serverGroup    = "mcp-server"
	toolsGroup     = "mcp-tools"
	resourcesGroup = "mcp-resources"
	endpointsGroup = "mcp-endpoints"

	// The members of a version that hold the data IDs of its other configs.
	toolsRef     = "toolsDescriptionRef"
	resourcesRef = "resourceDescriptionRef"

	// The members that Pharos adds to an index. Responses omit them.
	pinnedMember = "pinnedVersion"   // the version that an operator has marked as the latest
	directMember = "directEndpoints" // the DIRECT endpoint of each version
)

// store reads the MCP configs of one namespace.
type store struct {
	*Registry

	tenant string
	fresh  bool // first reload each config from an external database
}

func (r *Registry) cached(tenant string) store { return store{r, tenant, false} }

func (r *Registry) reloading(tenant string) store { return store{r, tenant, true} }

func (s store) indexKey(id string) config.Key {
	return config.Key{Tenant: s.tenant, Group: indexGroup, DataID: id + indexSuffix}
}

func (s store) versionKey(group, id, version string) config.Key {
	return config.Key{Tenant: s.tenant, Group: group, DataID: id + "-" + version + "-" + group + ".json"}
}

// md5 returns the current MD5 of a config, or config.ExpectAbsent.
func (s store) md5(ctx context.Context, k config.Key) (string, error) {
	err := s.configs.Current(ctx, k)
	return cmp.Or(s.configs.MD5(k, ""), config.ExpectAbsent), err
}

// read returns the main version of a config and its MD5, or nil if the config does not exist.
func (s store) read(ctx context.Context, k config.Key, of shape) (_ object, md5 string, _ error) {
	if s.fresh {
		if err := s.configs.Current(ctx, k); err != nil {
			return nil, "", err
		}
	}
	t, err := s.configs.Text(ctx, k, "")
	if t == nil {
		return nil, "", err
	}
	o, err := of.parse(t.Content)
	if err != nil {
		return nil, "", service.Errorf(service.Internal, "the config %s/%s is invalid (%v); restore it from its history, or delete it", k.Group, k.DataID, err)
	}
	return o, t.MD5, nil
}

// entry identifies a stored server.
type entry struct{ id, name string }

// scan returns the servers whose name contains text, oldest first. The name of a server whose index
// cannot be read comes from the config's application.
func (s store) scan(ctx context.Context, text string) (found []entry, total int) {
	all, _ := s.configs.Cache().ByID(&s.tenant)
	for c := range all {
		id, ok := strings.CutSuffix(c.Key.DataID, indexSuffix)
		if c.Key.Group != indexGroup || !ok {
			continue
		}
		total++
		doc := struct{ Name string }{c.About().AppName}
		if t, err := s.configs.Text(ctx, *c.Key, ""); err == nil && t != nil && bytes.Contains(t.Content, []byte(text)) {
			_ = json.Unmarshal(t.Content, &doc) // read reports invalid JSON
		}
		if strings.Contains(doc.Name, text) {
			found = append(found, entry{id, doc.Name})
		}
	}
	return found, total
}

// index is the parsed index of a server.
type index struct {
	object

	md5 string
}

func (x index) versions() []object { return x.list("versionDetails") }

func (x index) position(version string) int {
	return slices.IndexFunc(x.versions(), func(v object) bool { return v.text("version") == version })
}

// newest returns the version that was added last, or nil.
func (x index) newest() object {
	if all := x.versions(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// marked returns the version that is marked as the latest, or else the newest.
func (x index) marked() string {
	if version := x.text("latestPublishedVersion"); x.position(version) >= 0 {
		return version
	}
	return x.newest().text("version")
}

func (x index) markLatest(version string) {
	x.remove(pinnedMember)
	x.object["latestPublishedVersion"] = version
	for _, v := range x.versions() {
		v["is_latest"] = v.text("version") == version
	}
}

// describe makes the index summarize the given version.
func (x index) describe(server object) {
	x.copyFrom(server, "protocol", "frontProtocol", "description", "repository", "enabled", "status", "capabilities")
}

func (x index) versionMissing(version string) error {
	return service.Errorf(service.ServiceMissing, "mcp server `%s` for version `%.128s` not found", x.text("id"), version).Because("missing")
}

// indexByID returns a server's index, whose object is nil if the server does not exist.
func (s store) indexByID(ctx context.Context, id string) (index, error) {
	o, md5, err := s.read(ctx, s.indexKey(id), indexShape())
	if o != nil {
		o["id"] = id // the content of a cloned config names the original
	}
	return index{o, md5}, err
}

// indexByName is like indexByID. If several servers have the name, it prefers one with the given version.
func (s store) indexByName(ctx context.Context, name, version string) (index, error) {
	all, err := s.namesakes(ctx, name)
	if err != nil {
		return index{}, err
	}
	if matching := withVersion(all, version); len(matching) > 0 {
		all = matching
	}
	return s.preferred(ctx, all)
}

// withVersion returns the servers that have a version. Every server matches "".
func withVersion(all []index, version string) []index {
	return slices.DeleteFunc(slices.Clone(all), func(x index) bool { return version != "" && x.position(version) < 0 })
}

// namesakes returns the servers with the given name, oldest first.
func (s store) namesakes(ctx context.Context, name string) (all []index, _ error) {
	if s.fresh { // the cache of an external database lags
		const maxNamesakes = 20
		page, err := s.configs.Search(ctx, config.Search{Tenant: s.tenant, Group: indexGroup, AppName: name}, 1, maxNamesakes)
		for i := 0; i < len(page.Items) && err == nil; i++ {
			err = s.configs.Current(ctx, config.Key{Tenant: s.tenant, Group: indexGroup, DataID: page.Items[i].DataID})
		}
		if err != nil {
			return nil, err
		}
	}
	found, _ := s.scan(ctx, name)
	for _, e := range slices.DeleteFunc(found, func(e entry) bool { return e.name != name }) {
		x, err := s.indexByID(ctx, e.id)
		if err != nil && (len(all) == 0 || !service.Is(err, service.Internal)) { // an invalid copy must not hide the original
			return nil, err
		} else if x.text("name") == name {
			all = append(all, x)
		}
	}
	return all, nil
}

// index returns the index of the server that q selects.
func (s store) index(ctx context.Context, q *Request) (x index, err error) {
	if q.ID != "" {
		x, err = s.indexByID(ctx, q.ID)
	} else {
		x, err = s.indexByName(ctx, q.Name, q.Version)
	}
	if err == nil && x.object == nil {
		err = service.Errorf(service.NotFound, "MCP server `%.128s` not found in namespaceId: `%s`", cmp.Or(q.ID, q.Name), q.namespace()).Because("missing")
	}
	return x, err
}

// version reads a version of the server x.
func (s store) version(ctx context.Context, x index, version string) (object, error) {
	if x.position(version) < 0 {
		return nil, x.versionMissing(version)
	}
	server, _, err := s.read(ctx, s.versionKey(serverGroup, x.text("id"), version), serverShape().with(textKind, toolsRef+" "+resourcesRef))
	if server == nil {
		return nil, cmp.Or(err, x.versionMissing(version))
	}
	server.copyFrom(x.object, "id", "name")
	setVersion(server, version)
	server["version"] = version
	s.localizeRefs(server)
	return server, nil
}

// localizeRefs makes a version's service references name the namespace in which they are resolved.
// The content of a copied config names the original namespace.
func (s store) localizeRefs(server object) {
	namespace := service.NamespaceID(s.tenant)
	if ref := backendRef(server); ref != nil {
		ref["namespaceId"] = namespace
	}
	for _, front := range frontends(server) {
		if ref := frontRef(front); ref != nil && front.text("endpointType") == typeRef {
			ref["namespaceId"], front["endpointData"] = namespace, ref
		}
	}
}

func setVersion(server object, version string) {
	if server.child("versionDetail") == nil {
		server["versionDetail"] = object{}
	}
	server.child("versionDetail")["version"] = version
}
