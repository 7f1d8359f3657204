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

// namingPart is service discovery: the registry, pushes, health checks and Distro.
type namingPart struct {
	*base

	naming     *naming.Service
	memory     *naming.Memory // of its instances, for the next start
	machines   *cmdb.Labels   // nil if there is no CMDB
	hub        *push.Hub
	pushes     *push.Stats
	prober     *health.Scheduler
	causes     *causes.Service
	intentions *intention.Gate // which all protocols ask
	timings    sla.Timings     // for the record of availability

	// Both nil on a standalone server.
	syncer *distro.Syncer // of ephemeral instances
	pulse  *conn.Pulse
	distro *middleware.Distro // forwards writes to their owners
}

func newNaming(ctx context.Context, b *base) (n *namingPart, err error) {
	n = &namingPart{base: b}
	if err = n.openRegistry(); err != nil { //nolint:contextcheck // naming.New takes none
		return nil, err
	}
	n.openPush()
	if n.intentions, err = intention.NewGate(ctx, servicedoc.Store(n.store()), func(k naming.Key) { n.hub.Changed(push.Topic(k)) }); err != nil {
		return nil, err
	}
	n.reloads = append(n.reloads, n.naming.Reload)
	if err = n.openHealth(); err != nil {
		return nil, err
	}
	n.causes = causes.New(n.naming, n.prober, n.others, n.owner)
	return n, n.openDistro()
}

// serviceIfEnabled returns the naming service, or nil if the function mode disables it.
func (n *namingPart) namingIfOn() *naming.Service {
	if !n.set.Server.HasNaming() {
		return nil
	}
	return n.naming
}

// servicesIn counts the services of a namespace that have instances, or a record that
// outlives them.
func (n *namingPart) servicesIn(namespace string) int {
	return n.naming.Sum(naming.Scope{Namespace: namespace}).Kept
}

// openRegistry builds the naming service and loads its persistent data.
func (n *namingPart) openRegistry() (err error) {
	set := n.set.Naming
	n.pulse = conn.NewPulse()
	if n.peer == nil {
		n.loops = append(n.loops, n.pulse.Run)
	} else { // forwarded requests use it until the last one completes
		n.lasting = append(n.lasting, n.pulse.Run)
	}
	n.naming, err = naming.New(naming.Options{
		DB: n.db, Write: n.writer(n.db), Records: &n.records, Log: n.log, Labels: n.openLabels(), Leads: n.leads, Current: n.confirmNaming(), Detected: n.timings.Detected,
		Expire: set.ExpireInstance, ClientExpired: set.ClientExpired, Paused: n.pulse.Skipped,
		CleanEmptyInterval: set.CleanEmptyInterval, CleanEmptyAfter: set.CleanEmptyAfter,
		CleanMetaInterval: set.CleanMetaInterval, CleanMetaAfter: set.CleanMetaAfter,
		Worker:  worker(set.SnowflakeWorker, n.self),
		Recheck: func(k naming.Key, ip string, port uint16) bool { return n.prober.Recheck(health.Key(k), ip, port) },
	})
	if err != nil {
		return err
	}
	n.openMemory()
	n.loops = append(n.loops, n.naming.Run)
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
		File: n.set.Naming.CMDBFile, URL: n.set.Naming.CMDBURL, Interval: n.set.Naming.CMDBInterval, Log: n.log,
	})
	if labels == nil {
		return nil
	}
	n.machines, n.loops = labels, append(n.loops, labels.Run)
	return labels.Of
}
