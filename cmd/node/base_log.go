package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// leaderTimeout limits how long a read or write waits for a Raft leader. It is shorter than the
// SDKs' 3-second timeout, so that a client gets a definite failure and tries another server instead
// of being unsure whether its write succeeded.
const leaderTime = 2500 * time.Millisecond

// snapshotCheckInterval returns how often to check whether a snapshot is due. Nacos takes a
// snapshot at every interval, but Pharos decides by the number of writes. The Nacos default
// therefore maps to 0, which selects the raftlog default.
func snapshotEvery(said time.Duration) time.Duration {
	if said == settings.Default().Cluster.Raft.SnapshotInterval {
		return 0
	}
	return said
}

// openRaft creates the Raft log, with the embedded database as its state machine. Raft calls seed
// before this node bootstraps a new cluster.
func (n *clusterPart) openLog(ctx context.Context, joining bool, seed func(context.Context) error) error {
	rows := persistence.NewLog(n.db)
	dir := filepath.Join(n.env.set.Data.Dir, raftDir)
	own, err := n.ownData(ctx, rows, dir)
	if err != nil {
		return err
	}
	r := n.env.set.Cluster.Raft
	n.raft, err = raftlog.New(raftlog.Options{
		Dir: dir, Peer: n.peer, Members: n.members, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: applier{rows}},
		Logger: n.env.log, OwnData: own, Joining: joining, Follows: n.env.set.Cluster.Pods && !firstPod(), Learner: n.env.set.Cluster.Learner,
		Seed:           seed,
		Since:          func(_ raftlog.Kind, data []byte) (int, error) { return n.db.SinceSealed(data) },
		Fatal:          func(error) {}, // raftlog.Node.Run returns the same error
		SnapshotEvery:  snapshotEvery(r.SnapshotInterval),
		ProposeTimeout: r.ApplyTimeout, LeaderTimeout: min(r.ApplyTimeout, leaderTime), ElectionTimeout: r.ElectionTimeout,
	})
	return err
}

// detachLocalData reports whether the embedded database has data that no Raft log covers. If the
// node has no log, it also clears the database's applied index, which referred to a log that was
// removed.
func (n *clusterPart) ownData(ctx context.Context, rows persistence.Log, dir string) (bool, error) {
	if member, err := raftlog.HasLog(dir); err != nil || member {
		return false, err
	}
	if err := n.db.RenewClaim(ctx); err != nil {
		return false, err
	}
	if err := rows.Forget(); err != nil {
		return false, err
	}
	blank, err := n.db.Blank(ctx)
	if blank {
		err = n.db.ForgetIdentity(ctx)
	}
	return !blank, err
}

// stateMachine adapts the embedded database to raftlog.Applier.
type applier struct{ rows persistence.Log }

var _ raftlog.Applier = applier{}

// Apply implements raftlog.Applier.
func (a applier) Apply(all []raftlog.Command) (out []raftlog.Answer, err error) {
	defer func() {
		p := recover()
		if cause, ok := p.(error); ok && errors.Is(cause, persistence.ErrUnavailable) {
			err = fmt.Errorf("%w: %w", raftlog.ErrAgain, cause)
		} else if p != nil {
			panic(p)
		}
	}()
	entries := make([]persistence.Entry, len(all))
	for i, c := range all {
		entries[i] = persistence.Entry{Index: c.Index, Data: c.Data}
	}
	out = make([]raftlog.Answer, len(all))
	for i, answer := range a.rows.ApplyBatch(entries) { // panics if an entry cannot be applied, which Raft treats as an error
		var refusal persistence.Refusal
		errors.As(answer.Err, &refusal)
		body, err := json.Marshal(answer)
		if err != nil {
			return nil, err
		}
		out[i] = raftlog.Answer{Code: uint16(refusal), Body: body}
	}
	return out, nil
}

// Applied implements raftlog.Applier.
func (a applier) Applied() (uint64, error) { return a.rows.Applied() }

// Snapshot implements raftlog.Applier.
func (a applier) Snapshot() (io.ReadCloser, error) { return a.rows.Snapshot() }

// Restore implements raftlog.Applier.
func (a applier) Restore(r io.Reader) error { return a.rows.Restore(r) }

// replicate commits op through Raft. It returns the result after this node has applied op, which
// gives callers read-your-writes consistency.
func (n *clusterPart) replicate(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if err := checkKindKnown(ctx, n.members.View(), n.peer, op); err != nil {
		return persistence.Result{}, err
	}
	data, err := n.db.Seal(op)
	if err != nil {
		return persistence.Result{}, err
	}
	a, err := propose(ctx, n.raft, persistence.Since(op), data)
	if old, ok := op.(interface{ Earlier() persistence.Op }); ok && persistence.Since(op) > 1 && errors.Is(err, raftlog.ErrOldMember) {
		return n.replicate(ctx, old.Earlier())
	}
	if err != nil {
		return persistence.Result{}, unwritten(err)
	}
	var answer persistence.Answer
	if err := json.Unmarshal(a.Body, &answer); err != nil { // no result: the database already contained the entry
		return persistence.Result{}, unwritten(errors.Join(raftlog.ErrUnknown, err))
	}
	return answer.Result, answer.Err
}

// propose commits an entry together with the fence and the annotation of ctx. While a member does
// not support these, it commits the plain entry, so that writes keep working during an upgrade.
func propose(ctx context.Context, raft *raftlog.Node, since int, plain []byte) (raftlog.Answer, error) {
	entry, err := persistence.Fenced(ctx, plain)
	if err != nil {
		return raftlog.Answer{}, err
	}
	annotation := persistence.AnnotationOf(ctx)
	switch {
	case annotation != nil && entry != nil:
		entry = annotation.Wrap(entry)
	case annotation != nil:
		entry = annotation.Wrap(plain)
	case entry == nil:
		return raft.Propose(ctx, raftlog.KindDB, since, plain)
	}
	a, err := raft.Propose(ctx, raftlog.KindDB, max(since, persistence.FenceVersion), entry)
	if errors.Is(err, raftlog.ErrOldMember) {
		return raft.Propose(ctx, raftlog.KindDB, since, plain)
	}
	if annotation != nil {
		annotation.Logged = true
	}
	return a, err
}

// toWriteError converts the error of a failed or unconfirmed Raft proposal to a service error.
func unwritten(err error) error {
	switch {
	case errors.Is(err, raftlog.ErrTooLarge):
		return service.Wrap(service.TooLarge, err, "the write is too large")
	case errors.Is(err, raftlog.ErrOldMember):
		return service.Wrap(service.Unavailable, err, "a node in the cluster runs an older version that does not support this write; nothing was written; upgrade that node first")
	case errors.Is(err, raftlog.ErrUnknown):
		return service.Wrap(service.Unavailable, errors.Join(err, service.ErrUnconfirmed), "the cluster did not confirm the write in time, so it may or may not have taken effect; check the current state before you retry")
	default:
		return service.Wrap(service.Unavailable, err, "the cluster has no leader; nothing was written; try again later")
	}
}

// awaitCurrent is a read barrier: it waits until this node has applied every write that any node
// acknowledged before the call.
func (n *clusterPart) current(ctx context.Context) error {
	if n.raft == nil || persistence.Applying(ctx) {
		return nil
	}
	if err := n.raft.Read(ctx); err != nil {
		return service.Wrap(service.Unavailable, err, "the cluster has no leader, so this node cannot confirm that its data is up to date; try again later")
	}
	return nil
}
