// Package tokenkey gives all nodes of a cluster without a secret the same key for signing tokens. The
// key exists only in the data directories and on the peer connections. It is never in a database,
// because the recovery copy and backups would publish it. Nodes that are moving to a secret still share
// the key, as the old key of their rotation.
//
// The leader's key is the cluster's key. A node without a key first asks the other nodes, so the
// leader generates a key only if no reachable node has one. Standby nodes have no leader, so the node
// with the lowest address generates the key.
package tokenkey

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service/auth"
)

const (
	rpcTokenKey = "auth.token-key" //nolint:gosec // the name of a call

	tokenKeyRetryDelay = 250 * time.Millisecond
)

// Options configures a Shared.
type Options struct {
	Peer    *peer.Node
	Members *cluster.Membership
	Raft    *raftlog.Node
	Log     *slog.Logger
	File    string // stores the key

	// Apply receives the cluster's key as soon as this node has it, and after each change.
	Apply func(secret string) error
	// IsFirstStandby reports whether this node is the standby node with the lowest address.
	IsFirstStandby func() bool
}

// Shared is the cluster's key.
type Shared struct {
	o      Options
	secret atomic.Pointer[string] // "" until this node has a key
	known  chan struct{}          // closed when this node has a key
}

// Share loads the key if its file exists, and registers the peer handler.
func Share(o Options) (*Shared, error) {
	k := &Shared{o: o, known: make(chan struct{})}
	k.secret.Store(new(""))
	if datadir.Exists(o.File) {
		if err := k.loadOrGenerate(); err != nil {
			return nil, err
		}
	}
	peer.Handle(o.Peer, rpcTokenKey, func(context.Context, struct{}) (string, error) { return *k.secret.Load(), nil })
	return k, nil
}

// Await waits until this node has a key, or ctx is canceled. It always returns nil.
func (k *Shared) Await(ctx context.Context) error {
	select {
	case <-k.known:
	case <-ctx.Done():
	}
	return nil
}

// Run synchronizes the key at startup and after each change of leader, until ctx is canceled.
func (k *Shared) Run(ctx context.Context) error {
	for {
		leader, _, changed := k.o.Raft.Leader()
		done, err := k.sync(ctx, leader)
		if err != nil && *k.secret.Load() == "" {
			return err
		} else if err != nil {
			k.o.Log.Error("failed to adopt the cluster's token key; this node rejects tokens from other nodes", "error", err)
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
func (k *Shared) sync(ctx context.Context, leader string) (done bool, err error) {
	// decides means that this node need not wait for a leader's key, and may generate a key itself.
	decides := k.o.Raft.Leads()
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
	for _, m := range k.o.Members.View().Peers() {
		if secret, _ := k.fetch(ctx, m.PeerAddr()); secret != "" { // after an error, try the next peer
			return decides, k.adopt(secret)
		}
	}
	if leader == "" {
		decides = k.o.IsFirstStandby()
	}
	if !decides || ctx.Err() != nil {
		return false, nil //nolint:nilerr // a shutdown is not a failure
	}
	k.o.Log.Info("generating the key that signs the cluster's login tokens", "file", k.o.File)
	return true, k.loadOrGenerate()
}

func (k *Shared) fetch(ctx context.Context, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, peering.LookupTimeout)
	defer cancel()
	return peer.Call[struct{}, string](ctx, k.o.Peer, addr, rpcTokenKey, struct{}{})
}

func (k *Shared) loadOrGenerate() error {
	secret, err := auth.SecretFile(k.o.File)
	if err != nil {
		return err
	}
	return k.use(secret)
}

// adopt stores another node's key, and then uses it.
func (k *Shared) adopt(secret string) error {
	if secret == *k.secret.Load() {
		return nil
	}
	if err := atomicfile.Write(k.o.File, []byte(secret+"\n")); err != nil {
		return err
	}
	return k.use(secret)
}

func (k *Shared) use(secret string) error {
	if err := k.o.Apply(secret); err != nil {
		return &fs.PathError{Op: "load the token key", Path: k.o.File, Err: err}
	}
	if previous := k.secret.Swap(&secret); *previous == "" {
		close(k.known)
	}
	return nil
}
