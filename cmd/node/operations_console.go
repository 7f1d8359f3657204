package node

import (
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/bulk"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/timeline"
)

// buildConsole builds the console's bulk actions, live updates and change history.
func (n *Node) buildConsole() {
	n.operations.acts = bulk.NewActs(n.operations.on.config, n.operations.on.listeners, n.operations.on.naming, func(ip string, port uint16) bool {
		return n.naming.owner(naming.Address(ip, port)) == n.cluster.ops.Address()
	})
	n.operations.acts.Subscribers = n.governance.sla.Subscribers
	o := live.Options{
		Nodes: n.operations.nodes, Peers: n.cluster.others, Config: n.operations.on.config, Naming: n.operations.on.naming, Auth: n.auth.auth, Namespaces: n.operations.spaces, Pushes: n.naming.pushes, Masker: n.masker, Alarms: n.alarms.alarms,
		Enforced: n.env.set.Auth.Client() == settings.AuthEnforce, Requests: n.requests.Totals, Drafts: n.config.drafts, Listeners: n.config.listening, SLA: n.governance.sla, Fleet: n.operations.fleet,
	}
	if n.cluster.raft != nil {
		o.Leader = n.cluster.leadership
	}
	n.operations.monitor = live.New(o)
	n.buildTimeline()
}

// publishLiveEvents notifies open consoles of changes. members is nil on a standalone server.
func publishLiveEvents(console *live.Monitor, store *dataStore, members *cluster.Membership, configs *config.Service, registry *naming.Service) {
	events := console.Events
	store.rows.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op.(type) {
		case persistence.CreateTenant, persistence.UpdateTenant, persistence.RemoveTenant, persistence.PutPolicy:
			events.Changed(live.Topic{Kind: live.Namespaces})
		case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
			persistence.AddPermission, persistence.RemovePermission:
			events.Changed(live.Topic{Kind: live.Access})
		}
	})
	store.db.Observe(func(op persistence.Op, _ persistence.Result) {
		if topics := topicsOf(op); topics != nil {
			events.Changed(topics...)
		}
	})
	store.records.Observe(func(kind *doctable.Kind, k doctable.Key) {
		if kind.Topic != "" {
			events.Changed(live.Topic{Kind: kind.Topic})
		}
		if kind.Of == doctable.OfService {
			events.Changed(serviceTopics(k.Namespace, k.Group, k.Name)...)
		}
	})
	configs.Cache().OnChange(func(k config.Key) {
		events.Changed(
			live.Topic{Kind: live.Config, Namespace: k.Tenant, Group: k.Group, Name: k.DataID},
			live.Topic{Kind: live.Configs, Namespace: k.Tenant}, live.Topic{Kind: live.Overview}, live.Topic{Kind: live.Changes},
		)
	})
	registry.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			events.Changed(
				live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service},
				live.Topic{Kind: live.Services, Namespace: k.Namespace}, live.Topic{Kind: live.Overview},
			)
		}
	})
	registry.OnSubscribe(func(s naming.Subscriber) {
		events.Changed(live.Topic{Kind: live.Services, Namespace: s.Key.Namespace})
	})
	registry.OnHappening(func(k naming.Key) {
		events.Changed(live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service})
	})
	if members != nil {
		members.OnChange(func(_, _ *cluster.View) {
			events.Changed(live.Topic{Kind: live.Nodes}, live.Topic{Kind: live.Overview})
		})
	}
}

// topicsChangedBy returns the console topics that op affects by changing a service or cluster
// definition. The registry's observers report only instance changes.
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
		return nil
	}
	return serviceTopics(k.Namespace, k.Group, k.Name)
}

func serviceTopics(namespace, group, name string) []live.Topic {
	return []live.Topic{{Kind: live.Service, Namespace: namespace, Group: group, Name: name}, {Kind: live.Services, Namespace: namespace}}
}

// timelineFile stores the change history in the data directory.
const timelineFile = "timeline.bin"

func (n *Node) buildTimeline() {
	n.operations.timeline = timeline.New(timeline.Options{
		File: filepath.Join(n.env.set.Data.Dir, timelineFile), Peers: n.cluster.others, Audit: n.auth.audit, Log: n.env.log, Masker: n.masker,
		DB: n.store.db, Write: n.store.writer(n.store.db), Current: n.cluster.current, Records: &n.store.records,
		Config: n.config.config, Naming: n.naming.naming, Zones: n.dns.domains.Zones, Namespaces: n.operations.spaces, Auth: n.auth.auth, Intentions: n.governance.policies, Rollouts: n.governance.plans,
		Changed: func(e *timeline.Event) {
			n.operations.monitor.Events.Changed(live.Topic{Kind: live.Changes})
			if x := e.Subject; x.Kind == "instance" { // refresh the service's activity list
				n.operations.monitor.Events.Changed(serviceTopics(x.Namespace, x.Group, x.Name)...)
			}
		},
	})
	n.store.watched = n.operations.timeline.Watch
	n.env.loops = append(n.env.loops, n.alarms.alarms.NotifyChanges(n.operations.timeline.Feed(n.store.rows), n.cluster.leads, n.cluster.elected))
	n.env.loops, n.env.closers = append(n.env.loops, n.operations.timeline.Run), append(n.env.closers, n.operations.timeline.Close)
}
