package agent

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	fetchers  = 8 // per priority class
	saveEvery = time.Second
)

var errSlow = errors.New("timed out waiting for the servers")

// run refreshes the cache and saves it to disk until ctx is canceled.
func (c *cache) run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		saves := newTrouble(c.log, "save DNS cache")
		for lasts := true; lasts; {
			lasts = pause(ctx, saveEvery)
			saves.note(ctx, c.save())
		}
	})
	// Fetches that a query is waiting for have their own semaphore, so they never queue behind
	// background polls.
	rooms := map[bool]chan struct{}{true: make(chan struct{}, fetchers), false: make(chan struct{}, fetchers)}
	polls := newTrouble(c.log, "fetch services")
	tick := time.NewTicker(min(c.set.Refresh, staleAfter) / 4)
	defer tick.Stop()
	for {
		jobs, err := c.due()
		polls.note(ctx, err)
		for _, j := range jobs {
			work.Go(func() {
				rooms[j.wanted] <- struct{}{}
				j.fetch(ctx)
				<-rooms[j.wanted]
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
type job struct {
	wanted bool
	fetch  func(context.Context)
}

// dueFetches returns the fetches to start, and the error of a resource whose last fetch failed, if
// any.
func (c *cache) due() (jobs []job, failure error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, every := time.Now(), idleRefresh
	if failure = c.names.err; failure != nil {
		every = c.set.Refresh
	}
	if c.names.start(now, every) {
		jobs = append(jobs, job{true, c.fetchNames})
	}
	all := slices.Contains(c.set.Preload, "*")
	for k, e := range c.services {
		switch {
		case now.Sub(e.asked) < inUseFor:
			every = c.set.Refresh
		case e.view != nil || e.err != nil || all || slices.Contains(c.set.Preload, k.Service):
			every = max(idleRefresh, c.set.Refresh)
		default:
			continue
		}
		if e.view != nil && e.wanted != nil && now.Sub(e.since) >= staleAfter {
			e.release(errSlow)
		}
		if failure == nil {
			failure = e.err
		}
		if e.start(now, every) {
			jobs = append(jobs, job{e.wanted != nil, func(ctx context.Context) { c.fetchInstances(ctx, k, e) }})
		}
	}
	return jobs, failure
}

// tryStart marks the poll as running and returns true if a fetch is due.
func (p *poll) start(now time.Time, every time.Duration) bool {
	if p.running || p.wanted == nil && now.Sub(p.ended) < every {
		return false
	}
	p.running = true
	return true
}

// release records err and wakes the waiting queries.
func (p *poll) release(err error) {
	if p.err = err; p.wanted != nil {
		close(p.wanted)
		p.wanted = nil
	}
}

// finishFetch records the result of a fetch. c.mu must be held.
func (c *cache) end(p *poll, err error) {
	p.running, p.ended = false, time.Now()
	p.release(err)
	if e, refused := errors.AsType[*client.Error](err); err != nil && (!refused || e.Status >= http.StatusInternalServerError) {
		c.failed = p.ended
	}
}

func (c *cache) fetchNames(ctx context.Context) {
	listed := map[naming.Key]bool{}
	err := c.servers.call(ctx, callTime, func(ctx context.Context, sdk client.SDK) error {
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
	defer c.end(&c.names, err)
	for k := range listed {
		c.add(k)
	}
	for k, e := range c.services {
		if err == nil && !listed[k] && len(e.hosts) == 0 && !e.running {
			e.release(nil)
			delete(c.services, k)
			c.directory.Remove(k)
			c.unsaved = true
		}
	}
}

func (c *cache) fetchInstances(ctx context.Context, k naming.Key, e *entry) {
	var hosts []client.Instance
	own, _ := c.servers.ownIP(ctx) // only selectors need it
	err := c.servers.call(ctx, callTime, func(ctx context.Context, sdk client.SDK) (err error) {
		hosts, err = sdk.Instances(ctx, client.ServiceKey{Namespace: k.Namespace, Group: k.Group, Name: k.Service}, own)
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	// A restarted Nacos server lists no instances until providers register again, so ignore empty
	// lists shortly after an outage.
	if c.end(&e.poll, err); err == nil && (len(hosts) > 0 || e.view == nil || time.Since(c.failed) > returnWithin) {
		c.put(k, e, hosts)
	}
}
