package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// Names of the peer RPCs.
const (
	rpcPing     = "cluster.ping"
	rpcJoin     = "cluster.join"
	rpcShutdown = "cluster.bye"
)

// pingStatus is the body of both a ping and its response. It describes the sender.
type pingStatus struct {
	Addr   string `json:"addr"`
	ID     string `json:"id"`
	State  State  `json:"state"`
	Meta   Meta   `json:"meta"`
	Roster roster `json:"roster,omitempty"`
}

type joinRequest struct {
	Addr     string `json:"addr"`
	ID       string `json:"id"`
	Explicit bool   `json:"explicit"` // an operator requested the join, which overrides a removal
}

type joinResponse struct {
	Roster  roster   `json:"roster"`
	Members []string `json:"members"`
}

// codeRemoved is the error code of ErrRemoved.
const codeRemoved = peer.FirstFree - 1

// ErrRemoved rejects the join request of a removed node, unless the join is explicit.
var ErrRemoved = &peer.Error{Code: codeRemoved, Msg: "this node was removed from the cluster; restart it with --join to rejoin"}

func (m *Membership) registerHandlers() {
	peer.Handle(m.opt.Peer, rpcPing, func(_ context.Context, s pingStatus) (pingStatus, error) {
		m.mergePingRoster(s)
		return m.selfStatus(), nil
	})
	peer.Handle(m.opt.Peer, rpcJoin, m.handleJoin)
	if m.opt.Relay {
		m.opt.Peer.ServeRelay(m.mayRelay)
	}
	peer.Handle(m.opt.Peer, rpcShutdown, func(_ context.Context, addr string) (bool, error) {
		m.update(func() {
			if x := m.members[addr]; x != nil {
				x.State, x.Stopped = Down, true
			}
		})
		return true, nil
	})
}

func (m *Membership) selfStatus() pingStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	me := m.selfMember()
	return pingStatus{Addr: me.Addr, ID: me.ID, State: me.State, Meta: me.Meta, Roster: maps.Clone(m.roster)}
}

// mergePingRoster merges the roster from an incoming ping. It leaves the sender's state unchanged,
// because an incoming ping does not prove that this node can reach the sender. If the sender has
// just become ready, it is pinged immediately: until then, the nodes disagree about most owners.
func (m *Membership) mergePingRoster(s pingStatus) {
	m.mu.Lock()
	clone := maps.Clone(m.roster)
	changed := clone.merge(s.Roster)
	x := m.members[s.Addr]
	becameReady := x != nil && x.State == Starting && x.Fails == 0 && s.State == Up
	if becameReady && !m.pinging[s.Addr] {
		m.triggerPings()
	}
	m.mu.Unlock()
	if changed {
		m.update(func() { m.roster.merge(s.Roster) })
	}
}

// triggerPings starts a round of pings immediately.
func (m *Membership) triggerPings() { signal(m.pingNow) }

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Doubt triggers an immediate round of pings. Call it on any sign that a member may have failed.
func (m *Membership) Doubt() { m.triggerPings() }

