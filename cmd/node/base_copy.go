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

// recoveryCopier maintains the recovery copy, a replica of the embedded database in the external
// database. Only the leader writes the copy.
type copier struct {
	env     *env
	cluster *clusterPart

	copy    *persistence.Copy
	leading bool                  // this node is the leader and has caught up
	problem atomic.Pointer[error] // why the last attempt failed; nil after a success
}

// newRecoveryCopier registers the copier's loops. A standalone server with a new data directory is
// restored from the copy here; a cluster is restored by seedCluster.
func newCopier(ctx context.Context, e *env, store *dataStore, c *clusterPart) (*copier, error) {
	write := func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		return store.writer(store.db)(ctx, op) // resolved per write, because Raft is not open yet
	}
	r := &copier{env: e, cluster: c, copy: persistence.NewCopy(store.db, store.rows, write)}
	e.loops = append(e.loops, r.run)
	if !e.set.Cluster.Standalone {
		e.lasting = append(e.lasting, r.showAlive)
		return r, nil
	}
	e.closers = append(e.closers, r.close)
	marker := filepath.Join(e.set.Data.Dir, newMark)
	if !exists(marker) {
		return r, nil
	}
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	return r, os.Remove(marker)
}

// seedCluster restores the recovery copy before this node bootstraps a new cluster. It retries
// while the external database is unavailable, and does nothing if c is nil.
func (c *copier) seed(ctx context.Context) error {
	if c == nil {
		return nil
	}
	for {
		err := c.begin(ctx)
		if !errors.Is(err, persistence.ErrUnavailable) {
			return err
		}
		c.env.log.Warn("waiting for the external database before creating the cluster, because it may contain data to restore", "error", err)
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
		c.env.log.Warn("restored empty data directory from its copy in the external database; the last second of changes may be missing")
	}
	return nil
}

func (c *copier) run(ctx context.Context) error {
	err := service.LeaderLoop{Name: "copy embedded data to the external database", Leads: c.cluster.leads, Elected: c.cluster.elected, Every: copyRetry, Log: c.env.log}.Run(ctx, c.keep)
	if c.leading = c.leading && c.cluster.leads(); c.leading {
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
		if leader, _, _ := c.cluster.raft.Leader(); leader != "" {
			continue
		}
		if err := c.copy.ShowAlive(ctx); err != nil && ctx.Err() == nil {
			c.env.log.Debug("failed to mark the copy in the external database as in use", "error", err)
		}
	}
}

// copyWhileLeader updates the recovery copy repeatedly until ctx is canceled, which happens when
// leadership is lost.
func (c *copier) keep(ctx context.Context) error {
	defer c.problem.Store(nil)
	err := c.cluster.current(ctx)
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
		c.env.log.Debug("failed to release the copy in the external database at shutdown", "error", err)
	}
	return nil
}

func (c *copier) round(ctx context.Context) {
	if !c.copy.Due() && c.problem.Load() == nil {
		return
	}
	err := c.copy.Keep(ctx)
	switch {
	case ctx.Err() != nil:
	case err == nil:
		c.problem.Store(nil)
	case c.problem.Swap(&err) == nil:
		c.env.log.Warn("failed to copy embedded data to the external database; it cannot be recovered if the data directory is lost",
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
