package node

import (
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// rolloutPlaces gives config rollouts access to the instances and CMDB labels of client addresses.
func (n *namingPart) places() config.Places {
	p := config.Places{Instances: n.eachInstance, Observe: func(changed func()) {
		n.naming.Observe(func(string, []naming.Key) { changed() })
		if n.machines != nil {
			n.machines.OnChange(changed)
		}
	}}
	if n.machines != nil {
		p.Machines = n.machines.All
	}
	return p
}

func (n *namingPart) eachInstance(namespace string, each func(ip, cluster string, metadata config.Metadata)) {
	for _, v := range n.naming.Shown(func(k naming.Key) bool { return k.Namespace == namespace }) {
		for _, in := range v.Instances {
			each(in.IP, in.Cluster, in.Metadata)
		}
	}
}
