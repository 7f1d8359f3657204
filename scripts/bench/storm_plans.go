package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// networkBreak makes all clients unresponsive for longer than the server's timeout, and then
// reconnects them simultaneously to random nodes. Each client registers an instance, subscribes to
// a service with ten instances, listens to a config, and misses one publish.
func (s *storm) networkBreak(ctx context.Context) (*stormPlan, error) {
	n := max(s.size(10000), 600) / instancesPerService * instancesPerService // a node treats the loss of fewer than 100 clients as ordinary disconnections
	name := func(i int) string { return "s" + strconv.Itoa(i%(n/instancesPerService)) }
	all := s.newClients(n, func(g *stormClient) {
		g.registrations, g.listens = []string{batchRegisterBody(name(g.index), g.index, 1, markOld)}, true
		g.lists = []subscription{{name: name(g.index + 1), minInstances: instancesPerService}}
	})
	if err := s.connectAll(ctx, all); err != nil {
		return nil, err
	}
	last := digest("1")
	return &stormPlan{
		title: fmt.Sprintf("%s clients after a network break of %.0f s", thousands(n), s.duration(5.4).Seconds()), watchers: all,
		changes: 2*instancesPerService + 1, // each instance is registered again and its predecessor removed, plus the publish
		run: func(ctx context.Context) error {
			over := make(chan struct{})
			s.outage.Store(&over)
			err := s.publishHot(ctx, 1)
			pause(ctx, s.duration(5.4))
			for _, g := range all {
				g.disconnect()
				g.registrations[0] = batchRegisterBody(name(g.index), g.index, 1, markNew)
			}
			s.outage.Store(nil)
			close(over)
			s.running.Go(func() {
				if err := forEachClient(all, n, func(g *stormClient) error { return g.join(ctx) }); err != nil {
					s.failure.CompareAndSwap(nil, &err)
				}
			})
			return err
		},
		converged: func(g *stormClient) bool { return g.hasCounts(0, 0, instancesPerService) && g.configMD5() == last },
	}, s.await(ctx, all, func(g *stormClient) bool { return g.hasCounts(0, instancesPerService, 0) })
}

// changingConfig publishes a config ten times per second, rotating through the nodes.
func (s *storm) changingConfig(ctx context.Context) (*stormPlan, error) {
	const apart = 100 * time.Millisecond
	all := s.newClients(s.size(10000), func(g *stormClient) { g.listens = true })
	publishes := int(s.duration(2) / apart)
	last := digest(strconv.Itoa(publishes))
	return &stormPlan{
		title: thousands(len(all)) + " listeners, 10 publishes a second", watchers: all, changes: publishes,
		run: func(ctx context.Context) error {
			var wg sync.WaitGroup
			errs, start := make([]error, publishes-1), time.Now()
			for i := range errs { // publish concurrently, or a slow cluster would receive less load
				pause(ctx, time.Duration(i)*apart-time.Since(start))
				wg.Go(func() { errs[i] = s.publishHot(ctx, i+1) })
			}
			wg.Wait()
			return cmp.Or(append(errs, s.publishHot(ctx, publishes))...)
		},
		converged: func(g *stormClient) bool { return g.configMD5() == last },
	}, s.connectAll(ctx, all)
}

// publishHot publishes a version of hotConfig. After a failure it tries the other nodes, as SDKs
// do.
func (s *storm) publishHot(ctx context.Context, version int) (err error) {
	for try := range s.nodes {
		if err = publish(ctx, s.nodes[(version+try)%len(s.nodes)].host, hotConfig, strconv.Itoa(version)); err == nil {
			break
		}
		progress("a publish failed: %v", err)
	}
	return err
}

// massDisconnect closes the 100 connections that hold nearly all instances. Every tenth service
// keeps one instance, and must never be pushed as empty. The other services must become empty and
// raise alarms until their instances return.
func (s *storm) massDisconnect(ctx context.Context) (*stormPlan, error) {
	const connections, batch, batches, keeps = 100, 5, 4, 10
	count := max(s.size(10000)/2, 2*keeps) // number of services
	name := func(i int) string { return "s" + strconv.Itoa(i) }
	providers := s.newClients(connections, func(g *stormClient) {
		for i := g.index; i < count*batches; i += connections {
			g.registrations = append(g.registrations, batchRegisterBody(name(i/batches), i*batch, batch, markOld))
		}
	})
	survivor := s.newClients(1, func(g *stormClient) {
		for i := 0; i < count; i += keeps {
			g.registrations = append(g.registrations, batchRegisterBody(name(i), count*batches*batch+i, 1, markNew))
		}
	})
	watchers := s.newClients(count/keeps, func(g *stormClient) {
		g.lists = []subscription{{name: name(g.index * keeps), minInstances: 1}, {name: name(g.index*keeps + 1)}}
	})
	if err := errors.Join(s.connectAll(ctx, slices.Concat(providers, survivor)), s.connectAll(ctx, watchers)); err != nil {
		return nil, err
	}
	whole := func(g *stormClient) bool { return g.hasCounts(0, batches*batch, 1) && g.hasCounts(1, batches*batch, 0) }
	return &stormPlan{
		title: thousands(count*batches*batch) + " instances of " + thousands(count) + " services end together", watchers: watchers,
		changes: 2 * batches * batch, alarms: 1,
		run: func(context.Context) error {
			for _, g := range providers {
				g.disconnect()
			}
			return nil
		},
		converged: func(g *stormClient) bool { return g.hasCounts(0, 0, 1) && g.hasCounts(1, 0, 0) },
		after: func(ctx context.Context) error {
			s.awaitMessage(ctx, &s.firing)
			if err := s.connectAll(ctx, providers); err != nil {
				return err
			}
			s.awaitMessage(ctx, &s.resolved)
			return s.await(ctx, watchers, whole)
		},
	}, s.await(ctx, watchers, whole)
}
