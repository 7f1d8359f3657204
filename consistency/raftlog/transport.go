package raftlog

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	maxIdleConns    = 3           // idle connections per node
	maxFollowerWait = time.Minute // how long AppendEntries waits for a follower to recover

	// idleAppendInterval is how often an idle pipeline repeats its last message, to detect a broken connection.
	idleAppendInterval = 500 * time.Millisecond
)

func (n *Node) newTransport() transport {
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: addressResolver{n},
		Logger:                newLogger(n.opt.Logger),
		Stream:                streamLayer{n.stream, n.selfPeerAddr(), &n.inbound, n.suspectLeader, n.isBacklogged, n.bind, n.stopped},
		MaxPool:               maxIdleConns,
		Timeout:               transportTimeout,
	})
	t.TimeoutScale = snapshotTimeoutScale
	return transport{n: n, NetworkTransport: t, installed: new(sync.Map)}
}

// closeTransport closes the transport and waits for its connection handlers. The library does not
// wait for them, and a late heartbeat handler would write to the closed log file.
func (n *Node) closeTransport() error {
	err := n.transport.Close()
	n.inbound.close()
	return err
}

// inboundSet tracks the accepted connections, each of which has a handler goroutine in the Raft
// library.
type inboundSet struct {
	mu     sync.Mutex // guards the following fields
	conns  map[*inboundConn]struct{}
	closed bool
	wg     sync.WaitGroup
}

// add wraps and tracks a connection. It returns false if the set is closed.
func (s *inboundSet) add(c net.Conn, onClose func()) (*inboundConn, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, false
	}
	if s.conns == nil {
		s.conns = map[*inboundConn]struct{}{}
	}
	in := &inboundConn{Conn: c, set: s, onClose: onClose}
	s.conns[in] = struct{}{}
	s.wg.Add(1)
	return in, true
}

func (s *inboundSet) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.disconnect()
	s.wg.Wait()
}

// disconnect closes the current connections.
func (s *inboundSet) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		_ = c.Conn.Close()
	}
}

// streamLayer adapts a peer stream to raft.StreamLayer. Dial targets have the form id@address, and
// the remote node must have that ID. A node that lost its data and returned with a new ID must not
// stand in for the votes and entries that it acknowledged under its old ID.
type streamLayer struct {
	*peer.Stream

	addr    string
	inbound *inboundSet
	onClose func()      // called when an accepted connection is closed
	isFull  func() bool // reports whether to reject a new connection
	bind    func(addr string, timeout time.Duration) error

	stopped <-chan struct{} // closed when this node stops
}

// Dial implements raft.StreamLayer.
func (l streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, addr, ok := strings.Cut(string(target), "@")
	if !ok {
		return nil, fmt.Errorf("server address %s has no node ID", target)
	}
	c, err := l.Stream.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	if remote, ok := peer.IdentOf(c); !ok || remote.ID != id {
		return nil, errors.Join(fmt.Errorf("the node at %s has ID %s, expected %s", addr, remote.ID, id), c.Close())
	}
	if err := l.bind(addr, timeout); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &outboundConn{Conn: c, stopped: l.stopped, closed: make(chan struct{})}, nil
}

// Accept implements net.Listener.
func (l streamLayer) Accept() (net.Conn, error) {
	c, err := l.Stream.Accept()
	for err == nil && l.isFull() {
		_ = c.Close()
		c, err = l.Stream.Accept()
	}
	if err != nil {
		return nil, err
	}
	in, ok := l.inbound.add(c, l.onClose)
	if !ok {
		return nil, errors.Join(net.ErrClosed, c.Close())
	}
	return in, nil
}

// inboundConn is an accepted connection that may be idle between messages, but not in the middle of
// one. The library receives a snapshot in its main loop without a deadline, so a leader that is
// partitioned mid-transfer would otherwise stop this node from voting until TCP times out.
type inboundConn struct {
	net.Conn

	set       *inboundSet
	onClose   func()
	inRequest bool // a request has begun and has no response yet
}

// Close implements net.Conn. The library's handler calls it when it exits.
func (c *inboundConn) Close() error {
	c.onClose()
	c.set.mu.Lock()
	if _, ok := c.set.conns[c]; ok {
		delete(c.set.conns, c)
		c.set.wg.Done()
	}
	c.set.mu.Unlock()
	return c.Conn.Close()
}

// Read implements net.Conn.
func (c *inboundConn) Read(b []byte) (int, error) {
	var limit time.Time
	if c.inRequest {
		limit = time.Now().Add(transportTimeout)
	}
	if err := c.SetReadDeadline(limit); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(b)
	c.inRequest = c.inRequest || n > 0
	return n, err
}

