package naming

import (
	"net/netip"
	"slices"
	"unique"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// Subscriber describes a client's subscription to a service.
type Subscriber struct {
	ClientID string
	Key      Key
	IP       string
	Port     uint16 // 0 for a subscriber with a connection
	Clusters string // comma-separated, as requested; blank means all
	App      string
	Agent    string
	Unsaid   bool // omit the clusters field, because the request had none; possible only over a connection

	By Caller `json:"-"` // the subscribing caller; only EachSubscriber returns it
}

// maxSubscriptions limits the number of subscriptions per client.
const maxSubscriptions = 10_000

// maxSubscriptionBytes limits the total size of a subscription's clusters, application name and
// user agent.
const maxSubscriptionBytes = 4096

// subscription links a client to a service that it subscribes to. A UDP client has one subscription
// for each cluster list that it requests.
type subscription struct {
	client *client
	entry  *entry

	// Writes to the following fields need client.mu and entry.mu.
	options unique.Handle[subscriptionOptions]
	denied  bool // the user lacks permission
}

// subscriptionOptions is interned, because it is normally equal for all subscriptions of a client.
type subscriptionOptions struct {
	clusters, app, agent string
	omitClusters         bool
	caller               Caller
}

// updateCaller records the latest caller of b and rechecks its permission, because a client may log
// in after subscribing. client.mu must be held.
func (s *Service) updateCaller(b *subscription, caller Caller) {
	if o := b.options.Value(); b.denied || o.caller != caller {
		o.caller = caller
		b.entry.mu.Lock()
		defer b.entry.mu.Unlock()
		b.options, b.denied = unique.Make(o), s.isDenied(b.entry.key, caller)
	}
}

func (s *Service) isDenied(k Key, by Caller) bool {
	return s.o.MaySubscribe != nil && !s.o.MaySubscribe(by.User, k)
}

// Reauthorize checks all subscriptions after permissions have changed. A denied UDP subscription is
// removed, because its client renews it by polling. A denied subscription of a connection is only
// suspended until the permission is restored, because SDKs subscribe only once per connection.
func (s *Service) Reauthorize() {
	var clients []*client
	s.eachClient(func(c *client) { clients = append(clients, c) })
	for _, c := range clients {
		for _, sub := range s.reauthorize(c) {
			for _, fn := range s.subscribeHooks {
				fn(sub)
			}
		}
	}
}

// reauthorize rechecks the subscriptions of c and returns the subscriptions that it resumed.
func (s *Service) reauthorize(c *client) (resumed []Subscriber) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range slices.Backward(slices.Clone(c.subs)) { // unsubscribe modifies c.subs
		switch denied := s.isDenied(b.entry.key, b.options.Value().caller); {
		case denied && !c.open:
			s.unsubscribe(c, b)
		case denied != b.denied:
			b.entry.mu.Lock()
			b.denied = denied
			b.entry.mu.Unlock()
			if !denied {
				resumed = append(resumed, b.subscriber())
			}
		}
	}
	return resumed
}

func (s *subscription) subscriber() Subscriber {
	o := s.options.Value()
	return Subscriber{
		ClientID: s.client.id, Key: s.entry.key, IP: s.client.ip, Port: s.client.port,
		Clusters: o.clusters, App: o.app, Agent: o.agent, Unsaid: o.omitClusters,
	}
}

// OnSubscribe registers fn to be called for each new or resumed subscription, which needs an
// initial push. fn must not block. Call OnSubscribe before Run.
func (s *Service) OnSubscribe(fn func(Subscriber)) { s.subscribeHooks = append(s.subscribeHooks, fn) }

// Subscribe creates or renews a UDP subscription for the client at ip:port. The service need not
// exist. It does nothing if pushes are disabled, the client's SDK does not support them, the
// address is not an IP and a nonzero port, or the subscription exceeds a limit.
func (s *Service) Subscribe(sub Subscriber) {
	sw := s.switches.load()
	if sub.Port == 0 || !sw.Push || !sw.supportsUDPPush(sub.Agent) || len(sub.Clusters)+max(len(sub.App), len(sub.By.App))+len(sub.Agent) > maxSubscriptionBytes {
		return
	}
	if _, err := netip.ParseAddr(sub.IP); err != nil { // pushes need an IP address, not a host name
		return
	}
	var buf [64]byte
	now := lease.Now()
	c := s.lockClient(appendClientID(buf[:0], sub.IP, sub.Port, true))
	c.lastActive.Store(now)
	added := s.subscribe(c, &sub)
	s.wheel.scheduleClient(c, now+idleClientTimeout.Milliseconds())
	c.mu.Unlock()
	if added {
		for _, fn := range s.subscribeHooks {
			fn(sub)
		}
	}
}

// subscribe adds a subscription and reports whether it did; if so, it overwrites *sub with the
// stored values. It returns false at the limit, and for an existing subscription, whose caller it
// updates. c.mu must be held.
func (s *Service) subscribe(c *client, sub *Subscriber) bool {
	if b := s.findSubscription(c, sub.Key, sub.Clusters); b != nil {
		s.updateCaller(b, sub.By)
		return false
	}
	if len(c.subs) >= maxSubscriptions {
		return false
	}
	e := s.lockEntry(sub.Key)
	defer e.mu.Unlock()
	b := &subscription{
		client: c, entry: e, denied: s.isDenied(sub.Key, sub.By),
		options: unique.Make(subscriptionOptions{sub.Clusters, sub.App, sub.Agent, sub.Unsaid, sub.By}), // copies the strings
	}
	c.subs = append(c.subs, b)
	e.subs = append(e.subs, b)
	s.index.markBothStale(c, e)
	*sub = b.subscriber()
	return true
}

// findSubscription returns c's subscription to k, or nil. The clusters matter only for a UDP client.
// It searches the shorter of the client's and the service's lists. c.mu must be held.
func (s *Service) findSubscription(c *client, k Key, clusters string) *subscription {
	e := s.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	subs := c.subs
	if len(e.subs) < len(subs) {
		subs = e.subs
	}
	for _, b := range subs {
		if b.client == c && b.entry == e && (c.connected || b.options.Value().clusters == clusters) {
			return b
		}
	}
	return nil
}

// withoutSubscription removes b from subs, preserving the order. It searches from both ends, because
// subscriptions mostly end in the order of their creation, or in the reverse order.
func withoutSubscription(subs []*subscription, b *subscription) []*subscription {
	for i, j := 0, len(subs)-1; i <= j; i, j = i+1, j-1 {
		if subs[j] == b {
			return slices.Delete(subs, j, j+1)
		}
		if subs[i] == b {
			copy(subs[1:], subs[:i])
			subs[0] = nil
			return subs[1:]
		}
	}
	return subs
}

// unsubscribe removes b from its client and its service. c.mu must be held.
func (s *Service) unsubscribe(c *client, b *subscription) {
	c.subs = withoutSubscription(c.subs, b)
	e := b.entry
	e.mu.Lock()
	e.subs = withoutSubscription(e.subs, b)
	s.index.markBothStale(c, e)
	s.releaseEntry(e)
}

// Subscribers returns this node's subscribers to k.
func (s *Service) Subscribers(k Key) []Subscriber {
	e := s.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.subs) == 0 {
		return nil
	}
	out := make([]Subscriber, len(e.subs))
	for i, b := range e.subs {
		out[i] = b.subscriber()
	}
	return out
}
