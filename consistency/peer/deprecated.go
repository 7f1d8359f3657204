package peer

import (
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// Network has moved.
//
// Deprecated: use [peertest.Network].
type Network = peertest.Network

// NewNetwork has moved.
//
// Deprecated: use [peertest.NewNetwork].
func NewNetwork() *Network { return peertest.NewNetwork() }
