// Package copier maintains the recovery copy, a replica of the embedded database in the external database.
package copier

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
)

const (
	copyInterval   = 200 * time.Millisecond
	copyRetryDelay = time.Second // after a failed attempt

	// CloneAdvice says how to end the hold on a clone.
	CloneAdvice = "if this server replaces the original, run pharos database take-over; for staging, see \"Clone a database for staging\" in docs/storage.md"
)

// Options configures a Copier.
type Options struct {
	Embedded *store.Store
	External *persistence.External
	Elected  func() <-chan struct{} // signals that leadership may have changed
	Dir      string                 // the data directory, in which a replaced copy is saved
	Database string                 // the file name of a data directory's database
	Log      *slog.Logger
}

// Copier maintains the recovery copy. Only the leader writes the copy. If another server sharing the database
// is the copy's holder (its writer), the leader can instead follow the copy, by applying it to the embedded database.
type Copier struct {
	o Options

	recoveryCopy *recoverycopy.Copy
	leading      bool                  // this node is the leader and has caught up
	lastErr      atomic.Pointer[error] // why the last attempt failed; nil after a success
	unheld       atomic.Bool           // the copy has another server's data, and no holder is running
	cloneLogged  atomic.Bool           // the current hold on a clone has been logged
	following    bool                  // whether the last attempt followed the copy; used to log only a change
}

// New returns a Copier. From then on, the writes to o.Embedded need the admission of the recovery copy.
func New(o Options) *Copier {
	c := &Copier{o: o}
	c.recoveryCopy = o.Embedded.OpenRecoveryCopy(o.External, c.createAside)
	o.Embedded.DB.ObserveRestore(c.logCloneHold)
	c.logCloneHold()
	return c
}

// Copy returns the recovery copy.
func (c *Copier) Copy() *recoverycopy.Copy { return c.recoveryCopy }

// Err returns why the last attempt to copy failed, or nil.
func (c *Copier) Err() error {
	if err := c.lastErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Unheld reports whether the copy has another server's data, and no holder is running.
func (c *Copier) Unheld() bool { return c.unheld.Load() }

// CatchUp briefly tries to apply the copy's changes to a standalone server that starts with existing data.
func (c *Copier) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, recoverycopy.FinalTimeout)
	defer cancel()
	_ = c.recoveryCopy.CatchUp(ctx) // Run retries, and reports the error
}

// logCloneHold logs the hold on a clone once per process and hold.
func (c *Copier) logCloneHold() {
	held := c.o.Embedded.DB.Standing().CloneHeld()
	if wasLogged := c.cloneLogged.Swap(held); held && !wasLogged {
		c.o.Log.Warn("database is a clone of another server's; notifications and inherited persistent instances are on hold", "hint", CloneAdvice)
	}
}

// Restore fills the new data directory of a standalone server from the copy.
func (c *Copier) Restore(ctx context.Context) error {
	restored, err := c.recoveryCopy.Begin(ctx)
	if err != nil {
		return recoverycopy.RestoreError(err)
	}
	if restored {
		recoverycopy.LogRestored(c.o.Log)
	}
	return nil
}

// isWriter reports whether this node leads, and does not follow another server's copy.
func (c *Copier) isWriter() bool {
	return c.o.Embedded.Leads() && !c.o.Embedded.DB.Standing().Follows()
}

// Run updates the recovery copy whenever this node is the leader. When ctx is canceled, a leader
// copies the remaining changes once more.
func (c *Copier) Run(ctx context.Context) error {
	err := service.LeaderLoop{
		Name: "copy embedded data to the external database", Leads: c.o.Embedded.Leads,
		Elected: c.o.Elected, Every: copyRetryDelay, Log: c.o.Log,
	}.Run(ctx, c.copyWhileLeader)
	c.leading = c.leading && c.o.Embedded.Leads()
	if c.leading && c.isWriter() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoverycopy.FinalTimeout)
		defer cancel()
		c.copyChanges(last)
	}
	return err
}

