package node

import (
	"path/filepath"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/naming"
)

// buildConsole builds the console's bulk actions and live updates.
func (n *Node) buildConsole() {
	n.operations.bulkActions = bulk.NewActs(n.operations.enabled.config, n.operations.enabled.listeners, n.operations.enabled.naming, func(ip string, port uint16) bool {
		return n.naming.ownerAddress(naming.Address(ip, port)) == n.cluster.ops.Address()
	})
	n.operations.bulkActions.Subscribers = n.governance.sla.Subscribers
	n.operations.bulkActions.SharePlans(n.cluster.allNodes)
	o := live.Options{
		Nodes: n.operations.nodes, Peers: n.cluster.allNodes, Config: n.operations.enabled.config,
		Naming: n.operations.enabled.naming, Auth: n.auth.service, Namespaces: n.operations.namespaces,
		Pushes: n.naming.pushStats, Hub: n.naming.hub, Masker: n.masker, Alarms: n.alarms.service,
		Enforced: n.auth.guard.MayEnforceClients(), Requests: n.requests.Totals,
		ChangeRequests: n.governance.changeRequests, Listeners: n.governance.listeners, SLA: n.governance.sla, ClientList: n.operations.clientList,
		PublicSecrets: n.env.settings.Auth.PublicSecrets, Dev: n.env.dev != nil,
	}
	if n.cluster.raft != nil {
		o.Leader = n.cluster.leadership
	}
	n.operations.monitor = live.New(o)
}

// publishLiveEvents registers the observers that notify open consoles of changes. members is nil on
// a standalone server.
func publishLiveEvents(console *live.Monitor, store *dataStore, members *cluster.Membership, configs *config.Service, registry *naming.Service) {
	events := console.Events
	store.mainDB.Watch(func(e *persistence.Event) {
		switch e.Kind {
		case persistence.NamespacesChanged:
			events.Changed(live.Topic{Kind: live.Namespaces})
		case persistence.AccountsChanged:
			events.Changed(live.Topic{Kind: live.Access})
		case persistence.HistoryChanged:
			events.Changed(live.Topic{Kind: live.Changes})
		default:
		}
	})
	store.embeddedDB.Observe(func(op persistence.Op, _ persistence.Result) {
		if topics := topicsChangedBy(op); topics != nil {
			events.Changed(topics...)
		}
	})
	store.records.Observe(func(kind *records.Kind, k records.Key) {
		if kind.Topic != "" {
			events.Changed(live.Topic{Kind: kind.Topic})
		}
		if kind.Of == records.OfService {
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
func topicsChangedBy(op persistence.Op) []live.Topic {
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

// changeHistoryFile stores the change history in the data directory.
const changeHistoryFile = "timeline.bin"

// buildChangeHistory builds the change history and the namespace service, which depend on each other.
func (n *Node) buildChangeHistory() {
	n.operations.namespaces = newNamespaces(n.store, n.cluster, n.naming.service, n.config.service, n.governance.sla)
	n.operations.history = changes.New(changes.Options{
		File:  filepath.Join(n.env.settings.Data.Dir, changeHistoryFile),
		Peers: n.cluster.allNodes, Audit: n.auth.audit, Log: n.env.log, Masker: n.masker,
		DB: n.store.embeddedDB, Write: n.store.writer(n.store.embeddedDB), Current: n.cluster.awaitCurrent, Records: &n.store.records,
		Config: n.config.service, Naming: n.naming.service, Zones: n.dns.routeDeps.Zones, Namespaces: n.operations.namespaces,
		Auth: n.auth.service, Intentions: n.governance.intentions, Rollouts: n.governance.rollouts, SLA: n.governance.sla,
		Listeners: n.governance.listeners, Guards: n.governance.configGuards,
		Changed: func(e *changes.Event) {
			n.operations.monitor.Events.Changed(live.Topic{Kind: live.Changes})
			if x := e.Subject; x.Kind == "instance" { // refresh the service's activity list
				n.operations.monitor.Events.Changed(serviceTopics(x.Namespace, x.Group, x.Name)...)
			}
		},
	})
	n.store.history = n.operations.history
	guardDeletedNames(deletedNameDeps{
		namespaces: n.operations.namespaces, tombstones: n.tombstones, history: n.operations.history,
		auth: n.auth.service, approvalGate: n.config.approvalGate, intentions: n.naming.intentions,
	})
	n.env.loops, n.env.closers = append(n.env.loops, n.operations.history.Run), append(n.env.closers, n.operations.history.Close)
}
