package node

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/controller/udp"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// openPush builds the hub that notifies subscribers, and connects it to registry changes.
func (p *namingPart) openPush() {
	p.pushStats = &push.Stats{}
	server := udp.New(p.pushStats, p.env.egress, p.env.log)
	p.hub = push.New(push.Options{
		Window:      p.env.settings.Naming.PushTaskDelay,
		Retry:       p.env.settings.Naming.PushRetryDelay,
		Subscribers: p.appendSubscribers,
		Followed:    func(t push.Topic) bool { return p.service.Followed(naming.Key(t)) },
		Render:      p.renderPush,
		List:        p.renderList,
		Empty:       func(body []byte) bool { return bytes.Contains(body, []byte(`"hosts":[]`)) }, // cannot match inside a JSON string, where quotes are escaped
		Peer:        server.Peer,
		Owner:       p.pushOwner(),
		Enabled:     func() bool { return p.service.Switches().Push },
		Notified:    func(t push.Topic, took time.Duration) { p.timings.Notified(naming.Key(t), took) },
		Stats:       p.pushStats,
		Log:         p.env.log,
	})
	p.service.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			p.hub.Changed(push.Topic(k))
		}
	})
	p.service.OnSubscribe(func(s naming.Subscriber) { p.hub.Subscribed(push.Topic(s.Key), s.ClientID) })
	p.service.OnPoll(func(k naming.Key, id, clusters string) { p.hub.Polled(push.Topic(k), id, clusters) })
	p.env.loops = append(p.env.loops, p.hub.Run, func(ctx context.Context) error { return p.serveUDP(ctx, server) })
	p.registerPushMetrics()
}

// pushOwner returns push.Options.Owner, and serves the queries of the other nodes.
func (p *namingPart) pushOwner() func(push.Topic) push.OwnerQuery {
	const call = "push.delivered"
	type delivered = map[string]push.Delivered
	if p.cluster.peer == nil {
		return nil
	}
	peer.Handle(p.cluster.peer, call, func(_ context.Context, t push.Topic) (delivered, error) { return p.hub.Delivered(t), nil })
	return func(t push.Topic) push.OwnerQuery {
		owner := p.ownerAddress(t.Service)
		for _, m := range p.cluster.members.View().Peers() {
			if m.Addr == owner {
				return func(ctx context.Context) (delivered, error) {
					return peer.Call[push.Topic, delivered](ctx, p.cluster.peer, m.PeerAddr(), call, t)
				}
			}
		}
		return nil
	}
}

// serveUDP serves pushes to 1.x SDKs until ctx is canceled. Failure to open the socket is not
// fatal, because those SDKs also poll.
func (p *namingPart) serveUDP(ctx context.Context, server *udp.Server) error {
	if _, tcp := p.env.network.(peer.TCP); !tcp { // the in-memory test network has no UDP
		<-ctx.Done()
		return nil
	}
	// Remove the brackets that may enclose an IPv6 address.
	conn, err := udp.Listen(ctx, strings.Trim(p.env.settings.Server.Bind, "[]"))
	if err != nil {
		p.env.log.Warn("failed to open UDP push socket; 1.x clients will see changes only when they poll", "error", err)
		<-ctx.Done()
		return nil
	}
	return server.Serve(ctx, conn)
}

func (p *namingPart) appendSubscribers(t push.Topic, into []push.Subscriber) []push.Subscriber {
	if p.service.Known(naming.Key(t)) != nil {
		return into // subscribers are notified once the instances are loaded
	}
	hasIntention := p.intentions.Covers(naming.Key(t))
	p.service.Followers(naming.Key(t), func(f naming.Follower) {
		if f.Denied {
			return
		}
		hidden := hasIntention && p.intentions.Hides(naming.Key(t), f.By)
		into = append(into, push.Subscriber{ID: f.ClientID, Clusters: f.Clusters, Unsaid: f.Unsaid, Consumer: f.Consumer, Hidden: hidden})
	})
	return into
}

// renderList returns the push for a gRPC subscriber, or nil if it may not see the instances.
func (p *namingPart) renderList(t push.Topic, s push.Subscriber) *push.Content {
	if s.Hidden {
		return nil
	}
	return rpc.NotifyList(p.service.Info(naming.List{Key: naming.Key(t), Clusters: s.Clusters, Consumer: s.Consumer}, s.Unsaid))
}

// renderPush returns the payload of the pushes that renderList does not cover.
func (p *namingPart) renderPush(t push.Topic, s push.Subscriber, f push.Form) (kind string, body []byte) {
	if !s.Hidden {
		return "", p.service.PushData(naming.Key(t), s.Clusters, s.Consumer)
	}
	body = p.service.EmptyPush(naming.Key(t), s.Clusters, f == push.Stream, s.Unsaid)
	if f == push.Stream {
		return rpc.Notify(body)
	}
	return "", body
}

// registerPushMetrics registers the push counters.
func (p *namingPart) registerPushMetrics() {
	counter := func(name, help string, value func(push.Counts) float64) {
		p.env.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			func() float64 { return value(p.pushStats.Ever()) }))
	}
	counter("pharos_pushes_total", "Total instance lists pushed to subscribers, excluding retries.", func(c push.Counts) float64 { return float64(c.Total) })
	counter("pharos_pushes_failed_total", "Total pushes that failed or were never acknowledged.", func(c push.Counts) float64 { return float64(c.Failed) })
	counter("pharos_pushes_acknowledged_total", "Total pushes that subscribers acknowledged.", func(c push.Counts) float64 { return float64(c.Acked) })
	counter("pharos_push_acknowledge_seconds_total", "Total time between sending pushes and receiving their acknowledgments.",
		func(c push.Counts) float64 { return c.Cost.Seconds() })
	counter("pharos_push_bytes_total", "Total bytes pushed to subscribers, after compression and including retries.",
		func(push.Counts) float64 { return float64(p.pushStats.Bytes()) })
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_push_lagging_subscribers", Help: "Number of gRPC connections with a push that has been unacknowledged for longer than the push timeout.",
	}, func() float64 { return float64(len(p.hub.Lagging())) }))
}
