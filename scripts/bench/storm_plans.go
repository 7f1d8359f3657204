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
	n := max(s.size(10000), 600) / hosts * hosts // a node treats the loss of fewer than 100 clients as ordinary disconnections
	name := func(i int) string { return "s" + strconv.Itoa(i%(n/hosts)) }
	all := s.guests(n, func(g *guest) {
		g.offers, g.listens = []string{offer(name(g.index), g.index, 1, markOld)}, true
		g.lists = []guestList{{name: name(g.index + 1), least: hosts}}
	})
	if err := s.enter(ctx, all); err != nil {
		return nil, err
	}
	last := digest("1")
	return &stormPlan{
		title: fmt.Sprintf("%s clients after a network break of %.0f s", thousands(n), s.lasts(5.4).Seconds()), watchers: all,
		changes: 2*hosts + 1, // each instance is registered again and its predecessor removed, plus the publish
		rage: func(ctx context.Context) error {
			over := make(chan struct{})
			s.network.Store(&over)
			err := s.publishHot(ctx, 1)
			pause(ctx, s.lasts(5.4))
			for _, g := range all {
				g.leave()
				g.offers[0] = offer(name(g.index), g.index, 1, markNew)
			}
			s.network.Store(nil)
			close(over)
			s.running.Go(func() {
				if err := eachGuest(all, n, func(g *guest) error { return g.join(ctx) }); err != nil {
					s.failure.CompareAndSwap(nil, &err)
				}
			})
			return err
		},
		last: func(g *guest) bool { return g.sees(0, 0, hosts) && g.holds() == last },
	}, s.await(ctx, all, func(g *guest) bool { return g.sees(0, hosts, 0) })
}

// rollingRestart replaces the instances of one service at a steady rate, at most 5% at a time.
func (s *storm) rollingRestart(ctx context.Context) (*stormPlan, error) {
	n := max(s.size(10000)/5, 20)
	providers := s.guests(n, func(g *guest) { g.offers = []string{offer("large", g.index, 1, markOld)} })
	// A node may learn of deregistrations well before their replacements, so the lower bound is
	// generous.
	watchers := s.guests(n/4, func(g *guest) { g.lists = []guestList{{name: "large", least: n / 2}} })
	if err := errors.Join(s.enter(ctx, providers), s.enter(ctx, watchers)); err != nil {
		return nil, err
	}
	return &stormPlan{
		title: fmt.Sprintf("%s instances restart in %.0f s, %s subscribers", thousands(n), s.lasts(2).Seconds(), thousands(len(watchers))), watchers: watchers,
		changes: 2 * n,
		rage: func(ctx context.Context) error {
			began := time.Now()
			return eachGuest(providers, n/20, func(g *guest) error {
				pause(ctx, s.lasts(2*float64(g.index)/float64(n))-time.Since(began))
				g.leave()
				g.offers[0] = offer("large", n+g.index, 1, markNew)
				return g.join(ctx)
			})
		},
		last: func(g *guest) bool { return g.sees(0, 0, n) },
	}, s.await(ctx, watchers, func(g *guest) bool { return g.sees(0, n, 0) })
}

// changingConfig publishes a config ten times per second, rotating through the nodes.
func (s *storm) changingConfig(ctx context.Context) (*stormPlan, error) {
	const apart = 100 * time.Millisecond
	all := s.guests(s.size(10000), func(g *guest) { g.listens = true })
	publishes := int(s.lasts(2) / apart)
	last := digest(strconv.Itoa(publishes))
	return &stormPlan{
		title: thousands(len(all)) + " listeners, 10 publishes a second", watchers: all, changes: publishes,
		rage: func(ctx context.Context) error {
			var wg sync.WaitGroup
			errs, began := make([]error, publishes-1), time.Now()
			for i := range errs { // publish concurrently, or a slow cluster would receive less load
				pause(ctx, time.Duration(i)*apart-time.Since(began))
				wg.Go(func() { errs[i] = s.publishHot(ctx, i+1) })
			}
			wg.Wait()
			return cmp.Or(append(errs, s.publishHot(ctx, publishes))...)
		},
		last: func(g *guest) bool { return g.holds() == last },
	}, s.enter(ctx, all)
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
func (s *storm) massEnd(ctx context.Context) (*stormPlan, error) {
	const connections, batch, batches, keeps = 100, 5, 4, 10
	count := max(s.size(10000)/2, 2*keeps) // number of services
	name := func(i int) string { return "s" + strconv.Itoa(i) }
	providers := s.guests(connections, func(g *guest) {
		for i := g.index; i < count*batches; i += connections {
			g.offers = append(g.offers, offer(name(i/batches), i*batch, batch, markOld))
		}
	})
	survivor := s.guests(1, func(g *guest) {
		for i := 0; i < count; i += keeps {
			g.offers = append(g.offers, offer(name(i), count*batches*batch+i, 1, markNew))
		}
	})
	watchers := s.guests(count/keeps, func(g *guest) {
		g.lists = []guestList{{name: name(g.index * keeps), least: 1}, {name: name(g.index*keeps + 1)}}
	})
	if err := errors.Join(s.enter(ctx, slices.Concat(providers, survivor)), s.enter(ctx, watchers)); err != nil {
		return nil, err
	}
	whole := func(g *guest) bool { return g.sees(0, batches*batch, 1) && g.sees(1, batches*batch, 0) }
	return &stormPlan{
		title: thousands(count*batches*batch) + " instances of " + thousands(count) + " services end together", watchers: watchers,
		changes: 2 * batches * batch, alarms: 1,
		rage: func(context.Context) error {
			for _, g := range providers {
				g.leave()
			}
			return nil
		},
		last: func(g *guest) bool { return g.sees(0, 0, 1) && g.sees(1, 0, 0) },
		after: func(ctx context.Context) error {
			s.awaitMessage(ctx, &s.firing)
			if err := s.enter(ctx, providers); err != nil {
				return err
			}
			s.awaitMessage(ctx, &s.resolved)
			return s.await(ctx, watchers, whole)
		},
	}, s.await(ctx, watchers, whole)
}
