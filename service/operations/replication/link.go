// Package replication keeps two servers in sync, for a migration or between data centers.
// Each server is a side of the link.
//
// Durable records use a three-way merge against the digest that both sides last shared. This
// prevents echoes, distinguishes deletions from creations, and needs no clocks. Listings only
// select the records to read. Every write is based on reads of the record itself.
//
// Ephemeral instances belong to the server that their client connects to. The other side gets
// mirrors, which are marked with their origin and are never mirrored again.
package replication

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// ErrDown marks an error that affects a whole side, and aborts the current sync round. Other errors
// affect only one record.
var ErrDown = errors.New("unavailable")

// Source reads durable records. A Source or a Registry must be safe for concurrent use.
type Source interface {
	Namespaces(ctx context.Context) ([]string, error)
	// List may also return entries outside the requested namespaces and kinds.
	List(ctx context.Context, namespaces []string, kinds []transfer.Kind) ([]transfer.Entry, error)
	// Get returns a nil record and no error only if the source confirms that the record does not
	// exist.
	Get(ctx context.Context, k transfer.Key) (transfer.Record, error)
	History(ctx context.Context, k transfer.Key) ([]transfer.Version, error)
}

// Side is one of the two servers of a link.
type Side struct {
	Source

	Name      string
	Product   string
	Put       func(context.Context, transfer.Change) error // nil if the side is read-only
	Batches   Batches                                      // nil if the side reads and writes only single records
	Registry  Registry                                     // nil if the side has no instances
	Beat      time.Duration                                // heartbeat interval for mirrors on this side
	Kinds     []transfer.Kind                              // supported durable kinds
	Lacks     []string                                     // the names of the record fields that the side does not support
	BetaOnly  bool                                         // the API exposes no rollouts other than beta releases
	NoTOML    bool                                         // the side stores the config type toml as text
	Partial   bool                                         // the data is incomplete, so a missing record is not a deletion
	Pharos    bool                                         // the side is a Pharos server: it accepts history and accounts, and its reads are linearizable
	Anonymous bool                                         // the link does not log in
	Limits    []string                                     // human-readable descriptions of data that the side cannot export

	User, Password string // the credentials with which the link logs in; empty if it uses none or a token

	Identity func() persistence.Identity        // identifies the side's stores as of the last List; nil if unsupported
	Count    func(context.Context) (int, error) // counts the instances in all namespaces; nil if Namespaces already covers them
}

// Indexes of the source and the target in per-side arrays.
const (
	sourceSide = 0
	targetSide = 1
)

// maxParallel limits the number of records that are processed concurrently.
const maxParallel = 8

// Link synchronizes two sides.
type Link struct {
	rules Rules
	sides [2]*Side
	state *State // nil in compare-only mode
	log   *slog.Logger

	mu      sync.Mutex // guards the following fields
	status  Status
	results [2]roundResult // latest results for records (0) and instances (1)
}

// New returns a Link. If state is nil, the link only compares and never writes.
func New(source, target *Side, rules Rules, state *State, log *slog.Logger) *Link {
	return &Link{rules: rules, sides: [2]*Side{source, target}, state: state, log: log}
}

// Once runs a one-time sync. It repeats the merge of durable records until nothing is left to
// write, for at most ten rounds, and then runs one round for instances. In compare-only mode it
// compares once.
func (l *Link) Once(ctx context.Context) error {
	const rounds = 10 // a source that keeps changing must not keep the command running
	m := newMerger(l)
	for range rounds {
		out := m.runRound(ctx)
		l.recordResult(0, out)
		if out.err != nil {
			return out.err
		}
		if !out.wrote {
			break
		}
		sleep.For(ctx, l.rules.Interval/10)
	}
	round := newMirrorer(l).runRound
	if !l.isMirroring() {
		round = l.checkUnlisted
	}
	out := round(ctx)
	l.recordResult(1, out)
	return out.err
}

// Run syncs continuously until ctx is canceled. It leaves mirrors registered, so that callers do
// not notice a restart.
func (l *Link) Run(ctx context.Context) {
	rounds := []func(context.Context) roundResult{newMerger(l).runRound}
	if l.isMirroring() { // a separate loop, so that a long copy does not delay instances
		rounds = append(rounds, newMirrorer(l).runRound)
	}
	var wg sync.WaitGroup
	for part, round := range rounds {
		wg.Go(func() {
			for out := round(ctx); ctx.Err() == nil; out = round(ctx) {
				if l.recordResult(part, out) {
					l.logStatus()
				}
				sleep.For(ctx, max(l.rules.Interval, out.minPause))
			}
		})
	}
	wg.Wait()
}

func (l *Link) isMirroring() bool {
	return l.rules.Mirror && l.rules.Services != nil && l.sides[sourceSide].Registry != nil && l.sides[targetSide].Registry != nil
}

// namespaces returns the namespaces that the rules select. If the rules select all, it returns
// knownIDs plus the namespaces of the sides that respond.
func (l *Link) namespaces(ctx context.Context, knownIDs []string) ([]string, [2]error) {
	if len(l.rules.Namespaces) > 0 {
		return l.rules.Namespaces, [2]error{}
	}
	found, errs := callBoth(l, func(i int) ([]string, error) { return l.sides[i].Namespaces(ctx) })
	all := slices.Concat([]string{""}, knownIDs, found[sourceSide], found[targetSide])
	slices.Sort(all)
	return slices.Compact(all), errs
}

// callBoth calls fetch for both sides concurrently, and prefixes each error with the side's name.
func callBoth[T any](l *Link, fetch func(side int) (T, error)) (out [2]T, errs [2]error) {
	var wg sync.WaitGroup
	for i, s := range l.sides {
		wg.Go(func() {
			out[i], errs[i] = fetch(i)
			if errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", s.Name, errs[i])
			}
		})
	}
	wg.Wait()
	return out, errs
}

// forEachParallel calls fn for all items, at most maxParallel at a time. It stops and returns the
// error if fn returns ErrDown or ctx is canceled, and ignores other errors.
func forEachParallel[T any](ctx context.Context, items []T, fn func(T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(maxParallel)
	for _, item := range items {
		g.Go(func() error {
			if running.Err() != nil {
				return running.Err()
			}
			if err := fn(item); errors.Is(err, ErrDown) {
				return err
			}
			return ctx.Err()
		})
	}
	return g.Wait()
}
