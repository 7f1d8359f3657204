package stopdelay

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// After it has skipped a server, nginx sends it one trial request, and skips it again until a request completes.
// If the clients only listen to configs, that trial is a long poll, which a node holds for 30 seconds.
const (
	// settledTime is the uptime after which a node has completed a trial, even if its clients only listen.
	settledTime = 2 * time.Minute
	// repollTime is how long clients need to send their next long poll.
	repollTime = 500 * time.Millisecond
	// responseTime is how long a proxy needs to receive the responses to released long polls.
	responseTime = 200 * time.Millisecond

	rpcRelease = "node.release-polls"
)

// Polls are the long polls that a node holds.
type Polls interface {
	// Waiting returns their number.
	Waiting() int
	// Release responds to them, and continues to hold new ones.
	Release()
}

// UsePolls sets the long polls of this node. Call it before the peer node runs.
func (d *Delay) UsePolls(polls Polls) {
	d.polls = polls
	peer.Handle(d.peer, rpcRelease, func(context.Context, struct{}) (struct{}, error) {
		polls.Release()
		return struct{}{}, nil
	})
}

// HandOver completes a proxy's trials of peers that have restarted recently. Call it just before the HTTP port
// closes. It releases this node's long polls, so that their successors start the trials, and then those of the peers.
func (d *Delay) HandOver(ctx context.Context) {
	ready := d.ready.Load()
	if ready == nil || !mayBeOnTrial(time.Since(*ready), d.askStatus(ctx)) {
		return
	}
	if d.polls.Waiting() > 0 {
		d.polls.Release()
		sleep.For(ctx, repollTime)
	}
	limited, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	cluster.Ask[struct{}, struct{}](limited, d.members, d.peer, rpcRelease, struct{}{}) // The stop continues if a peer fails.
	sleep.For(ctx, responseTime)
}

// mayBeOnTrial reports whether there are running peers, and all of them have restarted within settledTime, and
// after this node, which has been ready for readyFor.
func mayBeOnTrial(readyFor time.Duration, peers []cluster.Answer[status]) (onTrial bool) {
	for _, p := range peers {
		switch {
		case isSlow(p.Err):
			onTrial = true
		case p.Err != nil || p.Value.Stopping:
		case p.Value.Listening >= min(readyFor, settledTime):
			return false
		default:
			onTrial = true
		}
	}
	return onTrial
}
