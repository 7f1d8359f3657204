package udp_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/controller/udp"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// TestOverLoopback pushes from a hub to many subscribers over real sockets, and expects all to
// acknowledge.
func TestOverLoopback(t *testing.T) {
	const subscribers = 300
	stats := &push.Stats{}
	s := udp.New(stats, loopbackRule(t), slog.New(slog.DiscardHandler))
	got := make(chan packet, subscribers)
	subs := make([]push.Subscriber, subscribers)
	for i := range subs {
		subs[i] = push.Subscriber{ID: startSubscriber(t, got) + "#true"}
	}
	topic := push.Topic{Namespace: "public", Group: "G", Service: "s"}
	hub := push.New(push.Options{
		Subscribers: func(_ push.Topic, into []push.Subscriber) []push.Subscriber { return append(into, subs...) },
		Render:      func(push.Topic, push.Subscriber, push.Form) (string, []byte) { return "", []byte(`{"name":"G@@s"}`) },
		Peer:        s.Peer,
		Stats:       stats,
		Log:         slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	conn, err := udp.Listen(ctx, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		if err := s.Serve(ctx, conn); err != nil {
			t.Error(err)
		}
	})
	all.Go(func() {
		if err := hub.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	defer all.Wait()
	defer cancel()

	hub.Changed(topic)
	// A datagram dropped by a full socket buffer is resent after ten seconds.
	for range subscribers {
		if p := wait.Receive(t, "a push to each subscriber", got); p.Data != `{"name":"G@@s"}` {
			t.Fatalf("got %+v", p)
		}
	}
	wait.True(t, "all have acknowledged", func() bool { return stats.Read(false).Acked >= subscribers })
}

// startSubscriber imitates an SDK that acknowledges each push and forwards it to got. It returns
// the SDK's address.
func startSubscriber(tb testing.TB, got chan<- packet) string {
	tb.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = c.Close() })
	go func() {
		buf := make([]byte, 64<<10)
		for {
			n, from, err := c.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			p := decodePacket(tb, buf[:n])
			ack := fmt.Appendf(nil, `{"type": "push-ack", "lastRefTime":"%d", "data":""}`, p.LastRefTime)
			_, _ = c.WriteToUDPAddrPort(ack, from)
			got <- p
		}
	}()
	return c.LocalAddr().String()
}

// BenchmarkFanOut measures sending one message to 1,000 subscribers over real sockets. The
// subscribers neither read nor acknowledge.
func BenchmarkFanOut(b *testing.B) {
	b.ReportAllocs()
	const subscribers = 1000
	stats := &push.Stats{}
	s := udp.New(stats, loopbackRule(b), slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(b.Context())
	conn, err := udp.Listen(ctx, "127.0.0.1")
	if err != nil {
		b.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- s.Serve(ctx, conn) }()
	peers := make([]push.Conn, subscribers)
	for i := range peers {
		c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		peers[i] = s.Peer(c.LocalAddr().String() + "#true")
	}
	body := bytes.Repeat([]byte("0123456789"), 440) // about the size of ten instances
	seq := int64(0)
	for b.Loop() {
		seq++
		m := message(seq, seq, string(body)) // a repeated key would wait for an acknowledgment
		for _, p := range peers {
			if err := p.Send(m); err != nil {
				b.Fatal(err)
			}
		}
	}
	cancel()
	if err := <-done; err != nil {
		b.Error(err)
	}
}
