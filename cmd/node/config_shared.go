package node

import (
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/shared"
)

// watchSharedDatabase registers the loop that picks up changes made to an external database by
// other nodes or by Nacos. An embedded database has no other writers.
func (p *configPart) watchSharedDatabase(users *auth.Service) {
	if !p.store.mainDB.Shared() {
		return
	}
	f := shared.New(shared.Options{
		DB: p.store.mainDB, Config: p.service, Auth: users, Log: p.env.log, Peer: p.cluster.peer, Peers: p.cluster.peerAddresses,
	})
	p.env.loops = append(p.env.loops, f.Run)
}
