package rollout

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// SDKs use separate connections for configs and for naming, so only the address links a listener to its
// instance.

// candidate is an instance at the address of a config client.
type candidate struct {
	place

	app string // the application name in a Dubbo instance's metadata
}

// match adds the instances of new clients to the members.
func (o *observation) match() {
	var fresh []*client // the clients that may have instances that are not members yet
	for _, c := range o.clients {
		if c.canary && c.unselected { // nothing tells which of the instances at this address are canaries
			o.members = slices.DeleteFunc(o.members, func(m member) bool { return m.IP == c.IP && m.App == c.App })
			o.unmatched = append(o.unmatched, c)
		} else if !o.updateKnown(c) {
			fresh = append(fresh, c)
		}
	}
	candidates := o.candidatesOf(fresh)
	for _, c := range fresh {
		places := c.choose(o.key, candidates[c.IP])
		if len(places) == 0 && !slices.ContainsFunc(o.members, func(m member) bool { return m.IP == c.IP && m.App == c.App }) {
			o.unmatched = append(o.unmatched, c)
		}
		for _, at := range places {
			o.add(c, at)
		}
	}
}

// updateKnown updates the members of a client, and reports whether they account for all its listeners.
func (o *observation) updateKnown(c *client) bool {
	registered := 0
	for i := range o.members {
		m := &o.members[i]
		if m.IP != c.IP || m.App != c.App {
			continue
		}
		if m.Left == 0 {
			registered++
		}
		if c.listeners > 0 {
			m.Polls, m.Listens = c.polls, true
		}
		// A rollout can select by label, and the labels of a client that no longer listens are unknown. Such a
		// client can therefore become a canary while it is registered, but cannot stop being one.
		sideIsKnown := c.listeners > 0 || (c.canary && m.Left == 0)
		if m.Canary != c.canary && sideIsKnown {
			m.Canary = c.canary
			m.Selected = time.Now().UnixMilli()
		}
	}
	return registered >= max(1, c.listeners)
}

// add makes an instance of c a member, unless its address and port already belong to a member. If there is no
// room, it adds the instance to o.omitted.
func (o *observation) add(c *client, at place) {
	sameSide := 0         // the number of members on the side of c: the canaries, or the others
	hasCanary := c.canary // whether the instance's service has a canary
	for i := range o.members {
		m := &o.members[i]
		if m.IP == at.IP && m.Port == at.Port {
			return
		}
		hasCanary = hasCanary || (m.Canary && m.Service == at.Service)
		if m.Canary == c.canary {
			sameSide++
		}
	}
	m := member{place: at, Canary: c.canary, App: c.App, Polls: c.polls || !c.Connected, Listens: c.listeners > 0}
	// The instances of services without a canary may fill only half of the room. The rest is reserved for the
	// instances that canaries are compared with.
	if sameSide >= maxSideMembers || (!hasCanary && sameSide >= maxSideMembers/2) {
		o.omitted = append(o.omitted, m)
		return
	}
	if now := time.Now().UnixMilli(); o.tracking && now-c.LastRead < startupLimit {
		m.Joined, m.WarmUp = now, now
	}
	o.members = append(o.members, m)
}

// candidatesOf returns the current and former instances at the address of each client.
func (o *observation) candidatesOf(clients []*client) map[string][]candidate {
	all, services := map[string][]candidate{}, map[naming.Key]bool{}
	for _, c := range clients {
		all[c.IP] = []candidate{} // a non-nil entry marks an address to search for
	}
	if len(all) == 0 {
		return nil
	}
	for i := range o.members {
		services[o.members[i].Service] = true
	}
	if !o.quick {
		o.s.o.Naming.EachAddress(func(ip string, k *naming.Key) {
			if all[ip] != nil {
				services[*k] = true
			}
		})
	}
	for k := range services {
		for _, in := range o.s.o.Naming.View(k).Instances {
			if all[in.IP] != nil {
				app, _ := in.Metadata.Get("application")
				all[in.IP] = append(all[in.IP], candidate{place{k, in.IP, in.Port}, app})
			}
		}
	}
	// Add the instances that have left. A continued observation accepts only recent exits, because it may
	// already have pruned an instance that left earlier.
	for at, exits := range o.exits {
		if all[at.IP] != nil && (!o.tracking || time.Now().UnixMilli()-exits[len(exits)-1].At < deploymentWindow/2) {
			all[at.IP] = append(all[at.IP], candidate{place: at})
		}
	}
	return all
}

// choose returns the instances that belong to the client, one for each port. It prefers instances that
// have the name of the application or of the config. Otherwise, it accepts the instances in the config's
// namespace, unless they outnumber the listeners.
func (c *client) choose(k config.Key, all []candidate) []place {
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Service.Service, b.Service.Service), cmp.Compare(a.Service.Group, b.Service.Group))
	})
	filter := func(match func(candidate) bool) (places []place) {
		for _, x := range all {
			if match(x) && (len(places) == 0 || places[len(places)-1].Port != x.Port) {
				places = append(places, x.place)
			}
		}
		return places
	}
	isLocal := func(x candidate) bool { return x.Service.Namespace == service.NamespaceID(k.Tenant) }
	anyNamespace := !slices.ContainsFunc(all, isLocal) // other namespaces count only if the config's has no candidate
	names := []string{c.App}
	// Spring names an application's own configs NAME, NAME.yml and NAME-PROFILE.yml.
	for name := k.DataID; name != ""; name = name[:max(0, strings.LastIndexAny(name, ".-"))] {
		names = append(names, name)
	}
	for _, name := range names {
		named := filter(func(x candidate) bool {
			return name != "" && (x.Service.Service == name || x.app == name) && (anyNamespace || isLocal(x))
		})
		if len(named) > 0 {
			return named
		}
	}
	if local := filter(isLocal); len(local) <= max(1, c.listeners) {
		return local
	}
	return nil
}
