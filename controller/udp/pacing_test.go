package udp_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/controller/udp"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestPushWaitsForThePreviousAcknowledgment(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		start := time.Now()
		send := func(key string, seqs ...int64) {
			for _, seq := range seqs {
				if err := s.Peer(id).Send(message(key, seq, key)); err != nil {
					t.Error(err)
				}
			}
		}
		send("a", 1, 2, 3) // the subscriber may never acknowledge
		send("b", 4)
		faketime.Pass(600 * time.Millisecond)
		send("a", 6, 5)
		w.ack(netip.MustParseAddrPort("127.0.0.1:55020"), 1)
		faketime.Pass(100 * time.Millisecond)
		w.ack(netip.MustParseAddrPort("127.0.0.1:55020"), 3)
		send("a", 7) // 6 is lost
		faketime.Pass(5 * time.Second)
		send("a", 5, 8)
		var got []string
		for _, d := range w.sent() {
			got = append(got, fmt.Sprint(decodePacket(t, d.b).LastRefTime, "@", d.at.Sub(start)))
		}
		if want := "[1@0s 4@0s 3@500ms 6@700ms 7@2.7s 8@5.7s]"; fmt.Sprint(got) != want || stats.Ever().Total != 6 {
			t.Errorf("sent %v and counted %d, want %s", got, stats.Ever().Total, want)
		}
	})
}

// pushNode is the hub and the socket of one cluster node.
type pushNode struct {
	*push.Hub

	t       *testing.T
	conn    *memConn
	version atomic.Int64
}

var orders = push.Topic{Service: "orders"}

func subscriberID(i int) string { return "127.0.0.1:" + strconv.Itoa(5000+i) + "#true" }

func startPushNode(t *testing.T, subscribers int, owner push.OwnerQuery) *pushNode {
	t.Helper()
	n, stats, log := &pushNode{t: t, conn: newMemConn()}, &push.Stats{}, slog.New(slog.DiscardHandler)
	s := udp.New(stats, loopbackRule(t), log)
	n.Hub = push.New(push.Options{
		Subscribers: func(_ push.Topic, into []push.Subscriber) []push.Subscriber {
			for i := range subscribers {
				into = append(into, push.Subscriber{ID: subscriberID(i)})
			}
			return into
		},
		Render: func(push.Topic, push.Subscriber, push.Form) (string, []byte) {
			return "", fmt.Appendf(nil, `{"lastRefTime":%d,"version":%d}`, subscribers, n.version.Load())
		},
		Owner: func(push.Topic) push.OwnerQuery { return owner },
		Peer:  s.Peer, Stats: stats, Log: log,
	})
	go func() { _ = s.Serve(t.Context(), n.conn) }()
	go func() { _ = n.Run(t.Context()) }()
	synctest.Wait()
	return n
}

func (n *pushNode) change(version int64) *pushNode {
	n.version.Store(version)
	n.Changed(orders)
	return n
}

// expect checks the number of datagrams in the next period, and acknowledges them.
func (n *pushNode) expect(want int, period time.Duration) {
	n.t.Helper()
	faketime.Pass(period)
	sent := n.conn.sent()
	if len(sent) != want {
		n.t.Errorf("sent %d datagrams in %v, want %d", len(sent), period, want)
	}
	for _, d := range sent {
		n.conn.ack(d.addr, decodePacket(n.t, d.b).LastRefTime)
	}
}

// The owner has 20 of the other node's 23 subscribers.
func TestOtherNodesPushWhatTheOwnerDoesNotDeliver(t *testing.T) {
	const delay = 500 * time.Millisecond
	for name, run := range map[string]func(owner, other *pushNode, down *atomic.Bool){
		"delivered": func(owner, other *pushNode, _ *atomic.Bool) {
			other.change(1).expect(3, 0)
			owner.change(1).expect(20, 0)
			other.expect(0, time.Minute)
		},
		"lost datagrams": func(owner, other *pushNode, _ *atomic.Bool) {
			owner.change(1)
			other.change(1).expect(3, 0)
			other.expect(20, delay)
		},
		"the owner has another list": func(owner, other *pushNode, _ *atomic.Bool) {
			owner.change(1).expect(20, 0)
			other.change(2).expect(3, 0)
			other.expect(20, delay)
			other.change(1).expect(3, 0) // the subscribers no longer have the owner's list
			other.expect(20, delay)
		},
		"the owner is down": func(_, other *pushNode, down *atomic.Bool) {
			down.Store(true)
			other.change(1).expect(23, 0)
		},
		"the owner fails during continuous changes": func(_, other *pushNode, down *atomic.Bool) {
			other.change(1).expect(3, delay/2)
			other.change(2).expect(3, 0)
			down.Store(true)
			other.expect(20, delay/2)
		},
		"a drain needs receipts": func(_, other *pushNode, _ *atomic.Bool) {
			other.Receipts(orders, 1)
			other.expect(23, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var down atomic.Bool
				owner := startPushNode(t, 20, nil)
				run(owner, startPushNode(t, 23, func(context.Context) (map[string]push.Delivered, error) {
					if down.Load() {
						return nil, errors.New("connection refused")
					}
					return owner.Delivered(orders), nil
				}), &down)
			})
		})
	}
}

func TestUnresponsiveOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		startPushNode(t, 20, func(ctx context.Context) (map[string]push.Delivered, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}).change(1).expect(20, 200*time.Millisecond)
	})
}

func TestKnownSubscriberGetsAnInitialPushOnlyAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startPushNode(t, 1, nil)
		n.Subscribed(push.Topic{Service: "first"}, subscriberID(0))
		n.expect(1, push.Greeting)
		n.Subscribed(orders, subscriberID(0))
		n.expect(0, push.Greeting)
		n.change(1).expect(1, 0)
		n.Subscribed(orders, subscriberID(0))
		n.expect(1, push.Greeting)
	})
}
