package dbhost

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// minFailureSpan is how long all writes must fail before the host counts as unwritable.
	minFailureSpan = 5 * time.Second
	// failureLifetime is how long a failed write counts. An alarm waits longer, so it fires only
	// while writes keep failing.
	failureLifetime = 20 * time.Second
)

var errWritesBlocked = errors.New("writes are blocked, for example by FLUSH TABLES WITH READ LOCK or a table lock")

// writeHealth tracks whether a host that serves reads also accepts writes.
type writeHealth struct {
	mu          sync.Mutex // guards the fields below
	probeErr    error
	err         error     // the latest of an unbroken series of failed writes, or nil
	first, last time.Time // the span of that series
}

// ProbeWrites detects a server that is read-only or blocks writes, and reports whether the probe
// passed. Each query must need a write lock on a table, and change nothing.
func (h *Host) ProbeWrites(ctx context.Context, queries ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	conn, err := h.pool.Conn(ctx)
	if err != nil { // a busy pool proves nothing, and Group.Probe finds an outage
		return true
	}
	for i := 0; i < len(queries) && err == nil; i++ {
		_, err = conn.ExecContext(ctx, queries[i])
	}
	_ = conn.Close()
	switch {
	case err == nil: // the probe passed
	case h.connector.setup.readOnly.Load():
		// A read-only error alone would prove nothing, because a proxy may have sent the query to a replica.
		err = PublicError(reasonReadOnly)
	case ctx.Err() != nil, ClassOf(err) == Conflict, isConnectionBroken(err): // socketTimeout breaks the connection
		err = errWritesBlocked
	default: // any other failure does not show that writes fail
		err = nil
	}
	h.writes.mu.Lock()
	defer h.writes.mu.Unlock()
	h.writes.probeErr = err
	return err == nil
}

// RecordWrite notes the outcome of a write, to detect the faults that no probe shows, such as a full
// disk. It ignores errors that may concern only the rows of that write. inCommit means that err comes from the
// commit.
func (h *Host) RecordWrite(err error, inCommit bool) {
	if err != nil && !affectsAllWrites(err, inCommit) {
		return
	}
	w, now := &h.writes, time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil || now.Sub(w.last) > failureLifetime {
		w.first = now
	}
	w.err, w.last = err, now
}

// affectsAllWrites reports whether err suggests that the host would reject other writes too.
func affectsAllWrites(err error, inCommit bool) bool {
	switch info := lookUpError(err); info.class {
	case Duplicate, BadValue, TooLarge:
		return false
	case ReadOnly: // ProbeWrites detects a read-only server, and also notices when it is writable again
		return hasErrorNumber(err, errorTableReadOnly)
	case Conflict, Unavailable: // only the errors that need an operator have a reason
		return info.reason != ""
	default:
		return isFromServer(err) || (inCommit && errors.Is(err, ErrUnavailable))
	}
}

// Unwritable returns the reason why the host accepts no writes, or nil.
func (h *Host) Unwritable() error {
	w := &h.writes
	w.mu.Lock()
	defer w.mu.Unlock()
	// If the probe passed, report a series of failed writes that is both long enough and recent.
	if w.probeErr == nil && w.last.Sub(w.first) >= minFailureSpan && time.Since(w.last) <= failureLifetime {
		return w.err
	}
	return w.probeErr
}
