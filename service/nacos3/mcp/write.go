package mcp

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// marking says whether a write marks its version as the latest.
type marking int

const (
	keepMark marking = iota
	markUnlessPinned
	markAlways
	markAndPin // an operator's choice
)

// Create stores a new server, and returns its ID.
func (r *Registry) Create(ctx context.Context, q *Request) (string, error) {
	p, err := parseSpec(q)
	if err != nil {
		return "", err
	}
	q.ID, q.Name = "", cmp.Or(p.server.text("name"), q.Name)
	if q.Name == "" {
		return "", errNoName
	}
	if err := p.requireEndpoint(); err != nil {
		return "", err
	}
	return r.save(ctx, q, p, markAlways, func(index) error {
		return service.Errorf(service.Conflict, "mcp server `%s` has existed, please update it rather than create.", q.Name).
			Because("exists", "name", q.Name)
	})
}

// Update adds or replaces a version of an existing server.
func (r *Registry) Update(ctx context.Context, q *Request, latest bool) error {
	p, err := parseSpec(q)
	if err != nil {
		return err
	}
	q.ID, q.Name = cmp.Or(p.server.text("id"), q.ID), cmp.Or(p.server.text("name"), q.Name)
	mark := keepMark
	if latest {
		mark = markAndPin
	}
	if err = p.requireEndpoint(); err == nil {
		_, err = r.save(ctx, q, p, mark, nil)
	}
	return err
}

// Release adds a version for an SDK, creates the server if necessary, and returns the server's ID.
// Repeating an identical release succeeds, because a replica whose release fails does not register.
func (r *Registry) Release(ctx context.Context, q *Request) (string, error) {
	p, err := parseSpec(q)
	if err != nil {
		return "", err
	}
	q.ID, q.Name = "", p.server.text("name")
	if q.Name == "" {
		return "", errNoName
	}
	detail := p.server.child("versionDetail")
	if detail.text("version") == "" {
		return "", invalidf("Required parameter `serverSpecification.versionDetail.version` not present")
	}
	mark := markUnlessPinned // SDKs omit is_latest, or always send false
	if latest, _ := detail["is_latest"].(bool); latest {
		mark = markAlways
	} else if isLocal(p.server) {
		mark = keepMark
	}
	id, err := r.save(ctx, q, p, mark, func(x index) error {
		if x.position(q.Version) >= 0 {
			return service.Errorf(service.Conflict, "Mcp Server %s and target version %s already exist, do not do release", q.Name, q.Version)
		}
		return nil
	})
	if service.Is(err, service.Conflict) && p.direct == nil { // the release may repeat the stored version
		stored, readErr := r.reloading(q.Tenant).detail(ctx, q)
		if readErr != nil || p.equals(stored) {
			return stored.text("id"), readErr
		}
	}
	return id, err
}

// equals reports whether p specifies the stored version, apart from the members that the registry sets.
func (p *spec) equals(stored object) bool {
	a, b := maps.Clone(p.server), maps.Clone(stored)
	a["toolSpec"], a["resourceSpec"] = p.tools, p.resources
	b["toolSpec"], b["resourceSpec"] = stored.child("toolSpec"), stored.child("resourceSpec")
	a.copyFrom(b, "id", "version", "versionDetail", "capabilities", "allVersions", "namespaceId", toolsRef, resourcesRef)
	return encode(a) == encode(b)
}

func (p *spec) requireEndpoint() error {
	if p.endpoint == nil && !isLocal(p.server) {
		return service.Errorf(service.ParamMissing, "request parameter `endpointSpecification` is required if mcp server type not `local`.")
	}
	return nil
}

