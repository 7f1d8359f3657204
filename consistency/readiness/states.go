package readiness

import (
	"errors"
)

// Effect is a set of restrictions that a state places on a node.
type Effect uint16

// The effects.
const (
	NoDiscovery       Effect = 1 << iota
	NoEmbeddedConfigs        // no client requests for configs, with embedded storage
	NoExternalConfigs        // the same with an external database
	NoConfigWrites
	NoManagement // no requests but probes
	FailsProbe
	NotReady       // unable to replace another node; reported to operators and peers
	MayMoveClients // evacuates if another node is healthier
	movesClients
	relays      // passes HTTP requests to a fitter node, if there is one
	neverRelays // overrides relays

	NoConfigs = NoEmbeddedConfigs | NoExternalConfigs
)

// The reasons that callers can test for.
var (
	// ErrDrained is the readiness error of a drained node.
	ErrDrained = errors.New("this node is drained")
	// ErrEvacuating is the readiness error of a node that is moving its clients to healthier nodes.
	ErrEvacuating = errors.New("this node is moving its clients to healthier nodes because its data may be stale")
	// ErrReloading is the readiness error of a node whose services have failed to load a snapshot.
	ErrReloading = errors.New("this node failed to load data from a Raft snapshot; see the server log")
	// ErrPoliciesUnknown is a reason for NoConfigWrites. The config service converts it to a service error.
	ErrPoliciesUnknown = errors.New("this node has not reached a quorum since startup, and the recovery copy does not confirm its data, " +
		"so it cannot determine which changes require approval; nothing was written; start the other nodes")
)

var (
	errStopping    = errors.New("this server is shutting down")
	errRemoved     = errors.New("this node was removed from the cluster; restart it with --join to rejoin")
	errForeignData = errors.New("this node's data directory belongs to a different cluster than the other nodes; do not delete it, because it may be the only copy of that data; to join them, stop this node and move the directory aside")
	errBehind      = errors.New("this node has not applied the latest changes yet")
)

// StartingError is the reason why a node that is starting does not serve a module yet.
type StartingError string

func (e StartingError) Error() string { return string(e) }

// The steps of the startup.
var (
	errCatchingUp         error = StartingError("this node has not caught up with the cluster's Raft log yet")
	errLoading            error = StartingError("this node is still loading service instances from the other nodes")
	errInstancesNotLoaded error = StartingError("this node has not loaded the service instances from the other nodes yet")
)

// nodeState is a row of the readiness table.
type nodeState struct {
	description string // for the manual
	effects     Effect
	reason      func() error // returns nil unless the node is in this state
}

// drainedState is the only state that applies to a standalone server too.
func (t *Tracker) drainedState() nodeState {
	return nodeState{
		"[Drained](../cluster.md#drain-a-node)", FailsProbe | movesClients,
		func() error { return errorIf(t.drained.Load(), ErrDrained) },
	}
}

// memberStateTable returns the readiness table of a cluster node, from which the manual's table is
// generated. A node can be in several states. It then has the effects of all of them, and reports
// the first reason. Every request evaluates the states that restrict serving, so they must be cheap.
func (t *Tracker) memberStateTable() []nodeState {
	const down = NoDiscovery | NoConfigs | FailsProbe | NotReady
	return []nodeState{
		t.drainedState(),
		{
			"Shutting down", down | movesClients | relays,
			func() error { return errorIf(t.stopping.Load(), errStopping) },
		},
		{
			"Has the data of another cluster", down | NoConfigWrites | MayMoveClients | neverRelays,
			func() error { return errorIf(t.c.Recovery.IsForeign(), errForeignData) },
		},
		{
			"Removed from the cluster", down | NoManagement | MayMoveClients | neverRelays,
			func() error { return errorIf(t.c.Members.View().Removed, errRemoved) },
		},
		{
			"Cannot load a Raft snapshot", down | MayMoveClients | relays,
			func() error { return errorIf(t.reloadFailing.Load(), ErrReloading) },
		},
		{
			"Starting", NoConfigs | FailsProbe | NotReady | relays,
			func() error { return errorIf(!t.startedLeaderless.Load(), t.checkStarted()) },
		},
		{
			"Starting, and found no quorum", NoEmbeddedConfigs | FailsProbe | NotReady | relays,
			func() error { return errorIf(t.startedLeaderless.Load() && !t.isNeededEarly(), t.checkStarted()) },
		},
		{
			"Starting, and a quorum needs more pods or a [recovery](#automatic-recovery)", NoEmbeddedConfigs | NotReady | relays,
			func() error { return errorIf(t.isNeededEarly(), t.checkStarted()) },
		},
		{
			"Has not loaded the ephemeral instances, or has no stored data", NoDiscovery,
			func() error { return errorIf(!t.hasInstances() || !t.HasStoredData(), errInstancesNotLoaded) },
		},
		{
			"Uses an external database, and [may lack approval policies](#consistency-guarantees)", NoConfigWrites,
			func() error { return errorIf(t.mayLackPolicies(), ErrPoliciesUnknown) },
		},
		{"Has lost the database, or has a full or [stalled](#stalled-disks) disk", MayMoveClients | relays, t.afterStartup(t.checkStorage)},
		{"Has lost the leader", MayMoveClients, t.afterStartup(t.checkLeader)},
		{
			"[Behind](#a-node-that-is-behind)", MayMoveClients | relays,
			t.afterStartup(func() error { return errorIf(t.c.Backlog.IsBehind(), errBehind) }),
		},
		{
			"Has found a healthier node for its clients", FailsProbe | movesClients | relays,
			func() error { return errorIf(t.evacuating.Load(), ErrEvacuating) },
		},
		{
			"Its data has differed from all other nodes for a minute", FailsProbe,
			func() error { return t.checkDiverged() }, // WatchDivergence replaces the field
		},
	}
}

func errorIf(condition bool, err error) error {
	if condition {
		return err
	}
	return nil
}

// Check returns the reason why this node is subject to any of the effects, or nil.
func (t *Tracker) Check(effects Effect) error {
	for _, s := range t.states {
		if s.effects&effects == 0 {
			continue
		}
		if err := s.reason(); err != nil {
			return err
		}
	}
	return nil
}

// CheckConfigs returns the reason why this node does not serve the clients of configs, or nil.
func (t *Tracker) CheckConfigs() error {
	if t.o.External == nil {
		return t.Check(NoEmbeddedConfigs)
	}
	return t.Check(NoExternalConfigs)
}

// ServesDiscovery reports whether this node serves service discovery.
func (t *Tracker) ServesDiscovery() bool { return t.Check(NoDiscovery) == nil }

// IsOutsider reports whether this node was removed, or has the data of another cluster.
func (t *Tracker) IsOutsider() bool { return t.Check(neverRelays) != nil }
