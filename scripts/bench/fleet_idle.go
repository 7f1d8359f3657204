package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// silentDuration is how long connections stay silent before their memory is measured. Servers start
// to probe them only later.
const silentDuration = 8 * time.Second

// Goals for gRPC connections.
const (
	idleConnectionGoal = 16 // KB per connection
	reconnectGoal      = 12 // seconds until a fleet has reconnected
)

// silentCost is the memory in KB of a silent connection with one instance, for each server. It is
// NaN for a server that was not measured.
type silentCost struct{ pharos, release, rnacos float64 }

// measureSilentAll runs measureSilent on a fresh server of each kind. It measures nothing unless
// grpc is true.
func (b *bench) measureSilentAll(ctx context.Context, grpc bool) (silentCost, error) {
	c := silentCost{math.NaN(), math.NaN(), math.NaN()}
	if !grpc {
		return c, nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(1)
	measure := func(into *float64, open func(context.Context) (*target, error)) {
		g.Go(func() error {
			t, err := open(ctx)
			if err != nil {
				return err
			}
			defer t.stop()
			*into, err = b.measureSilent(ctx, t)
			return err
		})
	}
	measure(&c.pharos, b.open)
	if release := b.optionalRelease().lastRelease(); release != nil {
		measure(&c.release, release.open)
	}
	if b.rnacos != "" {
		measure(&c.rnacos, b.openRnacos)
	}
	err := g.Wait()
	return c, err
}

// measureSilent opens 5,000 silent connections by default, and returns the server's memory growth
// per connection in KB.
func (b *bench) measureSilent(ctx context.Context, t *target) (float64, error) {
	all, before := make([]*sdk, b.size(5000)), t.rss()
	defer func() {
		for _, s := range all {
			if s != nil {
				_ = s.conn.Close()
			}
		}
	}()
	each := func(do func(i int) error) error {
		var g errgroup.Group
		g.SetLimit(16)
		for i := range all {
			g.Go(func() error { return do(i) })
		}
		return g.Wait()
	}
	err := each(func(i int) (err error) {
		if all[i], err = connect(ctx, "127.0.0.1:"+strconv.Itoa(t.port+1000), address(i), func(*message.Payload) {}); err == nil {
			_, err = all[i].call("InstanceRequest", appInstance("svc-"+strconv.Itoa(i/instancesPerService), address(i)))
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", t.name, err)
	}
	pause(ctx, min(silentDuration, b.hold))
	grown := t.rss() - before
	return grown * 1024 / float64(len(all)), each(func(i int) error { // check that none was dropped
		_, err := all[i].call("HealthCheckRequest", `{"module":"internal"}`)
		return err
	})
}

// idleCost is the cost of an idle fleet: memory per application, and total CPU.
type idleCost struct{ kb, cores float64 }

// measureIdle returns the average CPU use over the idle period, and the memory per application at
// its end.
func (s *fleetRun) measureIdle(ctx context.Context) (c idleCost, _ error) {
	const parts = 5
	pause(ctx, min(2*time.Second, s.hold)) // wait for the initial pushes to subscribers
	joins, before, start := s.fleet.joins.Load(), s.server.cpu(), time.Now()
	for range parts {
		pause(ctx, s.hold/parts)
		c = idleCost{(s.server.rss() - s.baseRSS) * 1024 / float64(len(s.fleet.apps)), float64(s.server.cpu()-before) / float64(time.Since(start))}
		progress("idle: %.1f KB per application, %.3f cores", c.kb, c.cores)
	}
	if n := s.fleet.joins.Load() - joins; n > 0 {
		return c, fmt.Errorf("%w: %d idle applications reconnected", errFleet, n)
	}
	return c, nil
}

func (s *fleetRun) reportIdle(silent silentCost, now idleCost) {
	apps := thousands(len(s.fleet.apps))
	if !s.grpc {
		s.table("when idle", "Pharos")
		s.row("memory per application with a long poll, KB", atMost(now.kb, 10))
		s.row("CPU for "+apps+" applications, cores", now.cores)
		return
	}
	s.table("when idle", "Pharos", "release", "r-nacos")
	s.row("memory per idle connection with one instance, KB", atMost(silent.pharos, idleConnectionGoal), silent.release, silent.rnacos)
	s.row("memory per application, KB", atMost(now.kb, 60), "", "")
	s.row("CPU for "+apps+" applications, cores", now.cores, "", "")
}