// copyWhileLeader updates the recovery copy repeatedly until ctx is canceled, which happens when
// leadership is lost.
func (c *Copier) copyWhileLeader(ctx context.Context) error {
	defer c.lastErr.Store(nil)
	defer c.unheld.Store(false)
	err := c.o.Embedded.Current(ctx)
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

// Close copies the final writes of a standalone server and releases the recovery copy. It does
// nothing if the server never started copying.
func (c *Copier) Close() error {
	if !c.leading || !c.isWriter() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), recoverycopy.FinalTimeout)
	defer cancel()
	c.copyChanges(ctx)
	if err := c.recoveryCopy.Release(ctx); err != nil {
		c.o.Log.Debug("failed to release the copy in the external database at shutdown", "error", err)
	}
	return nil
}

// copyChanges syncs the recovery copy if a sync is due or the last one failed. It records the
// outcome in lastErr, and logs only the first of consecutive failures.
func (c *Copier) copyChanges(ctx context.Context) {
	if !c.recoveryCopy.Due() && c.lastErr.Load() == nil {
		return
	}
	err := c.recoveryCopy.Keep(ctx)
	c.unheld.Store(errors.Is(err, recoverycopy.ErrForeign) && c.recoveryCopy.Unheld())
	follows := c.o.Embedded.DB.Standing().Follows()
	if follows && !c.following {
		c.o.Log.Info("following the recovery copy of another server until that server is gone")
	}
	c.following = follows
	switch {
	case ctx.Err() != nil, errors.Is(err, recoverycopy.ErrReplaced): // package recovery restarts a replaced node
	case err == nil:
		c.lastErr.Store(nil)
	case c.lastErr.Swap(&err) == nil:
		c.o.Log.Warn("failed to copy embedded data to the external database; it cannot be recovered if the data directory is lost",
			"at_risk", recoverycopy.EmbeddedOnlyData, "why", recoverycopy.DescribeError(err), "hint", "run pharos doctor for a fix")
	}
}

// TakeOver implements backups.CopyHolder. It returns the directory in which the replaced copy was saved, or ""
// if none was saved, and whether it ended the hold on a clone. c is nil with embedded storage.
func (c *Copier) TakeOver(ctx context.Context) (kept string, holdEnded bool, _ error) {
	if c == nil {
		return "", false, service.Errorf(service.BadParam, "this server uses no external database, so it has no recovery copy").Because("no_recovery_copy")
	}
	if err := c.o.Embedded.Current(ctx); err != nil {
		return "", false, err
	}
	kept, err := c.replaceCopy(ctx)
	// An independent server has its own data, so it can end its hold while another server holds the copy.
	db := c.o.Embedded.DB
	isIndependent := errors.Is(err, recoverycopy.ErrForeign) && !db.Standing().Follows()
	if !db.Standing().CloneHeld() || (err != nil && !isIndependent) {
		return kept, false, err
	}
	if err := c.recoveryCopy.EndCloneHold(ctx); err != nil {
		c.o.Log.Warn("failed to end the hold on a cloned database", "error", err)
		return kept, false, service.Wrap(service.Unavailable, err, "failed to end the hold on the cloned database; run the command again")
	}
	c.cloneLogged.Store(false)
	c.o.Log.Info("ended the hold on a cloned database")
	return kept, true, nil
}

// replaceCopy makes this server the holder, and returns the directory in which it saved the former copy, if any.
func (c *Copier) replaceCopy(ctx context.Context) (kept string, _ error) {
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
		c.o.Log.Warn("failed to take over the recovery copy", "error", err)
		return "", service.Wrap(service.Unavailable, err, "failed to take over the recovery copy; check the database, the encryption keys and the server log")
	case kept != "":
		c.o.Log.Warn("replaced the recovery copy with this server's data", "kept", kept)
	}
	return kept, nil
}

// createAside creates a data directory for a recovery copy that is about to be replaced, and returns the
// path of its database.
func (c *Copier) createAside() (string, error) {
	dir, err := os.MkdirTemp(c.o.Dir, time.Now().UTC().Format("former-copy-20060102T150405Z-"))
	return filepath.Join(dir, c.o.Database), err
}
