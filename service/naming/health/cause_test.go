package health_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func (f *fakeRegistry) setResult(v health.Verdict, err error) {
	f.set(func() { f.verdict, f.reason = v, err })
}

// TestCause checks that Cause reports why an instance is unhealthy, and since when.
func TestCause(t *testing.T) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, s *health.Scheduler) {
		cause := func() (string, time.Time) {
			synctest.Wait()
			w.mu.Lock()
			healthy := w.targets[key][0].Healthy
			w.mu.Unlock()
			return s.Cause(key, "10.0.0.1", 80, healthy)
		}
		want := func(when, text string) {
			w.tb.Helper()
			if got, _ := cause(); got != text {
				w.tb.Errorf("%s: %q, want %q", when, got, text)
			}
		}
		want("before the first check", "")
		w.setResult(health.Hard, refused)
		faketime.Pass(10 * time.Second)
		want("a refusal", "TCP 10.0.0.1:80: connection refused")
		_, since := cause()
		w.setResult(health.Soft, fmt.Errorf("read: %w", context.DeadlineExceeded))
		faketime.Pass(time.Minute)
		want("silence", "TCP 10.0.0.1:80: timed out")
		if _, still := cause(); since.IsZero() || !still.Equal(since) {
			w.tb.Errorf("unhealthy since %v, then since %v", since, still)
		}
		w.setResult(health.Soft, errors.New("a\nb "+strings.Repeat("ä", 500)))
		faketime.Pass(10 * time.Second)
		if got, _ := cause(); !strings.HasPrefix(got, "TCP 10.0.0.1:80: a b ää") || len(got) > 310 {
			w.tb.Errorf("a long text: %q", got)
		}
		w.set(func() { w.switches.Check = false })
		want("switched off", "health checks are disabled")
		w.set(func() { w.switches.Check = true })
		w.setResult(health.Pass, nil)
		faketime.Pass(time.Minute)
		want("well again", "")
		w.setResult(health.Unknown, errors.New("no such program"))
		faketime.Pass(10 * time.Second)
		want("healthy as far as known", "not checked: no such program")
		if got, _ := s.Cause(key, "10.0.0.9", 80, false); got != "was registered as unhealthy or marked unhealthy by an operator, and has no running health check" {
			w.tb.Errorf("one that is not checked: %q", got)
		}
	})
}
