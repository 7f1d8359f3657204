package naming

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// Views returns the current Views of the existing services that match, sorted by namespace and
// grouped name.
func (s *Service) Views(match func(Key) bool) []*View {
	out := s.Shown(match)
	slices.SortFunc(out, func(a, b *View) int {
		return cmp.Or(strings.Compare(a.Key.Namespace, b.Key.Namespace), strings.Compare(a.Grouped, b.Grouped))
	})
	return out
}

// Shown returns the current Views of the existing services that match, unsorted.
func (s *Service) Shown(match func(Key) bool) []*View {
	var out []*View
	s.eachEntry(func(e *entry) {
		if !match(e.key) {
			return
		}
		if v := e.currentView(); v.Exists {
			out = append(out, v)
		}
	})
	return out
}

// Names returns the keys of the services in a namespace, sorted by group and name. An empty
// namespace means all namespaces.
func (s *Service) Names(namespace string) []Key {
	var out []Key
	for _, b := range s.Briefs(Scope{Namespace: namespace}) {
		out = append(out, b.Key())
	}
	slices.SortFunc(out, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Service, b.Service), strings.Compare(a.Namespace, b.Namespace))
	})
	return out
}

// JSON encodes one instance of v in the format of an instance list.
func (v *View) JSON(in *Instance) json.RawMessage { return in.appendJSON(nil, v.Grouped, in.Healthy) }

// List encodes each of the given instances of v as JSON.
func (v *View) List(hosts []*Instance) []json.RawMessage {
	out := make([]json.RawMessage, len(hosts))
	for i, in := range hosts {
		out[i] = v.JSON(in)
	}
	return out
}

// Healthy returns the number of healthy instances.
func (v *View) Healthy() int { return v.healthyCount }

// Disabled returns the number of disabled instances.
func (v *View) Disabled() int { return v.disabledCount }

// Threshold returns the protection threshold, 0 if none was set.
func (v *View) Threshold() float32 {
	if v.Meta == nil {
		return 0
	}
	return v.Meta.Threshold
}

// Metadata returns the metadata of the service itself.
func (v *View) Metadata() *Metadata {
	if v.Meta == nil {
		return nil
	}
	return v.Meta.Metadata
}

// Selector returns the selector of the service.
func (v *View) Selector() Selector {
	if v.Meta == nil {
		return Selector{}
	}
	return v.Meta.Selector
}

// Protected reports whether the share of healthy instances is at or below the protection threshold.
func (v *View) Protected() bool {
	return v.Meta.protects(v.Healthy(), len(v.Instances))
}

// Overridden reports whether the protection threshold is in effect, so that callers also receive
// unhealthy instances.
func (v *View) Overridden() bool { return v.Threshold() > 0 && v.Protected() }

// ClientInfo describes a client.
type ClientInfo struct {
	ID        string
	Ephemeral bool
	Updated   int64 // time of the last activity, in Unix ms
	Connected bool  // the client is bound to a connection
	IP        string
	Port      uint16
}

// Publication is an instance together with its service and the client that publishes it.
type Publication struct {
	Key      Key
	ClientID string
	Instance *Instance // without the overlay
}

func (r *Registry) findClient(id string) (*client, error) {
	c := r.client([]byte(id))
	if c == nil {
		return nil, service.Errorf(service.NotFound, "clientId [ %s ] not exist", id).Because("client_missing")
	}
	return c, nil
}

// Client returns the description of a client.
func (s *Service) Client(id string) (ClientInfo, error) {
	c, err := s.findClient(id)
	if err != nil {
		return ClientInfo{}, err
	}
	return c.info(), nil
}

func (c *client) info() ClientInfo {
	return ClientInfo{c.id, c.ephemeral, lease.UnixMilli(c.lastActive.Load()), c.connected, c.ip, c.port}
}

// ClientsHere returns the unsorted IDs of the local clients that satisfy match and use a service
// for which isVisible is true. Local clients are owned by this node or subscribe here. match must
// not retain its argument. Unlike FirstClients, it scans all clients.
func (s *Service) ClientsHere(match func(*ClientInfo) bool, isVisible func(Key) bool) []string {
	var ids []string
	var info ClientInfo // reused to avoid allocations
	s.eachClient(func(c *client) {
		info = c.info()
		if !match(&info) {
			return
		}
		owned := s.ownsClient(c)
		c.mu.Lock()
		local := owned || len(c.subs) > 0
		c.mu.Unlock()
		if local && c.usesService(isVisible) {
			ids = append(ids, c.id)
		}
	})
	return ids
}

// usesService reports whether c publishes or subscribes to a service for which isVisible is true.
func (c *client) usesService(isVisible func(Key) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.regs, func(reg *registration) bool { return isVisible(reg.entry.key) }) ||
		slices.ContainsFunc(c.subs, func(b *subscription) bool { return isVisible(b.entry.key) })
}

// AnswersFor reports whether this node is the owner of an existing client.
func (s *Service) AnswersFor(id string) bool {
	c := s.client([]byte(id))
	return c != nil && s.ownsClient(c)
}

// Published returns the instances that a client publishes, oldest first.
func (s *Service) Published(id string) ([]Publication, error) {
	c, err := s.findClient(id)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]Publication, len(c.regs))
	for i, reg := range c.oldestFirst() {
		out[i] = Publication{reg.entry.key, c.id, reg.reported}
	}
	return out, nil
}

// Subscribed returns a client's subscriptions, oldest first.
func (s *Service) Subscribed(id string) ([]Subscriber, error) {
	c, err := s.findClient(id)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]Subscriber, len(c.subs))
	for i, b := range c.subs {
		out[i] = b.subscriber()
	}
	return out, nil
}

// Publishers returns the publishers of instances of k, sorted by address.
func (s *Service) Publishers(k Key) []Publication {
	e := s.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]Publication, len(e.regs))
	for i, reg := range e.regs {
		out[i] = Publication{e.key, reg.client.id, reg.reported}
	}
	return out
}

// Counts holds the sizes of the registry.
type Counts struct {
	Services, Instances, Subscribers int
	Streams                          int // subscribers with a connection
	Clients, Connected               int
	Ephemeral, Persistent            int // clients identified by ip:port
	Owned, OwnedInstances            int // clients that this node owns, and their instances
}

// Counts returns the sizes of the registry.
func (s *Service) Counts() Counts {
	x := s.index.lock()
	defer x.unlock()
	n := x.counts
	n.Services, n.Instances, n.Subscribers, n.Streams = x.sums.Services, x.sums.registered, x.sums.subscribers, x.sums.streams
	return n
}
