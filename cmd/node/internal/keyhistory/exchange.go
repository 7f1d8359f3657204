package keyhistory

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// rpcRetiredKeys exchanges Keys. A node lacks it if its key is not derived from the
	// cluster secret.
	rpcRetiredKeys = "auth.retired-keys"

	keyExchangeInterval = time.Second // also limits one exchange
	// maxKeyExchanges limits the attempts that delay readiness, if a reachable peer does not respond.
	maxKeyExchanges = 5
)

// ExchangeOptions configures an Exchange.
type ExchangeOptions struct {
	Peer        *peer.Node
	Members     *cluster.Membership
	HasCaughtUp func() bool // reports whether this node has caught up with the Raft log since startup
	Save        func()      // saves the history, and logs a failure
}

// Exchange gives all nodes with the same cluster secret the same retired keys and deadlines. A node
// exchanges them with each peer after its startup and after each change. Like the shared token key,
// they are never in a database.
type Exchange struct {
	o       ExchangeOptions
	history *History
	changed atomic.Bool // the peers may lack a change
	wake    chan struct{}
	synced  chan struct{} // closed when this run has synchronized the keys
}

// NewExchange returns an Exchange, and registers its peer handler.
func NewExchange(history *History, o ExchangeOptions) *Exchange {
	x := &Exchange{o: o, history: history, wake: make(chan struct{}, 1), synced: make(chan struct{})}
	peer.Handle(o.Peer, rpcRetiredKeys, x.handle)
	return x
}

func (x *Exchange) handle(_ context.Context, theirs Keys) (Keys, error) {
	x.merge(theirs)
	own := x.history.Keys()
	if own.Current != theirs.Current { // with certificates, a peer can have another cluster secret
		return Keys{}, nil
	}
	return own, nil
}

func (x *Exchange) merge(theirs Keys) {
	if x.history.Merge(theirs) {
		x.changed.Store(true)
		x.wakeUp()
	}
}

func (x *Exchange) wakeUp() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// AwaitSync delays the readiness of a new node until it has the keys of all reachable peers.
func (x *Exchange) AwaitSync(ctx context.Context) error {
	if x.history.IsSynced() {
		return nil
	}
	x.wakeUp()
	select {
	case <-x.synced:
	case <-ctx.Done():
	}
	return nil
}

// Run exchanges and saves the keys until ctx is canceled. attempts counts only the exchanges after this
// node has caught up with the Raft log.
func (x *Exchange) Run(ctx context.Context) error {
	defer x.o.Save()
	var done sync.Map // the addresses of the peers that have this node's keys
	for attempts := 0; ; {
		if x.changed.Swap(false) {
			done.Clear()
		}
		caughtUp := x.o.HasCaughtUp()
		view := x.o.Members.View()
		peers := slices.DeleteFunc(slices.Clone(view.Members), func(m cluster.Member) bool { return m.Addr == view.Self })
		if caughtUp {
			attempts++
		}
		failed, failedReachable := x.exchange(ctx, peers, &done)
		if ctx.Err() != nil {
			return nil
		}
		// The exchange is complete when all peers have responded. A node that has caught up does not wait for
		// unreachable peers, and waits for reachable peers for at most maxKeyExchanges attempts.
		allResponded := !failed && len(peers) > 0
		doneWaiting := !failedReachable || attempts >= maxKeyExchanges
		isComplete := allResponded || (caughtUp && doneWaiting)
		if isComplete && !x.history.IsSynced() {
			x.history.MarkSynced()
			close(x.synced)
		}
		x.o.Save()
		var retry <-chan time.Time
		if failed || !isComplete {
			retry = time.After(keyExchangeInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-x.wake:
		case <-retry:
		}
	}
}

// exchange calls the peers that are not in done, and adds those that respond. It reports whether any
// call failed, and whether a call failed although that peer responds to pings.
func (x *Exchange) exchange(ctx context.Context, peers []cluster.Member, done *sync.Map) (failed, failedReachable bool) {
	ctx, cancel := context.WithTimeout(ctx, keyExchangeInterval)
	defer cancel()
	var wg sync.WaitGroup
	for i := range peers {
		m := &peers[i]
		_, isDone := done.Load(m.Addr)
		if isDone {
			continue
		}
		wg.Go(func() {
			theirs, err := peer.Call[Keys, Keys](ctx, x.o.Peer, m.PeerAddr(), rpcRetiredKeys, x.history.Keys())
			if err == nil || errors.Is(err, peer.ErrNoHandler) {
				x.merge(theirs)
				done.Store(m.Addr, true)
			}
		})
	}
	wg.Wait()
	for i := range peers {
		_, isDone := done.Load(peers[i].Addr)
		failed = failed || !isDone
		failedReachable = failedReachable || (!isDone && peers[i].Fails == 0 && peers[i].State != cluster.Down)
	}
	return failed, failedReachable
}
