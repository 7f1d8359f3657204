package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// Operator is an administrative client for a cluster's peer ports. It authenticates with the nodes'
// own credentials, but is not a member.
type Operator struct {
	io.Closer

	peer  *peer.Node
	seeds []string // addresses of the members to contact first
}

// NewOperator discovers the members in the same way as a node with the given settings. If no
// members are configured, it uses the node on this machine at the configured port.
func NewOperator(ctx context.Context, set settings.Settings) (*Operator, error) {
	src, join, err := peering.MemberSource(set)
	if errors.Is(err, peering.ErrNoMembers) { // fall back to the local node
		src, err = cluster.Static{net.JoinHostPort(peering.Loopback, strconv.Itoa(set.Server.Port))}, nil
	}
	if err != nil {
		return nil, err
	}
	credentials, release, err := commandCredentials(ctx, &set)
	if err != nil {
		return nil, err
	}
	p, err := peer.New(peer.Options{
		Self:        peer.Ident{ID: "operator", Member: net.JoinHostPort(peering.Loopback, strconv.Itoa(set.Server.Port))},
		Credentials: credentials, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, errors.Join(err, release())
	}
	closer := closerFunc(func() error { return errors.Join(p.Close(), release()) })
	known, err := cluster.Known(filepath.Join(set.Data.Dir, datadir.Roster))
	if err != nil {
		return nil, errors.Join(err, closer.Close())
	}
	ctx, cancel := context.WithTimeout(ctx, peering.LookupTimeout)
	defer cancel()
	listed, err := src.Load(ctx)
	if err != nil && len(known)+len(join) == 0 {
		return nil, errors.Join(err, closer.Close())
	}
	return &Operator{Closer: closer, peer: p, seeds: slices.Concat(listed, join, known)}, nil
}

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

// Survey returns the status of every member.
func (o *Operator) Survey(ctx context.Context) ([]admin.Node, error) {
	return admin.Survey(ctx, o.peer, o.seeds)
}

// Remove removes the member at addr from the cluster, by sending the request to a reachable member.
func (o *Operator) Remove(ctx context.Context, addr string) error {
	all, err := o.Survey(ctx)
	if err != nil {
		return err
	}
	var reachable []string
	isMember := false
	for i := range all {
		if !isMember && cluster.SameAddr(all[i].Addr, addr) {
			isMember, addr = true, all[i].Addr
		}
		if all[i].Err == nil {
			reachable = append(reachable, all[i].Addr)
		}
	}
	if !isMember {
		return errors.New(addr + " is not a member of the cluster; run \"pharos cluster status\" to list the nodes")
	}
	return admin.Remove(ctx, o.peer, reachable, addr)
}

// Rescue recovers from a permanent loss of quorum by turning a stopped node into a single-node
// cluster.
type Rescue struct {
	id, addr    string
	dir         string // the data directory
	credentials peer.Credentials
	db          *persistence.DB
	log         *slog.Logger
	release     func() error
}

// NewRescue locks the data directory and opens its database. The node must be stopped.
func NewRescue(ctx context.Context, set settings.Settings, log *slog.Logger) (*Rescue, error) {
	r := &Rescue{dir: set.Data.Dir, log: log}
	var err error
	if r.credentials, err = localCredentials(ctx, &set); err != nil {
		return nil, err
	}
	src, join, err := peering.MemberSource(set)
	if err != nil {
		return nil, err
	}
	self, err := peering.AdvertisedAddress(ctx, set, src, join)
	if err != nil {
		return nil, err
	}
	r.addr = net.JoinHostPort(self, strconv.Itoa(set.Server.Port))
	set.Cluster.Standalone = false
	db, release, err := databases.OpenEmbedded(set, log) //nolint:contextcheck // opening a local file is not cancelable
	if err != nil {
		return nil, err
	}
	r.db, r.release = db, release
	if err := databases.VerifyRaftLog(&set, db); err != nil { //nolint:contextcheck // reading local files is not cancelable
		return nil, errors.Join(fmt.Errorf("%w; recover from another node", err), release())
	}
	if datadir.Exists(filepath.Join(r.dir, datadir.RejoinMarker)) && !raftlog.PeekLog(filepath.Join(r.dir, datadir.Raft)) {
		return nil, errors.Join(errors.New("this node has lost its Raft log; recover from another node, or restore a backup if no node has a log"), release())
	}
	if r.id, err = datadir.LoadOrCreateNodeID(set.Data.Dir, set.Server.Port); err != nil {
		return nil, errors.Join(err, release())
	}
	return r, nil
}

// withPeer calls fn with a temporary outbound-only peer and the Raft options that use it.
func (r *Rescue) withPeer(fn func(*peer.Node, raftlog.Options) error) error {
	p, err := peer.New(peer.Options{Self: peer.Ident{ID: r.id, Member: r.addr}, Credentials: r.credentials, Logger: r.log})
	if err != nil {
		return err
	}
	members, err := cluster.New(cluster.Options{
		ID: r.id, Self: r.addr, Peer: p, Roster: filepath.Join(r.dir, datadir.Roster), Logger: r.log,
		Meta: func() cluster.Meta { return cluster.Meta{} },
	})
	if err == nil {
		err = fn(p, raftlog.Options{
			Dir: filepath.Join(r.dir, datadir.Raft), Peer: p, Members: members, Logger: r.log, Fatal: func(error) {},
			Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: store.StateMachine{Log: persistence.NewLog(r.db)}},
			Identity: recoverycopy.ClusterIdentity{DB: r.db},
		})
	}
	return errors.Join(err, p.Close())
}

// Inspect returns the state of the node's Raft log.
func (r *Rescue) Inspect() (found raftlog.Survivor, err error) {
	err = r.withPeer(func(_ *peer.Node, o raftlog.Options) error {
		n, err := raftlog.New(o)
		if err == nil {
			found, err = n.Inspect()
		}
		return err
	})
	return found, err
}

// ID returns the node's Raft server ID.
func (r *Rescue) ID() string { return r.id }

// Answers reports whether the peer at addr is reachable. A slow or hung process counts as
// reachable, because it is not permanently lost.
func (r *Rescue) Answers(ctx context.Context, addr string) (reachable bool) {
	err := r.withPeer(func(p *peer.Node, _ raftlog.Options) error {
		reachable = isPeerReachable(ctx, p, addr)
		return nil
	})
	return reachable && err == nil
}

func isPeerReachable(ctx context.Context, p *peer.Node, addr string) bool {
	m, err := peer.MemberOf(addr)
	if err != nil {
		return false
	}
	_, err = admin.Ask(ctx, p, m)
	return err == nil || peer.CodeOf(err) != peer.Unreachable
}

// Run makes the node the only voter. As a confirmation, index must be the last index that Inspect
// returned.
func (r *Rescue) Run(ctx context.Context, index uint64) error {
	return r.withPeer(func(p *peer.Node, o raftlog.Options) error {
		return raftlog.Recover(raftlog.Recovery{
			Options: o, LastIndex: index, Reachable: func(addr string) bool { return isPeerReachable(ctx, p, addr) },
		})
	})
}

// Close closes the database and unlocks the data directory.
func (r *Rescue) Close() error { return r.release() }
