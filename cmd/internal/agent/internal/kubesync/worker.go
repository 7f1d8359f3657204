package kubesync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	leaseDuration = time.Hour        // how long the servers keep an instance that is not renewed
	renewInterval = 10 * time.Minute // maximum time between two renewals
	checkInterval = 15 * time.Second // maximum time between two comparisons with the registry

	// handoverDelay postpones the removal of a service's last instances. Their replacements may
	// arrive in another EndpointSlice, and must reach every Pharos node first.
	handoverDelay = time.Second
)

// worker keeps the instances of one service in line with its target.
type worker struct {
	registry *registry
	sources  []source
	service  string
	target   atomic.Pointer[target]
	changed  chan struct{}

	// written holds the registrations of this process. The registry's list cannot replace it,
	// because that list includes operators' overrides and may lack the latest writes.
	written    map[netip.AddrPort]registration
	emptySince time.Time // when removalDelay first found no ready instance; zero while there is one
	lastWrite  time.Time // time of the latest registration
	vacant     map[netip.AddrPort]vacancy
}

// registration is the state in which an instance was last registered.
type registration struct {
	spec

	current bool      // see naming.MetaSyncCurrent
	added   time.Time // for a ready instance, when this worker first recorded it as ready
	renewAt time.Time
}

func newWorker(r *registry, sources []source, service string, t *target) *worker {
	w := &worker{
		registry: r, sources: sources, service: service, changed: make(chan struct{}, 1),
		written: map[netip.AddrPort]registration{}, vacant: map[netip.AddrPort]vacancy{},
	}
	w.target.Store(t)
	return w
}

func (w *worker) setTarget(t *target) {
	if !w.target.Swap(t).equal(t) {
		signal(w.changed)
	}
}

// jitter returns a duration between d/2 and d.
func jitter(d time.Duration) time.Duration {
	return d/2 + rand.N(d/2) //nolint:gosec // spreads requests over time
}

// run returns within reuseDelay after ctx is canceled, or when both the Service and its instances
// are gone.
func (w *worker) run(ctx context.Context, report func(context.Context, error) bool) {
	for backoff := retryDelay; ctx.Err() == nil; {
		t := w.target.Load()
		next, err := w.reconcile(ctx, t)
		// A nonzero delay from reconcile takes precedence over the delays chosen here.
		switch {
		case !report(ctx, err): // reconcile failed
			next = cmp.Or(next, backoff)
			backoff = min(2*backoff, checkInterval)
		case len(w.vacant) > 0: // an address is waiting to become reusable
			next = cmp.Or(next, retryDelay)
			backoff = retryDelay
		case !t.selected && len(w.written) == 0:
			return
		default:
			next = cmp.Or(next, jitter(checkInterval))
			backoff = retryDelay
		}
		select {
		case <-ctx.Done():
		case <-w.changed:
		case <-time.After(next):
		}
	}
	for _, v := range w.vacant { // the next process would reuse these addresses too early
		time.Sleep(time.Until(v.until))
	}
}

// reconcile registers the wanted instances, and then removes the outdated ones. If a removal must
// wait, it returns the delay.
func (w *worker) reconcile(ctx context.Context, t *target) (time.Duration, error) {
	own, foreign, err := w.registry.list(ctx, w.service)
	if err != nil {
		return 0, err
	}
	maps.DeleteFunc(w.vacant, func(_ netip.AddrPort, v vacancy) bool { return !time.Now().Before(v.until) })
	wanted := w.wantedInstances(t, own, foreign)
	current := w.isCurrent(wanted)
	var rejected error
	for at, s := range wanted {
		in, listed := own[at]
		listedAsWanted := listed && in.Healthy == s.ready
		err := w.ensure(ctx, at, s, listedAsWanted, current)
		if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest {
			rejected = err // a retry will not help, so this must not block the other instances
		} else if err != nil {
			return 0, err
		}
	}
	outdated := map[netip.AddrPort]bool{}
	for at := range own {
		outdated[at] = true
	}
	for at := range w.written {
		outdated[at] = true
	}
	maps.DeleteFunc(outdated, func(at netip.AddrPort, _ bool) bool { return wanted[at] != spec{} })
	if delay := w.removalDelay(wanted); t.selected && len(outdated) > 0 && delay > 0 {
		return delay, rejected
	}
	return 0, cmp.Or(w.remove(ctx, outdated, own), rejected)
}

