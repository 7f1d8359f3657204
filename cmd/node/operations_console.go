package node

import (
	"path/filepath"

	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// buildConsole builds the console's bulk actions and live updates.
func (n *Node) buildConsole() {
	n.operations.bulkActions = bulk.NewActs(bulk.Options{
		Config: n.operations.enabled.config, Listeners: n.operations.enabled.listeners, Naming: n.operations.enabled.naming,
		Peers: n.cluster.allNodes, Subscribers: n.governance.sla.Subscribers,
		IsOwner: func(ip string, port uint16) bool {
			return n.naming.ownerAddress(naming.Address(ip, port)) == n.cluster.ops.Address()
		},
	})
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

// changeHistoryFile stores the change history in the data directory.
const changeHistoryFile = "timeline.bin"

// buildChangeHistory builds the change history and the namespace service, which depend on each other.
func (n *Node) buildChangeHistory() {
	o := namespace.Options{
		Store: n.store.Main, CountServices: n.naming.countServices, Records: n.store.recordStore(), BeforeRemoval: n.governance.sla.EndNamespace,
	}
	if n.storage.external == nil {
		o.CountConfigs = n.config.service.CountOf
	}
	n.operations.namespaces = namespace.New(o)
	n.operations.history = changes.New(changes.Options{
		File:  filepath.Join(n.env.settings.Data.Dir, changeHistoryFile),
		Peers: n.cluster.allNodes, Audit: n.auth.audit, Log: n.env.log, Masker: n.masker,
		Store: n.store.Embedded, Main: n.store.Main, Records: &n.store.records,
		Config: n.config.service, Naming: n.naming.service, Zones: n.dns.routeDeps.Zones, Namespaces: n.operations.namespaces,
		Auth: n.auth.service, Intentions: n.governance.intentions, Rollouts: n.governance.rollouts, SLA: n.governance.sla,
		Listeners: n.governance.listeners, Guards: n.governance.configGuards,
		Changed: func(e *changes.Event) { n.operations.monitor.HistoryChanged(e.Subject) },
	})
	n.operations.history.GuardDeletedNames(n.tombstones, n.config.approvalGate, n.naming.intentions)
	n.env.loops, n.env.closers = append(n.env.loops, n.operations.history.Run), append(n.env.closers, n.operations.history.Close)
}
