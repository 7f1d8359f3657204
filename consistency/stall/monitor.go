// Package stall detects a disk that has stopped making progress, and keeps callers from waiting
// for it. A stalled disk returns no error, and a system call that waits for it cannot be canceled.
package stall

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// Limit is the age at which an operation is overdue. An append to the Raft log takes up to
	// three syncs, so a disk that needs two seconds for each is slow, but not stalled.
	Limit = 7 * time.Second
	// Interval is the resolution of all ages.
	Interval = 500 * time.Millisecond

	slowAge       = time.Second            // an operation of this age casts doubt on the disk
	fastProbe     = 500 * time.Millisecond // a slower disk cannot store a vote before the election times out
	probeInterval = 10 * time.Second
)

// ErrStalled means that an operation is overdue.
var ErrStalled = errors.New("this node's disk is stalled")

// Monitor times the disk operations of a node. It reports no stall unless Run is running.
type Monitor struct {
	// File is written and synced to probe the disk. If it is empty, probes do no I/O.
	File string

	mu      sync.Mutex    // guards the following fields
	now     time.Duration // advances by ticks, so that a pause of the process does not count
	pending map[*operation]struct{}
	overdue time.Duration // see Overdue
	err     error         // see Err
	probe   *probe        // the latest probe, or nil
	delay   func(operation string)
}

type operation struct {
	name   string
	began  time.Duration
	cancel context.CancelCauseFunc // set only by Guard
}

type probe struct {
	done chan struct{} // closed once the following fields are set
	fast bool
	err  error
}

func (p *probe) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

type delayKey struct{}

// WithDelays returns a context with which a running Monitor calls delay at the start of each
// operation. Simulations use it, because fake time stands still during a system call.
func WithDelays(ctx context.Context, delay func(operation string)) context.Context {
	return context.WithValue(ctx, delayKey{}, delay)
}

// Begin times an operation until end is called.
func (m *Monitor) Begin(name string) (end func()) {
	op := &operation{name: name}
	if delay := m.add(op); delay != nil {
		delay(name)
	}
	return func() { m.remove(op) }
}

// Guard returns a context that is canceled with ErrStalled when an operation is overdue. The
// guarded work may be long for other reasons, so it triggers probes instead of becoming overdue.
func (m *Monitor) Guard(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	op := &operation{cancel: cancel}
	m.add(op)
	return ctx, func() {
		m.remove(op)
		cancel(nil)
	}
}

func (m *Monitor) add(op *operation) (delay func(string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending == nil {
		m.pending = map[*operation]struct{}{}
	}
	op.began = m.now
	m.pending[op] = struct{}{}
	return m.delay
}

func (m *Monitor) remove(op *operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pending, op)
	if m.overdue > 0 && m.oldest().began > m.now-Limit {
		m.overdue = 0
	}
}

// oldest returns the oldest pending operation from Begin, and ignores Guard operations. If there is none, it
// returns an operation of age 0. The caller must hold m.mu.
func (m *Monitor) oldest() operation {
	oldest := operation{began: m.now}
	for op := range m.pending {
		if op.cancel == nil && op.began < oldest.began {
			oldest = *op
		}
	}
	return oldest
}

// Overdue returns the age of the oldest operation if it has reached Limit, and otherwise 0.
func (m *Monitor) Overdue() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.overdue
}

// Err returns an error from the time an operation is overdue until the disk is fast again. A very
// slow disk therefore does not alternate between stalled and healthy.
func (m *Monitor) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.err
}

// IsFast probes the disk, and reports whether it is healthy. It waits for at most half a second.
func (m *Monitor) IsFast() bool {
	m.mu.Lock()
	p := m.startProbe()
	slow := m.err != nil || m.now-m.oldest().began > slowAge
	m.mu.Unlock()
	return !slow && waitFor(p.done, fastProbe) && p.fast && p.err == nil
}

// startProbe returns the running probe, or starts one. The caller must hold m.mu.
func (m *Monitor) startProbe() *probe {
	if m.probe != nil && !m.probe.isDone() {
		return m.probe
	}
	p := &probe{done: make(chan struct{})}
	m.probe = p
	go func() { // exits when the disk responds
		defer close(p.done)
		began := time.Now()
		defer m.Begin("test write")()
		if m.File != "" {
			p.err = writeAndSync(m.File)
		}
		p.fast = time.Since(began) < fastProbe
	}()
	return p
}

func writeAndSync(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600) //nolint:gosec // the path is in the data directory
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n")
	return errors.Join(err, f.Sync(), f.Close())
}

// Run watches the operations and probes the disk until ctx is canceled.
func (m *Monitor) Run(ctx context.Context, log *slog.Logger) {
	m.mu.Lock()
	m.delay, _ = ctx.Value(delayKey{}).(func(string))
	m.startProbe()
	m.mu.Unlock()
	for {
		select {
		case <-ctx.Done():
			m.mu.Lock()
			p := m.probe
			m.mu.Unlock()
			waitFor(p.done, flushTimeout)
			return
		case <-sleep.Tick(Interval):
		}
		wasStalled := m.Err() != nil
		m.tick()
		if err := m.Err(); err != nil && !wasStalled {
			log.Error("disk is stalled", "error", err)
		} else if err == nil && wasStalled {
			log.Info("disk has recovered")
		}
	}
}

// tick advances the clock and updates the stall state. It cancels guarded work while an operation is
// overdue, and starts a probe during a stall, at every probeInterval, and while guarded work is slow.
func (m *Monitor) tick() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now += Interval
	op := m.oldest()
	switch age := m.now - op.began; {
	case age >= Limit:
		m.overdue = age
		m.err = fmt.Errorf("%w: a %s took more than %v", ErrStalled, op.name, Limit)
	case age < slowAge && m.probe.isDone() && m.probe.fast:
		m.err = nil
	}
	probeDue := m.err != nil || m.now%probeInterval == 0
	for op := range m.pending {
		if op.cancel == nil { // not from Guard
			continue
		}
		probeDue = probeDue || m.now-op.began >= slowAge
		if m.overdue > 0 {
			op.cancel(ErrStalled)
		}
	}
	if probeDue {
		m.startProbe()
	}
}

// waitFor reports whether done is closed within limit.
func waitFor(done <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}
