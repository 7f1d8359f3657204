package rotation

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// rpcSecretStatus returns a Status.
	// For 0.9.0: its nodes lack this call, so they have no status.
	rpcSecretStatus = "auth.secret-status" //nolint:gosec // the name of a call

	rotationInterval = time.Second // also limits one round of calls
)

// FetchStatus calls all members at the same time, and returns the status or the error of each.
func FetchStatus(ctx context.Context, transport *peer.Node, members []string) (Peers, map[string]error) {
	statuses, errs := make([]*Status, len(members)), make([]error, len(members))
	var wg sync.WaitGroup
	for i, member := range members {
		wg.Go(func() {
			addr, _ := peer.AddrOf(member) // an invalid address makes the call fail
			// A member that closes the connection because it is stopping looks like one with another secret, but only once.
			for range 2 {
				statuses[i], errs[i] = peer.Call[struct{}, *Status](ctx, transport, addr, rpcSecretStatus, struct{}{})
				if !errors.Is(errs[i], peer.ErrUnauthenticated) {
					return
				}
			}
		})
	}
	wg.Wait()
	peers, failures := Peers{}, map[string]error{}
	for i, member := range members {
		peers[member] = statuses[i]
		if errs[i] != nil {
			failures[member] = errs[i]
		}
	}
	return peers, failures
}

// Options configures a Watcher.
type Options struct {
	Peer    *peer.Node
	Members *cluster.Membership

	Status      func() *Status            // describes this node's secrets, without the connected members
	HasCaughtUp func() bool               // reports whether this node has caught up with the Raft log since startup
	SelectKey   func(signsOld bool) error // makes this node sign with the old or the new key, and saves that choice
}

// Watcher follows the secrets of the other members while this node has an old value.
type Watcher struct {
	o       Options
	lagging atomic.Pointer[[]string]
}

// NewWatcher returns a Watcher, and lets the peers request this node's status.
func NewWatcher(o Options) *Watcher {
	w := &Watcher{o: o}
	w.lagging.Store(new([]string))
	peer.Handle(o.Peer, rpcSecretStatus, func(context.Context, struct{}) (*Status, error) {
		s := o.Status()
		for _, m := range o.Members.View().Peers() {
			if m.Fails == 0 && !m.Refresh.IsZero() {
				s.Connected = append(s.Connected, m.Addr)
			}
		}
		return s, nil
	})
	return w
}

// Lagging returns the members that are not known to have the new values, or nil if w is nil.
func (w *Watcher) Lagging() []string {
	if w == nil {
		return nil
	}
	return *w.lagging.Load()
}

// Run selects the signing key until ctx is canceled.
func (w *Watcher) Run(ctx context.Context) error {
	for {
		if err := w.update(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rotationInterval):
		}
	}
}

// update asks all members for their secrets, including those that are down, and selects the signing key.
func (w *Watcher) update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rotationInterval)
	defer cancel()
	caughtUp, view := w.o.HasCaughtUp(), w.o.Members.View()
	var members []string
	for i := range view.Members {
		if addr := view.Members[i].Addr; addr != view.Self {
			members = append(members, addr)
		}
	}
	peers, _ := FetchStatus(ctx, w.o.Peer, members)
	own := w.o.Status()
	w.lagging.Store(new(own.Lagging(peers)))
	// A node that knows no other member may not have been admitted yet.
	return w.o.SelectKey(own.SignsOld(peers, caughtUp || len(members) > 0))
}
