package naming

import "github.com/pharos-registry/pharos/service/base/inventory"

// Pollers describes a node's HTTP subscribers. Behind a load balancer, such a client subscribes on
// every node that it polls, under the same ID.
type Pollers struct {
	Clients       []string      `json:"clients,omitempty"`       // IDs of the subscribers that publish no instance under that ID
	Owned         int           `json:"owned,omitempty"`         // how many of those clients the node owns
	Subscriptions inventory.IDs `json:"subscriptions,omitempty"` // a hash of each subscription
}

// includes reports whether the service k is in the scope.
func (in *Scope) includes(k *Key) bool {
	return (in.Namespace == "" || k.Namespace == in.Namespace) && in.Who.Sees(k.Resource())
}

// memoize returns includes with a cache, for a scan that visits each service many times.
func (in *Scope) memoize() func(*entry) bool {
	known := map[*entry]bool{}
	return func(e *entry) bool {
		included, ok := known[e]
		if !ok {
			included = in.includes(&e.key)
			known[e] = included
		}
		return included
	}
}

// PollersHere returns this node's HTTP subscribers of the services in a scope.
func (s *Service) PollersHere(in Scope) (p Pollers) {
	type candidate struct {
		client *client
		owned  bool
	}
	var all []candidate
	x := s.index.lock()
	for c := range x.interactive {
		if !c.connected {
			all = append(all, candidate{c, c.isIndexedAsOwned()})
		}
	}
	x.unlock()
	includes := in.memoize()
	for _, each := range all {
		c, subscribes := each.client, false
		c.mu.Lock()
		for _, b := range c.subs {
			if !includes(b.entry) {
				continue
			}
			subscribes = true
			if len(p.Subscriptions) < inventory.MaxIDs {
				p.Subscriptions = append(p.Subscriptions, inventory.ID(c.id, b.entry.key.Namespace, b.entry.grouped, b.options.Value().clusters))
			}
		}
		if subscribes && len(c.regs) == 0 {
			p.Clients = append(p.Clients, c.id)
			p.Owned += oneIf(each.owned)
		}
		c.mu.Unlock()
	}
	return p
}

// CountPureSubscribers returns how many of the given HTTP subscribers register no instance in a scope.
// A process registers with its service port and subscribes with a UDP port, so it has two client IDs.
// Each HTTP provider is therefore taken to be one of the subscribers at its IP address.
func (s *Service) CountPureSubscribers(in Scope, ids []string) int {
	if len(ids) == 0 {
		return 0
	}
	unmatched := map[string]int{}
	for _, id := range ids {
		unmatched[newClient(id).ip]++
	}
	var candidates []*client
	s.eachClient(func(c *client) {
		if !c.connected && unmatched[c.ip] > 0 {
			candidates = append(candidates, c)
		}
	})
	count, includes := len(ids), in.memoize()
	for _, c := range candidates {
		c.mu.Lock()
		for _, reg := range c.regs {
			if unmatched[c.ip] > 0 && includes(reg.entry) {
				unmatched[c.ip]--
				count--
				break
			}
		}
		c.mu.Unlock()
	}
	return count
}
