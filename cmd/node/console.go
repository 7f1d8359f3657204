package node

import (
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/review"
)

// watch sends changes to the console, and answers its calls from other nodes.
func (n *Node) watch() {
	n.loops = append(n.loops, n.monitor.Run)
	events := n.monitor.Events
	n.rows.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op.(type) {
		case persistence.CreateTenant, persistence.UpdateTenant, persistence.RemoveTenant, persistence.PutPolicy:
			events.Changed(live.Topic{Kind: live.Namespaces})
		case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
			persistence.AddPermission, persistence.RemovePermission:
			events.Changed(live.Topic{Kind: live.Access})
		}
	})
	n.db.Observe(func(op persistence.Op, _ persistence.Result) {
		if topics := topicsOf(op); topics != nil {
			events.Changed(topics...)
		}
	})
	n.config.Cache().OnChange(func(k config.Key) {
		events.Changed(
			live.Topic{Kind: live.Config, Namespace: k.Tenant, Group: k.Group, Name: k.DataID},
			live.Topic{Kind: live.Configs, Namespace: k.Tenant}, live.Topic{Kind: live.Overview},
		)
	})
	n.naming.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			events.Changed(
				live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service},
				live.Topic{Kind: live.Services, Namespace: k.Namespace}, live.Topic{Kind: live.Overview},
			)
		}
	})
	n.naming.OnSubscribe(func(s naming.Subscriber) {
		events.Changed(live.Topic{Kind: live.Services, Namespace: s.Key.Namespace})
	})
	n.naming.OnHappening(func(k naming.Key) {
		events.Changed(live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service})
	})
	if n.members != nil {
		n.members.OnChange(func(_, _ *cluster.View) {
			events.Changed(live.Topic{Kind: live.Nodes}, live.Topic{Kind: live.Overview})
		})
	}
}

// topicsOf returns what a write to the embedded database changes without an event of the
// registry, which reports instances but not the records of services.
func topicsOf(op persistence.Op) []live.Topic {
	var k persistence.ServiceKey
	switch o := op.(type) {
	case persistence.PutService:
		k = o.ServiceKey
	case persistence.RemoveService:
		k = o.ServiceKey
	case persistence.PutCluster:
		k = o.ServiceKey
	default:
		if review.Concerns(op) {
			return []live.Topic{{Kind: live.Drafts}}
		}
		return nil
	}
	return []live.Topic{{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Name}, {Kind: live.Services, Namespace: k.Namespace}}
}

// memberStates returns all nodes, as this one sees them.
func (n *Node) memberStates() []nodes.State {
	v := n.members.View()
	out := make([]nodes.State, 0, len(v.Members))
	for i := range v.Members {
		m := &v.Members[i]
		s := nodes.State{Address: m.Addr, State: m.State.String(), Self: m.Addr == v.Self, Version: m.Meta.Version}
		if !m.Refresh.IsZero() {
			s.Seen = m.Refresh.UnixMilli()
		}
		if s.Self {
			s.State = n.ops.State()
		}
		out = append(out, s)
	}
	return out
}

// nodeState returns the state of this node's log and replicas.
func (n *Node) nodeState() nodes.State {
	var s nodes.State
	if n.raft != nil {
		s.Raft = raftState(n.raft.Stats())
	}
	if n.syncer != nil {
		d := n.syncer.Stats()
		s.Distro = &nodes.Distro{
			Ready: d.Ready, Sent: d.Sent, Received: d.Received, Errors: d.Errors, Mismatches: d.Mismatches, Repaired: d.Repaired, Peers: []nodes.Queue{},
		}
		for _, addr := range slices.Sorted(maps.Keys(d.Pending)) {
			s.Distro.Peers = append(s.Distro.Peers, nodes.Queue{Address: addr, Queue: d.Pending[addr]})
		}
	}
	return s
}

// leadership returns the leader of the log.
func (n *Node) leadership() live.Leadership {
	addr, term, changed := n.raft.Leader()
	l := live.Leadership{Term: term, All: n.rows == n.db, Changed: changed}
	if member, err := peer.MemberOf(addr); err == nil {
		l.Address = member
	}
	return l
}

// raftState converts the state of the log. It counts Raft's own entries as applied: a
// node that has handled everything that is committed is not behind.
func raftState(r raftlog.Stats) *nodes.Raft {
	s := &nodes.Raft{
		Role: r.State, Term: r.Term, Commit: r.Commit, Applied: r.Handled, Last: r.Last, Snapshot: r.Snapshot, Contact: r.LastContact.Milliseconds(),
	}
	if member, err := peer.MemberOf(r.Leader); err == nil {
		s.Leader = member
	}
	if r.LastContact < 0 {
		s.Contact = -1
	}
	for _, x := range r.Servers {
		if x.Voter {
			s.Voters++
		}
	}
	if r.Failure != nil {
		s.Failure = "it could not apply an entry of the log: see its own log"
	}
	return s
}

// settingsOf returns the settings of the server.
func settingsOf(l *settings.Loaded) system.Settings {
	var v system.Settings
	l.Each(func(s settings.Shown) {
		if n := len(v.Sections); n == 0 || v.Sections[n-1].Title != s.Section {
			v.Sections = append(v.Sections, system.SettingsSection{Title: s.Section})
		}
		sec := &v.Sections[len(v.Sections)-1]
		sec.Items = append(sec.Items, system.Setting{Key: s.Key, Value: s.Value, Source: s.Source, Secret: s.Secret, Doc: s.Doc})
	})
	l.Derived(func(key, value string) { v.Derived = append(v.Derived, system.Setting{Key: key, Value: value}) })
	return v
}
