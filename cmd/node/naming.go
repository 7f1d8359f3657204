package node

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"net/netip"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/causes"
	"github.com/pharos-registry/pharos/service/cmdb"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/push"
	"github.com/pharos-registry/pharos/service/servicedoc"
	"github.com/pharos-registry/pharos/service/sla"
)

// namingPart holds service discovery: the registry, pushes, health checks and Distro.
type namingPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	naming     *naming.Service
	memory     *naming.Memory // checkpoint of ephemeral instances for the next startup
	machines   *cmdb.Labels   // nil if there is no CMDB
	hub        *push.Hub
	pushes     *push.Stats
	prober     *health.Scheduler
	causes     *causes.Service
	intentions *intention.Gate // enforces intentions for all protocols
	timings    sla.Timings     // detection and push latencies, for availability reports
	pulse      *conn.Pulse     // measures pauses of this process

	// These fields are nil on a standalone server.
	syncer *distro.Syncer     // replicates ephemeral instances
	distro *middleware.Distro // forwards writes to their owners
}

// newNaming builds service discovery. restarted reports whether the data directory was used before.
func newNaming(ctx context.Context, e *env, store *dataStore, c *clusterPart, restarted bool) (n *namingPart, err error) {
	n = &namingPart{env: e, store: store, cluster: c, pulse: conn.NewPulse()}
	if err = n.openRegistry(restarted); err != nil { //nolint:contextcheck // naming.New has no context parameter
		return nil, err
	}
	n.openPush()
	if n.intentions, err = intention.NewGate(ctx, servicedoc.Store(n.store.recordStore()), func(k naming.Key) { n.hub.Changed(push.Topic(k)) }); err != nil {
		return nil, err
	}
	n.env.reloads = append(n.env.reloads, n.naming.Reload)
	if err = n.openHealth(); err != nil {
		return nil, err
	}
	n.causes = causes.New(n.naming, n.prober, n.cluster.others, n.owner)
	return n, n.openDistro()
}

// serviceIfEnabled returns the naming service, or nil if the function mode disables it.
func (n *namingPart) namingIfOn() *naming.Service {
	if !n.env.set.Server.HasNaming() {
		return nil
	}
	return n.naming
}

// openRegistry builds the naming service and loads its persistent data.
func (n *namingPart) openRegistry(restarted bool) (err error) {
	set := n.env.set.Naming
	if n.cluster.peer == nil {
		n.env.loops = append(n.env.loops, n.pulse.Run)
	} else { // forwarded requests use it until the last one completes
		n.env.lasting = append(n.env.lasting, n.pulse.Run)
	}
	n.naming, err = naming.New(naming.Options{
		DB: n.store.db, Write: n.store.writer(n.store.db), Records: &n.store.records, Log: n.env.log, Labels: n.openLabels(), Leads: n.cluster.leads, Current: n.confirmNaming(), Detected: n.timings.Detected,
		Expire: set.ExpireInstance, ClientExpired: set.ClientExpired, Paused: n.pulse.Skipped,
		CleanEmptyInterval: set.CleanEmptyInterval, CleanEmptyAfter: set.CleanEmptyAfter,
		CleanMetaInterval: set.CleanMetaInterval, CleanMetaAfter: set.CleanMetaAfter,
		Worker:  worker(set.SnowflakeWorker, n.cluster.self),
		Recheck: func(k naming.Key, ip string, port uint16) bool { return n.prober.Recheck(health.Key(k), ip, port) },
	})
	if err != nil {
		return err
	}
	n.openMemory(restarted)
	n.env.loops = append(n.env.loops, n.naming.Run)
	return nil
}

// snowflakeWorkerID returns the worker ID for generated instance IDs. A negative configured value
// selects a default: the low bits of the node's IP address, as in Nacos, or of a hash of its host
// name.
func worker(said int, self string) int {
	if said >= 0 {
		return said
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
func (n *namingPart) openLabels() naming.Labels {
	labels := cmdb.New(cmdb.Options{
		File: n.env.set.Naming.CMDBFile, URL: n.env.set.Naming.CMDBURL, Interval: n.env.set.Naming.CMDBInterval, Log: n.env.log,
	})
	if labels == nil {
		return nil
	}
	n.machines, n.env.loops = labels, append(n.env.loops, labels.Run)
	return labels.Of
}
