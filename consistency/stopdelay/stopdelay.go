// Package stopdelay keeps a node running while a proxy may have no other node to send requests to.
//
// After a refused connection, nginx skips a server for ten seconds, even if the server returns sooner.
// A rolling restart that waits only for readiness would therefore leave it without a server.
package stopdelay

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// Limit is the longest delay.
	Limit = 12 * time.Second
	// skipTime is how long nginx skips a server that has returned: fail_timeout, which it rounds to whole
	// seconds, and the time for one successful request.
	skipTime = 11500 * time.Millisecond

	rpcStatus     = "node.stop-status"
	statusTimeout = 500 * time.Millisecond
	pollInterval  = 100 * time.Millisecond
)

// status is the response to rpcStatus.
type status struct {
	Listening time.Duration // how long the node's HTTP port has been open
	Stopping  bool
}

// Delay decides when a node may stop.
type Delay struct {
	members   *cluster.Membership
	peer      *peer.Node
	polls     Polls
	listening atomic.Pointer[time.Time]
	ready     atomic.Pointer[time.Time] // nil until this node has been ready
	stopping  atomic.Bool
}

// New returns a Delay. Call it before p runs.
func New(members *cluster.Membership, p *peer.Node) *Delay {
	d := &Delay{members: members, peer: p}
	d.MarkListening()
	peer.Handle(p, rpcStatus, func(context.Context, struct{}) (status, error) {
		return status{Listening: time.Since(*d.listening.Load()), Stopping: d.stopping.Load()}, nil
	})
	return d
}

// MarkListening records that this node has opened its HTTP port.
func (d *Delay) MarkListening() { d.listening.Store(new(time.Now())) }

// MarkReady records that this node has completed its startup.
func (d *Delay) MarkReady() { d.ready.Store(new(time.Now())) }

// MarkStopping tells the other nodes not to rely on this node, or to wait for it.
func (d *Delay) MarkStopping() { d.stopping.Store(true) }

// verdict says whether the delay is needed, and otherwise why not.
type verdict string

const (
	needed    verdict = ""
	peerInUse verdict = "a proxy uses another node again"
	alone     verdict = "no other node is running"
)

// IsNeeded reports whether a proxy may still be skipping all the other nodes.
func (d *Delay) IsNeeded(ctx context.Context) bool { return d.check(ctx) == needed }

func (d *Delay) check(ctx context.Context) verdict {
	ready := d.ready.Load()
	if ready == nil { // This node has never been of use to a proxy.
		return peerInUse
	}
	return decide(time.Since(*ready), d.askStatus(ctx))
}

func (d *Delay) askStatus(ctx context.Context) []cluster.Answer[status] {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return cluster.Ask[struct{}, status](ctx, d.members, d.peer, rpcStatus, struct{}{})
}

// Wait waits until the delay is no longer needed, ctx is canceled, or Limit has passed. It returns the
// cause for the log.
func (d *Delay) Wait(ctx context.Context) (cause string) {
	ctx, cancel := context.WithTimeoutCause(ctx, Limit, errors.New("the time limit"))
	defer cancel()
	for {
		v := d.check(ctx)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx).Error()
		case v != needed:
			return string(v)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
	}
}

// decide returns the verdict for a node that has been ready for readyFor. The delay is needed if a peer has
// just restarted or is too slow to say, unless another peer rules the delay out. Members that are down are not
// among the peers.
//
// A peer rules it out if it has been listening for skipTime, because HandOver then completes its trial, or for at
// least readyFor. In the second case, the peer either has never been down, or started together with this node,
// which a proxy then skips too.
func decide(readyFor time.Duration, peers []cluster.Answer[status]) verdict {
	v := alone
	for _, p := range peers {
		switch {
		case isSlow(p.Err): // The peer may have just restarted.
			v = needed
		case p.Err != nil || p.Value.Stopping: // A proxy cannot rely on this peer, so it does not count.
		case p.Value.Listening >= min(readyFor, skipTime):
			return peerInUse
		default:
			v = needed
		}
	}
	return v
}

// isSlow reports whether a call failed for lack of time, which leaves open whether the peer is running.
func isSlow(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return (ok && netErr.Timeout()) || errors.Is(err, peer.ErrTimeout) || errors.Is(err, peer.ErrBusy)
}
