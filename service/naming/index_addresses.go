package naming

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// isClientVisible reports whether a listed client publishes or subscribes to a service that the
// viewer may see.
func (x *index) isClientVisible(c *client, visible map[string]visibleNamespace) bool {
	var buf [1]string
	for _, namespace := range x.namespacesOf(c, &buf) {
		v, ok := visible[namespace]
		if ok && (v.seesAll || c.usesService(func(k Key) bool { return k.Namespace == namespace && v.viewer.Sees(k.Resource()) })) {
			return true
		}
	}
	return false
}

// countVisibleClients returns the number of visible clients. known is false if counting requires a
// permission check per client.
func (x *index) countVisibleClients(visible map[string]visibleNamespace) (n int, known bool) {
	for _, v := range visible {
		if !v.seesAll {
			return 0, false
		}
		n += v.clients
	}
	if len(visible) < 2 {
		return n, true
	}
	// The sum counts a client once per visible namespace that it uses, so subtract the repeats.
	for _, namespaces := range x.multiNamespace {
		times := 0
		for _, namespace := range namespaces {
			times += oneIf(visible[namespace].seesAll)
		}
		n -= max(times-1, 0)
	}
	return n, true
}

// FirstClients selects the local clients that use a service in the scope and satisfy match. It
// returns their n alphabetically first IDs and their total number. Local clients are owned by this
// node or subscribe here. match may be nil; it must not retain its argument or use the registry.
func (r *Registry) FirstClients(in Scope, n int, match func(*ClientInfo) bool) (ids []string, total int) {
	x := r.index.lock()
	defer x.unlock()
	visible := x.visibleNamespaces(in)
	total, totalKnown := x.countVisibleClients(visible)
	totalKnown = totalKnown && match == nil
	if !totalKnown {
		total = 0
	}
	var info ClientInfo // reused to avoid allocations
	for c := range x.listed.all {
		if totalKnown && len(ids) >= min(n, total) {
			break
		}
		if match != nil {
			info = c.info()
			if !match(&info) {
				continue
			}
		}
		if !x.isClientVisible(c, visible) {
			continue
		}
		if !totalKnown {
			total++
		}
		if len(ids) < n {
			ids = append(ids, c.id)
		}
	}
	return ids, total
}

// Roll is an address list query: it selects the clients on the first rows of a list grouped by IP
// address.
//
// An address is plain if its clients have one registrant and no connection or subscription, and publish only
// fault-free instances in one namespace. Most addresses are plain. They sort by service name and then by address.
// The service of an address is the oldest published service of its client with the lowest ID. The index
// can produce this order, so only the first few plain addresses are loaded, and the rest are counted.
type Roll struct {
	Scope

	First int            // the number of plain addresses to load
	Also  []string       // extra addresses to load
	Text  service.Search // also load addresses that match or have a matching service
}

// Roll returns the sorted IDs of the clients at the addresses that q selects, and the number of
// remaining addresses in the scope. It includes a client if the viewer may see one of its services
// in any namespace.
func (r *Registry) Roll(q *Roll) (ids []string, more int) {
	x := r.index.lock()
	defer x.unlock()
	visible := x.visibleNamespaces(q.Scope)
	chosen := x.specialAddresses(q, visible)
	taken := map[string]int{} // number of chosen addresses per namespace
	for ip := range chosen {
		for _, namespace := range x.namespacesAt(ip) {
			taken[namespace]++
		}
	}
	// Count all remaining addresses in more, and collect the first plain addresses of each namespace. Then
	// choose the first q.First of them across namespaces.
	var first []plainRow
	for namespace, v := range visible {
		if remaining := v.addresses - taken[namespace]; v.seesAll && remaining > 0 {
			first = append(first, x.firstPlain(v.namespaceIndex, min(q.First, remaining), chosen)...)
			more += remaining
		}
	}
	for _, p := range service.Window(first, 0, q.First, comparePlain) {
		chosen[p.ip] = struct{}{}
		more--
	}
	return x.clientsAt(chosen, q.Who), more
}

// ClientsAt returns the sorted IDs of the clients at one IP address that the viewer may see.
func (r *Registry) ClientsAt(ip string, who auth.Viewer) []string {
	defer r.index.lock().unlock()
	return r.index.clientsAt(map[string]struct{}{ip: {}}, who)
}

