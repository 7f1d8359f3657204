package recovery

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// standby is the state of empty nodes that serve the recovery copy, because they cannot form a cluster
// for an indefinite time: they are the holder's twin, or the database is read-only.
type standby struct {
	active atomic.Bool
	first  atomic.Bool // no responding member has a lower address
}

func (s *standby) isActive() bool { return s.active.Load() }

// update must follow a successful read of the copy.
func (s *standby) update(ctx context.Context, r *Recovery) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	isWritable := func(h persistence.SourceState) bool { return h.Master && h.Down == nil && h.Unwritable == nil }
	isTwin := r.o.EmbeddedDB.Standing().Follows() && r.leaderless.current.isSet() // other followers are about to form a cluster
	if !s.isActive() && !isTwin && slices.ContainsFunc(r.o.MainDB.Health(ctx), isWritable) {
		return
	}
	v, empty, first, hasCluster := r.o.Members.View(), 1, true, false
	for _, a := range r.AskQuorum(ctx) {
		if a.Err == nil {
			empty, first, hasCluster = empty+1, first && v.Self < a.Address, hasCluster || a.Value.Voters > 0
		}
	}
	s.first.Store(first)
	s.active.Store(empty > len(v.Members)/2 && (!hasCluster || s.isActive()))
}
