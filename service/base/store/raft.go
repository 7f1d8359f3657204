package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Cluster describes the nodes that replicate a database.
type Cluster struct {
	Log     *raftlog.Node // applies its entries to the database, through a [StateMachine]
	Members *cluster.Membership
	Writes  *barrier.Source // the write barrier's source for Log

	// GatedKinds lists the record kinds that cannot be created until every member supports them. A node stores
	// records of any kind, but does not enforce those of an unknown kind. Each value is the first LogVersion at
	// which all builds support the kind.
	GatedKinds map[string]int
}

// replica is an embedded database that Raft replicates.
type replica struct {
	Cluster
	db   *persistence.DB
	disk *stall.Monitor
}

// Replicate makes s write through Raft. It is separate from New because Raft is seeded from the recovery
// copy, which writes through s.
func (s *Store) Replicate(c Cluster) { s.raft, s.writes = &replica{c, s.DB, s.disk}, c.Writes }

// EnsureClusterID gives an ID to a cluster that has none. s must be replicated. The write needs no
// admission by the recovery copy, and is not observed.
func (s *Store) EnsureClusterID(ctx context.Context) error {
	return persistence.NewLog(s.DB).EnsureClusterID(ctx, s.raft.replicate)
}

// replicate commits op through Raft. It returns the result after this node has applied op, which
// gives callers read-your-writes consistency. If a member's version is unknown, because the member is
// down, and op has a form that every version supports, it commits that form instead.
func (r *replica) replicate(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if err := r.checkKindSupported(op); err != nil {
		return persistence.Result{}, err
	}
	data, err := r.db.Seal(op)
	if err != nil {
		return persistence.Result{}, err
	}
	a, err := r.propose(ctx, persistence.Since(op), data)
	if old, ok := op.(interface{ Earlier() persistence.Op }); ok && persistence.Since(op) > 1 && errors.Is(err, raftlog.ErrOldMember) {
		return r.replicate(ctx, old.Earlier())
	}
	if err != nil {
		return persistence.Result{}, r.toWriteError(err)
	}
	var result persistence.Answer
	if err := json.Unmarshal(a.Body, &result); err != nil { // no result: the database already contained the entry
		return persistence.Result{}, r.toWriteError(errors.Join(raftlog.ErrUnknown, err))
	}
	return result.Result, result.Err
}

// propose commits plainEntry together with the fence and the annotation that ctx carries. If a
// member's version is unknown, it commits plainEntry alone, so that writes keep working while that
// member is down. minVersion is the log version that plainEntry requires.
func (r *replica) propose(ctx context.Context, minVersion int, plainEntry []byte) (raftlog.Answer, error) {
	entry, err := persistence.Fenced(ctx, plainEntry)
	if err != nil {
		return raftlog.Answer{}, err
	}
	annotation := persistence.AnnotationOf(ctx)
	switch {
	case annotation != nil && entry != nil:
		entry = annotation.Wrap(entry)
	case annotation != nil:
		entry = annotation.Wrap(plainEntry)
	case entry == nil:
		return r.Log.Propose(ctx, raftlog.KindDB, minVersion, plainEntry)
	}
	a, err := r.Log.Propose(ctx, raftlog.KindDB, max(minVersion, persistence.FenceVersion), entry)
	if errors.Is(err, raftlog.ErrOldMember) {
		return r.Log.Propose(ctx, raftlog.KindDB, minVersion, plainEntry)
	}
	if annotation != nil {
		annotation.Logged = true
	}
	return a, err
}

// toWriteError converts the error of a failed or unconfirmed Raft proposal to a service error.
func (r *replica) toWriteError(err error) error {
	switch {
	case errors.Is(err, raftlog.ErrTooLarge):
		return service.Wrap(service.TooLarge, err, "the write is too large").Because("write_too_large")
	case errors.Is(err, raftlog.ErrOldMember):
		return service.Wrap(service.Unavailable, err, "a node in the cluster runs an older version that does not support this write; nothing was written; upgrade that node first")
	case errors.Is(err, raftlog.ErrUnknown):
		return service.Wrap(service.Unavailable, errors.Join(err, service.ErrUnconfirmed), "the cluster did not confirm the write in time, so it may or may not have taken effect; check the current state before you retry")
	default:
		return service.Wrap(service.Unavailable, err, r.whyUnconfirmed()+"; nothing was written; try again later")
	}
}

// awaitCurrent implements [Store.Current]. It returns immediately inside a hook that runs while a log
// entry is applied, where waiting would deadlock.
func (r *replica) awaitCurrent(ctx context.Context) error {
	if persistence.Applying(ctx) {
		return nil
	}
	if err := r.Log.Read(ctx); err != nil {
		return service.Wrap(service.Unavailable, err, r.whyUnconfirmed()+", so this node cannot confirm that its data is up to date; try again later")
	}
	return nil
}

// whyUnconfirmed returns the reason why an exchange with the Raft leader has failed.
func (r *replica) whyUnconfirmed() string {
	switch {
	case r.disk.Err() != nil:
		return "this node's disk is stalled"
	case cmp.Or(r.Log.Failure(), r.Log.AppendError()) != nil:
		return "this node cannot write to its disk"
	case r.Log.HasLeader():
		return "the cluster's leader did not respond in time"
	default:
		return "the cluster has no leader that this node can reach"
	}
}

// Leads reports whether this node is the Raft leader. It is true if Raft does not replicate s.
func (s *Store) Leads() bool { return s.raft == nil || s.raft.Log.Leads() }
