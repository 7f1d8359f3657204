// Package kubesync registers the ready endpoints of Kubernetes Services as instances.
//
// Watchers cache the Kubernetes objects, a plan derives the wanted instances from the caches, and
// one worker per service applies the plan. The instances are mirrors (see naming.MetaOrigin), so
// the registry itself records which instances belong to this sync, and the agent stores nothing.
package kubesync

import (
	"context"
	"log/slog"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// AllNamespaces selects every Kubernetes namespace in Options.Namespaces.
const AllNamespaces = "*"

const (
	planInterval = 100 * time.Millisecond // minimum time between two plans
	scanInterval = 5 * time.Minute        // time between two searches for leftover instances
	retryDelay   = time.Second            // wait after a first failure
)

// Options configures Run.
type Options struct {
	Name       string // identifies this sync among those that write to the registry
	API        API
	Namespaces []string // Kubernetes namespaces

	Namespace, Group, Cluster string // where the instances are registered

	// Call sends a request to a Pharos server, with a timeout, and returns the response body.
	Call func(ctx context.Context, method, path string, params url.Values) ([]byte, error)

	// NewReporter returns a function that logs the results of a recurring task, and reports whether
	// the task succeeded.
	NewReporter func(task string) func(context.Context, error) bool
	Log         *slog.Logger
}

func (o *Options) origin() string { return "kubernetes/" + o.Name }

// syncer passes each plan to the workers. Only the goroutine of Run uses it.
type syncer struct {
	o        *Options
	registry *registry
	sources  []source
	plan     *plan
	workers  map[string]*worker // by service name
	finished chan string        // receives the service name of each worker that exits
	tasks    sync.WaitGroup
}

// Run syncs until ctx is canceled. It leaves the instances registered, so that callers do not
// notice a restart of the agent.
func Run(ctx context.Context, o *Options) {
	s := &syncer{o: o, registry: newRegistry(o), workers: map[string]*worker{}, finished: make(chan string)}
	defer s.tasks.Wait()
	changed, found := make(chan struct{}, 1), make(chan string)
	for _, namespace := range o.Namespaces {
		src := newSource(o.API, namespace, changed)
		s.sources = append(s.sources, src)
		for _, w := range []*watcher{src.services, src.slices, src.pods} {
			s.tasks.Go(func() { w.run(ctx, o.NewReporter("watch "+w.path)) })
		}
	}
	s.plan = newPlan(o.origin(), nil)
	s.replan(ctx)
	s.tasks.Go(func() { s.registry.scan(ctx, found) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			s.replan(ctx)
			sleep.For(ctx, planInterval)
		case name := <-found:
			s.ensureWorker(ctx, name)
		case name := <-s.finished:
			delete(s.workers, name)
			if s.plan.target(name).selected { // the Service returned while its worker was exiting
				s.ensureWorker(ctx, name)
			}
		}
	}
}

func (s *syncer) replan(ctx context.Context) {
	previous := s.plan
	s.plan = newPlan(s.o.origin(), s.sources)
	for p := range s.plan.problems {
		if !previous.problems[p] {
			s.o.Log.Warn("Kubernetes Service is not fully synced", "service", p.service, "reason", p.reason)
		}
	}
	for _, namespace := range s.plan.empty {
		if !slices.Contains(previous.empty, namespace) {
			s.o.Log.Warn("Kubernetes namespace has no Service to sync; check its spelling and the Services' labels", "namespace", namespace, "label", selector)
		}
	}
	if len(previous.unlisted) > 0 && len(s.plan.unlisted) == 0 {
		s.o.Log.Info("Kubernetes Services listed", "services", len(s.plan.targets))
	}
	for name, w := range s.workers {
		w.setTarget(s.plan.target(name))
	}
	for name := range s.plan.targets {
		s.ensureWorker(ctx, name)
	}
}

func (s *syncer) ensureWorker(ctx context.Context, name string) {
	if s.workers[name] != nil {
		return
	}
	w := newWorker(s.registry, s.sources, name, s.plan.target(name))
	s.workers[name] = w
	s.tasks.Go(func() {
		w.run(ctx, s.o.NewReporter("sync service "+name))
		send(ctx, s.finished, name)
	})
}

func send(ctx context.Context, c chan<- string, name string) {
	select {
	case c <- name:
	case <-ctx.Done():
	}
}

// signal wakes the receiver of c, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
