package dbhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// UseFunc makes a host that has passed its probe the primary, or confirms it as the primary. If it
// fails, the next host is tried, unless stay is set.
type UseFunc func(context.Context, *Host) (stay bool, err error)

// errStandby is the result of probing a host that responds but accepts no writes.
var errStandby = fmt.Errorf("%w: %w", ErrUnavailable, PublicError(reasonReadOnly))

// outageError holds the error of each host.
type outageError []error

func (e outageError) Error() string   { return errors.Join(e...).Error() }
func (e outageError) Unwrap() []error { return e }

// reason ignores the standbys, which are meant to be read-only, unless there is no other host.
func (e outageError) reason() string {
	reason := reasonReadOnly
	for _, err := range e {
		if errors.Is(err, errStandby) {
			continue
		}
		reason = Reason(err)
		if reason != "" {
			break
		}
	}
	return reason
}

// Outage returns ErrUnavailable, wrapped with the cause of the most recent outage if it is known.
func (g *Group) Outage() error {
	if cause := g.outage.Load(); cause != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, *cause)
	}
	return ErrUnavailable
}

// Start selects the first primary. It retries if the connection breaks, because a proxy or a busy
// server that closes a connection should not abort startup.
func (g *Group) Start(ctx context.Context, use UseFunc) error {
	const limit = 3
	err := g.selectPrimary(ctx, use)
	for i := 1; i < limit && isConnectionBroken(err); i++ {
		select {
		case <-time.After(RetryInterval):
		case <-ctx.Done():
			return err
		}
		err = g.selectPrimary(ctx, use)
	}
	return err
}

// Probe selects the primary again, and returns an error if no host is usable. changed is true after a
// recovery or a failover. Calls must not overlap.
func (g *Group) Probe(ctx context.Context, use UseFunc) (changed bool, _ error) {
	before := g.primary
	err := g.selectPrimary(ctx, use)
	if ctx.Err() != nil {
		return false, err
	}
	after := g.primary
	g.closeDeadConnections(before, after)
	switch {
	case after == nil:
		return false, err
	case before == nil:
		g.log.Info("external database is available again", "database", after.Name)
	case after != before:
		g.log.Warn("failed over to another database server", "database", after.Name, "was", before.Name)
	case !after.connector.setup.readOnly.Load() && after.connector.recycled.Swap(false):
		g.log.Warn("database server became read-only; reconnected to a writable server", "database", after.Name)
	default:
		return false, nil
	}
	return true, nil
}

// selectPrimary makes the best usable host the primary.
func (g *Group) selectPrimary(ctx context.Context, use UseFunc) error {
	var writable []candidate
	var errs outageError
	limit := 2 * ProbeTimeout // for the check and the generation
	for _, h := range g.primaryFirst() {
		switch c, err := g.examine(ctx, h, limit); {
		case err == nil:
			if g.primary != nil { // during an outage, the result of using the host decides
				h.probeErr.Store(nil)
			}
			writable = append(writable, c)
			if h == g.primary { // an unresponsive standby must not delay the probes of a healthy primary for long
				limit = RetryInterval
			}
		case g.isOnlyBusy(ctx, h, err):
			return nil
		default:
			h.probeErr.Store(&err)
			errs = append(errs, fmt.Errorf("%s: %w", h.Name, err))
		}
	}
	return g.useBest(ctx, writable, errs, use)
}

func (g *Group) primaryFirst() []*Host {
	i := max(0, slices.Index(g.hosts, g.primary))
	return slices.Concat(g.hosts[i:i+1], g.hosts[:i], g.hosts[i+1:])
}

