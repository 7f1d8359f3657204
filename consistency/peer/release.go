package peer

import (
	"context"
	"errors"
	"time"
)

// A running cluster upgrades only from the previous release, so a node has no connection to an older one.
// All releases up to the previous one report protocol version 1, and their version strings are arbitrary in
// custom builds. A node therefore tells them apart by opening a stream that the previous release introduced.

const (
	// PreviousRelease is the oldest release that can be in a cluster with this node.
	PreviousRelease = "0.8.0"
	// ambiguousVersion is the protocol version that the previous release shares with older ones.
	ambiguousVersion = 1
	// markerStream is a stream that every node of the previous release serves, and no older node does.
	markerStream = "request"
	// callBackTimeout limits the check of a node that has connected. It is below that node's ping timeout.
	callBackTimeout = 500 * time.Millisecond
)

func errTooOld(member string) *Error {
	return Errorf(Incompatible, "node %[1]s runs a release older than %[2]s, and cannot be in a cluster with nodes newer than %[2]s; "+
		"upgrade all nodes to %[2]s first, or stop all nodes before you upgrade them; "+
		"if the other nodes are already upgraded, stop and upgrade that node", member, PreviousRelease)
}

// CheckRelease returns an error that matches ErrIncompatible if the peer at addr runs a release that cannot be
// in a cluster with this node. It returns nil for a peer that is unreachable. It sends the peer no request.
func (n *Node) CheckRelease(ctx context.Context, addr string) error {
	sc, err := n.dial(ctx, addr, purposeCalls)
	if err == nil {
		_ = sc.Close()
	}
	if errors.Is(err, ErrIncompatible) {
		return err
	}
	return nil
}

// probeRelease returns nil if member, whose peer address is addr, runs the previous release. It records the
// result in n.tooOld, unless the member is unreachable.
func (n *Node) probeRelease(ctx context.Context, member, addr, relayAddr string) error {
	sc, err := n.connect(ctx, addr, relayAddr, markerStream)
	switch {
	case err == nil:
		n.tooOld.Delete(member)
		_ = sc.Close()
	case errors.Is(err, ErrNoHandler):
		err = errTooOld(member)
		if _, logged := n.tooOld.LoadOrStore(member, true); !logged {
			n.opt.Logger.Warn("rejected node of an unsupported release", "addr", member, "error", err)
		}
	}
	return err
}

// checkCaller rejects a node that has connected with ambiguousVersion, if it is older than the previous release.
// If the node cannot be reached, the last result stands. Without one, the node is accepted, because a
// command has no peer port, and a link may work in only one direction.
func (n *Node) checkCaller(ctx context.Context, member string) *Error {
	ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
	defer cancel()
	if addr, err := AddrOf(member); err == nil {
		_ = n.probeRelease(ctx, member, addr, n.Via(addr))
	}
	if _, tooOld := n.tooOld.Load(member); tooOld {
		return errTooOld(member)
	}
	return nil
}
