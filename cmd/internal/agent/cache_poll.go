package agent

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxConcurrentFetches = 8 // applies separately to urgent and background fetches
	saveInterval         = time.Second
)

var errFetchTimeout = errors.New("timed out waiting for the servers")

// run refreshes the cache and saves it to disk until ctx is canceled.
func (c *serviceCache) run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		saves := newFailureLogger(c.log, "save DNS cache")
		for active := true; active; {
			active = sleep.For(ctx, saveInterval)
			saves.record(ctx, c.save())
		}
	})
	// Urgent fetches (the name list, and services that a query is waiting for) have their own
	// semaphore, so they never queue behind background polls. The map key is fetchJob.urgent.
	semaphores := map[bool]chan struct{}{true: make(chan struct{}, maxConcurrentFetches), false: make(chan struct{}, maxConcurrentFetches)}
	polls := newFailureLogger(c.log, "fetch services")
	tick := time.NewTicker(min(c.settings.Refresh, staleWaitTimeout) / 4)
	defer tick.Stop()
	for {
		jobs, err := c.dueFetches()
		polls.record(ctx, err)
		for _, j := range jobs {
			work.Go(func() {
				semaphores[j.urgent] <- struct{}{}
				j.fetch(ctx)
				<-semaphores[j.urgent]
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-tick.C:
		}
	}
}

// fetchJob is a fetch that is due.
type fetchJob struct {
	urgent bool // does not queue behind background polls
	fetch  func(context.Context)
}

// dueFetches returns the fetches to start and marks them as running. failure is the error of any
// one resource whose last fetch failed, or nil. dueFetches also wakes the queries that have waited
// for staleWaitTimeout and can be given stale instances.
func (c *serviceCache) dueFetches() (jobs []fetchJob, failure error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	interval := idleRefreshInterval
	failure = c.nameList.err
	if failure != nil {
		interval = c.settings.Refresh // retry the name list at the rate of queried services
	}
	if c.nameList.tryStart(now, interval) {
		jobs = append(jobs, fetchJob{urgent: true, fetch: c.fetchNames})
	}
	preloadAll := slices.Contains(c.settings.Preload, "*")
	for k, e := range c.services {
		switch {
		case now.Sub(e.lastQuery) < activeWindow:
			interval = c.settings.Refresh
		case e.view != nil || e.err != nil || preloadAll || slices.Contains(c.settings.Preload, k.Service):
			interval = max(idleRefreshInterval, c.settings.Refresh)
		default: // never fetched, not recently queried and not preloaded
			continue
		}
		if e.view != nil && e.done != nil && now.Sub(e.waitingSince) >= staleWaitTimeout {
			e.release(errFetchTimeout) // with an error recorded, View returns the stale instances
		}
		if failure == nil {
			failure = e.err
		}
		if e.tryStart(now, interval) {
			queryWaiting := e.done != nil
			jobs = append(jobs, fetchJob{urgent: queryWaiting, fetch: func(ctx context.Context) { c.fetchInstances(ctx, k, e) }})
		}
	}
	return jobs, failure
}

// tryStart reports whether a fetch should start, and if so marks the poll as running. A fetch
// should start if none is running and either a query is waiting or interval has passed since the
// last fetch.
func (p *pollState) tryStart(now time.Time, interval time.Duration) bool {
	if p.running || (p.done == nil && now.Sub(p.lastFetch) < interval) {
		return false
	}
	p.running = true
	return true
}

// release records err and wakes the waiting queries.
func (p *pollState) release(err error) {
	p.err = err
	if p.done != nil {
		close(p.done)
		p.done = nil
	}
}

// finishFetch records the result of a fetch. c.mu must be held.
func (c *serviceCache) finishFetch(p *pollState, err error) {
	p.running, p.lastFetch = false, time.Now()
	p.release(err)
	if err == nil {
		return
	}
	if e, responded := errors.AsType[*client.Error](err); !responded || e.Status >= http.StatusInternalServerError {
		c.lastOutage = p.lastFetch
	}
}

// fetchNames lists the services of all groups and adds entries for them. After a complete listing,
// it removes the unlisted services that have no instances.
func (c *serviceCache) fetchNames(ctx context.Context) {
	listed := map[naming.Key]bool{}
	err := c.servers.call(ctx, requestTimeout, func(ctx context.Context, sdk client.SDK) error {
		for _, k := range c.groups {
			names, err := sdk.ServiceNames(ctx, k.Namespace, k.Group)
			if err != nil {
				return err
			}
			for _, k.Service = range names {
				listed[k] = true
			}
		}
		return nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.finishFetch(&c.nameList, err)
	for k := range listed {
		c.ensureEntry(k)
	}
	for k, e := range c.services {
		if err == nil && !listed[k] && len(e.hosts) == 0 && !e.running {
			e.release(nil)
			delete(c.services, k)
			c.directory.Remove(k)
			c.dirty = true
		}
	}
}

func (c *serviceCache) fetchInstances(ctx context.Context, k naming.Key, e *cacheEntry) {
	var hosts []client.Instance
	own, _ := c.servers.ownIP(ctx) // the agent's IP is optional; only label selectors use it
	err := c.servers.call(ctx, requestTimeout, func(ctx context.Context, sdk client.SDK) (err error) {
		hosts, err = sdk.Instances(ctx, client.ServiceKey{Namespace: k.Namespace, Group: k.Group, Name: k.Service}, own)
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finishFetch(&e.pollState, err)
	// A restarted Nacos server lists no instances until providers register again, so an empty list
	// does not replace cached instances shortly after an outage.
	if err == nil && (len(hosts) > 0 || e.view == nil || time.Since(c.lastOutage) > outageGracePeriod) {
		c.setInstances(k, e, hosts)
	}
}
