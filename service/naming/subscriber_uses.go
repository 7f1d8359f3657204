package naming

import (
	"cmp"

	"github.com/pharos-registry/pharos/service/base/inventory"
)

// Use is a dependency of a subscriber on the service To. The subscriber is identified by a service
// that it publishes, or else by its application name or account, or else by its IP.
type Use struct {
	To       Key    `json:"to"`
	Service  Key    `json:"service,omitzero"`
	Inferred bool   `json:"inferred,omitempty"` // Service was inferred as the only service at the subscriber's IP
	App      string `json:"app,omitempty"`
	IP       string `json:"ip,omitempty"`
}

// maxOwnServices is the maximum number of services that a client can publish and still be
// identified by them. Without this limit, a client that publishes each interface as a service would
// link every service to every other.
const maxOwnServices = 8

// usedService is a client's subscription to a service.
type usedService struct {
	c       *client
	to      *Key
	app     string
	account string
}

// usedServices returns the subscriptions to the visible services.
func (s *Service) usedServices(isVisible func(Key) bool) (subs []usedService) {
	s.eachEntryIn(s.index.subscribed, func(e *entry) {
		if !isVisible(e.key) {
			return
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		seen := make(map[*client]bool, len(e.subs))
		for _, b := range e.subs {
			if !seen[b.client] { // a client may subscribe with several cluster lists
				seen[b.client] = true
				o := b.options.Value()
				subs = append(subs, usedService{b.client, &e.key, inventory.AppName(o.app), o.caller.User})
			}
		}
	})
	return subs
}

// EachUse calls fn for each subscriber that Uses counts. poller is the client ID of an HTTP
// subscriber, which is the same on every node that it polls, and "" for a connection. A subscriber that
// logs in is inferred to be the service at its IP only if mayRegister accepts its account for that service.
func (s *Service) EachUse(isVisible func(Key) bool, mayRegister func(account string, k Key) bool, byAddress bool, fn func(u Use, poller string)) {
	type identity struct {
		own []*Key
		app string
	}
	identities := map[*client]identity{}
	var soleService map[string]Key // built lazily
	for _, p := range s.usedServices(isVisible) {
		poller := ""
		if !p.c.connected {
			poller = p.c.id
		}
		if byAddress {
			fn(Use{To: *p.to, IP: p.c.ip}, poller)
			continue
		}
		id, known := identities[p.c]
		if !known {
			id.own, id.app = p.c.identity(nil, isVisible)
			identities[p.c] = id
		}
		for _, k := range id.own {
			fn(Use{To: *p.to, Service: *k}, poller)
		}
		if len(id.own) > 0 {
			continue
		}
		if soleService == nil {
			soleService = s.soleServiceByIP(isVisible)
		}
		sole := soleService[p.c.ip]
		if sole != (Key{}) && p.account != "" && !mayRegister(p.account, sole) {
			sole = Key{}
		}
		fn(useWithoutService(*p.to, sole, cmp.Or(id.app, p.app, p.account), p.c.ip), poller)
	}
}

// useWithoutService returns the Use of a subscriber that no published service identifies. sole is the
// only service at its IP, or the zero Key.
func useWithoutService(to, sole Key, app, ip string) Use {
	switch {
	case sole != Key{}:
		return Use{To: to, Service: sole, Inferred: true}
	case inventory.AppName(app) != "":
		return Use{To: to, App: app}
	default:
		return Use{To: to, IP: ip}
	}
}

// soleServiceByIP maps each IP to the only service published there. It maps to the zero Key if
// there are several services or the service is not visible.
func (r *Registry) soleServiceByIP(isVisible func(Key) bool) map[string]Key {
	at := map[string]Key{}
	r.eachEntry(func(e *entry) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, reg := range e.regs {
			switch k, known := at[reg.reported.IP]; {
			case !known && isVisible(e.key):
				at[reg.reported.IP] = e.key
			case k != e.key:
				at[reg.reported.IP] = Key{}
			}
		}
	})
	return at
}
