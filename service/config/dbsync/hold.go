package dbsync

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/tracker"
)

// Names of the peer calls.
const (
	rpcExchange = "shared.exchange" // carries [tracker.Tracker.Exchange]
	rpcCompare  = "shared.compare"  // carries [tracker.Tracker.AdoptNewer]
)

// joinTimeout limits how long a starting node waits for the held data of its peers.
const joinTimeout = 30 * time.Second

func (f *Follower) handleExchange(ctx context.Context, request json.RawMessage) (json.RawMessage, error) {
	response, differs, err := f.o.Tracker.AnswerExchange(ctx, request)
	if differs {
		f.holdsDiffer.Store(true)
	}
	return response, err
}

// exchange shares holds and decisions with every reachable peer. In a hold, a node continues to serve data
// that has vanished from the database. If scan is true, each peer first looks for changes.
func (f *Follower) exchange(ctx context.Context, scan bool) {
	f.withEachPeer(rpcExchange, func(call peerCall) error { return f.o.Tracker.Exchange(ctx, scan, call) })
}

func (f *Follower) handleComparison(ctx context.Context, request json.RawMessage) (json.RawMessage, error) {
	return f.o.Tracker.AnswerComparison(ctx, request)
}

// adoptNewer gets the changes that this node has missed from its peers, if the database is unavailable.
func (f *Follower) adoptNewer(ctx context.Context) {
	f.withEachPeer(rpcCompare, func(call peerCall) error { return f.o.Tracker.AdoptNewer(ctx, call) })
}

// peerCall sends a request to one peer.
type peerCall = func(ctx context.Context, request []byte) ([]byte, error)

// withEachPeer runs fn for all reachable peers concurrently, with calls of the given name.
func (f *Follower) withEachPeer(name string, fn func(peerCall) error) {
	if f.o.Peer == nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, addr := range f.o.Peers() {
		wg.Go(func() {
			if err := fn(func(ctx context.Context, request []byte) ([]byte, error) {
				ctx, cancel := context.WithTimeout(ctx, reportTimeout)
				defer cancel()
				return peer.Call[json.RawMessage, json.RawMessage](ctx, f.o.Peer, addr, name, request)
			}); err != nil {
				f.o.Log.Debug("failed to compare data with peer; will retry", "peer", addr, "call", name, "error", err)
			}
		})
	}
}

// Join adopts the data that the peers hold, and gets the changes that they could not report to this node
// yet. Call it before the node serves clients. It never fails, because Run repeats these steps.
func (f *Follower) Join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	f.adoptNewer(ctx)
	f.exchange(ctx, true)
	scan, cancelScan := context.WithTimeout(ctx, reportTimeout)
	defer cancelScan()
	f.logFailure(scan, f.o.DB.Sync(scan, persistence.SyncScope{Modified: true}))
	_ = f.CatchUp(scan) // no write has waited for the reports that arrived before this node was serving
	return nil
}

// shareHolds calls exchange until ctx is canceled: promptly if the size of this node's hold has changed or a
// peer has a different hold, and otherwise once per scan interval. It waits while the hold is shrinking.
// It also calls adoptNewer once per poll interval.
func (f *Follower) shareHolds(ctx context.Context) {
	tick := time.NewTicker(f.o.Poll)
	defer tick.Stop()
	lastPeriodic := time.Now()
	size := 0 // the number of held configs and tables
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		f.adoptNewer(ctx)
		m := f.o.DB.Missing()
		isDue := time.Since(lastPeriodic) >= f.o.Scan
		previous := size
		size = len(m.Configs) + len(m.Tables)
		if 0 < size && size < previous {
			continue // peers lag behind a shrinking hold, so every exchange would list all of it
		}
		if differ := f.holdsDiffer.Swap(false); size != previous || differ || isDue {
			f.exchange(ctx, differ && isDue)
			if isDue {
				lastPeriodic = time.Now()
			}
		}
	}
}

// Missing looks for changes on every node, and returns what the database has lost.
func (f *Follower) Missing(ctx context.Context) (persistence.Missing, error) {
	err := f.o.DB.Sync(persistence.OnPrimary(ctx), persistence.SyncScope{Modified: true, Tables: true})
	f.exchange(ctx, true)
	return f.o.DB.Missing(), err
}

// Resolve carries out a decision for the whole cluster. Call Missing first.
func (f *Follower) Resolve(ctx context.Context, r tracker.Resolution, by persistence.Writer) error {
	defer f.exchange(ctx, false)
	return f.o.Tracker.Resolve(ctx, r, by)
}
