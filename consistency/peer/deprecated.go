package peer

import (
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// Network is an in-memory network for tests.
//
// Deprecated: use [peertest.Network].
type Network = peertest.Network

// NewNetwork returns an empty in-memory network.
//
// Deprecated: use [peertest.NewNetwork].
func NewNetwork() *Network { return peertest.NewNetwork() }