// Write implements net.Conn. It needs no lock, because the same goroutine reads each request and
// writes the response.
func (c *inboundConn) Write(b []byte) (int, error) {
	c.inRequest = false
	return c.Conn.Write(b)
}

// Addr returns this node's advertised peer address.
func (l streamLayer) Addr() net.Addr { return advertisedAddr(l.addr) }

type advertisedAddr string

func (advertisedAddr) Network() string  { return "peer" }
func (a advertisedAddr) String() string { return string(a) }

// transport wraps the library's transport. It loads the data of outgoing entries, delays retries to
// unavailable followers, and encodes a server as its plain address instead of its dial target.
type transport struct {
	*raft.NetworkTransport

	n         *Node
	installed *sync.Map // the index of the last snapshot that each follower has installed, by server ID
}

var _ raft.WithPreVote = transport{}

// EncodePeer implements raft.Transport.
func (transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// AppendEntries implements raft.Transport. It truncates args.Entries to maxMessageBytes; the
// library sends the remainder next.
//
// After failures, the library backs off for up to ten seconds, which would leave a restarted
// follower that far behind. Except for heartbeats, AppendEntries therefore blocks for up to
// maxFollowerWait while the follower is unreachable, and resends as soon as the follower is back.
// If the follower is back at a new address, AppendEntries fails so that the library resolves the
// address again.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.n.hasResigned(args.Term) {
		return errResigned
	}
	batch, _, err := t.n.logs.loadBatch(args.Entries, maxMessageBytes)
	if err != nil {
		return err
	}
	args.Entries = batch
	err = t.NetworkTransport.AppendEntries(id, target, args, resp)
	if heartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0; heartbeat {
		return err
	}
	for err != nil && t.n.waitForMemberReturn(string(id), string(target)) {
		err = t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	for start := time.Now(); err == nil && isStoreFailure(args, resp); {
		if time.Since(start) >= maxFollowerWait || !t.n.waitAndCheckLeader(storeRetryInterval) {
			return errNotStored
		}
		*resp = raft.AppendEntriesResponse{}
		err = t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	if err == nil && t.isRejectedAfterSnapshot(id, args, resp) {
		unchecked := *args
		unchecked.PrevLogEntry, unchecked.PrevLogTerm = 0, 0
		*resp = raft.AppendEntriesResponse{}
		err = t.NetworkTransport.AppendEntries(id, target, &unchecked, resp)
	}
	return err
}

// InstallSnapshot implements raft.Transport.
func (t transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	if err == nil && resp.Success {
		t.installed.Store(id, args.LastLogIndex)
	}
	return err
}

// isRejectedAfterSnapshot reports whether a follower rejected the entries that follow the snapshot which it
// has just installed. It does so if it already has later entries, for example because its response to them was
// lost: it then looks for the previous entry only in its log. The library would send the snapshot again,
// forever. The snapshot proves that the previous entry matches, so that check can be omitted.
func (t transport) isRejectedAfterSnapshot(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	if resp.Success || resp.Term > args.Term || len(args.Entries) == 0 || resp.LastLog <= args.PrevLogEntry {
		return false
	}
	index, _ := t.installed.Load(id)
	return index == args.PrevLogEntry
}

// storeRetryInterval is the delay before entries are resent to a follower that could not store
// them.
const storeRetryInterval = time.Second

var errNotStored = errors.New("the follower cannot store log entries")

// isStoreFailure reports whether a follower rejected entries that match its log, which happens when
// its disk is full. The library would treat that as a log mismatch: it would go back entry by
// entry, and finally replace the follower's state with an older snapshot.
func isStoreFailure(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term <= args.Term
}

// waitAndCheckLeader waits for d, and reports whether this node is still the leader. It returns
// false as soon as the node stops.
func (n *Node) waitAndCheckLeader(d time.Duration) bool {
	select {
	case <-n.stopped:
		return false
	case <-time.After(d):
		return n.raft.State() == raft.Leader
	}
}

// waitForMemberReturn blocks while the member id is unreachable or has never responded. It returns true
// only if the member was unreachable and has returned at addr. It gives up after maxFollowerWait,
// or when this node stops or loses leadership.
func (n *Node) waitForMemberReturn(id, addr string) (wasAbsent bool) {
	timeout := time.NewTimer(maxFollowerWait)
	defer timeout.Stop()
	for n.raft.State() == raft.Leader {
		v := n.opt.Members.View()
		if m, ok := v.ByID(id); ok && m.State != cluster.Down && m.State != cluster.Suspicious {
			return wasAbsent && m.PeerAddr() == addr
		}
		wasAbsent = true
		n.mu.Lock()
		leaderCh := n.leaderCh
		n.mu.Unlock()
		select {
		case <-v.Changed():
		case <-leaderCh:
		case <-n.stopped:
			return false
		case <-timeout.C:
			return false
		}
	}
	return false
}

// AppendEntriesPipeline implements raft.Transport.
func (t transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &pipeline{AppendPipeline: p, n: t.n}, nil
}

// pipeline wraps the library's pipeline, and closes it if a send blocks for too long. When a
// follower rejects an entry, the library stops reading responses, but may send one more message and
// block forever. Without the close, that follower would receive no entries until the next election,
// and this node could not shut down. After the close, the library falls back to plain RPCs and
// opens a new pipeline later.
type pipeline struct {
	raft.AppendPipeline

	n *Node

	// Only the sending goroutine uses the following fields.
	last      raft.AppendFuture // the last message, if it had no entries
	idleSince time.Time         // since when the library has only repeated last; zero if it has not
}

// AppendEntries implements raft.AppendPipeline. It splits a request that exceeds maxMessageBytes
// into several messages, each with its own response.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.n.hasResigned(args.Term) {
		return nil, errResigned
	}
	if !p.repeatsLast(args) {
		p.idleSince = time.Time{}
	} else if !p.awaitRepeat(args) {
		return p.last, nil
	}
	message := *args
	for rest := args.Entries; ; {
		var err error
		if message.Entries, rest, err = p.n.logs.loadBatch(rest, maxMessageBytes); err != nil {
			return nil, err
		}
		f, err := p.send(message, resp)
		if err != nil || len(rest) == 0 {
			return f, err
		}
		last := message.Entries[len(message.Entries)-1]
		message.PrevLogEntry, message.PrevLogTerm = last.Index, last.Term
		resp = new(raft.AppendEntriesResponse)
	}
}

