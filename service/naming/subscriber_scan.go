package naming

import "slices"

// EachSubscription calls fn once per local client and subscribed service, without holding a lock or
// allocating per call. own lists the services that the client publishes; it is empty if there are
// more than maxOwnServices. fn must not modify the keys or retain the slice.
func (r *Registry) EachSubscription(fn func(to *Key, own []*Key, ip, app string)) {
	var own []*Key
	var subs []*subscription
	lastClient := map[*entry]*client{} // the UDP client that was last reported for each service
	for _, c := range snapshotSet(&r.index, r.index.interactive) {
		c.mu.Lock()
		own, subs = own[:0], append(subs[:0], c.subs...)
		for i := 0; len(subs) > 0 && i < len(c.regs) && len(own) <= maxOwnServices; i++ {
			if k := &c.regs[i].entry.key; !slices.Contains(own, k) {
				own = append(own, k)
			}
		}
		c.mu.Unlock()
		if len(own) > maxOwnServices {
			own = own[:0]
		}
		for _, b := range subs {
			// A UDP client has one subscription per cluster list, so skip duplicates.
			if lastClient[b.entry] == c {
				continue
			}
			if !c.connected {
				lastClient[b.entry] = c
			}
			fn(&b.entry.key, own, c.ip, b.options.Value().app)
		}
	}
}

// EachAddress calls fn with the IP and service of each instance. The service is locked, so fn must
// not block or use the registry. fn may retain the key but not modify it.
func (r *Registry) EachAddress(fn func(ip string, k *Key)) {
	r.eachEntry(func(e *entry) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, reg := range e.regs {
			fn(reg.reported.IP, &e.key)
		}
	})
}

// EachSubscriber calls fn with each subscription to k, without holding a lock. own lists the
// services that the subscribing client publishes; it is nil if there are more than maxOwnServices.
func (r *Registry) EachSubscriber(k Key, fn func(s Subscriber, own []Key)) {
	e := r.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	clients, all := make([]*client, len(e.subs)), make([]Subscriber, len(e.subs))
	for i, b := range e.subs {
		clients[i], all[i] = b.client, b.subscriber()
		all[i].By = b.options.Value().caller
	}
	e.mu.Unlock()
	for i, c := range clients {
		fn(all[i], c.ownServices())
	}
}

// ownServices returns the services that c publishes, or nil if there are more than maxOwnServices.
func (c *client) ownServices() (own []Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, reg := range c.regs {
		if !slices.Contains(own, reg.entry.key) {
			if own = append(own, reg.entry.key); len(own) > maxOwnServices {
				return nil
			}
		}
	}
	return own
}
