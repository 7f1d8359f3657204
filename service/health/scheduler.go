package health

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/egress"
)

// Params bounds the interval of one check type. It corresponds to the switches httpHealthParams,
// tcpHealthParams and mysqlHealthParams.
type Params struct {
	Max, Min int     // milliseconds
	Factor   float64 // weight of the previous interval in the moving average
}

// Switches holds the settings that an operator can change at run time.
type Switches struct {
	Check            bool // enables health checks
	Times            int  // consecutive passes or soft failures needed to change the health
	TCP, HTTP, MySQL Params
}

// params returns the interval bounds for a check type. Types without their own switch use the
// bounds of the most similar type.
func (s *Switches) params(kind string) Params {
	switch kind {
	case HTTP, GRPC:
		return s.HTTP
	case MySQL, Custom:
		return s.MySQL
	default:
		return s.TCP
	}
}

// Options configures a Scheduler. All fields except Owns and Made are required.
type Options struct {
	// Services calls yield with every service that has persistent instances.
	Services func(yield func(Key) bool)
	// Targets returns the persistent instances of a service.
	Targets func(k Key) []Target
	// Report stores a change in an instance's health. It may block.
	Report func(ctx context.Context, t Target, healthy bool) error
	// Owns reports whether this node is responsible for checking an address. Nil means always.
	Owns     func(ip string, port uint16) bool
	Switches func() Switches
	Probes   map[string]Probe          // by check type; instances of other types are not checked
	Made     func(kind, result string) // called after each check; may be nil
	Log      *slog.Logger
}

const (
	concurrency = 128
	// minFirstDelayMillis is the minimum delay before a new address is first checked.
	firstWait = 2000
	// minIntervalMillis is a floor for the check interval, in case the switches are invalid.
	leastInterval = 100
	// overdueTimeout is longer than any probe should take.
	patience = 10 * time.Second
	// resyncInterval is how often all targets are reloaded, in case a change notification was lost.
	resync = time.Minute
)

// Scheduler runs health checks. The faster an address responds, the more often it is checked,
// within the bounds of the switches. Checks of the same instance never overlap.
type Scheduler struct {
	o     Options
	work  *pool
	dirty chan struct{} // signaled when changed has new keys

	warned atomic.Bool // the warning that PING is forbidden was logged

	mu      sync.Mutex // guards the following fields, and all addressState and check values
	changed map[Key]struct{}
	all     map[addr]*address
	known   map[Key][]*check
	made    map[string]int64 // number of checks since startup, by type
	ended   bool
}

// addr is an ip:port, which Nacos calls a client. All services at one addr are checked together.
type addr struct {
	ip   string
	port uint16
}

// addressState holds the timer and the checks of one ip:port.
type address struct {
	addr
	interval int // ms until the next round; a moving average of response times
	timer    *time.Timer
	checks   map[Key]*check
}

// check is the health check state of one instance of one service.
type check struct {
	address  *address
	target   Target
	ok, bad  int // consecutive results
	last     outcome
	began    time.Time // start of the latest check
	underway bool
	late     bool // the overdue warning was logged
	gone     bool
}

// New returns a Scheduler. Checks start when Run is called.
func New(o Options) *Scheduler {
	if o.Made == nil {
		o.Made = func(string, string) {}
	}
	return &Scheduler{
		o:       o,
		work:    newPool(concurrency),
		dirty:   make(chan struct{}, 1),
		changed: map[Key]struct{}{},
		all:     map[addr]*address{},
		known:   map[Key][]*check{},
		made:    map[string]int64{},
	}
}

// Changed tells the scheduler to reload the instances and check settings of a service. It does not
// block.
func (s *Scheduler) Changed(k Key) {
	s.mu.Lock()
	s.changed[k] = struct{}{}
	s.mu.Unlock()
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}

// Run performs checks until ctx is canceled, and then waits for the running checks to finish.
func (s *Scheduler) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer s.work.wait()
	defer s.stop()
	defer cancel()
	s.readAll(ctx)
	again := time.NewTicker(resync)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-again.C:
			s.readAll(ctx)
		case <-s.dirty:
			s.mu.Lock()
			keys := s.changed
			s.changed = map[Key]struct{}{}
			s.mu.Unlock()
			for k := range keys {
				s.read(ctx, k)
			}
		}
	}
}

func (s *Scheduler) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, a := range s.all {
		a.timer.Stop()
	}
}

// syncAll reloads every service that has persistent instances or existing checks.
func (s *Scheduler) readAll(ctx context.Context) {
	s.mu.Lock()
	keys := map[Key]struct{}{}
	for k := range s.known {
		keys[k] = struct{}{}
	}
	s.mu.Unlock()
	s.o.Services(func(k Key) bool {
		keys[k] = struct{}{}
		return true
	})
	for k := range maps.Keys(keys) {
		s.read(ctx, k)
	}
}

