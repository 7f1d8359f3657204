package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service"
)

// leaderTimeout limits how long a read or write waits for a Raft leader. It is shorter than the
// SDKs' 3-second timeout, so that a client gets a definite failure and tries another server instead
// of being unsure whether its write succeeded.
const leaderTimeout = 2500 * time.Millisecond

// snapshotCheckInterval returns how often to check whether a snapshot is due. Nacos takes a
// snapshot at every interval, but Pharos decides by the number of writes. The Nacos default
// therefore maps to 0, which selects the raftlog default.
func snapshotCheckInterval(configured time.Duration) time.Duration {
	if configured == settings.Default().Cluster.Raft.SnapshotInterval {
		return 0
	}
	return configured
}

// openRaft creates the Raft log, with the embedded database as its state machine.
func (p *clusterPart) openRaft(ctx context.Context, joining bool) error {
	dbLog := persistence.NewLog(p.embeddedDB)
	dir := filepath.Join(p.env.settings.Data.Dir, datadir.Raft)
	hasLocalData, err := detachLocalData(ctx, p.embeddedDB, dir)
	if err != nil {
		return err
	}
	applied, err := dbLog.Applied() //nolint:contextcheck // reads one row of a local file
	if err != nil {
		return err
	}
	p.resumed = applied > 0
	p.converts = p.converts || hasLocalData
	r := p.env.settings.Cluster.Raft
	o := raftlog.Options{
		Dir: dir, Peer: p.peer, Members: p.members, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: databases.StateMachine{Log: dbLog}},
		Logger: p.env.log, OwnData: hasLocalData, Joining: joining,
		AwaitAll:       !p.env.settings.Storage.External(),
		Follows:        p.env.settings.Cluster.Pods && !isFirstPod(),
		Learner:        p.env.settings.Cluster.Learner,
		Disk:           &p.env.disk,
		Identity:       recoverycopy.ClusterIdentity{DB: p.embeddedDB},
		Since:          func(_ raftlog.Kind, data []byte) (int, error) { return p.embeddedDB.SinceSealed(data) },
		Fatal:          func(error) {}, // raftlog.Node.Run returns the same error
		SnapshotEvery:  snapshotCheckInterval(r.SnapshotInterval),
		ProposeTimeout: r.ApplyTimeout, LeaderTimeout: min(r.ApplyTimeout, leaderTimeout), ElectionTimeout: r.ElectionTimeout,
	}
	if a := p.recovery.arbiter; a != nil {
		p.leaderless.open(p)
		o.Seed, o.Waiting, o.Arbiter = p.recovery.seed, p.leaderless.borrow, a
	}
	p.raft, err = raftlog.New(o)
	return err
}

// detachLocalData reports whether the embedded database has data although the node has no Raft log.
// If the node has no log, it first renews the claim on the recovery copy and clears the applied
// index, which may refer to a log that was removed. If the database is also blank, it clears the
// database's ID.
func detachLocalData(ctx context.Context, db *persistence.DB, dir string) (bool, error) {
	if member, err := raftlog.HasLog(dir); err != nil || member {
		return false, err
	}
	if err := recoverycopy.RenewClaim(ctx, db); err != nil {
		return false, err
	}
	if err := persistence.NewLog(db).Forget(); err != nil {
		return false, err
	}
	blank, err := db.Blank(ctx)
	if blank {
		err = db.ForgetIdentity(ctx)
	}
	return !blank, err
}

// replicate commits op through Raft. It returns the result after this node has applied op, which
// gives callers read-your-writes consistency. If a member's version is unknown, because the member is
// down, and op has a form that every version supports, it commits that form instead.
func (p *clusterPart) replicate(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if err := checkKindSupported(p.members.View(), op); err != nil {
		return persistence.Result{}, err
	}
	data, err := p.embeddedDB.Seal(op)
	if err != nil {
		return persistence.Result{}, err
	}
	a, err := propose(ctx, p.raft, persistence.Since(op), data)
	if old, ok := op.(interface{ Earlier() persistence.Op }); ok && persistence.Since(op) > 1 && errors.Is(err, raftlog.ErrOldMember) {
		return p.replicate(ctx, old.Earlier())
	}
	if err != nil {
		return persistence.Result{}, toWriteError(p, err)
	}
	var result persistence.Answer
	if err := json.Unmarshal(a.Body, &result); err != nil { // no result: the database already contained the entry
		return persistence.Result{}, toWriteError(p, errors.Join(raftlog.ErrUnknown, err))
	}
	return result.Result, result.Err
}

// propose commits plainEntry together with the fence and the annotation that ctx carries. If a
// member's version is unknown, it commits plainEntry alone, so that writes keep working while that
// member is down. minVersion is the log version that plainEntry requires.
func propose(ctx context.Context, raft *raftlog.Node, minVersion int, plainEntry []byte) (raftlog.Answer, error) {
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
		return raft.Propose(ctx, raftlog.KindDB, minVersion, plainEntry)
	}
	a, err := raft.Propose(ctx, raftlog.KindDB, max(minVersion, persistence.FenceVersion), entry)
	if errors.Is(err, raftlog.ErrOldMember) {
		return raft.Propose(ctx, raftlog.KindDB, minVersion, plainEntry)
	}
	if annotation != nil {
		annotation.Logged = true
	}
	return a, err
}

// toWriteError converts the error of a failed or unconfirmed Raft proposal to a service error.
func toWriteError(p *clusterPart, err error) error {
	switch {
	case errors.Is(err, raftlog.ErrTooLarge):
		return service.Wrap(service.TooLarge, err, "the write is too large").Because("write_too_large")
	case errors.Is(err, raftlog.ErrOldMember):
		return service.Wrap(service.Unavailable, err, "a node in the cluster runs an older version that does not support this write; nothing was written; upgrade that node first")
	case errors.Is(err, raftlog.ErrUnknown):
		return service.Wrap(service.Unavailable, errors.Join(err, service.ErrUnconfirmed), "the cluster did not confirm the write in time, so it may or may not have taken effect; check the current state before you retry")
	default:
		return service.Wrap(service.Unavailable, err, whyUnconfirmed(p)+"; nothing was written; try again later")
	}
}

// awaitCurrent is a read barrier: it waits until this node has applied every write that any node
// acknowledged before the call. It returns immediately on a standalone server, and inside a hook
// that runs while a log entry is applied, where waiting would deadlock.
func (p *clusterPart) awaitCurrent(ctx context.Context) error {
	if p.raft == nil || persistence.Applying(ctx) {
		return nil
	}
	if err := p.raft.Read(ctx); err != nil {
		return service.Wrap(service.Unavailable, err, whyUnconfirmed(p)+", so this node cannot confirm that its data is up to date; try again later")
	}
	return nil
}

// whyUnconfirmed returns the reason why an exchange with the Raft leader has failed.
func whyUnconfirmed(p *clusterPart) string {
	switch {
	case p.env.disk.Err() != nil:
		return "this node's disk is stalled"
	case cmp.Or(p.raft.Failure(), p.raft.AppendError()) != nil:
		return "this node cannot write to its disk"
	case p.raft.HasLeader():
		return "the cluster's leader did not respond in time"
	default:
		return "the cluster has no leader that this node can reach"
	}
}