func (w *worker) remove(ctx context.Context, outdated map[netip.AddrPort]bool, own map[netip.AddrPort]instance) error {
	for at := range outdated {
		err := w.registry.deregister(ctx, w.service, at)
		if pod, overridden := w.overriddenPod(at, own, ""); overridden { // a failed request may have taken effect
			w.vacant[at] = vacancy{pod: pod, until: time.Now().Add(reuseDelay)}
		}
		if err != nil {
			return err
		}
		delete(w.written, at)
	}
	return nil
}

// isCurrent reports whether all wanted instances come from caches that are up to date.
func (w *worker) isCurrent(wanted map[netip.AddrPort]spec) bool {
	for _, s := range wanted {
		if !slices.ContainsFunc(w.sources, func(src source) bool { return src.covers(s.namespace) }) {
			return false
		}
	}
	return true
}

// wantedInstances returns the instances that should be registered: the target's instances that
// w.admits accepts, and the existing instances whose wanted state is unknown (see target.retains).
// It omits the foreign addresses, which another client has registered, and removes them from w.written.
func (w *worker) wantedInstances(t *target, own map[netip.AddrPort]instance, foreign map[netip.AddrPort]bool) map[netip.AddrPort]spec {
	wanted := map[netip.AddrPort]spec{}
	for at, in := range own {
		if !t.retains(at, cmp.Or(w.written[at].namespace, in.namespace())) {
			continue
		}
		if _, ok := w.written[at]; !ok {
			// Adopt an instance that this worker has not registered. Its renewal is postponed to leave
			// time for the first Kubernetes list, so that a restart of the agent changes no metadata.
			w.written[at] = registration{spec: in.spec(), added: time.Now(), renewAt: time.Now().Add(checkInterval)}
		}
		wanted[at] = w.written[at].spec
	}
	for at, s := range t.instances {
		if w.admits(at, s, own) {
			wanted[at] = s
		}
	}
	for at := range foreign {
		delete(wanted, at)
		delete(w.written, at)
	}
	return wanted
}

// ensure registers an instance if it is missing, has changed or is due for renewal. While the plan
// is current, it also renews one instance per checkInterval, or the servers would raise an alarm.
// listed says whether the registry lists the instance with the wanted health status.
func (w *worker) ensure(ctx context.Context, at netip.AddrPort, s spec, listed, current bool) error {
	old := w.written[at]
	mustConfirmCurrent := current && (!old.current || time.Since(w.lastWrite) >= checkInterval)
	upToDate := listed && old.spec == s && time.Now().Before(old.renewAt)
	if upToDate && !mustConfirmCurrent {
		return nil
	}
	if err := w.registry.register(ctx, w.service, at, s, current); err != nil {
		return err
	}
	now := time.Now()
	w.lastWrite = now
	if !old.ready {
		old.added = now
	}
	w.written[at] = registration{spec: s, current: current, added: old.added, renewAt: now.Add(jitter(renewInterval))}
	return nil
}

// removalDelay returns how long the removal of outdated instances must still wait; zero or less
// means no wait. The wait ends handoverDelay after the oldest wanted, ready instance was registered.
// If there is no such instance, the wait ends handoverDelay after w.emptySince.
func (w *worker) removalDelay(wanted map[netip.AddrPort]spec) time.Duration {
	var oldest time.Time
	for at, r := range w.written {
		if wanted[at].ready && (oldest.IsZero() || r.added.Before(oldest)) {
			oldest = r.added
		}
	}
	if !oldest.IsZero() {
		w.emptySince = time.Time{}
		return handoverDelay - time.Since(oldest)
	}
	w.emptySince = cmp.Or(w.emptySince, time.Now())
	return handoverDelay - time.Since(w.emptySince)
}
