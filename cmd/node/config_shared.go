package node

import "github.com/pharos-registry/pharos/service/shared"

// watchSharedDatabase registers the loop that picks up changes made to an external database by
// other nodes or by Nacos. An embedded database has no other writers.
func (n *configPart) openShared() {
	if !n.rows.Shared() {
		return
	}
	f := shared.New(shared.Options{DB: n.rows, Config: n.config, Auth: n.auth, Log: n.log, Peer: n.peer, Peers: n.peers})
	n.loops = append(n.loops, f.Run)
}
