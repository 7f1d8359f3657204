package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
)

const (
	copyInterval   = 200 * time.Millisecond
	copyRetryDelay = time.Second // after a failed attempt

	// cloneAdvice says how to end the hold on a clone.
	cloneAdvice = "if this server replaces the original, run pharos database take-over; for staging, see \"Clone a database for staging\" in docs/storage.md"

	// newDirMarker is a file that marks a new data directory until the external database has been
	// checked for a recovery copy.
	newDirMarker = "begin.pending"
)

// recoveryCopier maintains the recovery copy, a replica of the embedded database in the external
// database. Only the leader writes the copy. If another server sharing the database is the copy's holder (its
// writer), the leader can instead follow the copy, by applying it to the embedded database.
type recoveryCopier struct {
	env      *env
	cluster  *clusterPart
	embedded *store.Store

	recoveryCopy *recoverycopy.Copy
	leading      bool                  // this node is the leader and has caught up
	lastErr      atomic.Pointer[error] // why the last attempt failed; nil after a success
	unheld       atomic.Bool           // the copy has another server's data, and no holder is running
	cloneLogged  atomic.Bool           // the current hold on a clone has been logged
	following    bool                  // whether the last attempt followed the copy; used to log only a change
}

// newRecoveryCopier returns a copier and registers its loops. If a standalone server has a new data
// directory, it also restores that directory from the recovery copy. A cluster is restored later,
// by package recovery.
func newRecoveryCopier(ctx context.Context, e *env, store *dataStore, c *clusterPart) (*recoveryCopier, error) {
	r := &recoveryCopier{env: e, cluster: c, embedded: store.Embedded}
	r.recoveryCopy = store.Embedded.OpenRecoveryCopy(store.external, r.createAside) //nolint:contextcheck // New reads one row of a local file
	e.loops = append(e.loops, r.run)
	store.embeddedDB.ObserveRestore(r.logCloneHold)
	r.logCloneHold()
	if !e.settings.Cluster.Standalone {
		return r, nil
	}
	r.recoveryCopy.SetMembers(describeStandalone(e))
	e.closers = append(e.closers, r.close)
	c.reloadOnSnapshot() //nolint:contextcheck // reloads continue after startup
	marker := filepath.Join(e.settings.Data.Dir, newDirMarker)
	if !datadir.Exists(marker) {
		ctx, cancel := context.WithTimeout(ctx, recoverycopy.FinalTimeout)
		defer cancel()
		_ = r.recoveryCopy.CatchUp(ctx) // run retries, and reports the error
		return r, nil
	}
	if err := r.restore(ctx); err != nil {
		return nil, err
	}
	return r, os.Remove(marker)
}

// describeStandalone returns what takes the place of a member list for a standalone server. It includes the host
// name, because containers on different machines often have the same IP address.
func describeStandalone(e *env) string {
	host, _ := os.Hostname() // the address still distinguishes most servers
	return fmt.Sprint(host, " ", e.inputs.self, ":", e.settings.Server.Port)
}

// logCloneHold logs the hold on a clone once per process and hold.
func (c *recoveryCopier) logCloneHold() {
	held := c.cluster.embeddedDB.Standing().CloneHeld()
	if wasLogged := c.cloneLogged.Swap(held); held && !wasLogged {
		c.env.log.Warn("database is a clone of another server's; notifications and inherited persistent instances are on hold", "hint", cloneAdvice)
	}
}

func (c *recoveryCopier) restore(ctx context.Context) error {
	restored, err := c.recoveryCopy.Begin(ctx)
	if err != nil {
		return recoverycopy.RestoreError(err)
	}
	if restored {
		recoverycopy.LogRestored(c.env.log)
	}
	return nil
}

func (c *recoveryCopier) leads() bool { return c.cluster.raft == nil || c.cluster.raft.Leads() }

// run updates the recovery copy whenever this node is the leader. When ctx is canceled, a leader
// copies the remaining changes once more.
func (c *recoveryCopier) run(ctx context.Context) error {
	if c.cluster.raft == nil {
		context.AfterFunc(ctx, c.cluster.stopReloads)
	}
	err := service.LeaderLoop{
		Name: "copy embedded data to the external database", Leads: c.leads,
		Elected: c.cluster.leaderChanged, Every: copyRetryDelay, Log: c.env.log,
	}.Run(ctx, c.copyWhileLeader)
	c.leading = c.leading && c.leads()
	if c.leading && c.cluster.isLeader() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoverycopy.FinalTimeout)
		defer cancel()
		c.copyChanges(last)
	}
	return err
}

