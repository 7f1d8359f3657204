package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/base/store"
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

// openRaft creates the Raft log, with the embedded database as its state machine. It reports whether the
// database has applied entries, and whether it has data although there is no log.
func (p *clusterPart) openRaft(ctx context.Context, joining bool) (resumed, hasLocalData bool, err error) {
	dbLog := persistence.NewLog(p.embeddedDB)
	dir := filepath.Join(p.env.settings.Data.Dir, datadir.Raft)
	hasLocalData, err = detachLocalData(ctx, p.embeddedDB, dir)
	if err != nil {
		return false, false, err
	}
	applied, err := dbLog.Applied() //nolint:contextcheck // reads one row of a local file
	if err != nil {
		return false, false, err
	}
	r := p.env.settings.Cluster.Raft
	o := raftlog.Options{
		Dir: dir, Peer: p.peer, Members: p.members, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: store.StateMachine{Log: dbLog}},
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
	p.raft, err = p.recovery.OpenLog(o)
	return applied > 0, hasLocalData, err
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
