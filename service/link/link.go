// Package link keeps two servers equal, for a migration or between data centres.
//
// Durable records are merged three ways, against the digest that both sides last had. So a copy
// is not copied back, a deletion is told from a creation, and no clocks are compared. Listings
// only say which records to read: what is written rests on reads of the record itself.
//
// Ephemeral instances belong to the server that their client talks to. The other side gets
// mirrors, which are marked with their origin and are never mirrored again.
package link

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
	"github.com/pharos-registry/pharos/service/transfer"
)

// ErrDown marks the errors that concern a whole side. They end a round; others concern one record.
var ErrDown = errors.New("unavailable")

// Source has durable records. It is safe for concurrent use, as is a Registry.
type Source interface {
	Namespaces(ctx context.Context) ([]string, error)
	// List may return more than it is asked for.
	List(ctx context.Context, namespaces []string, kinds []transfer.Kind) ([]transfer.Entry, error)
	// Get returns nil only if the source has said that there is no such record.
	Get(ctx context.Context, k transfer.Key) (transfer.Record, error)
	History(ctx context.Context, k transfer.Key) ([]transfer.Version, error)
}

// Side is one end of a link.
type Side struct {
	Source

	Name      string
	Product   string
	Put       func(context.Context, transfer.Change) error // nil if it is read-only
	Registry  Registry                                     // nil if it has no instances
	Beat      time.Duration                                // how often its mirrors need a heartbeat
	Kinds     []transfer.Kind                              // the durable ones that it has
	Lacks     []string                                     // fields that it has not
	BetaOnly  bool                                         // it shows no other gray releases
	NoTOML    bool                                         // it stores the type toml as text
	Partial   bool                                         // what it lacks has not been deleted
	Pharos    bool                                         // it takes history and accounts, and its reads are linearizable
	Anonymous bool                                         // it is called without a login
	Limits    []string                                     // what it cannot give, for people

	Identity func() persistence.Identity        // of its stores at the last List; nil if it tells none
	Count    func(context.Context) (int, error) // of the instances in all namespaces; nil if Namespaces lists all that have one
}

// The indexes of the sides.
const (
	from = 0
	to   = 1
)

// parallel is how many records are worked on at once.
const parallel = 8

// Link joins two sides.
type Link struct {
	rules Rules
	sides [2]*Side
	state *State // nil only compares
	log   *slog.Logger

	mu     sync.Mutex // guards the following fields
	status Status
	parts  [2]outcome // of records and of instances
}

// New returns a link. Without a state it compares and writes nothing.
func New(source, target *Side, rules Rules, state *State, log *slog.Logger) *Link {
	return &Link{rules: rules, sides: [2]*Side{source, target}, state: state, log: log}
}

// Once copies until nothing is left to write, or compares once.
func (l *Link) Once(ctx context.Context) error {
	const rounds = 10 // a source that keeps changing must not keep the command running
	m := newMerger(l)
	for range rounds {
		out := m.round(ctx)
		if l.publish(0, out); out.err != nil {
			return out.err
		}
		if !out.again {
			break
		}
		pause(ctx, l.rules.Interval/10)
	}
	round := newMirrorer(l).round
	if !l.mirrors() {
		round = l.survey
	}
	out := round(ctx)
	l.publish(1, out)
	return out.err
}

// Run follows both sides until ctx ends. Mirrors stay, so that consumers do not notice a restart.
func (l *Link) Run(ctx context.Context) {
	rounds := []func(context.Context) outcome{newMerger(l).round}
	if l.mirrors() { // apart, so that instances do not wait for a long copy
		rounds = append(rounds, newMirrorer(l).round)
	}
	var wg sync.WaitGroup
	for part, round := range rounds {
		wg.Go(func() {
			for out := round(ctx); ctx.Err() == nil; out = round(ctx) {
				if l.publish(part, out) {
					l.logStatus()
				}
				pause(ctx, max(l.rules.Interval, out.rest))
			}
		})
	}
	wg.Wait()
}

func (l *Link) mirrors() bool {
	return l.rules.Mirror && l.rules.Services != nil && l.sides[from].Registry != nil && l.sides[to].Registry != nil
}

// namespaces returns the chosen namespaces, or else the known ones and those of the sides that answer.
func (l *Link) namespaces(ctx context.Context, known []string) ([]string, [2]error) {
	if len(l.rules.Namespaces) > 0 {
		return l.rules.Namespaces, [2]error{}
	}
	found, errs := both(l, func(i int) ([]string, error) { return l.sides[i].Namespaces(ctx) })
	all := slices.Concat([]string{""}, known, found[from], found[to])
	slices.Sort(all)
	return slices.Compact(all), errs
}

// both asks the two sides at once.
func both[T any](l *Link, ask func(side int) (T, error)) (out [2]T, errs [2]error) {
	var wg sync.WaitGroup
	for i, s := range l.sides {
		wg.Go(func() {
			if out[i], errs[i] = ask(i); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", s.Name, errs[i])
			}
		})
	}
	wg.Wait()
	return out, errs
}

// each calls do for all items, until one finds a side down.
func each[T any](ctx context.Context, items []T, do func(T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for _, item := range items {
		g.Go(func() error {
			if running.Err() != nil {
				return running.Err()
			}
			if err := do(item); errors.Is(err, ErrDown) {
				return err
			}
			return ctx.Err()
		})
	}
	return g.Wait()
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
