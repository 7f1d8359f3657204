// Package reliability tests availability tracking and alarms together. It uses clusters of complete
// nodes in fake time, and runs the manual's examples.
package reliability

import (
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// Fake time causes about a million goroutine wakeups, which are much cheaper on a single thread.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	m.Run()
}

type message struct {
	Title, Text string
	Alarms      []alarm.View
}

// inbox collects the messages that a webhook receives.
type inbox struct {
	mu  sync.Mutex // guards the following field
	all []message
}

func (b *inbox) add(m message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, m)
}

func (b *inbox) drain() (all []message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, b.all = b.all, nil
	return all
}

func summarize(v alarm.View) string {
	return strings.TrimSpace(v.State + " " + v.Condition + " " + v.Subject.Name)
}

// expect advances fake time by within, and checks that exactly the messages in want arrived.
func (b *inbox) expect(t *testing.T, within time.Duration, want ...string) []message {
	t.Helper()
	faketime.Pass(within)
	all := b.drain()
	var got []string
	for _, m := range all {
		got = append(got, st.Join(m.Alarms, summarize))
	}
	st.Equal(t, "messages", got, want)
	if t.Failed() {
		t.FailNow()
	}
	return all
}