func (m *Membership) runPingLoop(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	count := map[string]int{} // number of pings, by member address
	for {
		m.mu.Lock()
		var due []Member
		for a, x := range m.members {
			if !m.pinging[a] { // At most one ping per member is in flight.
				m.pinging[a] = true
				due = append(due, *x)
			}
		}
		m.mu.Unlock()
		for _, x := range due {
			count[x.Addr]++
			round := count[x.Addr]
			wg.Go(func() {
				m.pingMember(ctx, x)
				if m.opt.Relay && ctx.Err() == nil {
					m.checkRoute(ctx, x.Addr, round)
				}
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(m.opt.PingEvery):
		case <-m.pingNow:
		}
	}
}

func (m *Membership) pingMember(ctx context.Context, x Member) {
	cctx, cancel := context.WithTimeout(ctx, m.opt.PingTimeout)
	s, err := peer.Call[pingStatus, pingStatus](cctx, m.opt.Peer, x.PeerAddr(), rpcPing, m.selfStatus())
	cancel()
	m.mu.Lock()
	delete(m.pinging, x.Addr)
	m.mu.Unlock()
	switch {
	case ctx.Err() != nil: // This node is stopping, so the result says nothing about the member.
	case err != nil:
		m.handlePingFailure(x.Addr, err)
	default:
		m.handlePingResponse(x.Addr, s)
	}
}

// handlePingFailure records a failed ping. A refused connection marks the member as down
// immediately, because its host is running but its process is not.
func (m *Membership) handlePingFailure(addr string, err error) {
	m.mu.Lock()
	x := m.members[addr]
	refused, unauthenticated := errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, peer.ErrUnauthenticated)
	alreadyDown := x != nil && x.State == Down && x.Refused == refused && x.Unauthenticated == unauthenticated
	if alreadyDown {
		x.Fails++ // The state is unchanged, so no new view is needed.
	}
	// A member that has never responded (Refresh is zero) gets a single warning, after usualFails more pings.
	const usualFails = 15 // pings that a member may miss while the nodes start one after another
	overdue := alreadyDown && x.Refresh.IsZero() && x.Fails == m.opt.FailLimit+usualFails
	m.mu.Unlock()
	if overdue {
		m.opt.Logger.Warn("node is unreachable", "addr", addr, "state", Down.String(), "error", err)
	}
	if x == nil || alreadyDown {
		return
	}
	pingAgain := false // After an error other than a timeout, a second ping quickly shows whether the process is gone.
	m.update(func() {
		x := m.members[addr]
		if x == nil {
			return
		}
		x.Fails++
		x.Refused, x.Unauthenticated = refused, unauthenticated
		before := x.State
		switch {
		case x.Fails > m.opt.FailLimit || refused:
			x.State = Down
		case x.State == Up:
			x.State = Suspicious
			pingAgain = !errors.Is(err, context.DeadlineExceeded)
		}
		if x.State != before && x.Refresh.IsZero() {
			m.opt.Logger.Info("node is not reachable yet", "addr", addr, "error", err)
		} else if x.State != before {
			m.opt.Logger.Warn("node is unreachable", "addr", addr, "state", x.State.String(), "fails", x.Fails, "error", err)
		}
	})
	if pingAgain {
		m.triggerPings()
	}
}

// handlePingResponse updates the member at addr from its response. It publishes a new view only if
// something other than the refresh time has changed.
func (m *Membership) handlePingResponse(addr string, s pingStatus) {
	m.mu.Lock()
	x := m.members[addr]
	unchanged := x != nil && x.State == s.State && x.Fails == 0 && x.ID == s.ID && equalMeta(x.Meta, s.Meta)
	if unchanged {
		clone := maps.Clone(m.roster)
		unchanged = !clone.merge(s.Roster)
		x.Refresh = time.Now()
	}
	m.mu.Unlock()
	if unchanged || x == nil {
		return
	}
	m.update(func() {
		m.roster.merge(s.Roster)
		x := m.members[addr]
		if x == nil {
			return
		}
		m.checkListedPort(x, &s)
		if s.ID == m.opt.ID {
			m.opt.Logger.Warn("member list contains another address of this node", "addr", addr)
			m.selfAliases[addr] = true
			return
		}
		if other := m.findDuplicateID(x, s.ID); other != "" {
			m.opt.Logger.Error("two running nodes have the same node ID", "addr", addr, "other", other, "id", s.ID)
		}
		if x.State != s.State {
			m.opt.Logger.Info("node is reachable", "addr", addr, "id", s.ID, "state", s.State.String())
		}
		x.State, x.ID, x.Meta = s.State, s.ID, s.Meta
		x.Fails = 0
		x.Refresh = time.Now()
		x.Stopped = s.State == Down // A node reports itself as down only when it shuts down.
		x.Refused, x.Unauthenticated = false, false
		m.retireOldAddress(x)
	})
}

// findDuplicateID returns the address of a member other than x that has the given ID and answered
// its last ping, or "". The caller must hold m.mu.
func (m *Membership) findDuplicateID(x *Member, id string) string {
	if x.ID == id {
		return "" // A duplicate was reported when x got this ID.
	}
	for a, o := range m.members {
		if a != x.Addr && o.ID == id && o.State <= Up && o.Fails == 0 && !o.Refresh.IsZero() {
			return a
		}
	}
	return ""
}

// retireOldAddress marks x's previous address as removed, if that address is in the roster and is
// down. The caller must hold m.mu.
func (m *Membership) retireOldAddress(x *Member) {
	for a, e := range m.roster {
		old := m.members[a]
		if a == x.Addr || e.Left || old == nil {
			continue
		}
		sameNode := old.ID == x.ID || e.ID == x.ID
		if sameNode && old.State == Down {
			m.roster.set(a, true, x.ID)
		}
	}
}

func equalMeta(a, b Meta) bool {
	return a.Version == b.Version && a.LogVersion == b.LogVersion && a.GRPCPort == b.GRPCPort && maps.Equal(a.Extra, b.Extra)
}

// errDuplicateID rejects a node whose ID a running member already has. Either its data directory is
// a copy, or its old process is still running.
var errDuplicateID = &peer.Error{Code: codeRemoved - 1, Msg: "another running node has the same node ID; each node needs its own data directory, not a copy"}

// handleJoin handles a join request. Any authenticated node may join, with two exceptions: a node
// whose ID another running member has, and a removed node whose request is not explicit.
func (m *Membership) handleJoin(_ context.Context, r joinRequest) (joinResponse, error) {
	if _, err := parseAddr(r.Addr, 0); err != nil || r.ID == "" {
		return joinResponse{}, peer.Errorf(peer.BadRequest, "malformed join request: %v", err)
	}
	m.mu.Lock()
	e, known := m.roster[r.Addr]
	member := m.members[r.Addr] != nil
	duplicate := m.isIDInUseElsewhere(r.ID, r.Addr)
	m.mu.Unlock()
	if duplicate {
		return joinResponse{}, errDuplicateID
	}
	removed := e.Left && (e.ID == "" || e.ID == r.ID) // A removal without an ID applies to any node at the address.
	if removed && !r.Explicit {
		return joinResponse{}, ErrRemoved
	}
	if !member && (!known || e.Left) {
		m.opt.Logger.Info("node is joining the cluster", "addr", r.Addr, "id", r.ID)
		m.update(func() {
			m.roster.set(r.Addr, false, r.ID)
			for a, x := range m.members { // Remove the node's previous address.
				if a != r.Addr && x.ID == r.ID {
					m.roster.set(a, true, r.ID)
				}
			}
		})
		m.triggerPings()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Collect(maps.Keys(m.members))
	return joinResponse{Roster: maps.Clone(m.roster), Members: append(all, m.opt.Self)}, nil
}

// isIDInUseElsewhere reports whether this node, or a running member at an address other than addr, has
// the given ID. m.mu must be held.
func (m *Membership) isIDInUseElsewhere(id, addr string) bool {
	for a, x := range m.members {
		if a != addr && x.ID == id && x.State != Down {
			return true
		}
	}
	return id == m.opt.ID
}

// joinCluster sends join requests to the other members until a member either accepts the request or
// responds that this node was removed. It returns immediately if no other member is known.
func (m *Membership) joinCluster(ctx context.Context) {
	var lastLogged string
	for {
		targets := slices.Clone(m.opt.Join)
		for _, x := range m.View().Members {
			targets = append(targets, x.Addr)
		}
		targets = slices.DeleteFunc(targets, func(a string) bool { return SameAddr(a, m.opt.Self) })
		if len(targets) == 0 {
			return
		}
		for _, a := range targets {
			err := m.requestJoin(ctx, a)
			if err == nil {
				return
			}
			if errors.Is(err, ErrRemoved) {
				m.opt.Logger.Error("this node is no longer a cluster member", "asked", a, "error", err)
				m.update(func() { m.roster.set(m.opt.Self, true, m.opt.ID) })
				return
			}
			if needsOperator(err) && err.Error() != lastLogged {
				lastLogged = err.Error()
				m.opt.Logger.Error("join request was rejected; will retry", "asked", a, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(m.opt.PingEvery):
		}
	}
}

// needsOperator reports whether only an operator can resolve a join error, for example by
// configuring the right cluster secret.
func needsOperator(err error) bool {
	return errors.Is(err, errDuplicateID) || errors.Is(err, peer.ErrUnauthenticated) || errors.Is(err, peer.ErrIncompatible)
}

// requestJoin sends a join request to the member at addr, and merges the roster and the members in
// its response.
func (m *Membership) requestJoin(ctx context.Context, addr string) error {
	to, err := peer.AddrOf(addr)
	if err != nil {
		return fmt.Errorf("failed to join the cluster: %w", err)
	}
	cctx, cancel := context.WithTimeout(ctx, 2*m.opt.PingTimeout)
	defer cancel()
	req := joinRequest{Addr: m.opt.Self, ID: m.opt.ID, Explicit: len(m.opt.Join) > 0}
	a, err := peer.Call[joinRequest, joinResponse](cctx, m.opt.Peer, to, rpcJoin, req)
	if err != nil {
		return err
	}
	m.update(func() {
		m.roster.merge(a.Roster)
		if len(m.opt.Join) > 0 && m.roster[m.opt.Self].Left {
			m.roster.set(m.opt.Self, false, m.opt.ID)
		}
		for _, x := range a.Members { // Add the members that only the responder's source lists.
			if _, known := m.roster[x]; !known && x != m.opt.Self && m.members[x] == nil {
				m.roster.merge(roster{x: {Stamp: 1}}) // Any real join or removal supersedes this stamp.
			}
		}
	})
	m.triggerPings()
	return nil
}

// Leave announces this node's shutdown, so that the peers take over its records immediately instead
// of after missed pings.
func (m *Membership) Leave(ctx context.Context) {
	m.update(func() { m.state = Down })
	if m.opt.Peer == nil {
		return
	}
	var wg sync.WaitGroup
	for _, x := range m.View().Peers() {
		wg.Go(func() {
			cctx, cancel := context.WithTimeout(ctx, m.opt.PingTimeout)
			defer cancel()
			if _, err := peer.Call[string, bool](cctx, m.opt.Peer, x.PeerAddr(), rpcShutdown, m.opt.Self); err != nil {
				m.opt.Logger.Debug("failed to notify node of shutdown", "addr", x.Addr, "error", err)
			}
		})
	}
	wg.Wait()
}
