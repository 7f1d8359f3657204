package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"
)

// scale is one run of a fleet against a server.
type scale struct {
	*bench

	grpc    bool
	dir     string
	server  *target
	fleet   *fleet
	changes int
}

// Times of a run.
const (
	settleLimit = 2 * time.Minute
	// graceTime is longer than a server shows the instances of connections that have ended.
	graceTime = 17 * time.Second
)

var errScale = errors.New("the fleet was not served")

// connections measures 10,000 applications, over gRPC or with long polls.
func (b *bench) connections(ctx context.Context, grpc bool) error {
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	s := &scale{bench: b, grpc: grpc, dir: dir}
	if s.server, err = b.openOn(ctx, dir); err != nil {
		return err
	}
	defer func() { s.server.stop() }()
	if err := s.changeService(ctx, 0); err != nil {
		return err
	}
	n, empty := max(b.size(10000)/hosts, 3)*hosts, s.server.rss()
	host, live, name := s.server.host, (*app).overHTTP, "long polls"
	if grpc {
		host, live, name = "127.0.0.1:"+strconv.Itoa(s.server.port+1000), (*app).overGRPC, "gRPC connections"
	}
	var stop func()
	s.fleet, stop = newFleet(ctx, n, func(a *app, ctx context.Context) error { return live(a, ctx, host) })
	defer stop()
	took, err := s.settle(ctx, 0)
	if err != nil {
		return err
	}
	b.printf("%d %s: settled after %.1f s; RSS without them %.0f MB", n, name, took.Seconds(), empty)
	s.rest(ctx, empty)
	return errors.Join(
		s.fanOuts(ctx),
		s.reconnect(ctx, "all connections cut", func() error { s.fleet.cut(); return nil }),
		s.reconnect(ctx, "server killed and started", func() error { return s.kill(ctx) }),
		s.nothingLost(ctx),
	)
}

// settle waits until every application has joined since the fleet had so many joins, and sees
// all instances.
func (s *scale) settle(ctx context.Context, joins int64) (time.Duration, error) {
	f, began := s.fleet, time.Now()
	n := int64(len(f.apps))
	lacks := func(a *app) bool { return s.grpc && (a.sees[0].Load() != hosts || a.sees[1].Load() != hosts) }
	for f.ready.Load() < n || f.joins.Load() < joins+n || slices.ContainsFunc(f.apps, lacks) {
		if time.Since(began) > settleLimit || !pause(ctx, 50*time.Millisecond) {
			return 0, fmt.Errorf("%w: not settled, %d of %d are ready after %d joins", errScale, f.ready.Load(), n, f.joins.Load()-joins)
		}
	}
	return time.Since(began), nil
}

// rest reports memory and CPU while nothing changes, for each tenth of the time.
func (s *scale) rest(ctx context.Context, empty float64) {
	const parts = 10
	step, joins := s.hold/parts, s.fleet.joins.Load()
	for i := range parts {
		before := s.server.cpu()
		pause(ctx, step)
		rss := s.server.rss()
		s.printf("  after %6v: RSS %.0f MB, %.1f KB each, %.3f cores, %d reconnected", time.Duration(i+1)*step, rss, (rss-empty)*1024/float64(len(s.fleet.apps)),
			float64(s.server.cpu()-before)/float64(step), s.fleet.joins.Load()-joins)
	}
}

// changeService gives the one instance of the common service another weight.
func (s *scale) changeService(ctx context.Context, round int) error {
	return once(ctx, s.server.host, post(s.server.host, "/v1/ns/instance", url.Values{
		"serviceName": {common}, "ip": {"127.0.0.1"}, "port": {"1"}, "weight": {strconv.Itoa(round + 1)},
		"metadata": {"preserved.heart.beat.timeout=86400000,preserved.ip.delete.timeout=86400000"},
	}))
}

func (s *scale) changeConfig(ctx context.Context, _ int) error {
	content := time.Now().String()
	defer s.fleet.content.Store(&content)
	return publish(ctx, s.server.host, common, content)
}

func (s *scale) fanOuts(ctx context.Context) error {
	err := s.fanOut(ctx, "  publish → listeners", s.changeConfig)
	if err != nil || !s.grpc {
		return err
	}
	return s.fanOut(ctx, "  change of a service → subscribers", s.changeService)
}

// fanOut measures from just before a change is sent until each application is notified.
func (s *scale) fanOut(ctx context.Context, name string, change func(context.Context, int) error) error {
	apps := s.fleet.apps
	f := fan{name: name, n: len(apps)}
	for range s.rounds {
		pause(ctx, time.Second+time.Duration(len(apps))*400*time.Microsecond) // until the last round has died down
		for _, a := range apps {
			a.told.Store(0)
		}
		s.changes++
		began := time.Now()
		if err := change(ctx, s.changes); err != nil {
			return err
		}
		var times []float64
		for _, a := range apps {
			for a.told.Load() == 0 && time.Since(began) < s.wait && ctx.Err() == nil {
				pause(ctx, 100*time.Millisecond)
			}
			if at := a.told.Load(); at != 0 {
				times = append(times, milliseconds(time.Unix(0, at).Sub(began)))
			}
		}
		f.add(times)
	}
	s.printf("%s", f.String())
	if f.lost > 0 {
		return fmt.Errorf("%w: %d notifications were lost", errScale, f.lost)
	}
	return nil
}

// reconnect measures from a fault until the fleet has settled.
func (s *scale) reconnect(ctx context.Context, name string, fault func() error) error {
	pause(ctx, 2*time.Second)
	s.fleet.empty.Store(0)
	joins, began := s.fleet.joins.Load(), time.Now()
	if err := fault(); err != nil {
		return err
	}
	if _, err := s.settle(ctx, joins); err != nil {
		return err
	}
	empty := s.fleet.empty.Load()
	s.printf("  %s: settled after %.1f s, %d empty lists, RSS %.0f MB", name, time.Since(began).Seconds(), empty, s.server.rss())
	if empty > 0 {
		return fmt.Errorf("%w: %s: empty lists", errScale, name)
	}
	return nil
}

// kill kills the server and starts it again.
func (s *scale) kill(ctx context.Context) error {
	if p, err := os.FindProcess(s.server.pid); err == nil {
		_ = p.Kill() // stop waits for its end
	}
	s.server.stop()
	again, err := s.openAt(ctx, s.dir, s.server.port)
	if err == nil {
		s.server = again
	}
	return err
}

// nothingLost checks that all instances outlast the time in which old ones are shown, and that
// all applications are still notified.
func (s *scale) nothingLost(ctx context.Context) error {
	if s.grpc {
		pause(ctx, min(graceTime, s.hold))
	}
	if _, err := s.settle(ctx, 0); err != nil {
		return err
	}
	return s.fanOuts(ctx)
}
