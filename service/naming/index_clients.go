package naming

import (
	"iter"
	"slices"
	"strings"
	"unique"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
)

// clientIndex is the part of the index that covers clients. A client is listed if it publishes or
// subscribes to a service, and this node either owns it or holds its subscriptions.
type roster struct {
	ring   *cluster.View // the membership used to compute owners; nil in standalone mode
	counts Counts        // covers unlisted clients too

	listed  ordered[*client]     // sorted by ID, so clients with the same IP are adjacent
	talking map[*client]struct{} // listed clients with a connection or a subscription
	several map[*client][]string // namespaces of the clients that use more than one
	mixed   map[string]struct{}  // IPs that have used more than one namespace since they were listed
}

func newRoster() roster {
	return roster{
		listed:  ordered[*client]{compare: func(a, b *client) int { return strings.Compare(a.id, b.id) }},
		talking: map[*client]struct{}{}, several: map[*client][]string{}, mixed: map[string]struct{}{},
	}
}

// clientSummary is a client's contribution to the clientIndex. It is interned, because many clients
// have equal summaries.
type standing struct {
	namespace     string // the first namespace that the client uses
	instances     int
	owned, listed bool
	several       bool
}

// summaryHandle is an interned clientSummary. The zero value means that the client is not indexed.
type counted = unique.Handle[standing]

// markStale queues c for reindexing. c.mu must be held unless c is new.
func (x *index) outdate(c *client) {
	if !c.stale {
		c.stale = true
		x.staleClients.add(c)
	}
}

// markBothStale queues the client and the service of a subscription for reindexing. c.mu and e.mu
// must be held.
func (x *index) outdateBoth(c *client, e *entry) {
	x.outdate(c)
	e.outdate()
}

// owns reports whether this node owns c according to x.ring. c.mu must be held.
func (x *index) owns(c *client) bool {
	switch {
	case x.ring == nil:
		return true
	case c.connected:
		return c.home == "" || c.home == x.r.replicas.self
	default:
		return distro.Responsible(x.ring, c.tag())
	}
}

// appendNamespaces appends the sorted, distinct namespaces that c uses to an empty slice. c.mu must
// be held.
func (c *client) appendNamespaces(all []string) []string {
	for _, g := range c.regs {
		if namespace := g.entry.key.Namespace; len(all) == 0 || all[len(all)-1] != namespace {
			all = append(all, namespace)
		}
	}
	for _, b := range c.subs {
		if namespace := b.entry.key.Namespace; len(all) == 0 || all[len(all)-1] != namespace {
			all = append(all, namespace)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// namespacesOf returns the namespaces in which c is listed. A single namespace is returned in buf
// to avoid an allocation.
func (x *index) namespacesOf(c *client, buf *[1]string) []string {
	if c.counted == (counted{}) {
		return nil
	}
	st := c.counted.Value()
	if st.several {
		return x.several[c]
	}
	buf[0] = st.namespace
	return buf[:oneIf(st.listed)]
}

// indexClient recomputes the summary of c and updates the counts and lists.
func (x *index) indexClient(c *client) {
	var before, after [1]string
	was, now := x.namespacesOf(c, &before), after[:0]
	c.mu.Lock()
	c.stale = false
	st, gone, talks := standing{instances: len(c.regs), owned: x.owns(c)}, c.gone, c.connected || len(c.subs) > 0
	if !gone && (st.owned || len(c.subs) > 0) {
		now = c.appendNamespaces(now)
	}
	c.mu.Unlock()
	if st.listed, st.several = len(now) > 0, len(now) > 1; st.listed {
		st.namespace = now[0]
	}
	include(x.talking, c, st.listed && talks)
	if !slices.Equal(was, now) {
		x.unlist(c, was)
		x.list(c, now)
	}
	x.countClient(c, -1)
	if c.counted = (counted{}); !gone {
		c.counted = unique.Make(st)
	}
	x.countClient(c, 1)
}

// countClient adds c's indexed summary to the counts n times. An n of -1 subtracts it.
func (x *index) countClient(c *client, n int) {
	if c.counted == (counted{}) {
		return
	}
	if st := c.counted.Value(); st.owned {
		x.counts.Owned += n
		x.counts.OwnedInstances += n * st.instances
	}
	switch x.counts.Clients += n; {
	case c.connected:
		x.counts.Connected += n
	case c.ephemeral:
		x.counts.Ephemeral += n
	default:
		x.counts.Persistent += n
	}
}

// listClient adds c to the client list and counts it in the given namespaces.
func (x *index) list(c *client, namespaces []string) {
	if len(namespaces) == 0 {
		return
	}
	var other *client
	if !c.connected {
		if other = x.firstAt(c.ip); len(namespaces) > 1 || other != nil && !x.uses(other, namespaces[0]) {
			x.mixed[c.ip] = struct{}{}
		}
	}
	for _, namespace := range namespaces {
		sp := x.space(namespace)
		sp.clients++
		sp.addresses += oneIf(!c.connected && (other == nil || !x.usedAt(c.ip, namespace)))
	}
	if x.listed.add(c); len(namespaces) > 1 {
		x.several[c] = append([]string(nil), namespaces...)
	}
}

// unlistClient reverses listClient.
func (x *index) unlist(c *client, namespaces []string) {
	if len(namespaces) == 0 {
		return
	}
	x.listed.remove(c)
	delete(x.several, c)
	last := !c.connected && x.firstAt(c.ip) == nil
	if last {
		delete(x.mixed, c.ip)
	}
	for _, namespace := range namespaces {
		sp := x.spaces[namespace]
		sp.clients--
		sp.addresses -= oneIf(last || !c.connected && !x.usedAt(c.ip, namespace))
		x.tidy(namespace, sp)
	}
}

// httpClientsAt yields the listed clients with the given IP that have no connection.
func (x *index) at(ip string) iter.Seq[*client] {
	return func(yield func(*client) bool) {
		prefix := ip + ":"
		for c := range x.listed.from(func(c *client) bool { return c.id >= prefix }) {
			if !strings.HasPrefix(c.id, prefix) || !c.connected && c.ip == ip && !yield(c) {
				return
			}
		}
	}
}

func (x *index) firstAt(ip string) *client {
	for c := range x.at(ip) {
		return c
	}
	return nil
}

// usesNamespace reports whether c is listed in a namespace.
func (x *index) uses(c *client, namespace string) bool {
	var buf [1]string
	return slices.Contains(x.namespacesOf(c, &buf), namespace)
}

// isNamespaceUsedAt reports whether any listed HTTP client with the given IP uses a namespace.
func (x *index) usedAt(ip, namespace string) bool {
	for c := range x.at(ip) {
		if x.uses(c, namespace) {
			return true
		}
	}
	return false
}
