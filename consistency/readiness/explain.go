package readiness

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

const (
	rejoinAdvice = `this node lost its Raft log and rejoins once the other nodes have a leader; if too few of them still have their logs, ` +
		`stop all nodes and run "pharos recover" on a node that does, or restore a backup`
	rebuildAdvice = "the cluster is rebuilt once the database is available, no dump is loading, and no old node sends heartbeats to it; " +
		"stop any replaced node that is still running, and see the server log"
)

// Explainer returns a function that is like Check, but adds the causes that an operator needs. The
// readiness probe may be the only source for them, because a login can require a quorum.
func (t *Tracker) Explainer(effects Effect) func() error {
	return func() error {
		err := t.Check(effects)
		switch {
		case errors.Is(err, errCatchingUp), errors.Is(err, errLoading):
			return t.withRejoinAdvice(t.withUnreachablePeers(err))
		case errors.Is(err, ErrEvacuating):
			if cause := t.Check(MayMoveClients); cause != nil {
				return t.withUnreachablePeers(fmt.Errorf("%w: %w", err, cause))
			}
		}
		return err
	}
}

func (t *Tracker) withUnreachablePeers(err error) error {
	var unreachable, rejected []string
	v := t.c.Members.View()
	for i := range v.Members {
		if m := &v.Members[i]; m.Unauthenticated {
			rejected = append(rejected, m.PeerAddr())
		} else if m.Addr != v.Self && (m.Fails > 0 || m.State == cluster.Down) {
			unreachable = append(unreachable, m.PeerAddr())
		}
	}
	if len(rejected) > 0 {
		err = fmt.Errorf("%w; authentication failed with peers: %s (all nodes need the same cluster secret, server identity or CA; to change the secret, set pharos.cluster.old-secret to its previous value)",
			err, strings.Join(rejected, ", "))
	}
	if len(unreachable) == 0 {
		return err
	}
	return fmt.Errorf("%w; unreachable peers: %s (check that they are running, and that this peer port is open)", err, strings.Join(unreachable, ", "))
}

func (t *Tracker) withRejoinAdvice(err error) error {
	if t.rejoining.Load() {
		return fmt.Errorf("%w: %s", err, rejoinAdvice)
	}
	if t.c.Recovery.HasWaitedForCopy() && !t.c.Raft.HasLeader() {
		return fmt.Errorf("%w: %s", err, rebuildAdvice)
	}
	return err
}
