package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	keyHistoryFile = "token.history"
	// rpcRetiredKeys exchanges keyhistory.Keys. A node lacks it if its key is not derived from the
	// cluster secret.
	rpcRetiredKeys = "auth.retired-keys"

	keyExchangeInterval = time.Second // also limits one exchange
	// maxKeyExchanges limits the attempts that delay readiness, if a reachable peer does not respond.
	maxKeyExchanges = 5
)

// loadKeyHistory returns the history of the token key, updated with the key that this startup uses. It
// writes nothing. It must run before the data directory is locked, because it uses the lock file's
// modification time as the time of the last startup.
func loadKeyHistory(set *settings.Settings, peerAuth *peering.Auth) (_ *keyhistory.History, err error) {
	dir, keyFile := set.Data.Dir, tokenKeyPath(set)
	generated, _ := os.ReadFile(keyFile) //nolint:gosec // an unreadable key gets no grace period
	s := keyhistory.Startup{
		Lifetime: set.Auth.TokenExpire, Cluster: !set.Cluster.Standalone,
		Generated: strings.TrimSpace(string(generated)), GeneratedAt: modifiedAt(keyFile), LastStart: modifiedAt(filepath.Join(dir, datadir.LockFile)),
		Converts: !set.Cluster.Standalone && !datadir.Exists(filepath.Join(dir, datadir.NodeID)) && !datadir.Exists(filepath.Join(dir, datadir.Raft)),
	}
	if s.Secret, s.Source, err = chooseTokenKey(set, peerAuth.Method); err != nil {
		return nil, err
	}
	if s.Old, err = chooseOldTokenKey(set, peerAuth.OldMethod, s.Secret); err != nil {
		return nil, err
	}
	return keyhistory.Load(filepath.Join(dir, datadir.Secrets, keyHistoryFile), &s), nil
}

// modifiedAt returns the modification time of a file, or the zero time if it is unknown.
func modifiedAt(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// recordTokenKey stores and logs the change of the token key. Call it as soon as the data directory is
// locked, so that a startup that fails later does not lose the evidence for a grace period.
func (e *env) recordTokenKey() {
	if e.inputs.keyHistory == nil {
		return
	}
	switch e.inputs.keyHistory.Change() {
	case keyhistory.Retired:
		e.log.Info("the cluster secret replaces the generated token key; earlier login tokens stay valid", "grace_period", e.settings.Auth.TokenExpire.String())
	case keyhistory.PartlyRetired:
		e.log.Warn("the cluster secret replaces the generated token key; login tokens from before the previous start are invalid",
			"hint", "if clients are denied, restart them, or set the token secret to the content of secrets/token.key on all nodes")
	case keyhistory.Displaced, keyhistory.Replaced:
		e.log.Warn("the token key has changed; earlier login tokens are invalid", "hint", "to keep them, set pharos.auth.token.old-secret or pharos.cluster.old-secret to the previous value")
	case keyhistory.OldRemoved:
		e.log.Info("the old token key was removed; its login tokens are invalid")
	default:
	}
	e.saveKeyHistory()
}

func (e *env) saveKeyHistory() {
	err := e.inputs.keyHistory.Save()
	if err != nil {
		e.log.Warn("failed to save the history of the token key", "error", err)
	}
}

// exchangeRetiredKeys makes this node accept the retired keys of all nodes. It returns the function for
// auth.Options.Incomplete, which is nil on a standalone server.
func exchangeRetiredKeys(p *clusterPart) (incomplete func() bool) {
	history := p.env.inputs.keyHistory
	if p.raft == nil {
		return nil
	}
	isIncomplete := func() bool {
		keys := history.State()
		return !p.readiness.HasStoredData() || (keys.OldIsGenerated && keys.Old == "")
	}
	if history.Source() != keyhistory.Derived {
		return isIncomplete
	}
	x := &keyExchange{cluster: p, history: history, wake: make(chan struct{}, 1), synced: make(chan struct{})}
	peer.Handle(p.peer, rpcRetiredKeys, x.handle)
	p.env.clusterLoops = append(p.env.clusterLoops, x.run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, x.awaitSync)
	// A node that started without applied Raft entries is also incomplete until it has its peers' retired keys.
	return func() bool { return isIncomplete() || (!p.readiness.HasLog() && !history.IsSynced()) }
}

// keyExchange gives all nodes with the same cluster secret the same retired keys and deadlines. A node
// exchanges them with each peer after its startup and after each change. Like the shared token key,
// they are never in a database.
type keyExchange struct {
	cluster *clusterPart
	history *keyhistory.History
	changed atomic.Bool // the peers may lack a change
	wake    chan struct{}
	synced  chan struct{} // closed when this run has synchronized the keys
}

func (x *keyExchange) handle(_ context.Context, theirs keyhistory.Keys) (keyhistory.Keys, error) {
	x.merge(theirs)
	own := x.history.Keys()
	if own.Current != theirs.Current { // with certificates, a peer can have another cluster secret
		return keyhistory.Keys{}, nil
	}
	return own, nil
}

func (x *keyExchange) merge(theirs keyhistory.Keys) {
	if x.history.Merge(theirs) {
		x.changed.Store(true)
		x.wakeUp()
	}
}

func (x *keyExchange) wakeUp() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// awaitSync delays the readiness of a new node until it has the keys of all reachable peers.
func (x *keyExchange) awaitSync(ctx context.Context) error {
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

// run exchanges and saves the keys until ctx is canceled. attempts counts only the exchanges after this
// node has caught up with the Raft log.
func (x *keyExchange) run(ctx context.Context) error {
	defer x.cluster.env.saveKeyHistory()
	var done sync.Map // the addresses of the peers that have this node's keys
	for attempts := 0; ; {
		if x.changed.Swap(false) {
			done.Clear()
		}
		caughtUp := x.cluster.readiness.HasCaughtUp()
		view := x.cluster.members.View()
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
		x.cluster.env.saveKeyHistory()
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
func (x *keyExchange) exchange(ctx context.Context, peers []cluster.Member, done *sync.Map) (failed, failedReachable bool) {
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
			theirs, err := peer.Call[keyhistory.Keys, keyhistory.Keys](ctx, x.cluster.peer, m.PeerAddr(), rpcRetiredKeys, x.history.Keys())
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
