package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

var (
	errNoLeader   = errors.New("this node has no Raft leader")
	errNoDatabase = errors.New("this node cannot reach the external database")
)

// checkStale returns the reason why this node may be missing writes that other nodes have
// acknowledged, or nil.
func (n *operationsPart) stale() error {
	if n.raft == nil {
		return nil
	}
	if leader, _, _ := n.raft.Leader(); leader == "" {
		return errNoLeader
	}
	if err := n.raft.AppendError(); err != nil {
		return fmt.Errorf("this node cannot append to its Raft log: %w", err)
	}
	if n.rows != n.db && !slices.ContainsFunc(n.rows.Health(context.Background()), func(s persistence.SourceState) bool { return s.Master && s.Down == nil }) {
		return errNoDatabase
	}
	return nil
}
