// Package shared keeps a node's caches consistent with an external database that other servers also
// write to. These are the other nodes of the cluster, or a Nacos server that runs alongside.
//
// Each node reports the rows that it has changed to its peers, which reload them. Polling finds the
// changes that were not reported, and reveals servers outside the cluster that write configs.
package shared

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/historytail"
)

// Options configures a Follower.
type Options struct {
	DB     *persistence.DB // the shared database
	Config *config.Service
	Auth   *auth.Service
	Log    *slog.Logger

	Peer  *peer.Node      // nil on a standalone server
	Peers func() []string // returns the peer addresses of the other reachable members

	Members func() []string // returns the addresses of all members in a stable order; nil on a standalone server

	Poll time.Duration // interval for reading the config history; 0 means 2 seconds
	Scan time.Duration // interval for scanning config modification times; 0 means 25 seconds
	Full time.Duration // interval for comparing all configs; 0 means 9 minutes
}

// Follower applies other servers' database writes to this node's caches. It is unrelated to a Raft
// follower.
type Follower struct {
	o Options

	outgoing      changeBuffer  // this node's writes, to be reported to peers
	outgoingReady chan struct{} // signals that outgoing has changes; capacity 1

	incoming      changeBuffer  // the changes that peers have reported
	incomingReady chan struct{} // signals that incoming has changes; capacity 1

	restored atomic.Bool // changes may have been missed, so the next poll compares all configs

	// These fields are used only by poll.
	stamps stampTracker
	cursor *historytail.Cursor // nil until the first poll
	hold   holdSummary         // the hold that the cache reflects

	journal journal
	claims  claims
	stats   stats
}

// New returns a Follower for o.DB. It immediately starts to accept reports from peers and to
// observe this node's writes.
func New(o Options) *Follower {
	if o.Poll == 0 {
		o.Poll = 2 * time.Second
	}
	if o.Scan == 0 {
		o.Scan = 25 * time.Second // leaves time to apply an edit within the documented 30 seconds
	}
	if o.Full == 0 {
		o.Full = 9 * time.Minute // and within the documented 10 minutes
	}
	f := &Follower{o: o, stamps: stampTracker{db: o.DB}, outgoingReady: make(chan struct{}, 1), incomingReady: make(chan struct{}, 1)}
	f.journal.entries = map[config.Key]journalEntry{}
	o.DB.Observe(f.recordWrite)
	o.DB.ObserveRestore(func() { f.restored.Store(true) })
	o.DB.ObserveAttempts(f.claims.begin)
	if o.Peer != nil {
		o.DB.Observe(f.onCommit)
		o.Config.ObserveStale(f.onStale)
		peer.Handle(o.Peer, rpcChanged, f.handleReport)
	}
	return f
}

// Run exchanges reports with peers and polls the database until ctx is canceled.
func (f *Follower) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { f.applyReports(ctx); return nil })
	g.Go(func() error { f.poll(ctx); return nil })
	if f.o.Peer != nil {
		g.Go(func() error { f.broadcast(ctx); return nil })
	}
	return g.Wait()
}

// onCommit queues a write of this node to be reported to its peers, if the write changes configs,
// users, roles, permissions or tokens. It ignores all other writes.
func (f *Follower) onCommit(op persistence.Op, res persistence.Result) {
	var c changeReport
	switch o := op.(type) {
	case persistence.PublishConfig:
		c.Configs, c.Writes = []config.Key{o.ConfigKey}, []config.PeerWrite{{ID: res.ID, MD5: o.MD5}}
	case persistence.UpdateMetadata:
		c.Configs = []config.Key{o.ConfigKey}
	case persistence.RemoveConfig:
		c.Configs = []config.Key{o.ConfigKey}
	case persistence.RemoveConfigs:
		c.Configs = res.Keys
	case persistence.PublishGray:
		c.Configs = []config.Key{o.ConfigKey}
	case persistence.RemoveGray:
		c.Configs = []config.Key{o.ConfigKey}
	case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
		persistence.AddPermission, persistence.RemovePermission, persistence.RevokeTokens, persistence.EndSession:
		c.Users = true
	default:
		return
	}
	f.outgoing.add(&c)
	wake(f.outgoingReady)
}

// onStale reports a change that this node has found in the database to its peers, so that the nodes
// do not serve different content until each of them has polled.
func (f *Follower) onStale(k config.Key) {
	f.outgoing.add(&changeReport{Configs: []config.Key{k}, Found: []config.Key{k}})
	wake(f.outgoingReady)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// applyReports reloads the data that peers report as changed, until ctx is canceled.
func (f *Follower) applyReports(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.incomingReady:
		}
		c := f.incoming.drain()
		if c.Users {
			f.o.Auth.Stale()
			f.o.DB.SeenAccounts()
		}
		if c.All {
			if _, err := f.o.Config.CompareAll(ctx); err != nil {
				f.logFailure(ctx, err)
			}
			continue
		}
		f.refreshReported(ctx, &c)
	}
}

func (f *Follower) refreshReported(ctx context.Context, c *changeReport) {
	f.stats.reported.Add(int64(len(c.Configs)))
	published := map[config.Key]config.PeerWrite{}
	for i, k := range c.Configs {
		if w := c.write(i); w.ID != 0 {
			published[k] = w
		} else if err := f.o.Config.Refresh(ctx, k); err != nil {
			f.logFailure(ctx, err)
		}
	}
	if err := f.o.Config.RefreshPublished(ctx, published); err != nil {
		f.logFailure(ctx, err)
	}
}

// logFailure logs a failure to read changes, unless ctx is canceled or the database is unavailable.
// The changes are not lost, because polling finds them later.
func (f *Follower) logFailure(ctx context.Context, err error) {
	if ctx.Err() != nil || errors.Is(err, persistence.ErrUnavailable) { // a database outage has already been logged
		return
	}
	f.o.Log.Warn("failed to read changes that other servers made to the database; will retry", "error", err)
}
