package health

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// Params bounds the interval of one check type. It corresponds to the switches httpHealthParams,
// tcpHealthParams and mysqlHealthParams.
type Params struct {
	Max, Min int     // the bounds of the interval, in milliseconds
	Factor   float64 // weight of the previous interval in the moving average
}

// Switches holds the settings that an operator can change at run time.
type Switches struct {
	Check            bool // enables health checks
	Times            int  // consecutive passes or soft failures needed to change the health
	TCP, HTTP, MySQL Params
}

// params returns the interval bounds for a check type. GRPC uses the bounds of HTTP, CUSTOM those
// of MYSQL, and PING and REDIS those of TCP.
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
	// Owns reports whether this node is responsible for checking an address. If Owns is nil, this
	// node checks every address.
	Owns     func(ip string, port uint16) bool
	Switches func() Switches
	Probes   map[string]Probe          // by check type; instances of other types are not checked
	Made     func(kind, result string) // a metrics hook, called after each check with its type and result; may be nil
	Log      *slog.Logger
}

const (
	maxConcurrentChecks = 128
	// minFirstDelayMillis is the minimum delay before a new address is first checked.
	minFirstDelayMillis = 2000
	// minIntervalMillis is a floor for the check interval, in case the switches are invalid.
	minIntervalMillis = 100
	// overdueTimeout is longer than any probe should take.
	overdueTimeout = 10 * time.Second
	// resyncInterval is how often all targets are reloaded, in case a change notification was lost.
	resyncInterval = time.Minute
)

// Scheduler runs health checks. The faster an address responds, the more often it is checked,
// within the bounds of the switches. Checks of the same instance never overlap.
type Scheduler struct {
	o       Options
	workers *pool
	wake    chan struct{} // signaled when changedServices has new keys

	pingWarned atomic.Bool // the warning that PING is forbidden was logged

	mu              sync.Mutex // guards the following fields, and all addressState and check values
	changedServices map[Key]struct{}
	byAddress       map[addr]*addressState
	byService       map[Key][]*check
	checkCounts     map[string]int64 // number of checks since startup, by type
	stopped         bool
}

// addr is an ip:port, which Nacos calls a client. All services at one addr are checked together.
type addr struct {
	ip   string
	port uint16
}

// addressState holds the timer and the checks of one ip:port.
type addressState struct {
	addr
	intervalMillis int // milliseconds until the next round; a moving average of response times
	timer          *time.Timer
	checks         map[Key]*check
}

// check is the health check state of one instance of one service.
type check struct {
	address          *addressState
	target           Target
	passes, failures int // consecutive passes while unhealthy, and consecutive failures while healthy
	lastOutcome      outcome
	startedAt        time.Time // start of the latest check
	running          bool
	overdueLogged    bool // the overdue warning was logged
	removed          bool
}

// New returns a Scheduler. Checks start when Run is called.
func New(o Options) *Scheduler {
	if o.Made == nil {
		o.Made = func(string, string) {}
	}
	return &Scheduler{
		o:               o,
		workers:         newPool(maxConcurrentChecks),
		wake:            make(chan struct{}, 1),
		changedServices: map[Key]struct{}{},
		byAddress:       map[addr]*addressState{},
		byService:       map[Key][]*check{},
		checkCounts:     map[string]int64{},
	}
}

// Changed tells the scheduler to reload the instances and check settings of a service. It does not
// block.
func (s *Scheduler) Changed(k Key) {
	s.mu.Lock()
	s.changedServices[k] = struct{}{}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run performs checks until ctx is canceled, and then waits for the running checks to finish.
func (s *Scheduler) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer s.workers.wait()
	defer s.stop()
	defer cancel()
	s.syncAll(ctx)
	resync := time.NewTicker(resyncInterval)
	defer resync.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-resync.C:
			s.syncAll(ctx)
		case <-s.wake:
			s.mu.Lock()
			keys := s.changedServices
			s.changedServices = map[Key]struct{}{}
			s.mu.Unlock()
			for k := range keys {
				s.syncService(ctx, k)
			}
		}
	}
}

func (s *Scheduler) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	for _, a := range s.byAddress {
		a.timer.Stop()
	}
}

// syncAll reloads every service that has persistent instances or existing checks.
func (s *Scheduler) syncAll(ctx context.Context) {
	s.mu.Lock()
	keys := map[Key]struct{}{}
	for k := range s.byService {
		keys[k] = struct{}{}
	}
	s.mu.Unlock()
	s.o.Services(func(k Key) bool {
		keys[k] = struct{}{}
		return true
	})
	for k := range maps.Keys(keys) {
		s.syncService(ctx, k)
	}
}

// syncService updates the checks of a service to match its instances.
func (s *Scheduler) syncService(ctx context.Context, k Key) {
	targets := s.o.Targets(k)
	sw := s.o.Switches()
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := make(map[addr]struct{}, len(targets))
	for _, t := range targets {
		if _, ok := s.o.Probes[t.Type]; ok {
			wanted[addr{t.IP, t.Port}] = struct{}{}
		}
	}
	kept := s.byService[k][:0]
	for _, c := range s.byService[k] {
		if _, ok := wanted[c.address.addr]; ok {
			kept = append(kept, c)
		} else {
			s.removeCheck(c)
		}
	}
	clear(s.byService[k][len(kept):])
	for _, t := range targets {
		at := addr{t.IP, t.Port}
		if _, ok := wanted[at]; !ok {
			continue
		}
		a := s.ensureAddress(ctx, at, &sw)
		c := a.checks[k]
		if c == nil {
			c = &check{address: a}
			a.checks[k] = c
			kept = append(kept, c)
		}
		c.target = t
	}
	s.byService[k] = kept
	if len(kept) == 0 {
		delete(s.byService, k)
	}
}

