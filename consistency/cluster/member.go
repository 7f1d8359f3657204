package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// State is a member's state as observed by this node. The state names match those of Nacos.
type State int

// Member states. Code compares them by order.
const (
	Starting   State = iota // reachable, but not ready to own records
	Up                      // reachable and ready
	Suspicious              // missed a few pings, but still owns its records
	Down                    // unreachable or shut down
	Isolation               // never set; defined for Nacos compatibility
)

// String returns the state's wire name, such as "UP".
func (s State) String() string {
	switch s {
	case Starting:
		return "STARTING"
	case Up:
		return "UP"
	case Suspicious:
		return "SUSPICIOUS"
	case Down:
		return "DOWN"
	case Isolation:
		return "ISOLATION"
	default:
		return "UNKNOWN"
	}
}

// ParseState parses a state name, ignoring case.
func ParseState(name string) (State, error) {
	for s := Starting; s <= Isolation; s++ {
		if strings.EqualFold(s.String(), name) {
			return s, nil
		}
	}
	return 0, fmt.Errorf("unknown node state %q", name)
}

// MarshalJSON encodes the state as its name.
func (s State) MarshalJSON() ([]byte, error) { return json.Marshal(s.String()) }

// UnmarshalJSON decodes a state name.
func (s *State) UnmarshalJSON(b []byte) error {
	var name string
	err := json.Unmarshal(b, &name)
	if err == nil {
		*s, err = ParseState(name)
	}
	return err
}

// Meta is the metadata that a node sends with each ping and ping response.
type Meta struct {
	Version    string            `json:"version"`         // Pharos version
	LogVersion int               `json:"logVersion"`      // highest Raft log version that it can apply
	GRPCPort   int               `json:"grpcPort"`        // 0 if it has no gRPC port
	Extra      map[string]string `json:"extra,omitempty"` // values published by other packages
}

// Member is this node's knowledge of one cluster node.
type Member struct {
	Addr    string // ip:port of its HTTP server
	ID      string // stable node ID; empty until known
	State   State
	Fails   int       // consecutive missed pings
	Refresh time.Time // time of its last ping response, as of this view
	Meta    Meta      // metadata from its last ping response
	Stopped bool      // the member announced its shutdown and has not restarted
	Refused bool      // its host refused the last connection, so the process is probably not running

	Unauthenticated bool // the last ping failed because the two nodes have different credentials
}

// PeerAddr returns the address of the member's peer port.
func (m *Member) PeerAddr() string {
	a, err := peer.AddrOf(m.Addr)
	if err != nil { // Addresses are validated when they are added.
		return ""
	}
	return a
}

func (m *Member) isAlive() bool { return m.State == Up || m.State == Suspicious }

// View is an immutable snapshot of the membership.
type View struct {
	Self    string   // this node's member address
	Members []Member // sorted by address; includes this node
	Removed bool     // this node has been removed from the cluster

	alive   []string
	removed map[string]string // IDs of removed nodes, by address
	changed chan struct{}
}

func newView(self string, members []Member, removed map[string]string) *View {
	v := &View{Self: self, Members: members, removed: removed, changed: make(chan struct{})}
	_, v.Removed = removed[self]
	slices.SortFunc(v.Members, func(a, b Member) int { return strings.Compare(a.Addr, b.Addr) })
	for i := range v.Members {
		if v.Members[i].isAlive() {
			v.alive = append(v.alive, v.Members[i].Addr)
		}
	}
	return v
}

// Alive returns the sorted addresses of the members that can own records, which are those that are
// Up or Suspicious. The caller must not modify the slice.
func (v *View) Alive() []string { return v.alive }

// Changed returns a channel that is closed when a newer view replaces v.
func (v *View) Changed() <-chan struct{} { return v.changed }

// Member returns the member at addr.
func (v *View) Member(addr string) (Member, bool) {
	i, ok := slices.BinarySearchFunc(v.Members, addr, func(m Member, a string) int { return strings.Compare(m.Addr, a) })
	if !ok {
		return Member{}, false
	}
	return v.Members[i], true
}

// Find is like Member, but accepts any spelling of the address. Use it for an operator's input.
func (v *View) Find(addr string) (Member, bool) {
	if m, ok := v.Member(addr); ok {
		return m, true
	}
	if i := slices.IndexFunc(v.Members, func(m Member) bool { return SameAddr(m.Addr, addr) }); i >= 0 {
		return v.Members[i], true
	}
	return Member{}, false
}

// ByID returns the member with the given node ID. If the node has moved and both addresses are
// listed, it returns the entry whose State comes first in the order Starting, Up, Suspicious, Down.
func (v *View) ByID(id string) (m Member, ok bool) {
	for i := range v.Members {
		if id != "" && v.Members[i].ID == id && (!ok || v.Members[i].State < m.State) {
			m, ok = v.Members[i], true
		}
	}
	return m, ok
}

// Left reports whether the node with the given ID, last known at addr, was removed from the
// cluster. A node that is only unreachable has not left.
func (v *View) Left(id, addr string) bool {
	removedID, ok := v.removed[addr]
	if m, found := v.ByID(id); found && m.Addr != addr {
		return false // The node has moved to another address.
	}
	return ok && (removedID == "" || removedID == id)
}

// Peers returns the other members that are not down, including starting ones.
func (v *View) Peers() []Member {
	out := make([]Member, 0, len(v.Members))
	for i := range v.Members {
		if m := &v.Members[i]; m.Addr != v.Self && m.State <= Suspicious {
			out = append(out, *m)
		}
	}
	return out
}

// LogVersion returns the highest Raft log version that every member supports. A member that has
// never responded counts as version 0.
func (v *View) LogVersion() int {
	lowest := v.Members[0].Meta.LogVersion
	for i := range v.Members {
		lowest = min(lowest, v.Members[i].Meta.LogVersion)
	}
	return lowest
}

// SeesQuorum reports whether this node and the peers in the given states are a quorum of the members.
func (v *View) SeesQuorum(states ...State) bool {
	count := 0
	for i := range v.Members {
		if m := &v.Members[i]; m.Addr == v.Self || slices.Contains(states, m.State) {
			count++
		}
	}
	return 2*count > len(v.Members)
}
