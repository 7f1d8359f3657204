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
	"github.com/pharos-registry/pharos/service/config"
)

// leaderTime is how long a write or a read waits for a leader. SDKs give up after three
// seconds, and then do not know whether they wrote; if they learn in time that they did
// not, they use another server.
const leaderTime = 2500 * time.Millisecond

// snapshotEvery returns how often to check whether a snapshot is due. Nacos takes one at
// each interval; here the number of writes decides, so the default of Nacos is replaced
// by the log's own interval.
func snapshotEvery(said time.Duration) time.Duration {
	if said == settings.Default().Cluster.Raft.SnapshotInterval {
		return 0
	}
	return said
}

// openLog builds the replicated log over the embedded database.
func (n *storagePart) openLog(ctx context.Context, joining bool) error {
	rows := persistence.NewLog(n.db)
	dir := filepath.Join(n.set.Data.Dir, raftDir)
	own, err := n.ownData(ctx, rows, dir)
	if err != nil {
		return err
	}
	r := n.set.Cluster.Raft
	n.raft, err = raftlog.New(raftlog.Options{
		Dir: dir, Peer: n.peer, Members: n.members, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: applier{rows}},
		Logger: n.log, OwnData: own, Joining: joining, Follows: n.set.Cluster.Pods && !firstPod(), Learner: n.set.Cluster.Learner,
		Seed:           n.seed,
		Since:          func(_ raftlog.Kind, data []byte) (int, error) { return n.db.SinceSealed(data) },
		Fatal:          func(error) {}, // Run returns the error
		SnapshotEvery:  snapshotEvery(r.SnapshotInterval),
		ProposeTimeout: r.ApplyTimeout, LeaderTimeout: min(r.ApplyTimeout, leaderTime), ElectionTimeout: r.ElectionTimeout,
	})
	return err
}

// ownData reports whether the embedded database has rows that are in no log of a cluster.
// If the log was removed, the index in the database means nothing any more.
func (n *storagePart) ownData(ctx context.Context, rows persistence.Log, dir string) (bool, error) {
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

// applier makes the embedded database the state of the log.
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
	for i, answer := range a.rows.ApplyBatch(entries) { // it panics if this node cannot follow, which the log treats as an error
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

// writer returns how durable writes to db are made: through the log if db is its state,
// else by db itself.
func (n *storagePart) writer(db *persistence.DB) func(context.Context, persistence.Op) (persistence.Result, error) {
	write := n.replicate
	if n.raft == nil || db != n.db {
		write = db.Apply
	}
	write = tracedWriter(n.observer.Tracer, write)
	return func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if config.IsDryRun(ctx) { // a service that does not support dry runs must fail instead of writing
			return persistence.Result{}, service.Wrap(service.Unsupported, service.ErrDryRun, "this operation does not support dry runs or change requests, so nothing was written")
		}
		if name, most := persistence.TooLong(op); name != "" {
			return persistence.Result{}, service.Errorf(service.BadParam, "too long %s, over %d", name, most)
		}
		if n.watched == nil {
			return write(ctx, op)
		}
		return n.watched(ctx, op, write)
	}
}

// replicate commits op through the log and returns its answer once this node has applied
// it, so that callers read their own writes here.
func (n *storagePart) replicate(ctx context.Context, op persistence.Op) (persistence.Result, error) {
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
	if err := json.Unmarshal(a.Body, &answer); err != nil { // no answer: the rows had the entry already before it was answered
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

// unwritten returns the caller's error for a write that was not answered.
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

// confirm returns current if the rows of db come from the log, else nil.
func (n *storagePart) confirm(db *persistence.DB) func(context.Context) error {
	if n.raft == nil || db != n.db {
		return nil
	}
	return n.current
}

// current waits until this node's rows have every write that any node of the cluster
// answered before the call.
func (n *storagePart) current(ctx context.Context) error {
	if n.raft == nil || persistence.Applying(ctx) {
		return nil
	}
	if err := n.raft.Read(ctx); err != nil {
		return service.Wrap(service.Unavailable, err, "the cluster has no leader, so this node cannot confirm that its data is up to date; try again later")
	}
	return nil
}
