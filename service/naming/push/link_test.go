package push_test

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
)

// client is a subscriber that acknowledges when the test tells it to. Its timeout is 5 seconds.
type client struct {
	recorder

	w    *fakeRegistry
	h    *push.Hub
	link *push.Link
	seqs []int64
}

func connect(w *fakeRegistry, h *push.Hub, id string, size int, services ...string) *client {
	c := &client{start: time.Now(), w: w, h: h}
	c.link = h.Connect(id, c, 5*time.Second, func(m *push.Content) (int, func() error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.seqs = append(c.seqs, m.Seq)
		return size, func() error { return c.Send(push.Message{Content: m}) }
	})
	for _, name := range services {
		w.subscribe(topicOf(name), id, "")
	}
	return c
}

// play runs a script. "a" changes that service, "+0" and "-0" accept and reject the first push, and a
// duration waits.
func (c *client) play(script string) {
	for step := range strings.FieldsSeq(script) {
		n, notNumber := strconv.Atoi(step[1:])
		switch d, err := time.ParseDuration(step); {
		case notNumber == nil:
			c.link.Ack(c.seqs[n], step[0] == '+')
		case err == nil:
			for range d / time.Second {
				time.Sleep(time.Second)
				c.link.Expire(time.Now())
				synctest.Wait()
			}
		default:
			c.w.change(topicOf(step))
			c.h.Changed(topicOf(step))
		}
		synctest.Wait()
	}
}

func TestFlowControl(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, script string
		size         int
		want         string   // service, version and second of each push
		counts       [3]int64 // sent, acknowledged, failed
	}{
		{"the newest state follows the acknowledgment", "a 1s a 1s a 1s +0 +1 9m", 100, "a1@0 a3@3", [3]int64{2, 2, 0}},
		{"other services do not wait", "a 1s b +0 +1 9m", 100, "a1@0 b1@1", [3]int64{2, 2, 0}},
		{"a slow client gets no retries", "a b c 4s +0 4s +1 4s +2 9m", 100, "a1@0 b1@0 c1@0", [3]int64{3, 3, 0}},
		{"a large list gets time to arrive", "a 25s +0 9m", 100 << 10, "a1@0", [3]int64{1, 1, 0}},
		{"that time has an end", "a 70s", 9 << 20, "a1@0 a1@66", [3]int64{1, 0, 1}},
		{"a skipped push is repeated", "a b 1s +1 9s +2 9m", 100 << 10, "a1@0 b1@0 a1@7", [3]int64{2, 2, 1}},
		{"retries back off", "a 6m", 100, "a1@0 a1@6 a1@12 a1@18 a1@30 a1@54 a1@102 a1@198 a1@323", [3]int64{1, 0, 9}},
		{"a late acknowledgment cancels the retry", "a 11s +0 +1 9m", 100, "a1@0 a1@6", [3]int64{1, 2, 2}},
		{"an old acknowledgment does not cover a change", "a 1s a 5s +0 9s", 100, "a1@0 a2@5 a2@12", [3]int64{2, 1, 2}},
		{"a change does not wait for the backoff", "a 25s a", 100, "a1@0 a1@6 a1@12 a1@18 a2@25", [3]int64{2, 0, 4}},
		{"rejections back off", "a -0 1s -1 1s -2 1s -3 2s -4 4s +5 9m", 100, "a1@0 a1@1 a1@2 a1@3 a1@5 a1@9", [3]int64{1, 1, 5}},
		{"success resets the backoff", "a 20s +3 a 6s", 100, "a1@0 a1@6 a1@12 a1@18 a2@20 a2@26", [3]int64{2, 1, 4}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withHub(t, 0, func(w *fakeRegistry, h *push.Hub) {
				c := connect(w, h, "c", tt.size, "a", "b", "c")
				c.play(tt.script)
				got := c.received()
				for i := range got {
					got[i] = strings.NewReplacer("[]", "", "/1", "").Replace(strings.TrimSuffix(got[i], "000"))
				}
				checkReceived(t, got, strings.Fields(tt.want)...)
				if n := w.stats.Ever(); [3]int64{n.Total, n.Acked, n.Failed} != tt.counts || w.stats.Bytes() != int64(len(got)*tt.size) {
					t.Errorf("counted %+v and %d bytes, want %v", n, w.stats.Bytes(), tt.counts)
				}
			})
		})
	}
}

func TestLaggingSubscriberIsReportedAndDelaysNoOther(t *testing.T) {
	t.Parallel()
	withHub(t, 0, func(w *fakeRegistry, h *push.Hub) {
		slow, fast := connect(w, h, "slow", 1, "a"), connect(w, h, "fast", 1, "a")
		fast.play("a +0 1s a +1 6s")
		checkReceived(t, fast.received(), "a[]1/1@0", "a[]2/1@1000")
		if got := h.Lagging(); !maps.Equal(got, map[string]time.Duration{"slow": 7 * time.Second}) {
			t.Errorf("lagging: %v", got)
		}
		slow.play("+0 +1 9s")
		if len(h.Lagging()) > 0 {
			t.Errorf("still lagging: %v", h.Lagging())
		}
	})
}

func TestRequestResults(t *testing.T) {
	t.Parallel()
	withHub(t, 0, func(w *fakeRegistry, h *push.Hub) {
		c := connect(w, h, "c", 1)
		var got []string
		request := func(name string) {
			c.link.Request(h.Content("kind", nil), time.Second, func(err error) { got = append(got, fmt.Sprint(name, ": ", err)) })
		}
		request("late")
		c.play("2s +0 +0")
		request("rejected")
		c.play("-1 2s")
		request("open")
		c.link.Close()
		request("closed")
		checkReceived(t, got, "late: the client did not acknowledge in time", "late: <nil>", "rejected: the client rejected the message",
			"open: the connection is closed", "closed: the connection is closed")
	})
}