// removeCheck removes c, and also its address if no other check uses it. s.mu must be held.
func (s *Scheduler) removeCheck(c *check) {
	c.removed = true
	a := c.address
	delete(a.checks, c.target.Key)
	if len(a.checks) == 0 {
		a.timer.Stop()
		delete(s.byAddress, a.addr)
	}
}

// ensureAddress returns the state of an address, creating it if necessary. A new address is first
// checked after a random delay, to spread the load. s.mu must be held.
func (s *Scheduler) ensureAddress(ctx context.Context, at addr, sw *Switches) *addressState {
	a := s.byAddress[at]
	if a == nil {
		a = &addressState{addr: at, intervalMillis: minFirstDelayMillis + rand.IntN(1+rand.IntN(max(1, sw.TCP.Max))), checks: map[Key]*check{}} //nolint:gosec // jitter needs no secure randomness
		a.timer = time.AfterFunc(a.delay(), func() { s.startRound(ctx, a) })
		s.byAddress[at] = a
	}
	return a
}

func (a *addressState) delay() time.Duration {
	return time.Duration(a.intervalMillis) * time.Millisecond
}

// startRound starts the checks of an address that are not already running, if checks are enabled
// and this node owns the address. It then schedules the address's next round. It does nothing if
// the scheduler has stopped or the address was removed.
func (s *Scheduler) startRound(ctx context.Context, a *addressState) {
	sw := s.o.Switches()
	owned := sw.Check && (s.o.Owns == nil || s.o.Owns(a.ip, a.port))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.byAddress[a.addr] != a {
		return
	}
	if owned {
		for _, c := range a.checks {
			if c.running {
				s.warnIfOverdue(c)
				a.updateInterval(2*a.intervalMillis, sw.params(c.target.Type))
				continue
			}
			c.running, c.startedAt = true, time.Now()
			s.workers.submit(func() { s.runCheck(ctx, c) })
		}
	}
	a.timer.Reset(a.delay())
}

// updateInterval adds a sample of ms milliseconds to the moving average that serves as the check
// interval, and clamps the average to the bounds in p.
func (a *addressState) updateInterval(ms int, p Params) {
	minInterval := max(p.Min, minIntervalMillis)
	a.intervalMillis = int(p.Factor*float64(a.intervalMillis) + (1-p.Factor)*float64(ms))
	a.intervalMillis = min(max(a.intervalMillis, minInterval), max(p.Max, minInterval))
}

// runCheck probes one instance, records the result and reports any change in health.
func (s *Scheduler) runCheck(ctx context.Context, c *check) {
	s.mu.Lock()
	t, gone := c.target, c.removed
	s.mu.Unlock()
	if gone || ctx.Err() != nil {
		return
	}
	began := time.Now()
	r := s.o.Probes[t.Type].Run(ctx, &t)
	if denied := egress.Refused(r.Err); denied != nil {
		r = Result{Unknown, denied} // the egress rule blocked the check
	}
	s.warnIfPingForbidden(r)
	s.o.Made(t.Type, r.metricLabel())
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
	c.running, c.overdueLogged = false, false
	s.mu.Unlock()
}

// record updates the counters of c and the interval of its address with a result. healthy is the
// instance's health afterward, and flip is true if the result changed it.
func (s *Scheduler) record(c *check, t *Target, r Result, took time.Duration) (healthy, flip bool) {
	sw := s.o.Switches()
	p, v := sw.params(t.Type), r.Verdict
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkCounts[t.Type]++
	c.lastOutcome = c.lastOutcome.next(t, r, time.Now())
	a := c.address
	switch v {
	case Pass:
		a.updateInterval(int(took.Milliseconds()), p)
	case Soft:
		a.updateInterval(2*a.intervalMillis, p)
	case Hard, Unknown:
		a.updateInterval(p.Max, p)
	}
	wasHealthy := c.target.Healthy // t may be outdated if an operator set the health meanwhile
	switch v {
	case Pass:
		c.failures = 0
		if wasHealthy {
			return true, false
		}
		c.passes++
		flip = c.passes >= sw.Times
		healthy = true
	case Soft, Hard:
		c.passes = 0
		if !wasHealthy {
			return false, false
		}
		c.failures++
		flip = v == Hard || c.failures >= sw.Times
	case Unknown:
	}
	if !flip || c.removed || !sw.Check {
		return wasHealthy, false
	}
	c.passes, c.failures = 0, 0
	c.target.Healthy = healthy // cached until the next reload
	return healthy, true
}

// Made returns the check count: how many checks of one type have run since startup.
func (s *Scheduler) Made(kind string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkCounts[kind]
}

// Len returns the number of instances that have a health check.
func (s *Scheduler) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, a := range s.byAddress {
		n += len(a.checks)
	}
	return n
}
