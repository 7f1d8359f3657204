package node

import (
	"errors"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/drain"
)

// effect is a set of restrictions that a state places on a node.
type effect uint16

const (
	noDiscovery       effect = 1 << iota
	noEmbeddedConfigs        // no client requests for configs, with embedded storage
	noExternalConfigs        // the same with an external database
	noConfigWrites
	noManagement // no requests but probes
	failsProbe
	notReady       // unable to replace another node; reported to operators and peers
	mayMoveClients // evacuates if another node is healthier
	movesClients
	relays      // passes HTTP requests to a fitter node, if there is one
	neverRelays // overrides relays

	noConfigs = noEmbeddedConfigs | noExternalConfigs
)

var (
	errStopping        = errors.New("this server is shutting down")
	errRemoved         = errors.New("this node was removed from the cluster; restart it with --join to rejoin")
	errReloading       = errors.New("this node failed to load data from a Raft snapshot; see the server log")
	errPoliciesUnknown = service.Errorf(service.Unavailable,
		"this node has not reached a quorum since startup, and the recovery copy does not confirm its data, "+
			"so it cannot determine which changes require approval; nothing was written; start the other nodes")
)

// The steps of the startup.
var (
	errCatchingUp         error = middleware.StartingError("this node has not caught up with the cluster's Raft log yet")
	errLoading            error = middleware.StartingError("this node is still loading service instances from the other nodes")
	errInstancesNotLoaded error = middleware.StartingError("this node has not loaded the service instances from the other nodes yet")
)

// nodeState is a row of the readiness table.
type nodeState struct {
	description string // for the manual
	effects     effect
	reason      func() error // returns nil unless the node is in this state
}

// drainedState is the only state that applies to a standalone server too.
func (p *clusterPart) drainedState() nodeState {
	return nodeState{
		"[Drained](../cluster.md#drain-a-node)", failsProbe | movesClients,
		func() error { return errorIf(p.drained.Load(), drain.ErrDrained) },
	}
}

// memberStateTable returns the readiness table of a cluster node, from which the manual's table is
// generated. A node can be in several states. It then has the effects of all of them, and reports
// the first reason. Every request evaluates the states that restrict serving, so they must be cheap.
func (p *clusterPart) memberStateTable() []nodeState {
	const down = noDiscovery | noConfigs | failsProbe | notReady
	return []nodeState{
		p.drainedState(),
		{
			"Shutting down", down | movesClients | relays,
			func() error { return errorIf(p.stopping.Load(), errStopping) },
		},
		{
			"Has the data of another cluster", down | noConfigWrites | mayMoveClients | neverRelays,
			func() error { return errorIf(p.recovery.foreign.Load(), errForeignData) },
		},
		{
			"Removed from the cluster", down | noManagement | mayMoveClients | neverRelays,
			func() error { return errorIf(p.members.View().Removed, errRemoved) },
		},
		{
			"Cannot load a Raft snapshot", down | mayMoveClients | relays,
			func() error { return errorIf(p.reloadFailing.Load(), errReloading) },
		},
		{
			"Starting", noConfigs | failsProbe | notReady | relays,
			func() error { return errorIf(!p.startedLeaderless.Load(), p.checkStarted()) },
		},
		{
			"Starting, and found no quorum", noEmbeddedConfigs | failsProbe | notReady | relays,
			func() error { return errorIf(p.startedLeaderless.Load() && !p.isNeededEarly(), p.checkStarted()) },
		},
		{
			"Starting, and a quorum needs more pods or a [recovery](#automatic-recovery)", noEmbeddedConfigs | notReady | relays,
			func() error { return errorIf(p.isNeededEarly(), p.checkStarted()) },
		},
		{
			"Has not loaded the ephemeral instances, or has no stored data", noDiscovery,
			func() error { return errorIf(!p.hasInstances() || !p.hasStoredData(), errInstancesNotLoaded) },
		},
		{
			"Uses an external database, and [may lack approval policies](#consistency-guarantees)", noConfigWrites,
			func() error { return errorIf(p.mayLackPolicies(), errPoliciesUnknown) },
		},
		{"Has lost the database, or has a full or [stalled](#stalled-disks) disk", mayMoveClients | relays, afterStartup(p, p.checkStorage)},
		{"Has lost the leader", mayMoveClients, afterStartup(p, p.checkLeader)},
		{
			"[Behind](#a-node-that-is-behind)", mayMoveClients | relays,
			afterStartup(p, func() error { return errorIf(p.backlog.IsBehind(), errBehind) }),
		},
		{
			"Has found a healthier node for its clients", failsProbe | movesClients | relays,
			func() error { return errorIf(p.evacuating.Load(), drain.ErrEvacuating) },
		},
		{
			"Its data has differed from all other nodes for a minute", failsProbe,
			func() error { return p.checkDiverged() }, // the field is set later
		},
	}
}

func errorIf(condition bool, err error) error {
	if condition {
		return err
	}
	return nil
}

// check returns the reason why this node is subject to any of the effects, or nil.
func (p *clusterPart) check(effects effect) error {
	for _, s := range p.states {
		if s.effects&effects == 0 {
			continue
		}
		if err := s.reason(); err != nil {
			return err
		}
	}
	return nil
}
