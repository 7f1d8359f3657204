package shared

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// rpcChanged is the peer call with which a node reports its writes.
const callChanged = "shared.changed"

// reportTimeout limits one report. A peer that takes longer finds the change by polling.
const tellTime = 3 * time.Second

// handleReport queues a peer's report for applyReports, so that the peer does not wait for the
// reload.
func (f *Follower) changed(_ context.Context, c changes) (struct{}, error) {
	f.heard.add(&c)
	wake(f.ring)
	return struct{}{}, nil
}

// peerQueue holds the changes that have yet to be reported to one peer.
type link struct {
	note note
	kick chan struct{}
	stop context.CancelFunc
}

// broadcast reports this node's writes to all peers until ctx is canceled.
func (f *Follower) tell(ctx context.Context) {
	t := teller{f: f, links: map[string]*link{}}
	defer t.group.Wait()
	defer t.hangUp(nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.kick:
		}
		c := f.note.take()
		if c.empty() {
			continue
		}
		for _, l := range t.reach(ctx) {
			l.note.add(&c)
			wake(l.kick)
		}
	}
}

// broadcaster holds a queue for each peer. It is used by a single goroutine.
type teller struct {
	f     *Follower
	links map[string]*link
	group sync.WaitGroup // tracks the queues' goroutines
}

// syncPeers returns a queue for each current peer. Each queue has its own goroutine, so that an
// unresponsive peer does not delay the others.
func (t *teller) reach(ctx context.Context) map[string]*link {
	peers := t.f.o.Peers()
	t.hangUp(peers)
	for _, addr := range peers {
		if t.links[addr] != nil {
			continue
		}
		of, stop := context.WithCancel(ctx)
		l := &link{kick: make(chan struct{}, 1), stop: stop}
		t.links[addr] = l
		t.group.Go(func() { t.f.serve(of, addr, l) })
	}
	return t.links
}

// stopExcept stops the queues of all peers that are not in keep.
func (t *teller) hangUp(but []string) {
	for addr, l := range t.links {
		if !slices.Contains(but, addr) {
			l.stop()
			delete(t.links, addr)
		}
	}
}

// sendReports sends queued changes to one peer until ctx is canceled. Each call carries all changes
// that have accumulated.
func (f *Follower) serve(ctx context.Context, addr string, l *link) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.kick:
		}
		call, cancel := context.WithTimeout(ctx, tellTime)
		_, err := peer.Call[changes, struct{}](call, f.o.Peer, addr, callChanged, l.note.take())
		cancel()
		if err != nil && ctx.Err() == nil {
			f.stats.lost.Add(1)
			f.o.Log.Debug("failed to notify peer of database change; peer will detect it by polling", "peer", addr, "error", err)
		}
	}
}
