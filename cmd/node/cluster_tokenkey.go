package node

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service/auth"
)

const (
	tokenKeyFile = "token.key"
	rpcTokenKey  = "auth.token-key" //nolint:gosec // the name of a call

	tokenKeyRetryDelay = 250 * time.Millisecond
)

// sharedTokenKey gives all nodes of a cluster without a secret the same key for signing tokens. The
// key exists only in the data directories and on the peer connections. It is never in a database,
// because the recovery copy and backups would publish it. Nodes that are moving to a secret still share
// the key, as the old key of their rotation.
//
// The leader's key is the cluster's key. A node without a key first asks the other nodes, so the
// leader generates a key only if no reachable node has one. Standby nodes have no leader, so the node
// with the lowest address generates the key.
type sharedTokenKey struct {
	cluster *clusterPart
	apply   func(secret string) error
	file    string
	secret  atomic.Pointer[string] // "" until this node has a key
	known   chan struct{}          // closed when this node has a key
}

// shareTokenKey passes the cluster's key to apply as soon as this node has it, and after each change. The
// node is not ready before that.
func shareTokenKey(p *clusterPart, apply func(secret string) error) error {
	k := &sharedTokenKey{cluster: p, apply: apply, known: make(chan struct{}), file: tokenKeyPath(&p.env.settings)}
	k.secret.Store(new(""))
	if datadir.Exists(k.file) {
		if err := k.loadOrGenerate(); err != nil {
			return err
		}
	}
	peer.Handle(p.peer, rpcTokenKey, func(context.Context, struct{}) (string, error) { return *k.secret.Load(), nil })
	p.env.clusterLoops = append(p.env.clusterLoops, k.run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, func(ctx context.Context) error {
		select {
		case <-k.known:
		case <-ctx.Done():
		}
		return nil
	})
	return nil
}

// run synchronizes the key at startup and after each change of leader, until ctx is canceled.
func (k *sharedTokenKey) run(ctx context.Context) error {
	for {
		leader, _, changed := k.cluster.raft.Leader()
		done, err := k.sync(ctx, leader)
		if err != nil && *k.secret.Load() == "" {
			return err
		} else if err != nil {
			k.cluster.env.log.Error("failed to adopt the cluster's token key; this node rejects tokens from other nodes", "error", err)
		}
		var retry <-chan time.Time
		if !done {
			retry = time.After(tokenKeyRetryDelay)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry:
		}
	}
}

// sync adopts the leader's key. If that is not possible and this node has no key, it adopts the key of
// any peer, or else generates a key if it is allowed to. leader is the leader's address, or "" if unknown.
// sync reports whether nothing remains to be done until the leader changes.
func (k *sharedTokenKey) sync(ctx context.Context, leader string) (done bool, err error) {
	// decides means that this node need not wait for a leader's key, and may generate a key itself.
	decides := k.cluster.raft.Leads()
	if leader != "" && !decides {
		secret, err := k.fetch(ctx, leader)
		if secret != "" {
			return true, k.adopt(secret)
		}
		decides = errors.Is(err, peer.ErrNoHandler) // the leader has a configured key, which it does not share
	}
	if *k.secret.Load() != "" {
		return decides || leader == "", nil
	}
	for _, m := range k.cluster.members.View().Peers() {
		if secret, _ := k.fetch(ctx, m.PeerAddr()); secret != "" { // after an error, try the next peer
			return decides, k.adopt(secret)
		}
	}
	if leader == "" {
		decides = k.cluster.recovery.IsFirstStandby()
	}
	if !decides || ctx.Err() != nil {
		return false, nil //nolint:nilerr // a shutdown is not a failure
	}
	k.cluster.env.log.Info("generating the key that signs the cluster's login tokens", "file", k.file)
	return true, k.loadOrGenerate()
}

func (k *sharedTokenKey) fetch(ctx context.Context, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, peering.LookupTimeout)
	defer cancel()
	return peer.Call[struct{}, string](ctx, k.cluster.peer, addr, rpcTokenKey, struct{}{})
}

func (k *sharedTokenKey) loadOrGenerate() error {
	secret, err := auth.SecretFile(k.file)
	if err != nil {
		return err
	}
	return k.use(secret)
}

// adopt stores another node's key, and then uses it.
func (k *sharedTokenKey) adopt(secret string) error {
	if secret == *k.secret.Load() {
		return nil
	}
	if err := atomicfile.Write(k.file, []byte(secret+"\n")); err != nil {
		return err
	}
	return k.use(secret)
}

func (k *sharedTokenKey) use(secret string) error {
	if err := k.apply(secret); err != nil {
		return &fs.PathError{Op: "load the token key", Path: k.file, Err: err}
	}
	if previous := k.secret.Swap(&secret); *previous == "" {
		close(k.known)
	}
	return nil
}
