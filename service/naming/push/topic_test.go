package push_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestWindowGrowsWithTheLoad(t *testing.T) {
	for _, c := range []struct {
		name              string
		subscribers, size int
		second            string // ms until the second push
	}{
		{"small", 100, 100, "50"},
		{"many subscribers", 4000, 0, "200"},
		{"a long list", 100, 500_000, "505"},
		{"beyond the limit", 500, 500_000, "2000"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withHub(t, 50*time.Millisecond, func(w *fakeRegistry, h *push.Hub) {
				a := topicOf(strings.Repeat("a", c.size)) // the body starts with the topic name
				r := &recorder{start: time.Now()}
				defer h.Attach("0", r)()
				for i := range c.subscribers {
					if i > 0 {
						defer h.Attach(strconv.Itoa(i), sink{})()
					}
					w.subscribe(a, strconv.Itoa(i), "")
				}
				for range 3 {
					w.change(a)
					h.Changed(a)
					faketime.Pass(10 * time.Millisecond)
				}
				faketime.Pass(5 * time.Second)
				got := r.received()
				for i := range got {
					got[i] = got[i][c.size:]
				}
				checkReceived(w.t, got, "[]1/1@0", "[]3/1@"+c.second)
			})
		})
	}
}

// sink is a connection that discards all messages.
type sink struct{}

func (sink) Send(push.Message) error { return nil }
func (sink) Close()                  {}
