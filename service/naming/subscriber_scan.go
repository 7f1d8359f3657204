package naming

import (
	"cmp"
	"slices"
	"strings"
)

// EachSubscription calls fn once per local client and subscribed service, without holding a lock or
// allocating per call. own lists the published services that identify the client, and may be
// empty. poller is the client ID of an HTTP subscriber, which is the same on every node that it polls,
// and "" for a connection. fn must not modify the keys or retain the slice.
func (r *Registry) EachSubscription(fn func(to *Key, own []*Key, ip, app, account, poller string)) {
	var own []*Key
	var subs []*subscription
	lastClient := map[*entry]*client{} // the UDP client that was last reported for each service
	for _, c := range snapshotSet(&r.index, r.index.interactive) {
		c.mu.Lock()
		subs = append(subs[:0], c.subs...)
		c.mu.Unlock()
		if len(subs) == 0 {
			continue
		}
		var app string
		own, app = c.identity(own, nil)
		for _, b := range subs {
			// A UDP client has one subscription per cluster list, so skip duplicates.
			if lastClient[b.entry] == c {
				continue
			}
			poller := ""
			if !c.connected {
				lastClient[b.entry] = c
				poller = c.id
			}
			fn(&b.entry.key, own, c.ip, cmp.Or(app, b.options.Value().app), b.options.Value().caller.User, poller)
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
// published services that identify the client, and may be nil. For a Dubbo provider, s.App is its
// Dubbo application.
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
		keys, app := c.identity(nil, nil)
		var own []Key
		for _, k := range keys {
			own = append(own, *k)
		}
		all[i].App = cmp.Or(app, all[i].App)
		fn(all[i], own)
	}
}

// identity returns the published services that identify c as a caller, in the memory of buffer. It returns no
// services if there are more than maxOwnServices. isVisible selects the services to consider; nil means all.
// If c publishes several services, its Dubbo interfaces are left out, because each would repeat all
// dependencies of their application. dubboApp is then the name of that application.
func (c *client) identity(buffer []*Key, isVisible func(Key) bool) (own []*Key, dubboApp string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own = buffer[:0]
	several := slices.ContainsFunc(c.regs, func(reg *registration) bool { return reg.entry != c.regs[0].entry })
	for _, reg := range c.regs {
		k := &reg.entry.key
		if slices.Contains(own, k) || (isVisible != nil && !isVisible(*k)) {
			continue
		}
		if app := dubboApplication(k, reg.reported); several && app != "" {
			dubboApp = min(cmp.Or(dubboApp, app), app) // if the interfaces name several, use the alphabetically first
		} else {
			own = append(own, k)
			if len(own) > maxOwnServices {
				return own[:0], dubboApp
			}
		}
	}
	return own, dubboApp
}

// maxDubboAppBytes limits the length of an application name in metadata.
const maxDubboAppBytes = 128

// dubboApplication returns the application of an instance of k, or "" if k is not a Dubbo interface.
func dubboApplication(k *Key, in *Instance) string {
	if strings.HasPrefix(k.Service, "providers:") || strings.HasPrefix(k.Service, "consumers:") {
		if app, _ := in.Metadata.Get("application"); len(app) <= maxDubboAppBytes {
			return app
		}
	}
	return ""
}

// DubboApplications returns the applications that provide k, or nil if k is not a Dubbo interface.
func (r *Registry) DubboApplications(k Key) (apps []string) {
	if !strings.HasPrefix(k.Service, "providers:") {
		return nil
	}
	e := r.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if app := dubboApplication(&k, reg.reported); app != "" {
			apps = append(apps, app)
		}
	}
	slices.Sort(apps)
	return slices.Compact(apps)
}
