package mcp

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// A DIRECT endpoint is a persistent instance, as in Nacos. The index also records its address, so
// that an operation on configs alone, such as a copy or a restore, can recreate the instance.

// direct returns the recorded endpoint of a version, or the zero address.
func (x index) direct(version string) address {
	o := x.child(directMember).child(version)
	a, _ := newAddress(o.text("address"), o.text("port"))
	return a
}

// setDirect records the endpoint of a version, or removes the record if a is nil.
func (x index) setDirect(version string, a *address) {
	if a == nil {
		x.child(directMember).remove(version)
		return
	}
	if x.child(directMember) == nil {
		x.object[directMember] = object{}
	}
	x.child(directMember)[version] = object{"address": a.Host, "port": strconv.Itoa(int(a.Port))}
}

// move is a DIRECT endpoint that a change set adds to an index or removes from it.
type move struct {
	ID, Name, Version string
	Address           address
}

// movesFrom returns the recorded endpoints of x that other lacks.
func (x index) movesFrom(other index, id string) (all []move) {
	name := x.text("name")
	for version := range x.child(directMember) {
		a := x.direct(version)
		changed := a != other.direct(version) || name != other.text("name")
		if changed && a.Host != "" && validName.MatchString(name) && validVersion.MatchString(version) {
			all = append(all, move{id, name, version, a})
		}
	}
	return all
}

// deriveMoves is the Finisher.Derive hook for a change set from another operation, such as a copy or a
// restore. It returns an encoded change with the DIRECT endpoints that the set's writes add to indexes or
// remove from them, or nil if there are none.
func (r *Registry) deriveMoves(ctx context.Context, set *config.Set) (data []byte, _ error) {
	const maxMoves = 10_000
	var added, removed []move
	for _, w := range set.Writes {
		id, ok := strings.CutSuffix(w.Key.DataID, indexSuffix)
		if !ok || w.Key.Group != indexGroup || w.Gray != "" || w.Before == w.After {
			continue
		}
		before, err := r.reloading(set.Tenant).indexByID(ctx, id)
		if err != nil && !service.Is(err, service.Internal) { // an invalid index has no endpoints
			return nil, err
		}
		var after index
		if op, ok := w.Op.(persistence.PublishConfig); ok {
			after.object, _ = indexShape().parse([]byte(op.Content))
		}
		added = append(added, after.movesFrom(before, id)...)
		removed = append(removed, before.movesFrom(after, id)...)
		if len(added)+len(removed) > maxMoves {
			return nil, service.Errorf(service.TooLarge, "an operation is limited to %d DIRECT endpoints of MCP servers; select fewer configs", maxMoves).
				Because("mcp_too_many_endpoints", "limit", maxMoves)
		}
	}
	if len(added)+len(removed) == 0 {
		return nil, nil
	}
	return json.Marshal(change{Tenant: set.Tenant, Moves: append(added, removed...)}) // additions first, so that no service becomes empty
}

// applyMove updates a version's service according to the stored indexes, because the set may have
// skipped a write. Servers with the same name share the service, and the oldest that has the version
// decides its endpoint, so that a copy never adds its address to an existing version.
func (s store) applyMove(ctx context.Context, m move) error {
	if err := s.configs.Current(ctx, s.indexKey(m.ID)); err != nil {
		return err
	}
	all, err := s.namesakes(ctx, m.Name)
	if service.Is(err, service.Internal) { // retrying cannot repair an invalid index
		return invalidf("%s", service.Text(err))
	} else if err != nil {
		return err
	}
	k := (&Request{Tenant: s.tenant, Name: m.Name}).ownService(m.Version)
	holders := withVersion(all, m.Version) // the servers that have the version, oldest first
	if len(holders) == 0 {
		return s.removeDirect(ctx, k, m.Address.matches)
	}
	want := holders[0].direct(m.Version)
	if want.Host == "" { // an index from Nacos or an earlier release has no records
		return nil
	}
	if !slices.ContainsFunc(s.naming.View(k).Instances, want.matches) {
		if err := s.registerDirect(ctx, k, want); err != nil {
			return err
		}
	}
	// Remove the other addresses that m or an index records. Instances at any other address stay.
	recorded := []address{m.Address}
	for _, x := range holders {
		recorded = append(recorded, x.direct(m.Version))
	}
	return s.removeDirect(ctx, k, func(in *naming.Instance) bool {
		return !want.matches(in) && slices.Contains(recorded, address{in.IP, in.Port})
	})
}

// directService is the desired state of a version's own service.
type directService struct {
	Key     naming.Key
	Address *address // the DIRECT endpoint, or nil for none
}

// applyEndpoints updates the DIRECT endpoints after a change has written its configs.
func (r *Registry) applyEndpoints(ctx context.Context, data []byte, out *config.Applied) error {
	var c change
	err := json.Unmarshal(data, &c)
	for i := 0; i < len(c.Services) && err == nil && len(out.Skipped) == 0; i++ {
		err = r.replaceDirect(ctx, c.Services[i].Key, c.Services[i].Address)
	}
	for i := 0; i < len(c.Moves) && err == nil; i++ {
		if err = r.reloading(c.Tenant).applyMove(persistence.OnPrimary(ctx), c.Moves[i]); err != nil && !config.Transient(err) {
			out.Skipped = append(out.Skipped, "the endpoint of MCP server "+c.Moves[i].Name+": "+service.Text(err))
			err = nil // continue with the next move
		}
	}
	return err
}

func (r *Registry) replaceDirect(ctx context.Context, k naming.Key, a *address) error {
	if a != nil {
		if err := r.registerDirect(ctx, k, *a); err != nil {
			return err
		}
	}
	return r.removeDirect(ctx, k, func(in *naming.Instance) bool { return a == nil || !a.matches(in) })
}

// removeDirect removes the selected persistent instances, and the service if no instance remains.
func (r *Registry) removeDirect(ctx context.Context, k naming.Key, selected func(*naming.Instance) bool) error {
	v, inUse := r.naming.View(k), false
	for _, in := range v.Instances {
		if in.Ephemeral || !selected(in) {
			inUse = true
			continue
		}
		if err := r.naming.Deregister(ctx, new(address{in.IP, in.Port}.registration(k))); err != nil {
			return err
		}
	}
	if !inUse && v.Exists && !v.Ephemeral {
		if err := r.naming.DeleteService(ctx, k); config.Transient(err) { // a service that is in use stays
			return err
		}
	}
	return nil
}

// registerDirect stores a persistent instance. It first turns off health checks, so that Pharos never
// connects to the address.
func (r *Registry) registerDirect(ctx context.Context, k naming.Key, a address) error {
	err := r.naming.CreateService(ctx, &naming.Spec{Key: k, Metadata: `{"__nacos.ai.mcp.service__":"true"}`})
	if err == nil || service.Is(err, service.ServiceExists) {
		err = r.naming.UpdateCluster(ctx, &naming.ClusterSpec{Key: k, Cluster: naming.DefaultCluster, CheckPort: 80, UseInstancePort: true, Checker: `{"type":"NONE"}`})
	}
	if err != nil {
		return err
	}
	return r.naming.Register(ctx, new(a.registration(k)))
}
