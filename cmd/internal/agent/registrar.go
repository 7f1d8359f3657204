package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// registrar keeps one instance registered while its health check passes. Checks and server requests
// run on separate goroutines, so a slow check never delays a heartbeat.
type registrar struct {
	key      client.ServiceKey
	instance client.Instance
	check    *Check
	dir      string
	servers  *serverPool
	log      *slog.Logger

	healthy atomic.Bool
	changed chan struct{}
	state   registrationState
}

// registrationState records whether the instance is registered with the servers.
type registrationState int

const (
	stateUnknown registrationState = iota // at startup (a previous agent may have registered the instance) and after a failed registration or deregistration
	stateRegistered
	stateDeregistered
)

func newRegistrar(f *File, s *Service, servers *serverPool, log *slog.Logger) *registrar {
	return &registrar{
		key:      client.ServiceKey{Namespace: f.Namespace, Group: s.Group, Name: s.Name},
		instance: client.Instance{IP: s.IP, Port: int(s.Port), Cluster: s.Cluster, Weight: *s.Weight, Metadata: s.Metadata},
		check:    &s.Check, dir: f.dir, servers: servers, log: log.With("service", s.Name, "port", s.Port), changed: make(chan struct{}, 1),
	}
}

// run keeps the registration in line with the health check until ctx is canceled, and then
// deregisters the instance.
func (r *registrar) run(ctx context.Context) {
	calls := newFailureLogger(r.log, "register instance")
	for r.instance.IP == "" {
		var err error
		r.instance.IP, err = r.servers.ownIP(ctx)
		succeeded := calls.record(ctx, err)
		if !succeeded && !sleep.For(ctx, retryDelay) {
			return // ctx was canceled during the wait
		}
	}
	var checks sync.WaitGroup
	defer checks.Wait()
	checks.Go(func() { r.runChecks(ctx) })
	// Shutdown does not cancel requests, because a canceled registration could still reach the
	// server after the final deregistration.
	uncanceled := context.WithoutCancel(ctx)
	var due <-chan time.Time
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case <-r.changed:
		case <-due:
		}
		next, err := r.syncRegistration(uncanceled, r.healthy.Load())
		if !calls.record(ctx, err) {
			next = retryDelay
		}
		due = time.After(next)
	}
	// Passing healthy=false deregisters the instance.
	if _, err := r.syncRegistration(uncanceled, false); err != nil {
		r.log.Warn("failed to deregister instance; the servers will remove it when its heartbeat times out", "error", err)
	}
}

// runChecks runs the health check periodically until ctx is canceled. It stores the first result and
// each later change in r.healthy, and signals r.changed.
func (r *registrar) runChecks(ctx context.Context) {
	for failures, first := 0, true; ; first = false {
		err := r.check.run(ctx, health.Address(r.instance.IP, r.instance.Port), r.dir)
		failures++
		if err == nil {
			failures = 0
		}
		wasHealthy := r.healthy.Load()
		// A healthy instance stays healthy until Check.Failures consecutive checks have failed.
		healthy := err == nil || (wasHealthy && failures < r.check.Failures)
		if ctx.Err() == nil && (healthy != wasHealthy || first) {
			r.healthy.Store(healthy)
			if !healthy {
				r.log.Warn("health check failed", "reason", err)
			}
			select {
			case r.changed <- struct{}{}:
			default:
			}
		}
		if !sleep.For(ctx, r.check.Interval) {
			return
		}
	}
}

// syncRegistration registers the instance or sends its heartbeat if healthy is true, and otherwise
// deregisters it unless that is already done. It returns the delay until the next call.
func (r *registrar) syncRegistration(ctx context.Context, healthy bool) (next time.Duration, err error) {
	const defaultInterval = naming.DefaultInterval * time.Millisecond
	if !healthy && r.state == stateDeregistered {
		return defaultInterval, nil
	}
	err = r.servers.call(ctx, requestTimeout, func(ctx context.Context, sdk client.SDK) (err error) {
		if healthy && r.state == stateRegistered {
			if next, err = sdk.Beat(ctx, r.key, r.instance); !errors.Is(err, client.ErrNotFound) {
				return err
			}
			// The server does not know the instance, so register it again.
		}
		r.state = stateUnknown
		if !healthy {
			if err = sdk.Deregister(ctx, r.key, r.instance); err == nil {
				r.state = stateDeregistered
				r.log.Info("instance deregistered", "ip", r.instance.IP)
			}
		} else if err = sdk.Register(ctx, r.key, r.instance); err == nil {
			r.state = stateRegistered
			r.log.Info("instance registered", "ip", r.instance.IP)
		}
		return err
	})
	// next is the heartbeat interval that the server returned, or zero if no heartbeat was sent.
	return min(max(next, retryDelay/2), defaultInterval), err
}