// copyWhileLeader updates the recovery copy repeatedly until ctx is canceled, which happens when
// leadership is lost.
func (c *recoveryCopier) copyWhileLeader(ctx context.Context) error {
	defer c.lastErr.Store(nil)
	defer c.unheld.Store(false)
	err := c.embedded.Current(ctx)
	c.leading = err == nil
	for c.leading && ctx.Err() == nil {
		start := time.Now()
		c.copyChanges(ctx)
		// Pause for as long as the attempt took, within limits, to restrict CPU use for a large database.
		pause := max(copyInterval, min(time.Since(start), copyRetryDelay))
		if c.lastErr.Load() != nil {
			pause = copyRetryDelay
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return err
}

// close copies the final writes of a standalone server and releases the recovery copy. It does
// nothing if the server never started copying.
func (c *recoveryCopier) close() error {
	if !c.leading || !c.cluster.isLeader() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), recoverycopy.FinalTimeout)
	defer cancel()
	c.copyChanges(ctx)
	if err := c.recoveryCopy.Release(ctx); err != nil {
		c.env.log.Debug("failed to release the copy in the external database at shutdown", "error", err)
	}
	return nil
}

// copyChanges syncs the recovery copy if a sync is due or the last one failed. It records the
// outcome in lastErr, and logs only the first of consecutive failures.
func (c *recoveryCopier) copyChanges(ctx context.Context) {
	if !c.recoveryCopy.Due() && c.lastErr.Load() == nil {
		return
	}
	err := c.recoveryCopy.Keep(ctx)
	c.unheld.Store(errors.Is(err, recoverycopy.ErrForeign) && c.recoveryCopy.Unheld())
	follows := c.cluster.embeddedDB.Standing().Follows()
	if follows && !c.following {
		c.env.log.Info("following the recovery copy of another server until that server is gone")
	}
	c.following = follows
	switch {
	case ctx.Err() != nil, errors.Is(err, recoverycopy.ErrReplaced): // package recovery restarts a replaced node
	case err == nil:
		c.lastErr.Store(nil)
	case c.lastErr.Swap(&err) == nil:
		c.env.log.Warn("failed to copy embedded data to the external database; it cannot be recovered if the data directory is lost",
			"at_risk", recoverycopy.EmbeddedOnlyData, "why", recoverycopy.DescribeError(err), "hint", "run pharos doctor for a fix")
	}
}

// TakeOver implements backups.CopyHolder. It returns the directory in which the replaced copy was saved, or ""
// if none was saved, and whether it ended the hold on a clone. c is nil with embedded storage.
func (c *recoveryCopier) TakeOver(ctx context.Context) (kept string, holdEnded bool, _ error) {
	if c == nil {
		return "", false, service.Errorf(service.BadParam, "this server uses no external database, so it has no recovery copy").Because("no_recovery_copy")
	}
	if err := c.embedded.Current(ctx); err != nil {
		return "", false, err
	}
	kept, err := c.replaceCopy(ctx)
	// An independent server has its own data, so it can end its hold while another server holds the copy.
	db := c.cluster.embeddedDB
	isIndependent := errors.Is(err, recoverycopy.ErrForeign) && !db.Standing().Follows()
	if !db.Standing().CloneHeld() || (err != nil && !isIndependent) {
		return kept, false, err
	}
	if err := c.recoveryCopy.EndCloneHold(ctx); err != nil {
		c.env.log.Warn("failed to end the hold on a cloned database", "error", err)
		return kept, false, service.Wrap(service.Unavailable, err, "failed to end the hold on the cloned database; run the command again")
	}
	c.cloneLogged.Store(false)
	c.env.log.Info("ended the hold on a cloned database")
	return kept, true, nil
}

// replaceCopy makes this server the holder, and returns the directory in which it saved the former copy, if any.
func (c *recoveryCopier) replaceCopy(ctx context.Context) (kept string, _ error) {
	err := c.recoveryCopy.TakeOver(ctx, func() (string, error) {
		path, err := c.createAside()
		kept = filepath.Dir(path)
		return path, err
	})
	switch {
	case errors.Is(err, recoverycopy.ErrForeign):
		return "", service.Wrap(service.Conflict, err, "another server holds the recovery copy and is running; stop that server first").
			Because("recovery_copy_in_use")
	case err != nil:
		c.env.log.Warn("failed to take over the recovery copy", "error", err)
		return "", service.Wrap(service.Unavailable, err, "failed to take over the recovery copy; check the database, the encryption keys and the server log")
	case kept != "":
		c.env.log.Warn("replaced the recovery copy with this server's data", "kept", kept)
	}
	return kept, nil
}

// createAside creates a data directory for a recovery copy that is about to be replaced, and returns the
// path of its database.
func (c *recoveryCopier) createAside() (string, error) {
	dir, err := os.MkdirTemp(c.env.settings.Data.Dir, time.Now().UTC().Format("former-copy-20060102T150405Z-"))
	return filepath.Join(dir, datadir.Database), err
}