// examine checks a host and reads its generation. It returns an error if the host cannot be the primary. An
// unreadable generation is such an error, except for the last primary.
func (g *Group) examine(ctx context.Context, h *Host, limit time.Duration) (candidate, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s := &g.generations
	err := g.check(ctx, h)
	isLast := h.Name == s.last.Host
	isDemoted := isLast && errors.Is(err, errStandby) // the last primary has become a standby
	if s.read == nil || (err != nil && !isDemoted) {
		return candidate{Host: h}, err
	}
	stored, readErr := s.read(ctx, h)
	switch {
	case !isLast:
		err = readErr
	case isDemoted && readErr == nil:
		// If the last primary was rebuilt from a host with a lower generation, its newer data is gone. Lower the
		// required generation, so that the group does not wait for that data.
		s.last.Number = min(s.last.Number, stored.Number)
	}
	return candidate{Host: h, stored: stored, unread: readErr != nil}, err
}

// useBest tries the writable hosts in the order of their rank. errs has the errors of the other hosts. An
// outdated host is tried only after outdatedGrace.
func (g *Group) useBest(ctx context.Context, writable []candidate, errs outageError, use UseFunc) error {
	s := &g.generations
	required := s.rank(writable, g.primary)
	since := cmp.Or(s.waitingSince, time.Now())
	s.waitingSince = time.Time{} // restored below if an outdated host is passed over or fails
	for _, c := range writable {
		h := c.Host
		isOutdated := c.number < required
		stay, err := false, errOutdated
		if !isOutdated || time.Since(since) >= outdatedGrace {
			stay, err = use(ctx, h)
		}
		if err == nil {
			if isOutdated {
				g.log.Error("using a database server that lacks the changes since the last failover", "database", h.Name, "was", s.last.Host)
			}
			s.adopt(c, required, g.hosts[0])
			h.probeErr.Store(nil)
			g.primary = h
			s.waitingSince = time.Time{}
			return nil
		}
		if isOutdated {
			s.waitingSince = since
		}
		errs = append(errs, fmt.Errorf("%s: %w", h.Name, err))
		if stay {
			h.probeErr.Store(nil)
			break
		}
		h.probeErr.Store(&err)
	}
	g.primary = nil
	g.outage.Store(new(error(errs)))
	return errs
}

// errNoFreeConnection is the result of a probe that timed out in the pool's queue.
var errNoFreeConnection = errors.New("no connection was free for the probe")

// isOnlyBusy reports whether the primary failed its probe only because its pool was exhausted.
func (g *Group) isOnlyBusy(ctx context.Context, h *Host, err error) bool {
	return h == g.primary && errors.Is(err, errNoFreeConnection) && h.isNewConnWritable(ctx)
}

// check returns an error if a host cannot be the primary. A read-only host is accepted if it is the
// only host.
func (g *Group) check(ctx context.Context, h *Host) error {
	limit := g.pool.Test
	if limit <= 0 || limit > ProbeTimeout {
		limit = ProbeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	generation := h.connector.generation.Load()
	waitsBefore := h.pool.Stats().WaitCount
	readOnly, err := h.isReadOnly(ctx, h.pool)
	if errors.Is(err, context.DeadlineExceeded) && h.pool.Stats().WaitCount > waitsBefore {
		err = fmt.Errorf("%w: %w", errNoFreeConnection, err)
	}
	if err != nil {
		return Translate(err)
	}
	if readOnly && h.isNewConnWritable(ctx) { // the host name now leads to another server
		h.connector.recycle(generation)
		readOnly = false
	}
	h.connector.setup.readOnly.Store(readOnly)
	if readOnly && len(g.hosts) > 1 {
		return errStandby
	}
	return nil
}

// closeDeadConnections discards the connections to each host that failed its probe, other than a
// standby. After a failover it aborts all statements on the failed host, and otherwise only the
// stalled ones. before and after are the primary before and after the probe.
func (g *Group) closeDeadConnections(before, after *Host) {
	for _, h := range g.hosts {
		switch isStandby, err := h.Down(); {
		case err == nil || isStandby: // the connections work
		case after != nil && (before == nil || before == h): // a failover
			h.connector.generation.Add(1)
			h.Abort()
		default: // the host may only be overloaded, so work that makes progress continues
			h.connector.generation.Add(1)
			h.connector.sockets.closeStalled(ProbeTimeout)
		}
	}
}
