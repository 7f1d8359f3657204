// Package dbsync tells a node when to look at an external database that others also write to: the
// other nodes of the cluster, a Nacos server that runs alongside, or a DBA.
//
// Each node reports its writes to its peers, with their content. Polling finds the changes that were
// not reported, and reveals servers outside the cluster that write configs. Both only pass what they
// learn to package persistence, which decides what a difference means.
package dbsync

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/historytail"
)

// Options configures a Follower.
type Options struct {
	DB      *persistence.DB  // the shared database
	Tracker *tracker.Tracker // follows DB
	Config  *config.Service
	Auth    *auth.Service
	Log     *slog.Logger

	Peer    *peer.Node       // nil on a standalone server
	Backlog *backlog.Backlog // required with Peer
	Peers   func() []string  // returns the peer addresses of the other reachable members

	Members func() []string // returns the addresses of all members in a stable order; nil on a standalone server

	Poll time.Duration // interval for reading the config history; 0 means 2 seconds
	Scan time.Duration // interval for scanning config modification times; 0 means 25 seconds
	Full time.Duration // interval for comparing all configs; 0 means 9 minutes
}

// Follower applies other servers' database writes to this node's caches. It is unrelated to a Raft
// follower.
type Follower struct {
	o Options

	outgoing      peerQueues    // this node's writes, to be reported to peers
	outgoingReady chan struct{} // signals that outgoing has changes; capacity 1

	configs, tables inbox // separate, so that a revocation does not wait for configs, nor a config for accounts

	peerScanned chan struct{} // signals that peerScan has been set; capacity 1
	peerScan    atomic.Uint64 // the checksum of a peer's latest scan
	holdsDiffer atomic.Bool   // a peer has another hold

	restored atomic.Bool         // the new history rows may come from a dump
	cursor   *historytail.Cursor // nil until the first poll; used only by poll

	claims claims
	stats  stats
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
	f := &Follower{
		o: o, peerScanned: make(chan struct{}, 1), outgoingReady: make(chan struct{}, 1),
	}
	f.configs.open(f.readConfigs)
	f.tables.open(f.readTables)
	o.DB.Watch(f.handleEvent)
	o.DB.ObserveRestore(func() { f.restored.Store(true) })
	o.DB.ObserveAttempts(f.claims.begin)
	if o.Peer != nil {
		peer.Handle(o.Peer, rpcExchange, f.handleExchange)
		peer.Handle(o.Peer, rpcCompare, f.handleComparison)
		peer.Handle(o.Peer, rpcChanged, f.handleReport)
		f.configs.source, f.tables.source = o.Backlog.Add(f.configs.catchUp), o.Backlog.Add(f.catchUpTables)
	}
	return f
}

// Run exchanges reports with peers and polls the database until ctx is canceled.
func (f *Follower) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { f.configs.run(ctx, f.logFailure); return nil })
	g.Go(func() error { f.tables.run(ctx, f.logFailure); return nil })
	g.Go(func() error { f.poll(ctx); return nil })
	g.Go(func() error { f.scan(ctx); return nil })
	if f.o.Peer != nil {
		g.Go(func() error { f.broadcast(ctx); return nil })
		g.Go(func() error { f.shareHolds(ctx); return nil })
	}
	return g.Wait()
}

// handleEvent reports the changes that this node has made or found to its peers, so that the nodes do
// not serve different data until each of them has polled.
func (f *Follower) handleEvent(e *persistence.Event) {
	c := changeReport{Configs: []config.Key{e.Key}}
	switch {
	case e.Cause == persistence.Reloaded, e.Kind == persistence.ConfigsReset:
		return
	case e.Tables != nil:
		c = changeReport{Users: true, Tables: e.Tables, Edits: e.Edits}
	case e.Cause == persistence.Found:
		f.stats.found.Add(1)
		c.Found = c.Configs
	case e.Kind != persistence.HistoryChanged:
		c.Events = []*persistence.Event{e}
	}
	f.report(&c)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// logFailure logs any failure to read changes, unless ctx is canceled or the database is unavailable.
// The changes are not lost, because polling finds them later.
func (f *Follower) logFailure(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil || errors.Is(err, persistence.ErrUnavailable) { // a database outage has already been logged
		return
	}
	f.o.Log.Warn("failed to read changes that other servers made to the database; will retry", "error", err)
}
