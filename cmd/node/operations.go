package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/detect"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/service/operations/backup"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	"github.com/pharos-registry/pharos/service/operations/restore"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// operations holds the services that span naming, config and governance. Each is constructed
// directly from the services that it uses.
type operations struct {
	enabled       enabledServices
	namespaces    *namespace.Service
	consistency   *agreement.Auditor // nil on a standalone server
	nodes         *nodes.Service
	clientList    *clients.Service
	backups       *backup.Service
	restores      *restore.Service
	migration     *transfer.Server
	diagnosisDeps diagnosis.Deps
	bulkActions   *bulk.Acts
	monitor       *live.Monitor
	history       *changes.Service
}

// enabledServices holds the services that nacos.functionMode can disable. A disabled service is
// nil.
type enabledServices struct {
	config    *config.Service
	listeners *listeners.Service
	naming    *naming.Service
}

func (n *Node) buildOperations(ctx context.Context) (err error) {
	n.operations.enabled.naming = n.naming.serviceIfEnabled()
	n.operations.enabled.config = n.config.serviceIfEnabled()
	if n.operations.enabled.config != nil {
		n.operations.enabled.listeners = n.governance.listeners
	}
	n.operations.consistency = newConsistencyCheck(n.env, n.cluster, consistencyDeps{
		config: n.config.service, naming: n.naming.service, syncer: n.naming.syncer,
	})
	n.buildStatus()
	n.alarms, err = newAlarms(ctx, n.env, n.store, n.cluster, &alarmDeps{
		auth: n.auth.service, naming: n.naming.service, config: n.config.service,
		catalog: n.governance.catalog, sla: n.governance.sla,
		workflows: detect.Workflows{
			Rollouts: n.governance.rollouts, ConfigGuards: n.governance.configGuards, ChangeRequests: n.governance.changeRequests, Journal: n.config.journal,
		},
		self:       alarmSelf{n.naming.nodeState, n.tls.certificateSource()},
		namespaces: n.operations.namespaces, clientList: n.operations.clientList,
		history: alarmHistory{n.operations.history.Feed(n.store.mainDB), n.operations.history.Causes(n.governance.usage)},
	})
	if err != nil {
		return err
	}
	n.buildRecovery()  //nolint:contextcheck // its handlers outlive the startup
	n.buildDiagnosis() //nolint:contextcheck // so do its metrics
	n.buildConsole()
	n.env.loops = append(n.env.loops, n.operations.monitor.Run)
	n.operations.monitor.Follow(live.Sources{
		MainDB: n.store.mainDB, EmbeddedDB: n.store.embeddedDB, Records: &n.store.records,
		Config: n.config.service, Naming: n.naming.service, Members: n.cluster.members,
	})
	return nil
}

// buildStatus builds the services that report on nodes and clients.
func (n *Node) buildStatus() {
	o := nodes.Options{
		Ops: n.cluster.ops, Peers: n.cluster.allNodes, Config: n.operations.enabled.config,
		Naming: n.operations.enabled.naming, Clients: n.rpc.server, Agreement: n.operations.consistency,
		Mode: n.env.mode(), Version: n.env.version, Started: time.Now(),
		Polls: n.config.longPolls.Waiting, Streams: n.rpc.configListeners.Listening,
		Connections: func() int {
			if open := n.httpConnCount.Load(); open != nil {
				return int((*open)())
			}
			return 0
		},
	}
	if n.cluster.peer != nil {
		o.Self, o.Members = n.naming.nodeState, n.cluster.memberStates
	}
	n.operations.nodes = nodes.New(o)
	n.operations.clientList = clients.New(clients.Options{
		Naming: n.operations.enabled.naming, Listeners: n.operations.enabled.listeners, Usage: n.governance.usage,
		Intentions: n.naming.intentions, Peers: n.cluster.allNodes, Auth: n.auth.service, Connections: n.rpc.server.Clients,
		Denials: n.auth.guard.Denials(), Namespaces: n.operations.namespaces, Limiter: n.env.limiter,
	})
	n.env.loops = append(n.env.loops, n.auth.guard.Denials().Load(filepath.Join(n.env.settings.Data.Dir, denialsFile), n.env.log))
}