// save stores a version. If conflict is nil, the server must exist. Otherwise a missing server is
// created, and conflict may reject an existing one.
func (r *Registry) save(ctx context.Context, q *Request, p *spec, mark marking, conflict func(index) error) (string, error) {
	if err := r.authorize(ctx, q, auth.Write); err != nil {
		return "", err
	}
	if err := p.resolve(q); err != nil {
		return "", err
	}
	if v := r.naming.View(q.ownService(q.Version)); p.direct != nil && v.Ephemeral && len(v.Instances) > 0 {
		return "", invalidf("clients have registered endpoints for this version, so it cannot have a DIRECT endpoint; use a new version")
	}
	requestedID := p.server.text("id")
	err := r.write(ctx, q, "release", func(ctx context.Context, c *change) error {
		x, err := c.index(ctx, q)
		// A NotFound error means that the server does not exist. It stays in err until the decision to create
		// the server below, unless the protocol is invalid.
		if conflict != nil && err == nil {
			err = conflict(x)
		}
		if err == nil || service.Is(err, service.NotFound) {
			err = cmp.Or(p.checkProtocol(x), err)
		}
		if conflict != nil && service.Is(err, service.NotFound) {
			return c.create(ctx, q, p, requestedID)
		} else if err != nil {
			return err
		}
		return c.update(ctx, q, p, x, mark)
	})
	if err == nil {
		q.Saved = q.ownService(q.Version).Service
	}
	return p.server.text("id"), err
}

func (c *change) create(ctx context.Context, q *Request, p *spec, id string) error {
	if err := c.tombstones.CheckNotDeleted(ctx, q.namespace()); err != nil {
		return err
	}
	id = cmp.Or(id, newID())
	switch _, total := c.scan(ctx, q.Name); {
	case !validName.MatchString(q.Name):
		return invalidf("invalid MCP server name %.140q; use up to 128 letters, digits and _./-", q.Name)
	case !validID.MatchString(id):
		return invalidf("parameter `serverSpecification.id` is not match uuid pattern,  must obey uuid pattern")
	case total >= maxServers:
		return service.Errorf(service.TooLarge, "a namespace is limited to %d MCP servers; delete unused servers", maxServers).
			Because("namespace_full", "limit", maxServers)
	}
	if other, err := c.indexByID(ctx, id); err != nil {
		return err
	} else if other.text("name") == q.Name { // created since the lookup by name
		return errChanged
	} else if other.object != nil {
		return invalidf("parameter `serverSpecification.id` conflict with exist mcp server id")
	}
	detail := p.server.child("versionDetail")
	detail["release_date"] = now()
	c.NewID = id
	if err := c.putVersion(ctx, q, p, id); err != nil {
		return err
	}
	x := index{object: object{"id": id, "name": q.Name, "latestPublishedVersion": q.Version, "versionDetails": []object{detail}}}
	x.describe(p.server)
	x.setDirect(q.Version, p.direct)
	return c.putIndex(ctx, x)
}

func (c *change) update(ctx context.Context, q *Request, p *spec, x index, mark marking) error {
	switch own := q.ownService(q.Version); {
	case x.position(q.Version) >= 0: // replace an existing version
		if isLocal(p.server) || q.service(backendRef(p.server)) != own {
			// The version does not use its own service, so remove any DIRECT endpoint that it had.
			c.Services = append(c.Services, directService{Key: own})
			x.setDirect(q.Version, nil)
		}
	case len(x.versions()) >= maxVersions:
		return service.Errorf(service.TooLarge, "an MCP server is limited to %d versions; delete old versions", maxVersions)
	case slices.ContainsFunc(x.versions(), func(v object) bool { return strings.EqualFold(v.text("version"), q.Version) }):
		return invalidf("version %s differs from an existing version only in case; use another version", q.Version) // some databases ignore case
	default:
		x.object["versionDetails"] = append(x.versions(), object{"version": q.Version})
	}
	if err := c.putVersion(ctx, q, p, x.text("id")); err != nil {
		return err
	}
	if p.direct != nil {
		x.setDirect(q.Version, p.direct)
	}
	if err := c.mark(ctx, x, p.server, mark); err != nil {
		return err
	}
	if x.text("latestPublishedVersion") == q.Version {
		x.describe(p.server)
	}
	return c.putIndex(ctx, x)
}

