package node

import (
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/shared"
)

// watchSharedDatabase registers the loop that picks up changes made to an external database by
// other nodes or by Nacos. An embedded database has no other writers.
func (n *configPart) openShared(users *auth.Service) {
	if !n.store.rows.Shared() {
		return
	}
	f := shared.New(shared.Options{DB: n.store.rows, Config: n.config, Auth: users, Log: n.env.log, Peer: n.cluster.peer, Peers: n.cluster.peers})
	n.env.loops = append(n.env.loops, f.Run)
}