// syncService updates the checks of a service to match its instances.
func (s *Scheduler) read(ctx context.Context, k Key) {
	targets := s.o.Targets(k)
	sw := s.o.Switches()
	s.mu.Lock()
	defer s.mu.Unlock()
	stay := make(map[addr]struct{}, len(targets))
	for _, t := range targets {
		if _, ok := s.o.Probes[t.Type]; ok {
			stay[addr{t.IP, t.Port}] = struct{}{}
		}
	}
	kept := s.known[k][:0]
	for _, c := range s.known[k] {
		if _, ok := stay[c.address.addr]; ok {
			kept = append(kept, c)
		} else {
			s.drop(c)
		}
	}
	clear(s.known[k][len(kept):])
	for _, t := range targets {
		at := addr{t.IP, t.Port}
		if _, ok := stay[at]; !ok {
			continue
		}
		a := s.address(ctx, at, &sw)
		c := a.checks[k]
		if c == nil {
			c = &check{address: a}
			a.checks[k] = c
			kept = append(kept, c)
		}
		c.target = t
	}
	if s.known[k] = kept; len(kept) == 0 {
		delete(s.known, k)
	}
}

// removeCheck removes c, and also its address if no other check uses it. s.mu must be held.
func (s *Scheduler) drop(c *check) {
	c.gone = true
	a := c.address
	delete(a.checks, c.target.Key)
	if len(a.checks) == 0 {
		a.timer.Stop()
		delete(s.all, a.addr)
	}
}

// ensureAddress returns the state of an address, creating it if necessary. A new address is first
// checked after a random delay, to spread the load. s.mu must be held.
func (s *Scheduler) address(ctx context.Context, at addr, sw *Switches) *address {
	a := s.all[at]
	if a == nil {
		a = &address{addr: at, interval: firstWait + rand.IntN(1+rand.IntN(max(1, sw.TCP.Max))), checks: map[Key]*check{}} //nolint:gosec // jitter needs no secure randomness
		a.timer = time.AfterFunc(a.wait(), func() { s.turn(ctx, a) })
		s.all[at] = a
	}
	return a
}

func (a *address) wait() time.Duration { return time.Duration(a.interval) * time.Millisecond }

// startRound starts the checks of an address and schedules its next round.
func (s *Scheduler) turn(ctx context.Context, a *address) {
	sw := s.o.Switches()
	mine := sw.Check && (s.o.Owns == nil || s.o.Owns(a.ip, a.port))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || s.all[a.addr] != a {
		return
	}
	if mine {
		for _, c := range a.checks {
			if c.underway {
				s.overdue(c)
				a.feed(2*a.interval, sw.params(c.target.Type))
				continue
			}
			c.underway, c.began = true, time.Now()
			s.work.do(func() { s.run(ctx, c) })
		}
	}
	a.timer.Reset(a.wait())
}

// updateInterval adds a response time to the moving average that serves as the check interval.
func (a *address) feed(ms int, p Params) {
	least := max(p.Min, leastInterval)
	a.interval = int(p.Factor*float64(a.interval) + (1-p.Factor)*float64(ms))
	a.interval = min(max(a.interval, least), max(p.Max, least))
}

// runCheck probes one instance, records the result and reports any change in health.
func (s *Scheduler) run(ctx context.Context, c *check) {
	s.mu.Lock()
	t, gone := c.target, c.gone
	s.mu.Unlock()
	if gone || ctx.Err() != nil {
		return
	}
	began := time.Now()
	r := s.o.Probes[t.Type](ctx, &t)
	if no := egress.Refused(r.Err); no != nil {
		r = Result{Unknown, no} // the egress rule blocked the check
	}
	s.warnOfPing(r)
	s.o.Made(t.Type, r.result())
	took := time.Since(began)
	if ctx.Err() != nil {
		return
	}
	if healthy, flip := s.record(c, &t, r, took); flip {
		s.o.Log.Info("health changed", "service", t.Key.Group+"@@"+t.Key.Service, "namespace", t.Key.Namespace,
			"instance", t.Address, "check", t.Type, "healthy", healthy, "reason", r.Err)
		if err := s.o.Report(ctx, t, healthy); err != nil {
			s.o.Log.Warn("failed to record health change", "instance", t.Address, "error", err)
			s.Changed(t.Key) // reload, because the cached health is now wrong
		}
	}
	s.mu.Lock()
	c.underway, c.late = false, false
	s.mu.Unlock()
}

// record updates the counters and the interval with a result. flip is true if the instance's health
// changes.
func (s *Scheduler) record(c *check, t *Target, r Result, took time.Duration) (healthy, flip bool) {
	sw := s.o.Switches()
	p, v := sw.params(t.Type), r.Verdict
	s.mu.Lock()
	defer s.mu.Unlock()
	s.made[t.Type]++
	c.last = c.last.after(t, r, time.Now())
	a := c.address
	switch v {
	case Pass:
		a.feed(int(took.Milliseconds()), p)
	case Soft:
		a.feed(2*a.interval, p)
	case Hard, Unknown:
		a.feed(p.Max, p)
	}
	known := c.target.Healthy // t may be outdated if an operator set the health meanwhile
	switch v {
	case Pass:
		c.bad = 0
		if known {
			return true, false
		}
		c.ok++
		flip = c.ok >= sw.Times
		healthy = true
	case Soft, Hard:
		c.ok = 0
		if !known {
			return false, false
		}
		c.bad++
		flip = v == Hard || c.bad >= sw.Times
	case Unknown:
	}
	if !flip || c.gone || !sw.Check {
		return known, false
	}
	c.ok, c.bad = 0, 0
	c.target.Healthy = healthy // cached until the next reload
	return healthy, true
}

// Made returns the number of checks of one type since startup.
func (s *Scheduler) Made(kind string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made[kind]
}

// Len returns the number of instances that have a health check.
func (s *Scheduler) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, a := range s.all {
		n += len(a.checks)
	}
	return n
}