// mark applies a marking to x for the version that server specifies.
func (c *change) mark(ctx context.Context, x index, server object, how marking) error {
	marked, err := c.inspect(ctx, x, x.marked())
	if err != nil || how == keepMark || (how == markUnlessPinned && marked.isPinned(x)) {
		return err
	}
	version := server.child("versionDetail").text("version")
	x.versions()[x.position(version)]["release_date"] = now()
	x.markLatest(version)
	if how == markAndPin && !isLocal(server) {
		x.object[pinnedMember] = version
	}
	return nil
}

func (c *change) putVersion(ctx context.Context, q *Request, p *spec, id string) error {
	capabilities := []string{}
	for _, part := range []struct {
		group, ref, capability string
		doc                    object
	}{{toolsGroup, toolsRef, "TOOL", p.tools}, {resourcesGroup, resourcesRef, "RESOURCE", p.resources}} {
		k := c.versionKey(part.group, id, q.Version)
		if err := c.put(ctx, k, part.doc); err != nil {
			return err
		}
		if part.doc != nil {
			p.server[part.ref] = k.DataID
			capabilities = append(capabilities, part.capability)
		}
	}
	if p.direct != nil {
		c.Services = append(c.Services, directService{q.ownService(q.Version), p.direct})
	}
	p.server["id"], p.server["capabilities"] = id, capabilities
	return c.put(ctx, c.versionKey(serverGroup, id, q.Version), p.server)
}

// Delete removes one version of a server, or all versions if q has no Version. Without an ID, it
// applies to every server with the name.
func (r *Registry) Delete(ctx context.Context, q *Request) error {
	if err := r.authorize(ctx, q, auth.Write); err != nil {
		return err
	}
	return r.write(ctx, q, "deletion", func(ctx context.Context, c *change) error {
		x, err := c.index(ctx, q)
		if err != nil {
			return err
		} else if q.Version != "" && x.position(q.Version) < 0 {
			return x.versionMissing(q.Version)
		}
		return c.remove(ctx, q, x)
	})
}

// remove plans a deletion from x, and from the other servers with its name if q has no ID.
func (c *change) remove(ctx context.Context, q *Request, x index) error {
	// removed holds the DIRECT endpoints of the versions to delete. An empty index lacks all endpoints of x.
	removed := slices.DeleteFunc(x.movesFrom(index{}, x.text("id")), func(m move) bool { return q.Version != "" && m.Version != q.Version })
	others, err := c.namesakes(ctx, q.Name)
	if err == nil || service.Is(err, service.Internal) { // an invalid namesake must not prevent the deletion
		err = c.removeVersions(ctx, q, x)
	}
	for _, other := range withVersion(others, q.Version) {
		switch {
		case err != nil, other.text("id") == x.text("id"): // skip x itself, and all servers after an error
		case q.ID == "":
			err = c.removeVersions(ctx, q, other)
		default:
			// Servers with one name share their services. Keep the services of the versions that other
			// has too, and let applyMove give them the endpoints of the remaining server.
			c.Moves = removed
			c.Services = slices.DeleteFunc(c.Services, func(d directService) bool {
				return other.position(strings.TrimPrefix(d.Key.Service, q.Name+"::")) >= 0
			})
		}
	}
	return err
}

func (c *change) removeVersions(ctx context.Context, q *Request, x index) error {
	var kept []object
	for _, v := range x.versions() {
		version := v.text("version")
		if q.Version != "" && version != q.Version {
			kept = append(kept, v)
			continue
		}
		c.Services = append(c.Services, directService{Key: q.ownService(version)})
		x.setDirect(version, nil)
		for _, group := range []string{serverGroup, toolsGroup, resourcesGroup} {
			if err := c.put(ctx, c.versionKey(group, x.text("id"), version), nil); err != nil {
				return err
			}
		}
	}
	x.object["versionDetails"] = kept
	if len(kept) > 0 && x.text("latestPublishedVersion") == q.Version {
		last := kept[len(kept)-1].text("version")
		server, _, err := c.read(ctx, c.versionKey(serverGroup, x.text("id"), last), serverShape())
		if err != nil {
			return err
		}
		x.markLatest(last)
		x.describe(server)
	}
	return c.putIndex(ctx, x)
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }

// newID returns a random UUID.
func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:])                      // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80 // version 4 and the RFC 4122 variant
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
