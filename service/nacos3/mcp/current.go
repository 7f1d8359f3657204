package mcp

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// selection is the current version of a server: the version for callers that name none.
type selection struct {
	version string
	server  object // nil if the version's config is missing or invalid
	running bool   // the version has an endpoint that may receive calls
}

// inspect reads a version and checks whether it is running.
func (s store) inspect(ctx context.Context, x index, version string) (selection, error) {
	server, _, err := s.read(ctx, s.versionKey(serverGroup, x.text("id"), version), serverShape())
	if service.Is(err, service.Internal) { // an invalid config must not hide the other versions
		err = nil
	}
	instances := s.naming.View(serviceOf(s.tenant, backendRef(server))).Served().Instances
	running := !isLocal(server) && slices.ContainsFunc(instances, (*naming.Instance).Serving)
	return selection{version, server, running}, err
}

// current selects the version that is marked as the latest. While that version has no endpoints,
// the newest running version replaces it. The selection is not stored, so it needs no quorum or approval.
func (s store) current(ctx context.Context, x index) (selection, error) {
	marked, err := s.inspect(ctx, x, x.marked())
	if err != nil || marked.running || isLocal(marked.server) || isDisabled(marked.server) {
		return marked, err
	}
	for _, v := range slices.Backward(x.versions()) {
		if other, err := s.inspect(ctx, x, v.text("version")); err != nil || (other.running && !isDisabled(other.server)) {
			return other, err
		}
	}
	return marked, nil
}

func isDisabled(server object) bool {
	enabled, ok := server["enabled"].(bool)
	return ok && !enabled
}

// defaultVersion returns the version for a read that names none. A stdio server has no endpoints to
// follow, so, as in Nacos, the read returns the newest version if it was added after the last marking. Only
// such a version lacks is_latest, which markLatest sets on all versions.
func (c selection) defaultVersion(x index) string {
	if isLocal(c.server) && x.newest()["is_latest"] == nil {
		return x.newest().text("version")
	}
	return c.version
}

// isPinned reports whether an operator has chosen the version, and the choice still applies.
func (c selection) isPinned(x index) bool { return c.running && x.text(pinnedMember) == c.version }

// preferred selects among servers with the same name, which a migration, a copy or a restore can
// create. It returns the first that is pinned, or else the first that is running, or else the first.
// A pin that was set in another namespace does not count.
func (s store) preferred(ctx context.Context, namesakes []index) (best index, _ error) {
	if len(namesakes) == 1 {
		return namesakes[0], nil
	}
	running := false
	for i, x := range namesakes {
		switch c, err := s.current(ctx, x); {
		case err != nil, c.isPinned(x) && !s.isCopy(c.server):
			return x, err
		case i == 0, c.running && !running:
			best, running = x, c.running
		}
	}
	return best, nil
}

// isCopy reports whether a stored remote version was written for another namespace.
func (s store) isCopy(server object) bool {
	return service.NamespaceID(backendRef(server).text("namespaceId")) != service.NamespaceID(s.tenant)
}

// Superseded reports whether k is the service NAME::VERSION of an MCP server whose current version
// runs on another service. It reports false if the server cannot be read.
func (r *Registry) Superseded(ctx context.Context, k naming.Key) bool {
	name, version, ok := strings.Cut(k.Service, "::")
	if !ok || !validName.MatchString(name) || !validVersion.MatchString(version) {
		return false
	}
	s := r.cached(config.Namespace(k.Namespace))
	x, err := s.indexByName(ctx, name, "")
	if err != nil || x.object == nil {
		return false
	}
	c, err := s.current(ctx, x)
	successor := serviceOf(s.tenant, backendRef(c.server))
	if err != nil || !c.running || successor == k {
		return false
	}
	if k.Group == endpointsGroup || k.Group == successor.Group { // the version may have been deleted
		return true
	}
	old, err := s.inspect(ctx, x, version)
	return err == nil && serviceOf(s.tenant, backendRef(old.server)) == k
}

// switchTimes remembers since when this node has reported each server's current version. An SDK
// notifies subscribers only if a response differs from its last response for the same version, so
// without that time it would miss a return to an earlier version at the same addresses.
type switchTimes struct {
	mu      sync.Mutex
	servers map[config.Key]versionSwitch // by index
}

type versionSwitch struct {
	version  string
	at       time.Time
	followed bool // a caller has read the server without naming a version
}

// stamp sets the release date of version, the current version in x, to the time when this node first
// reported it as current. Marking a version as the latest updates the release date in the same way. k is the
// key of the index, and following is set if the caller named no version. stamp does nothing for a server
// that has one version and is not yet in t.
func (t *switchTimes) stamp(k config.Key, x index, version string, following bool) {
	const maxEntries = 10 * maxServers
	t.mu.Lock()
	defer t.mu.Unlock()
	i := x.position(version)
	last, known := t.servers[k]
	if i < 0 || (!known && len(x.versions()) == 1) {
		return
	}
	if t.servers == nil || len(t.servers) > maxEntries { // subscribers then get one redundant event
		t.servers = map[config.Key]versionSwitch{}
	}
	if last.version != version {
		last.version = version
		// Release dates have whole seconds, so the time must advance by at least one second to differ.
		last.at = slices.MaxFunc([]time.Time{time.Now(), last.at.Add(time.Second)}, time.Time.Compare)
	}
	last.followed = last.followed || following
	t.servers[k] = last
	detail := x.versions()[i]
	detail["release_date"] = last.at.UTC().Format(time.RFC3339)
	if last.followed { // also for a read that names the version, because both reads share an SDK's cache entry
		detail["release_data"] = detail["release_date"] // the Python SDK knows only this misspelling
	}
}
