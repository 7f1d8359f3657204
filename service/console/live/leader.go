package live

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Leadership is this node's view of the Raft leader.
type Leadership struct {
	Address string // the leader's HTTP address; "" if there is no leader
	Term    uint64
	All     bool            // Raft replicates all stored data, not only persistent instances
	Changed <-chan struct{} // closed when the leader may have changed
}

// observeLeader records the current leader, and publishes an event if the leader changed. It
// returns a channel that is closed when observeLeader should be called again, or nil if the server
// does not use Raft.
func (m *Monitor) observeLeader(now time.Time) <-chan struct{} {
	if m.o.Leader == nil {
		return nil
	}
	l := m.o.Leader()
	if m.leaders.Observe(Lead{At: now, Leader: l.Address, Term: l.Term}) {
		m.Events.Changed(Topic{Kind: Nodes}, Topic{Kind: Overview})
	}
	return l.Changed
}

// Leader describes the Raft leader, from which the console learns whether the cluster accepts
// writes.
type Leader struct {
	Needed bool   `json:"needed"` // writes need a leader; false on a standalone server
	All    bool   `json:"all"`    // all writes need a leader, not only persistent instance writes
	Leader string `json:"leader"` // "" if there is no leader
	Term   uint64 `json:"term"`
	Since  int64  `json:"since"` // when Leader last changed, in Unix ms; 0 if unknown

	Self   string   `json:"self,omitempty"`   // this node's address
	Others []string `json:"others,omitempty"` // other nodes, for the console to offer if this node fails
}

// Leader returns the current leader, or the zero Leader if the server does not use Raft. It queries
// no other node, because every console page needs the result, even when the other nodes are
// unreachable.
func (m *Monitor) Leader() Leader {
	if m.o.Leader == nil {
		return Leader{}
	}
	l := m.o.Leader()
	v := Leader{Needed: true, All: l.All, Leader: l.Address, Term: l.Term, Self: m.o.Peers.Self(), Others: m.o.Nodes.Others()}
	if last := m.leaders.Last(); !last.At.IsZero() && last.Leader == l.Address {
		v.Since = last.At.UnixMilli()
	}
	return v
}

// Marks are the annotations of a chart: config changes and leader changes.
type Marks struct {
	Releases []Change     `json:"releases"` // config changes, newest first
	Leaders  []LeaderMark `json:"leaders"`  // leader changes, newest first
	More     bool         `json:"more"`     // older config changes were omitted
}

// LeaderMark is a leader change.
type LeaderMark struct {
	At     int64  `json:"at"`
	Leader string `json:"leader"` // "" if there was no leader
	Term   uint64 `json:"term"`
}

// maxMarks limits the config changes marked on a chart, to keep the chart readable.
const maxMarks = 100

// Marks returns the leader changes, and the config changes that the viewer may see, between from and to.
func (m *Monitor) Marks(ctx context.Context, viewer auth.Viewer, from, to time.Time) (Marks, error) {
	v := Marks{Releases: []Change{}, Leaders: []LeaderMark{}}
	for _, x := range m.leaders.Between(from, to) {
		v.Leaders = append([]LeaderMark{{x.At.UnixMilli(), x.Leader, x.Term}}, v.Leaders...)
	}
	if m.o.Config == nil {
		return v, nil
	}
	var err error
	v.Releases, v.More, err = m.recentChanges(ctx, viewer, config.HistoryFilter{From: from, To: to}, maxMarks)
	return v, err
}
