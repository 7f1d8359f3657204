package node

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/agreement"
	"github.com/pharos-registry/pharos/service/auth"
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

// operationsPart has what looks at all pillars, or works on all of them: namespaces, the state of
// the nodes, backups, moves, the doctor and the console's views.
type operationsPart struct {
	*governancePart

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

func newOperations(below *governancePart, names *dnsPart, clients *rpc.Server, listens *rpc.Configs) (*operationsPart, error) {
	n := &operationsPart{governancePart: below, on: modules{naming: below.namingIfOn()}}
	n.on.config, n.on.listeners = n.configIfOn()
	n.spaces = namespace.New(n.rows, n.writer(n.rows), n.confirm(n.rows), n.servicesIn)
	if n.rows == n.db {
		n.spaces.Keep(n.db, n.config.CountOf)
	}
	n.spaces.BeforeRemoval(n.clearNamespace)
	n.openAgreement()
	n.nodes = n.openNodes(clients, listens)
	n.fleet = fleet.New(fleet.Options{
		Naming: n.on.naming, Listeners: n.on.listeners, Usage: n.usage, Intentions: n.intentions, Peers: n.others, Auth: n.auth, Connections: clients.Clients,
		Denials: n.guard.Denials(), Namespaces: n.spaces,
	})
	if err := n.openBackups(); err != nil {
		return nil, err
	}
	n.openTimeMachine()
	n.transfer = &transfer.Server{
		Rows: transfer.Rows{DB: n.rows}, Write: n.writer(n.rows), Current: n.confirm(n.rows),
		Config: n.on.config, Naming: n.on.naming, Spaces: n.spaces, Auth: n.auth, Gate: n.admit, Identity: n.identifyGenerations,
		Records: &n.records, CurrentRecords: n.confirm(n.db),
	}
	n.openDiagnosis(clients)
	n.acts = bulk.NewActs(n.on.config, n.on.listeners, n.on.naming, func(ip string, port uint16) bool {
		return n.owner(naming.Address(ip, port)) == n.ops.Address()
	})
	n.acts.Subscribers = n.sla.Subscribers
	n.monitor = n.openMonitor()
	n.openTimeline(names.domains.Zones)
	n.guardDeletedNames()
	n.watch()
	return n, nil
}

// guardDeletedNames prevents a new namespace or user from inheriting the history or approvals of a
// deleted one with the same name.
func (n *operationsPart) guardDeletedNames() {
	n.spaces.TrackDeletions(n.tombstones, n.timeline.NamespaceDeleted)
	n.naming.HideHappeningsBefore(func(id string) int64 { return n.tombstones.HistoryStart(id).Time })
	n.auth.SetUserHooks(auth.UserHooks{
		Deleting: func(ctx context.Context, name string) error { return n.gate.RetireApprover(ctx, name, time.Time{}) },
		Creating: func(ctx context.Context, name string) error {
			if deleted := n.timeline.UserDeleted(name); !deleted.IsZero() { // possibly deleted by an earlier release
				return n.gate.RetireApprover(ctx, name, deleted)
			}
			return nil
		},
	})
}

// clearNamespace removes the records of a namespace that is deleted, and ends the measuring of its
// services. Both are in the log, also beside an external database.
func (n *operationsPart) clearNamespace(ctx context.Context, id string) error {
	err := n.current(ctx)
	if err == nil {
		err = n.records.RemoveNamespace(ctx, id)
	}
	for _, k := range n.sla.Measured(id) {
		if err == nil {
			_, err = n.writer(n.db)(ctx, persistence.RemoveService{ServiceKey: persistence.ServiceKey{Namespace: id, Group: k.Group, Name: k.Service}, ByHand: true})
		}
	}
	return service.Stored(err)
}

func (n *operationsPart) openNodes(clients *rpc.Server, listens *rpc.Configs) *nodes.Service {
	o := nodes.Options{
		Ops: n.ops, Peers: n.others, Config: n.on.config, Naming: n.on.naming, Clients: clients, Agreement: n.agreement,
		Mode: n.mode(), Version: n.version, Started: time.Now(), Polls: n.lot.Parked, Streams: listens.Listening,
		Connections: func() int {
			if open := n.open.Load(); open != nil {
				return int((*open)())
			}
			return 0
		},
	}
	if n.peer != nil {
		o.Self, o.Members = n.nodeState, n.memberStates
	}
	return nodes.New(o)
}

func (n *operationsPart) openMonitor() *live.Monitor {
	o := live.Options{
		Nodes: n.nodes, Peers: n.others, Config: n.on.config, Naming: n.on.naming, Auth: n.auth, Namespaces: n.spaces, Pushes: n.pushes, Masker: n.masker, Alarms: n.alarms,
		Enforced: n.set.Auth.Client() == settings.AuthEnforce, Requests: n.requests.Totals, Drafts: n.drafts, Listeners: n.listening, SLA: n.sla, Fleet: n.fleet,
	}
	if n.raft != nil {
		o.Leader = n.leadership
	}
	return live.New(o)
}
