// Package peers queries all nodes of a cluster for node-local state, such as listeners, connections
// and pushes.
package peers

import (
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// requestTimeout limits the wait for the other nodes. It is short because a user is waiting for
	// the result.
	requestTimeout = time.Second
	// rpcPrefix is prepended to every request name to form the peer RPC name.
	rpcPrefix = "console."
)

// Nodes is the set of nodes that a Query is sent to.
type Nodes struct {
	self    string
	members *cluster.Membership // nil on a standalone node
	peer    *peer.Node
}

// Alone returns the Nodes of a standalone server with the HTTP address self.
func Alone(self string) *Nodes { return &Nodes{self: self} }

// New returns the Nodes of a cluster member with the HTTP address self.
func New(self string, members *cluster.Membership, p *peer.Node) *Nodes {
	return &Nodes{self, members, p}
}
