package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"
)

// Goals for a large registry.
const (
	millionBytes  = 700  // resident memory per instance
	millionGrowth = 1.3  // cost at full size, relative to a tenth of the size
	millionCores  = 0.05 // while idle
)

// filledServer is a server that is being filled with instances, and its results. The arrays hold
// the costs at a tenth of the size and at full size.
type filledServer struct {
	*target

	instances            int
	registration, change [2]time.Duration
	peak                 float64 // MB
	idleUsage
}

// idleUsage is the resource usage of an idle server, in MB and cores.
type idleUsage struct{ memory, cores float64 }

// million measures one node with a million instances: first over HTTP, compared with the last
// release, and then in Nacos's own benchmark scenario.
func (b *bench) million(ctx context.Context) error {
	n := max(b.size(1_000_000), 20*instancesPerService) / (20 * instancesPerService) * (20 * instancesPerService) // a twentieth of n must be a whole number of services
	if err := b.millionOverHTTP(ctx, n); err != nil {
		return err
	}
	return b.providers(ctx, n)
}

func (b *bench) millionOverHTTP(ctx context.Context, n int) error {
	var all []*filledServer
	for _, of := range []*bench{b, b.lastRelease()} {
		if of == nil {
			continue
		}
		t, err := of.withArgs(longTTLArgs).open(ctx)
		if err != nil {
			return err
		}
		defer t.stop()
		all = append(all, &filledServer{target: t})
	}
	for stage, size := range []int{n / 10, n} {
		progress("million: filling to %s", thousands(size))
		if err := forEachServer(all, func(f *filledServer) error { return f.grow(ctx, size/2) }); err != nil {
			return err
		}
		if err := forEachServer(all, func(f *filledServer) error { return f.measure(ctx, stage, size, max(n/50, instancesPerService)) }); err != nil {
			return err
		}
	}
	progress("million: at rest")
	err := forEachServer(all, func(f *filledServer) (err error) {
		f.peak = f.target.peak()
		f.idleUsage, err = b.measureIdle(ctx, f.target, n)
		return err
	})
	if err != nil {
		return err
	}
	b.reportMillion(all, n)
	now, release, registration := all[0].target, (*target)(nil), all[0].registration[1]
	if len(all) > 1 {
		release = all[1].target
	}
	if err := b.measurePages(ctx, now, release, registration); err != nil {
		return err
	}
	return b.recovery(ctx, now, release, n)
}

// forEachServer calls do for all servers concurrently.
func forEachServer(all []*filledServer, do func(*filledServer) error) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, f := range all {
		wg.Go(func() { errs[i] = do(f) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// grow registers instances until there are size.
func (f *filledServer) grow(ctx context.Context, size int) error {
	from := f.instances
	f.instances = size
	return fill(ctx, f.host, from, size)
}

// measure records the costs of one stage. The registration cost is averaged over a doubling of the
// registry, so that at any size it includes the same share of garbage collection and of table and
// file growth.
func (f *filledServer) measure(ctx context.Context, stage, size, changes int) (err error) {
	if f.registration[stage], err = f.cost(size-f.instances, func() error { return f.grow(ctx, size) }); err != nil {
		return err
	}
	f.change[stage], err = f.cost(changes, func() error { return f.changeAndList(ctx, stage, changes) })
	return err
}

// changeAndList changes an instance's weight and lists its service, n times. At either stage it
// uses up to 1,000 services, spread over the whole registry.
func (f *filledServer) changeAndList(ctx context.Context, stage, n int) error {
	w, err := dial(ctx, f.host)
	if err != nil {
		return err
	}
	defer w.close()
	some := min(f.instances/instancesPerService, 1000)
	for i := range n {
		service, weight := i%some*(f.instances/instancesPerService/some), 2+stage*n/some+i/some
		name := "s" + strconv.Itoa(service)
		if err := w.callOK(registerLongTTL(f.host, name, service*instancesPerService+i/some%instancesPerService, weight)); err != nil {
			return err
		}
		_, list, err := w.call(query(f.host, http.MethodGet, "/v1/ns/instance/list", url.Values{"serviceName": {name}}), readyTimeout)
		if err != nil {
			return err
		}
		if bytes.Count(list, []byte(`"ip":`)) != instancesPerService || !bytes.Contains(list, fmt.Appendf(nil, `"weight":%d.0,`, weight)) {
			return fmt.Errorf("the list of %s lacks an instance or its change: %.200s", name, list)
		}
	}
	return ctx.Err()
}

// measureIdle waits for a server to finish background work, measures it without load, and checks
// that it still has n instances.
func (b *bench) measureIdle(ctx context.Context, t *target, n int) (r idleUsage, err error) {
	pause(ctx, min(b.hold/2, time.Minute))
	start, used := time.Now(), t.cpu()
	pause(ctx, b.hold)
	r.cores, r.memory = (t.cpu()-used).Seconds()/time.Since(start).Seconds(), t.rss()
	w, err := dial(ctx, t.host)
	if err != nil {
		return r, err
	}
	defer w.close()
	_, counts, err := w.call(query(t.host, http.MethodGet, "/v1/ns/operator/metrics", url.Values{"onlyStatus": {"false"}}), readyTimeout)
	if err == nil && !bytes.Contains(counts, fmt.Appendf(nil, `"instanceCount":%d,`, n)) {
		err = fmt.Errorf("the server does not have %d instances: %.300s", n, counts)
	}
	return r, err
}

// bytesPerInstance converts a total in MB to bytes for each of n instances.
func bytesPerInstance(mb float64, n int) float64 { return mb * (1 << 20) / float64(n) }

func (b *bench) reportMillion(all []*filledServer, n int) {
	// row prints one value for each server, and shows the goal next to Pharos's value unless goal
	// is 0.
	row := func(name string, goal float64, of func(*filledServer) float64) {
		cells := []any{name, of(all[0]), ""}
		if goal != 0 {
			cells[1] = atMost(of(all[0]), goal)
		}
		if len(all) > 1 {
			cells[2] = of(all[1])
		}
		b.row(cells...)
	}
	costs := func(name string, of func(*filledServer) [2]time.Duration) {
		row(fmt.Sprintf("%s among %s, CPU µs", name, thousands(n/10)), 0, func(f *filledServer) float64 { return of(f)[0].Seconds() * 1e6 })
		row("among "+thousands(n), 0, func(f *filledServer) float64 { return of(f)[1].Seconds() * 1e6 })
		row("the ratio of the two", millionGrowth, func(f *filledServer) float64 { return of(f)[1].Seconds() / of(f)[0].Seconds() })
	}
	b.table(fmt.Sprintf("%s instances in %s services, over HTTP", thousands(n), thousands(n/instancesPerService)), "Pharos", "the release")
	row("memory (RSS) at rest, bytes an instance", millionBytes, func(f *filledServer) float64 { return bytesPerInstance(f.memory, n) })
	row("at its peak under load", 0, func(f *filledServer) float64 { return bytesPerInstance(f.peak, n) })
	row("CPU at rest, cores", millionCores, func(f *filledServer) float64 { return f.cores })
	costs("a first registration", func(f *filledServer) [2]time.Duration { return f.registration })
	costs("a change and its list", func(f *filledServer) [2]time.Duration { return f.change })
}
