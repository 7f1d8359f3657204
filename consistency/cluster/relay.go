package cluster

import (
	"context"
	"slices"
)

// pingsPerReroute is the number of pings between route searches for a member that is unreachable,
// or that is reached through a relay and may be directly reachable again.
const pingsPerReroute = 5

// mayRelay reports whether this node relays connections to the peer address addr, which must belong
// to another member.
func (m *Membership) mayRelay(addr string) bool {
	v := m.View()
	return slices.ContainsFunc(v.Members, func(x Member) bool { return x.Addr != v.Self && x.PeerAddr() == addr })
}

// checkRoute runs after each ping, and searches for a working route to the member at addr if a
// search is due. round is the number of pings to that member so far.
func (m *Membership) checkRoute(ctx context.Context, addr string, round int) {
	m.mu.Lock()
	var x Member
	if known := m.members[addr]; known != nil {
		x = *known
	}
	before := m.opt.Peer.Via(x.PeerAddr())
	relayed := before != ""
	// Search after the second missed ping, and also after the first if it was refused or went through a relay.
	justFailed := x.Fails == 2 || (x.Fails == 1 && (x.Refused || relayed))
	// Repeat the search while the member stays unreachable or relayed.
	repeat := round%pingsPerReroute == 0 && (x.Fails > 2 || relayed)
	due := justFailed || repeat
	if !due || m.rerouting[addr] {
		m.mu.Unlock()
		return
	}
	m.rerouting[addr] = true
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		delete(m.rerouting, addr)
		m.mu.Unlock()
	}()

	var relays []string // the other members that respond over a direct connection
	for _, r := range m.View().Peers() {
		if r.Addr != addr && r.Fails == 0 && m.opt.Peer.Via(r.PeerAddr()) == "" {
			relays = append(relays, r.PeerAddr())
		}
	}
	if len(relays) == 0 && !relayed { // There is no other route to try.
		return
	}
	if m.opt.Peer.Reroute(ctx, x.PeerAddr(), relays, m.opt.PingTimeout) != nil {
		return
	}
	switch via := m.opt.Peer.Via(x.PeerAddr()); via {
	case before:
		return
	case "":
		m.opt.Logger.Info("direct connection to node restored", "addr", addr)
	default:
		m.opt.Logger.Warn("no direct connection to node; relaying through another node", "addr", addr, "via", via)
	}
	m.triggerPings()
}
