package node

import (
	"encoding/binary"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/pharos-registry/pharos/service/cmdb"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/naming"
)

// servicesIn counts the services of a namespace that have instances, or a record that
// outlives them.
func (n *Node) servicesIn(namespace string) int {
	return len(slices.DeleteFunc(n.naming.Shown(func(k naming.Key) bool { return k.Namespace == namespace }), func(v *naming.View) bool {
		return len(v.Instances) == 0 && v.Meta == nil
	}))
}

// openNaming builds service discovery from the database.
func (n *Node) openNaming() (err error) {
	set := n.set.Naming
	n.naming, err = naming.New(naming.Options{
		DB: n.db, Write: n.writer(n.db), Log: n.log, Labels: n.openLabels(), Leads: n.leads, Current: n.confirmNaming(), Detected: n.reliability.timings.Detected,
		Expire: set.ExpireInstance, ClientExpired: set.ClientExpired,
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

// worker returns the part of generated ids that distinguishes this node: the configured
// one, else, as in Nacos, the last bits of its address, or those of the hash of a host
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

// openLabels builds what knows the labels of addresses, nil if the operator names no
// source.
func (n *Node) openLabels() naming.Labels {
	labels := cmdb.New(cmdb.Options{
		File: n.set.Naming.CMDBFile, URL: n.set.Naming.CMDBURL, Interval: n.set.Naming.CMDBInterval, Log: n.log,
	})
	if labels == nil {
		return nil
	}
	n.loops = append(n.loops, labels.Run)
	return labels.Of
}
