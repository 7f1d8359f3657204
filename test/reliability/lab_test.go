// Package reliability tests availability and alarms together: on a cluster of whole nodes in fake
// time, and by the examples of the documentation.
package reliability

import (
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/faketime"
)

// Fake time wakes goroutines a million times, which is much cheaper on one thread.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	m.Run()
}

type message struct {
	Title, Text string
	Alarms      []alarm.View
}

// inbox has the messages that receivers have got.
type inbox struct {
	mu  sync.Mutex // guards the following field
	all []message
}

func (b *inbox) add(m message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, m)
}

func (b *inbox) take() (all []message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, b.all = b.all, nil
	return all
}

func brief(v alarm.View) string {
	return strings.TrimSpace(v.State + " " + v.Condition + " " + v.Subject.Name)
}

// expect passes time, in which exactly these messages have to come.
func (b *inbox) expect(t *testing.T, within time.Duration, want ...string) []message {
	t.Helper()
	faketime.Pass(within)
	all := b.take()
	var got []string
	for _, m := range all {
		got = append(got, st.Join(m.Alarms, brief))
	}
	if st.Equal(t, "messages", got, want); t.Failed() {
		t.FailNow()
	}
	return all
}