// repeatsLast reports whether args only repeats the last message. The library sends its commit index
// after every CommitTimeout, in addition to the heartbeats. Raising CommitTimeout would reduce these messages
// too, but would also delay retries and the followers that are catching up.
func (p *pipeline) repeatsLast(args *raft.AppendEntriesRequest) bool {
	if len(args.Entries) > 0 || p.last == nil {
		return false
	}
	last := p.last.Request()
	return args.PrevLogEntry == last.PrevLogEntry && args.LeaderCommitIndex == last.LeaderCommitIndex
}

// awaitRepeat reports whether to send a repeated message, which is due once per idleAppendInterval.
//
// It returns immediately while a leadership transfer or a new commit index may need this goroutine. Once
// every entry has long been acknowledged and committed, only a new entry can, so awaitRepeat waits for a new
// entry or the next tick. This spares an idle leader the wakeups of the library's CommitTimeout.
func (p *pipeline) awaitRepeat(args *raft.AppendEntriesRequest) bool {
	if p.idleSince.IsZero() {
		p.idleSince = time.Now()
	}
	if time.Since(p.idleSince) < idleAppendInterval || args.LeaderCommitIndex < args.PrevLogEntry {
		return time.Since(p.last.Start()) >= idleAppendInterval
	}
	n := p.n
	stored, leaderChanged := n.logs.nextStore(), n.leaderChanged()
	if index, err := n.logs.LastIndex(); err != nil || index > args.PrevLogEntry {
		return time.Since(p.last.Start()) >= idleAppendInterval
	}
	select {
	case <-stored:
	case <-leaderChanged:
	case <-n.stopped:
	case <-sleep.Tick(idleAppendInterval):
		// A message from a former leader would postpone the election.
		return n.isLeader() && n.raft.CurrentTerm() == args.Term && !n.hasResigned(args.Term)
	}
	return false
}

func (p *pipeline) send(message raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	limit := time.AfterFunc(timeoutFor(sizeOf(message.Entries)), func() { _ = p.Close() })
	defer limit.Stop()
	f, err := p.AppendPipeline.AppendEntries(&message, resp)
	p.last = nil
	if err == nil && len(message.Entries) == 0 {
		p.last = f
	}
	return f, err
}

func sizeOf(logs []*raft.Log) (bytes int) {
	for _, l := range logs {
		bytes += len(l.Data)
	}
	return bytes
}

// addressResolver maps a server ID to its dial target. It prefers the membership's address to the
// one in the Raft configuration, which may be stale.
type addressResolver struct{ n *Node }

// ServerAddr implements raft.ServerAddressProvider.
func (r addressResolver) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if m, ok := r.n.opt.Members.View().ByID(string(id)); ok {
		return raft.ServerAddress(string(id) + "@" + m.PeerAddr()), nil
	}
	if f := r.n.raft.GetConfiguration(); f.Error() == nil {
		for _, s := range f.Configuration().Servers {
			if s.ID == id {
				return raft.ServerAddress(string(id) + "@" + string(s.Address)), nil
			}
		}
	}
	return "", fmt.Errorf("no Raft server has ID %s", id)
}