func (x *index) clientsAt(addresses map[string]struct{}, who auth.Viewer) (ids []string) {
	visible := x.visibleNamespaces(Scope{Who: who})
	for ip := range addresses {
		for c := range x.httpClientsAt(ip) {
			if x.isClientVisible(c, visible) {
				ids = append(ids, c.id)
			}
		}
	}
	for c := range x.interactive {
		if _, requested := addresses[c.lockedIP()]; requested && c.connected && x.isClientVisible(c, visible) {
			ids = append(ids, c.id)
		}
	}
	slices.Sort(ids)
	return ids
}

// lockedIP reads c.ip under the lock, because a connection's IP is set after the client is created.
func (c *client) lockedIP() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ip
}

// namespacesAt returns the namespaces that the listed HTTP clients with the given IP use.
func (x *index) namespacesAt(ip string) (all []string) {
	var buf [1]string
	for c := range x.httpClientsAt(ip) {
		all = append(all, x.namespacesOf(c, &buf)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// specialAddresses returns the addresses that must always be loaded. They include those that q
// names or matches, and those with a connection, a subscription, a faulty instance, or several
// namespaces or registrants.
func (x *index) specialAddresses(q *Roll, visible map[string]visibleNamespace) map[string]struct{} {
	chosen := maps.Clone(x.mixedAddresses)
	for _, ip := range q.Also {
		chosen[ip] = struct{}{}
	}
	for c := range x.interactive {
		chosen[c.lockedIP()] = struct{}{}
	}
	for _, v := range visible {
		v.addSpecialAddresses(chosen, q.Text)
	}
	if q.Text.Blank() {
		return chosen
	}
	for c := range x.listed.all {
		if by := c.indexedRegistrant(); !c.connected && (q.Text.Match(c.ip) || q.Text.Match(by.Account) || q.Text.Match(by.App)) {
			chosen[c.ip] = struct{}{}
		}
	}
	return chosen
}

// addSpecialAddresses adds the addresses of faulty instances and of services that match text. If
// the viewer may see only part of the namespace, it adds all visible addresses.
func (v visibleNamespace) addSpecialAddresses(chosen map[string]struct{}, text service.Search) {
	add := func(e *entry, all bool) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, reg := range e.regs {
			if all || !reg.effective.Load().Serving() {
				chosen[reg.reported.IP] = struct{}{}
			}
		}
	}
	for e := range v.faulty {
		add(e, false)
	}
	if v.seesAll && text.Blank() {
		return
	}
	for e := range v.byName.all {
		if v.canSee(e) && (!v.seesAll || text.Match(e.key.Service)) {
			add(e, true)
		}
	}
}

// plainRow is the sort key of a plain address, whose clients have no connection or subscription,
// and publish fault-free instances in one namespace.
type plainRow struct{ service, ip string }

func comparePlain(a, b plainRow) int {
	return cmp.Or(strings.Compare(a.service, b.service), service.CompareAddresses(a.ip, b.ip))
}

// firstPlain returns a superset of a namespace's first n addresses that are not in chosen, in the
// order of comparePlain.
func (x *index) firstPlain(sp *namespaceIndex, n int, chosen map[string]struct{}) (out []plainRow) {
	var regs []*registration
	for e := range sp.byName.all {
		// Stop at n rows, but only at a new service name: services of one name in several groups share a sort
		// key.
		if len(out) >= n && (n <= 0 || out[len(out)-1].service != e.key.Service) {
			break
		}
		e.mu.Lock()
		regs = append(regs[:0], e.regs...)
		e.mu.Unlock()
		for _, reg := range regs {
			c := reg.client
			if c.connected || !c.isOldest(reg) {
				continue
			}
			if _, taken := chosen[c.ip]; !taken && x.firstClientAt(c.ip) == c {
				out = append(out, plainRow{e.key.Service, c.ip})
			}
		}
	}
	return out
}

// isOldest reports whether reg is the oldest registration of c.
func (c *client) isOldest(reg *registration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.regs) > 0 && c.oldestFirst()[0] == reg
}

// EachPublished calls fn with each instance that a client publishes, oldest first. sound is true if
// the service had no faulty instance at the last index update. Locks are held, so fn may call only
// View and Followers on the registry. It must not modify the key.
func (r *Registry) EachPublished(id string, fn func(k *Key, reported *Instance, sound bool)) {
	c := r.client([]byte(id))
	if c == nil {
		return
	}
	r.index.mu.Lock() // skip the catch-up, which is too costly per client
	defer r.index.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, reg := range c.oldestFirst() {
		fn(&reg.entry.key, reg.reported, reg.entry.brief != nil && reg.entry.brief.faultyCount == 0 && reg.entry.brief.standbyCount == 0)
	}
}
