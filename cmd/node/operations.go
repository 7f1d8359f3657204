package node

import (
	"time"

	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/service/agreement"
	"github.com/pharos-registry/pharos/service/backup"
	"github.com/pharos-registry/pharos/service/bulk"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/fleet"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/timeline"
	"github.com/pharos-registry/pharos/service/timemachine"
	"github.com/pharos-registry/pharos/service/transfer"
)

// operations holds the services that span naming, config and governance. Each is constructed
// directly from the services that it uses.
type operations struct {
	on        modules
	spaces    *namespace.Service
	agreement *agreement.Auditor // nil on a standalone server
	nodes     *nodes.Service
	fleet     *fleet.Service
	backups   *backup.Service
	machine   *timemachine.Service
	transfer  *transfer.Server
	diagnosis diagnosis.Deps
	acts      *bulk.Acts
	monitor   *live.Monitor
	timeline  *timeline.Service
}

// enabledServices holds the services that the function mode can disable. A disabled service is nil.
type modules struct {
	config    *config.Service
	listeners *listeners.Service
	naming    *naming.Service
}

func (n *Node) buildOperations() error {
	n.operations.on.naming = n.naming.namingIfOn()
	n.operations.on.config, n.operations.on.listeners = n.config.configIfOn()
	n.operations.spaces = newNamespaces(n.store, n.cluster, n.naming.naming, n.config.config, n.governance.sla)
	n.operations.agreement = newConsistencyCheck(n.env, n.cluster, agreementDeps{config: n.config.config, naming: n.naming.naming, syncer: n.naming.syncer})
	n.buildStatus()
	if err := n.buildRecovery(); err != nil {
		return err
	}
	n.openDiagnosis()
	n.buildConsole()
	guardDeletedNames(deletedNameDeps{
		spaces: n.operations.spaces, tombstones: n.config.tombstones, timeline: n.operations.timeline, naming: n.naming.naming, auth: n.auth.auth, gate: n.config.gate,
	})
	n.env.loops = append(n.env.loops, n.operations.monitor.Run)
	publishLiveEvents(n.operations.monitor, n.store, n.cluster.members, n.config.config, n.naming.naming)
	return nil
}

// buildStatus builds the services that report on nodes and clients.
func (n *Node) buildStatus() {
	o := nodes.Options{
		Ops: n.cluster.ops, Peers: n.cluster.others, Config: n.operations.on.config, Naming: n.operations.on.naming, Clients: n.rpc.rpc, Agreement: n.operations.agreement,
		Mode: n.env.mode(), Version: n.env.version, Started: time.Now(), Polls: n.config.lot.Parked, Streams: n.rpc.listens.Listening,
		Connections: func() int {
			if open := n.open.Load(); open != nil {
				return int((*open)())
			}
			return 0
		},
	}
	if n.cluster.peer != nil {
		o.Self, o.Members = n.naming.nodeState, n.cluster.memberStates
	}
	n.operations.nodes = nodes.New(o)
	n.operations.fleet = fleet.New(fleet.Options{
		Naming: n.operations.on.naming, Listeners: n.operations.on.listeners, Usage: n.governance.usage, Intentions: n.naming.intentions, Peers: n.cluster.others, Auth: n.auth.auth, Connections: n.rpc.rpc.Clients,
		Denials: n.auth.guard.Denials(), Namespaces: n.operations.spaces,
	})
}
