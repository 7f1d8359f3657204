package node

import (
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// rolloutPlaces returns the lookups with which config rollouts select clients by location: the
// instances and CMDB labels of client addresses.
func (p *namingPart) rolloutPlaces() config.Places {
	places := config.Places{Instances: p.forEachInstance, Observe: func(changed func()) {
		p.service.Observe(func(string, []naming.Key) { changed() })
		if p.cmdb != nil {
			p.cmdb.OnChange(changed)
		}
	}}
	if p.cmdb != nil {
		places.Machines = p.cmdb.All
	}
	return places
}

func (p *namingPart) forEachInstance(namespace string, each func(ip, cluster string, metadata config.Metadata)) {
	for _, v := range p.service.Shown(func(k naming.Key) bool { return k.Namespace == namespace }) {
		for _, in := range v.Instances {
			each(in.IP, in.Cluster, in.Metadata)
		}
	}
}
