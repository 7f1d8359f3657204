package node

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"net/netip"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/cmdb"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// namingPart holds service discovery: the registry, pushes, health checks and Distro.
type namingPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	service      *naming.Service
	checkpoint   *naming.Memory // checkpoint of ephemeral instances for the next startup
	cmdb         *cmdb.Labels   // nil if there is no CMDB
	hub          *push.Hub
	pushStats    *push.Stats
	healthChecks *health.Scheduler
	causes       *health.Causes
	intentions   *intention.Gate // enforces intentions for all protocols
	timings      sla.Timings     // detection and push latencies, for availability reports

	// These fields are nil on a standalone server.
	syncer    *distro.Syncer     // replicates ephemeral instances
	forwarder *middleware.Distro // forwards writes to their owners
}

type namingDeps struct {
	guard      *middleware.Guard
	tombstones *namespace.Tombstones
	restarted  bool // whether this node or its cluster has run before
}

func newNaming(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps namingDeps) (p *namingPart, err error) {
	p = &namingPart{env: e, store: store, cluster: c}
	if err = p.openRegistry(deps); err != nil { //nolint:contextcheck // naming.New has no context parameter
		return nil, err
	}
	p.openPush()
	if p.intentions, err = intention.NewGate(ctx, p.store.recordStore(), func(k naming.Key) { p.hub.Changed(push.Topic(k)) }); err != nil {
		return nil, err
	}
	p.env.reloadHooks = append(p.env.reloadHooks, p.service.Reload)
	p.openHealthChecks()
	p.causes = health.NewCauses(p.service, p.healthChecks, p.cluster.allNodes, p.ownerAddress)
	return p, p.openDistro()
}

// serviceIfEnabled returns the naming service, or nil if nacos.functionMode disables it.
func (p *namingPart) serviceIfEnabled() *naming.Service {
	if !p.env.settings.Server.HasNaming() {
		return nil
	}
	return p.service
}

// countServices counts the services of a namespace that have instances, or a definition that outlives them.
func (p *namingPart) countServices(id string) int {
	return p.service.Sum(naming.Scope{Namespace: id}).Kept
}

// openRegistry builds the naming service and loads its persistent data.
func (p *namingPart) openRegistry(deps namingDeps) (err error) {
	set := p.env.settings.Naming
	if p.cluster.peer == nil {
		p.env.loops = append(p.env.loops, p.env.leases.Run)
	} else { // forwarded requests need the clock until the last one completes
		p.env.clusterLoops = append(p.env.clusterLoops, p.env.leases.Run)
	}
	o := naming.Options{
		Store: p.registryStore(), Records: &p.store.records, Log: p.env.log,
		Labels: p.openLabels(), Leads: p.cleansUp, Detected: p.timings.Detected,
		Expire: set.ExpireInstance, ClientExpired: set.ClientExpired, Clock: &p.env.leases,
		CleanEmptyInterval: set.CleanEmptyInterval, CleanEmptyAfter: set.CleanEmptyAfter,
		CleanMetaInterval: set.CleanMetaInterval, CleanMetaAfter: set.CleanMetaAfter,
		Worker: snowflakeWorkerID(set.SnowflakeWorker, p.cluster.self),
		Recheck: func(k naming.Key, ip string, port uint16) bool {
			return p.healthChecks.Recheck(health.Key(k), ip, port)
		},
		HistoryStart: func(id string) int64 { return deps.tombstones.HistoryStart(id).Time },
	}
	if deps.guard.MayEnforceClients() {
		o.MaySubscribe = func(user string, k naming.Key) bool { return deps.guard.MayFollow(user, k.Resource()) }
	}
	if p.service, err = naming.New(o); err != nil {
		return err
	}
	p.openCheckpoint(deps.restarted)
	p.env.loops = append(p.env.loops, p.service.Run)
	return nil
}

// cleansUp reports whether this node deletes the settings and overrides of vanished services and instances. No
// node of a clone on hold does, because the instances that it hides may be served again.
func (p *namingPart) cleansUp() bool {
	return p.cluster.isLeader() && !p.store.embeddedDB.Standing().CloneHeld()
}

// snowflakeWorkerID returns the worker ID for generated instance IDs. A negative configured value
// selects a default: the low bits of the node's IP address, as in Nacos, or of a hash of its host
// name.
func snowflakeWorkerID(configured int, self string) int {
	if configured >= 0 {
		return configured
	}
	if ip, err := netip.ParseAddr(self); err == nil {
		b := ip.AsSlice()
		return int(binary.BigEndian.Uint16(b[len(b)-2:])) & naming.MaxWorker
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(self)) // never fails
	return int(h.Sum32()) & naming.MaxWorker
}

// openLabels returns the function that looks up the CMDB labels of an address, or nil if no CMDB is
// configured.
func (p *namingPart) openLabels() naming.Labels {
	labels := cmdb.New(cmdb.Options{
		File: p.env.settings.Naming.CMDBFile, URL: p.env.settings.Naming.CMDBURL,
		Interval: p.env.settings.Naming.CMDBInterval, Log: p.env.log,
	})
	if labels == nil {
		return nil
	}
	p.cmdb, p.env.loops = labels, append(p.env.loops, labels.Run)
	return labels.Of
}
