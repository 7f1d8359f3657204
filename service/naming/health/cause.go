package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"
)

// maxCauseBytes limits the length of a failure message.
const maxCauseBytes = 300

// outcome is the result of an instance's latest check. The zero value means not checked yet.
type outcome struct {
	verdict        Verdict
	failureMessage string    // the failure message; "" after a pass
	since          time.Time // start of the current run of failures, or time of the last pass
}

// next returns the outcome to store after a check of t returned r. Across consecutive failures, it
// keeps the time of the first one.
func (o outcome) next(t *Target, r Result, now time.Time) outcome {
	next := outcome{verdict: r.Verdict, since: now}
	if r.Verdict == Pass {
		return next
	}
	if o.failureMessage != "" {
		next.since = o.since
	}
	switch {
	case r.Verdict == Unknown:
		next.failureMessage = truncateLine("not checked: " + errorReason(r.Err))
	case t.Type == Ping: // ICMP has no ports
		next.failureMessage = truncateLine(t.Type + " " + t.IP + ": " + errorReason(r.Err))
	default:
		next.failureMessage = truncateLine(t.Type + " " + t.Address + ": " + errorReason(r.Err))
	}
	return next
}

// isTimeout reports whether err is a timeout.
func isTimeout(err error) bool {
	n, ok := errors.AsType[net.Error](err)
	return errors.Is(err, context.DeadlineExceeded) || (ok && n.Timeout())
}

// metricLabel returns the label value for r in metrics.
func (r Result) metricLabel() string {
	switch {
	case r.Verdict == Pass:
		return "passed"
	case r.Verdict == Unknown:
		return "not_checked"
	case isTimeout(r.Err):
		return "no_answer"
	default:
		return "failed"
	}
}

// errorReason returns the message of err without the address, which callers display separately.
func errorReason(err error) string {
	request, _ := errors.AsType[*url.Error](err)
	op, _ := errors.AsType[*net.OpError](err)
	call, _ := errors.AsType[*os.SyscallError](err)
	switch {
	case err == nil:
		return "check failed"
	case isTimeout(err):
		return "timed out"
	case call != nil:
		return call.Err.Error()
	case op != nil:
		return op.Err.Error()
	case request != nil:
		return request.Err.Error()
	default:
		return err.Error()
	}
}

// truncateLine collapses s to one line of valid UTF-8. A line longer than maxCauseBytes is cut to
// that length, and an ellipsis is appended.
func truncateLine(s string) string {
	s = strings.Join(strings.Fields(strings.ToValidUTF8(s, "?")), " ")
	if len(s) > maxCauseBytes {
		s = strings.ToValidUTF8(s[:maxCauseBytes], "") + "…"
	}
	return strings.Clone(s) // a single word still shares memory with the response
}

// Cause explains why an instance is unhealthy or could not be checked. text is "" for a healthy
// instance whose checks can run. since is when the condition began, or zero if unknown.
func (s *Scheduler) Cause(k Key, ip string, port uint16, healthy bool) (text string, since time.Time) {
	sw := s.o.Switches()
	s.mu.Lock()
	defer s.mu.Unlock()
	var c *check
	if a := s.byAddress[addr{ip, port}]; a != nil {
		c = a.checks[k]
	}
	switch {
	case c != nil && c.running && time.Since(c.startedAt) >= overdueTimeout:
		return fmt.Sprintf("not checked: the previous check is still running after %d s", int(time.Since(c.startedAt).Seconds())), c.startedAt
	case c != nil && c.lastOutcome.verdict == Unknown && c.lastOutcome.failureMessage != "":
		return c.lastOutcome.failureMessage, c.lastOutcome.since
	case healthy:
		return "", time.Time{}
	case c == nil:
		return "was registered as unhealthy or marked unhealthy by an operator, and has no running health check", time.Time{}
	case !sw.Check:
		return "health checks are disabled", time.Time{}
	case c.lastOutcome.failureMessage != "":
		return c.lastOutcome.failureMessage, c.lastOutcome.since
	case c.lastOutcome.verdict == Pass:
		return fmt.Sprintf("recovering; becomes healthy after %d consecutive successful checks", sw.Times), c.lastOutcome.since
	default:
		return "not checked yet", time.Time{}
	}
}
