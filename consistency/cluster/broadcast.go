package cluster

import (
	"context"
	"sync"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// Answer is one node's response to a broadcast request.
type Answer[T any] struct {
	Address string // the node's member address
	Value   T
	Err     error // non-nil if the call failed
}

// Ask broadcasts a request to all peers that are not down, concurrently, and returns their
// responses sorted by address. ctx limits the wait. The peers must have registered the RPC named
// rpcName with peer.Handle.
func Ask[Q, A any](ctx context.Context, m *Membership, n *peer.Node, rpcName string, request Q) []Answer[A] {
	peers := m.View().Peers()
	responses := make([]Answer[A], len(peers))
	var wg sync.WaitGroup
	for i := range peers {
		wg.Go(func() {
			value, err := peer.Call[Q, A](ctx, n, peers[i].PeerAddr(), rpcName, request)
			responses[i] = Answer[A]{peers[i].Addr, value, err}
		})
	}
	wg.Wait()
	return responses
}
