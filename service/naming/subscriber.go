package naming

import (
	"net/netip"
	"slices"
	"unique"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// subscriptionService owns the subscriptions of this node's clients.
type subscriptionService struct {
	*Registry
	switches     *switchStore
	maySubscribe func(user string, k Key) bool          // nil allows all subscriptions
	hooks        []func(Subscriber)                     // called for each new subscription
	onPoll       func(k Key, clientID, clusters string) // see Service.OnPoll; may be nil
}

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

	Account string `json:",omitempty"` // By.User of a stored subscription; ignored in a request
	By      Caller `json:"-"`          // the subscribing caller; only EachSubscriber returns it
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
func (s *subscriptionService) updateCaller(b *subscription, caller Caller) {
	if o := b.options.Value(); b.denied || o.caller != caller {
		o.caller = caller
		b.entry.mu.Lock()
		defer b.entry.mu.Unlock()
		b.options, b.denied = unique.Make(o), s.isDenied(b.entry.key, caller)
	}
}

func (s *subscriptionService) isDenied(k Key, by Caller) bool {
	return s.maySubscribe != nil && !s.maySubscribe(by.User, k)
}

func (s *subscriptionService) Reauthorize() {
	var clients []*client
	s.eachClient(func(c *client) { clients = append(clients, c) })
	for _, c := range clients {
		for _, sub := range s.reauthorize(c) {
			for _, fn := range s.hooks {
				fn(sub)
			}
		}
	}
}

// reauthorize rechecks the subscriptions of c and returns the subscriptions that it resumed.
func (s *subscriptionService) reauthorize(c *client) (resumed []Subscriber) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range slices.Backward(slices.Clone(c.subs)) { // unsubscribe modifies c.subs
		switch denied := s.isDenied(b.entry.key, b.options.Value().caller); {
		case denied && !c.open: // only a subscription on an open connection is kept for a later resumption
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
		Clusters: o.clusters, App: o.app, Agent: o.agent, Unsaid: o.omitClusters, Account: o.caller.User,
	}
}

// Subscribe adds or renews the subscription of a client that receives pushes over UDP. It returns
// the client's ID, or "" if the client is not subscribed.
func (s *subscriptionService) Subscribe(sub Subscriber) (clientID string) {
	sw := s.switches.load()
	if sub.Port == 0 || !sw.Push || !sw.supportsUDPPush(sub.Agent) || len(sub.Clusters)+max(len(sub.App), len(sub.By.App))+len(sub.Agent) > maxSubscriptionBytes {
		return ""
	}
	if _, err := netip.ParseAddr(sub.IP); err != nil { // pushes need an IP address, not a host name
		return ""
	}
	var buf [64]byte
	now := lease.Now()
	c := s.lockClient(appendClientID(buf[:0], sub.IP, sub.Port, true))
	c.lastActive.Store(now)
	added := s.subscribe(c, &sub)
	if len(c.subs) < maxSubscriptions || s.findSubscription(c, sub.Key, sub.Clusters) != nil {
		clientID = c.id
	}
	s.wheel.scheduleClient(c, now+idleClientTimeout.Milliseconds())
	c.mu.Unlock()
	if added {
		for _, fn := range s.hooks {
			fn(sub)
		}
	}
	return clientID
}

// subscribe adds a subscription and reports whether it did; if so, it overwrites *sub with the
// stored values. It returns false at the limit, and for an existing subscription, whose caller it
// updates. c.mu must be held.
func (s *subscriptionService) subscribe(c *client, sub *Subscriber) bool {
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
func (s *subscriptionService) findSubscription(c *client, k Key, clusters string) *subscription {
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
func (r *Registry) unsubscribe(c *client, b *subscription) {
	c.subs = withoutSubscription(c.subs, b)
	e := b.entry
	e.mu.Lock()
	e.subs = withoutSubscription(e.subs, b)
	r.index.markBothStale(c, e)
	r.releaseEntry(e) // unlocks e.mu
}

func (s *subscriptionService) Subscribers(k Key) []Subscriber {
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

// unsubscribeAll removes all subscriptions of c. c.mu must be held.
func (r *Registry) unsubscribeAll(c *client) {
	for len(c.subs) > 0 {
		r.unsubscribe(c, c.subs[len(c.subs)-1])
	}
}

// Follow adds or updates a subscription of the connection with the given ID.
func (s *subscriptionService) Follow(id string, sub Subscriber) error {
	if len(sub.Clusters)+max(len(sub.App), len(sub.By.App))+len(sub.Agent) > maxSubscriptionBytes {
		return service.Errorf(service.BadParam, "the cluster names, application name and user agent of a subscription are limited to %d bytes in total", maxSubscriptionBytes)
	}
	c, err := s.lockConnection(id)
	if err != nil {
		return err
	}
	added := false
	if b := s.findSubscription(c, sub.Key, ""); b != nil {
		s.updateCaller(b, sub.By)
		o := b.options.Value()
		o.clusters, o.omitClusters = sub.Clusters, sub.Unsaid
		b.entry.mu.Lock()
		b.options = unique.Make(o)
		b.entry.mu.Unlock()
	} else {
		added = s.subscribe(c, &sub)
		if !added {
			err = service.Errorf(service.TooMany, "a client is limited to %d service subscriptions", maxSubscriptions)
		}
	}
	c.mu.Unlock()
	if added {
		for _, fn := range s.hooks {
			fn(sub)
		}
	}
	return err
}

func (s *subscriptionService) Unfollow(id string, k Key) error {
	c, err := s.lockConnection(id)
	if err != nil {
		return err
	}
	defer c.mu.Unlock()
	if b := s.findSubscription(c, k, ""); b != nil {
		s.unsubscribe(c, b)
	}
	return nil
}

func (s *subscriptionService) FindSubscribers(match func(Key) bool) []Subscriber {
	out := []Subscriber{}
	s.eachEntryIn(s.index.subscribed, func(e *entry) {
		if !match(e.key) {
			return
		}
		e.mu.Lock()
		for _, b := range e.subs {
			out = append(out, b.subscriber())
		}
		e.mu.Unlock()
	})
	slices.SortFunc(out, compareSubscribers)
	return out
}
