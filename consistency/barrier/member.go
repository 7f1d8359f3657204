package barrier

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

const (
	// rpcAwaitLog returns once the peer serves the Raft log up to the index in the request, or knows that it is behind.
	rpcAwaitLog = "node.await-log"
	// rpcNotice returns once the peer has announced its writes so far to the caller, and its next writes wait for the caller.
	rpcNotice = "node.notice"

	// enterTimeout limits each step in which a starting node enters the barrier.
	enterTimeout = 2 * time.Second
	// currentLag is a limit for a read barrier: a node that takes less time is keeping up with the Raft log.
	currentLag = Limit / 5
)

// Options configures a Member.
type Options struct {
	Peer     *peer.Node
	Members  *cluster.Membership
	Raft     *raftlog.Node
	Backlog  *backlog.Backlog
	External bool // the accounts are in an external database

	IsStarting func() bool // reports whether this node's startup is in progress
	IsOutsider func() bool // reports whether this node does not follow the Raft log of its peers
}

// Follower reads the other nodes' writes from an external database.
type Follower interface {
	// AwaitPeer waits until the peer at addr has read this node's writes.
	AwaitPeer(ctx context.Context, addr string) error
	// CatchUp waits until this node has read the writes so far.
	CatchUp(ctx context.Context) error
}

// Member is the Barrier of a cluster member. It connects the ways in which a write reaches the other nodes
// to the Barrier, and responds to the barriers of the peers.
type Member struct {
	*Barrier

	o        Options
	log      *Source  // the Raft log
	external *Source  // nil without an external database
	follower Follower // nil without an external database
}

// NewMember returns a Member with the Raft log as its first source. The caller must call Close.
func NewMember(o Options) *Member {
	m := &Member{Barrier: New(o.Members.View), o: o}
	peer.Handle(o.Peer, rpcNotice, func(ctx context.Context, _ struct{}) (struct{}, error) {
		return struct{}{}, m.handleNotice(ctx)
	})
	m.log = m.Add(Replication{
		Position: o.Raft.Applied,
		Eager:    true,
		Confirm: func(ctx context.Context, addr string, index uint64) error {
			_, err := o.Peer.Call(ctx, addr, rpcAwaitLog, binary.BigEndian.AppendUint64(nil, index))
			return err
		},
	})
	return m
}

// Log returns the source for the Raft log, or nil if m is nil.
func (m *Member) Log() *Source {
	if m == nil {
		return nil
	}
	return m.log
}

// External returns the source for the external database, or nil if there is none or m is nil.
func (m *Member) External() *Source {
	if m == nil {
		return nil
	}
	return m.external
}

// Announce waits until the responsive peers include this node in their writes. After a start or a pause,
// they would otherwise notice it only at their next ping.
func (m *Member) Announce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	cluster.Ask[struct{}, struct{}](ctx, m.o.Members, m.o.Peer, rpcNotice, struct{}{})
}

// handleNotice implements rpcNotice. It triggers a round of pings, and first waits until the caller's state
// is Starting or Up.
func (m *Member) handleNotice(ctx context.Context) error {
	caller, _ := peer.From(ctx)
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	m.o.Members.Doubt()
	v, err := m.o.Members.Wait(ctx, func(v *cluster.View) bool {
		sender, ok := v.ByID(caller.ID)
		return ok && sender.State <= cluster.Up
	})
	if err != nil {
		return err
	}
	sender, _ := v.ByID(caller.ID)
	if err = m.AwaitInclusion(ctx, sender.Addr); err == nil && m.follower != nil {
		err = m.follower.AwaitPeer(ctx, sender.PeerAddr())
	}
	return err
}

// KeepUp waits for the Raft entries that were committed during this node's startup, when writes did not
// yet wait for this node. It repeats the read barrier until one takes less than currentLag. It can give up
// after an error or after enterTimeout, because the node has already caught up once.
func (m *Member) KeepUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	for {
		began := time.Now()
		if m.o.Raft.Read(ctx) != nil || time.Since(began) < currentLag {
			return
		}
	}
}

// AddExternal makes the barrier wait until the peers have read this node's writes from the external
// database. It does nothing if m is nil.
func (m *Member) AddExternal(f Follower) {
	if m != nil {
		m.follower = f
		m.external = m.Add(Replication{
			Confirm: func(ctx context.Context, addr string, _ uint64) error { return f.AwaitPeer(ctx, addr) },
		})
	}
}
