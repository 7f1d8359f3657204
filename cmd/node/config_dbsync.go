package node

import (
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
)

// watchSharedDatabase registers the loop that picks up changes made to an external database by
// other nodes or by Nacos. An embedded database has no other writers.
func (p *configPart) watchSharedDatabase(users *auth.Service) {
	if p.store.tracker == nil {
		return
	}
	o := dbsync.Options{
		DB: p.store.mainDB, Tracker: p.store.tracker, Config: p.service, Auth: users, Log: p.env.log, Peer: p.cluster.peer, Peers: p.cluster.peerAddresses,
		Backlog: p.cluster.backlog,
	}
	if p.cluster.members != nil {
		o.Members = func() (all []string) {
			members := p.cluster.members.View().Members
			for i := range members {
				all = append(all, members[i].Addr)
			}
			return all
		}
	}
	p.follower = dbsync.New(o)
	p.cluster.writes.AddExternal(p.follower)
	p.store.Main.RecordIn(p.cluster.writes.External())
	p.env.loops = append(p.env.loops, p.follower.Run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, p.follower.Join)
}

func (n *Node) missingDataResolver() *dbsync.Resolver {
	return &dbsync.Resolver{Follower: n.config.follower, Listeners: n.governance.listeners, Writable: func() error { return config.CheckWritable(n.cluster.readiness) }}
}
