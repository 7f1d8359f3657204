package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/doctor"
)

const (
	copyEvery = 200 * time.Millisecond
	copyRetry = time.Second // after a failed attempt
	copyLast  = 2 * time.Second

	// newDirMarker is a file that marks a new data directory until the external database has been
	// checked for a recovery copy.
	newMark = "begin.pending"

	// embeddedOnlyData lists, for messages, the data that is lost with the data directory if there
	// is no recovery copy.
	atRisk = "approval policies, change requests, intentions, alarm receivers, DNS zones, persistent instances and locks"
)

// copier keeps the embedded database in the external database while this node leads.
type copier struct {
	n       *storagePart
	copy    *persistence.Copy
	leading bool                  // and has caught up since
	problem atomic.Pointer[error] // why the data is not copied; nil if it is
}

// openCopy lets a standalone server begin from the copy. In a cluster the founder does, see seed.
func (n *storagePart) openCopy(ctx context.Context) error {
	write := func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		return n.writer(n.db)(ctx, op) // the log is opened later
	}
	n.copier = &copier{n: n, copy: persistence.NewCopy(n.db, n.rows, write)}
	n.loops = append(n.loops, n.copier.run)
	if !n.set.Cluster.Standalone {
		n.lasting = append(n.lasting, n.copier.showAlive)
		return nil
	}
	n.closers = append(n.closers, n.copier.close)
	mark := filepath.Join(n.set.Data.Dir, newMark)
	if !exists(mark) {
		return nil
	}
	if err := n.copier.begin(ctx); err != nil {
		return err
	}
	return os.Remove(mark)
}

// markNewDir marks the data directory of a standalone server as new, so that it is still treated as
// new if the first startup fails. A directory that has been used is never restored from the
// recovery copy, which may belong to another stopped server.
func (n *storagePart) markNew() error {
	if n.used || !n.set.Cluster.Standalone {
		return nil
	}
	return atomicfile.Write(filepath.Join(n.set.Data.Dir, newMark), nil)
}

// seedCluster restores the recovery copy before this node bootstraps a new cluster. It retries
// while the external database is unavailable, and does nothing if c is nil.
func (n *storagePart) seed(ctx context.Context) error {
	if n.copier == nil {
		return nil
	}
	for {
		err := n.copier.begin(ctx)
		if !errors.Is(err, persistence.ErrUnavailable) {
			return err
		}
		n.log.Warn("waiting for the external database before creating the cluster, because it may contain data to restore", "error", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(copyRetry):
		}
	}
}

func (c *copier) begin(ctx context.Context) error {
	began, err := c.copy.Begin(ctx)
	if err != nil {
		return fmt.Errorf("failed to restore the empty data directory from its copy in the external database: %w; "+
			"to discard the copy and start without "+atRisk+", run DELETE FROM pharos_copy", err)
	}
	if began {
		c.n.log.Warn("restored empty data directory from its copy in the external database; the last second of changes may be missing")
	}
	return nil
}

func (c *copier) run(ctx context.Context) error {
	n := c.n
	err := service.LeaderLoop{Name: "copy embedded data to the external database", Leads: n.leads, Elected: n.elected, Every: copyRetry, Log: n.log}.Run(ctx, c.keep)
	if c.leading = c.leading && n.leads(); c.leading {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), copyLast)
		defer cancel()
		c.round(last)
	}
	return err
}

// heartbeat marks the recovery copy as in use once per second while the cluster has no leader to do
// so. It runs until ctx is canceled.
func (c *copier) showAlive(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if leader, _, _ := c.n.raft.Leader(); leader != "" {
			continue
		}
		if err := c.copy.ShowAlive(ctx); err != nil && ctx.Err() == nil {
			c.n.log.Debug("failed to mark the copy in the external database as in use", "error", err)
		}
	}
}

// copyWhileLeader updates the recovery copy repeatedly until ctx is canceled, which happens when
// leadership is lost.
func (c *copier) keep(ctx context.Context) error {
	defer c.problem.Store(nil)
	err := c.n.current(ctx)
	for c.leading = err == nil; c.leading && ctx.Err() == nil; {
		start := time.Now()
		c.round(ctx)
		pause := max(copyEvery, min(time.Since(start), copyRetry)) // limits CPU use for a large database
		if c.problem.Load() != nil {
			pause = copyRetry
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return err
}

// close copies the final writes of a standalone server and releases the recovery copy.
func (c *copier) close() error {
	if !c.leading {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), copyLast)
	defer cancel()
	c.round(ctx)
	if err := c.copy.Release(ctx); err != nil {
		c.n.log.Debug("failed to release the copy in the external database at shutdown", "error", err)
	}
	return nil
}

func (c *copier) round(ctx context.Context) {
	n := c.n
	if !c.copy.Due() && c.problem.Load() == nil {
		return
	}
	err := c.copy.Keep(ctx)
	switch {
	case ctx.Err() != nil:
	case err == nil:
		c.problem.Store(nil)
	case c.problem.Swap(&err) == nil:
		n.log.Warn("failed to copy embedded data to the external database; it cannot be recovered if the data directory is lost",
			"at_risk", atRisk, "why", whyNotCopied(err), "hint", "run pharos doctor for a fix")
	}
}

func whyNotCopied(err error) string {
	if errors.Is(err, persistence.ErrUnsupported) {
		return "the database user lacks permission to create tables"
	}
	return err.Error()
}

func (c *copier) examine(self string, found *doctor.Findings) {
	switch err := c.problem.Load(); {
	case err == nil:
	case errors.Is(*err, persistence.ErrForeignCopy):
		found.Add("copy_foreign", self)
	default:
		found.Add("copy_failing", self, "error", whyNotCopied(*err))
	}
}
