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
type clientIndex struct {
	ring   *cluster.View // the membership used to compute owners; nil in standalone mode
	counts Counts        // covers unlisted clients too

	listed         sortedSet[*client]   // sorted by ID, so clients with the same IP are adjacent
	interactive    map[*client]struct{} // listed clients with a connection or a subscription
	multiNamespace map[*client][]string // namespaces of the clients that use more than one
	mixedAddresses map[string]struct{}  // IPs that have used more than one namespace since they were listed
}

func newClientIndex() clientIndex {
	return clientIndex{
		listed:      newSortedSet(func(a, b *client) int { return strings.Compare(a.id, b.id) }),
		interactive: map[*client]struct{}{}, multiNamespace: map[*client][]string{}, mixedAddresses: map[string]struct{}{},
	}
}

// clientSummary is a client's contribution to the clientIndex. It is interned, because many clients
// have equal summaries.
type clientSummary struct {
	namespace      string // the alphabetically first of the client's namespaces
	instances      int
	owned, listed  bool
	multiNamespace bool
	registrant     registrant
}

// summaryHandle is an interned clientSummary. The zero value means that the client is not indexed.
type summaryHandle = unique.Handle[clientSummary]

// markStale queues c for reindexing. c.mu must be held unless c is new.
func (x *index) markStale(c *client) {
	if !c.stale {
		c.stale = true
		x.staleClients.add(c)
	}
}

// markBothStale queues the client and the service of a subscription for reindexing. c.mu and e.mu
// must be held.
func (x *index) markBothStale(c *client, e *entry) {
	x.markStale(c)
	e.markStale()
}

// owns reports whether this node owns c according to x.ring. c.mu must be held.
func (x *index) owns(c *client) bool {
	switch {
	case x.ring == nil:
		return true
	case c.connected:
		return c.homeNode == "" || c.homeNode == x.r.replicas.self
	default: // A starting node handles all requests, but the other nodes still list the clients.
		return distro.Owner(x.ring, c.ownerTag()) == x.ring.Self
	}
}

// appendNamespaces appends the sorted, distinct namespaces that c uses to an empty slice. c.mu must
// be held.
func (c *client) appendNamespaces(all []string) []string {
	for _, reg := range c.regs {
		if namespace := reg.entry.key.Namespace; len(all) == 0 || all[len(all)-1] != namespace {
			all = append(all, namespace)
		}
		if !c.mixedRegs { // a provider can have thousands of registrations
			break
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
	if c.indexed == (summaryHandle{}) {
		return nil
	}
	st := c.indexed.Value()
	if st.multiNamespace {
		return x.multiNamespace[c]
	}
	buf[0] = st.namespace
	return buf[:oneIf(st.listed)] // empty if c is not listed
}

// indexClient recomputes the summary of c and updates the counts and lists.
func (x *index) indexClient(c *client) {
	var previousBuf, currentBuf [1]string // avoid allocations for a client with one namespace
	previous := x.namespacesOf(c, &previousBuf)
	current := currentBuf[:0]
	c.mu.Lock()
	c.stale = false
	summary := clientSummary{instances: len(c.regs), owned: x.owns(c), registrant: c.registrant}
	gone := c.removed
	interactive := c.connected || len(c.subs) > 0
	if !gone && (summary.owned || len(c.subs) > 0) {
		current = c.appendNamespaces(current)
	}
	c.mu.Unlock()
	summary.listed, summary.multiNamespace = len(current) > 0, len(current) > 1
	if summary.listed {
		summary.namespace = current[0]
	}
	setMembership(x.interactive, c, summary.listed && interactive)
	if !slices.Equal(previous, current) {
		x.unlistClient(c, previous)
		x.listClient(c, current)
	}
	mayShare := summary.listed && !c.connected && (len(previous) == 0 || c.indexedRegistrant() != summary.registrant.identity())
	x.adjustClientCounts(c, -1)
	c.indexed = summaryHandle{}
	if !gone {
		c.indexed = unique.Make(summary)
	}
	x.adjustClientCounts(c, 1)
	if mayShare {
		x.markSharedAddress(c)
	}
}

// adjustClientCounts adds c's indexed summary to the counts n times. An n of -1 subtracts it.
func (x *index) adjustClientCounts(c *client, n int) {
	if c.indexed == (summaryHandle{}) {
		return
	}
	if st := c.indexed.Value(); st.owned {
		x.counts.Owned += n
		x.counts.OwnedInstances += n * st.instances
	}
	x.counts.Clients += n
	switch {
	case c.connected:
		x.counts.Connected += n
	case c.ephemeral:
		x.counts.Ephemeral += n
	default:
		x.counts.Persistent += n
	}
}

// listClient adds c to the client list and counts it in the given namespaces.
func (x *index) listClient(c *client, namespaces []string) {
	if len(namespaces) == 0 {
		return
	}
	var other *client // an HTTP client that is already listed at the same IP
	if !c.connected {
		other = x.firstClientAt(c.ip)
		if len(namespaces) > 1 || (other != nil && !x.usesNamespace(other, namespaces[0])) {
			x.mixedAddresses[c.ip] = struct{}{}
		}
	}
	for _, namespace := range namespaces {
		sp := x.ensureNamespace(namespace)
		sp.clients++
		// Count the IP if c is the first HTTP client there that uses the namespace.
		sp.addresses += oneIf(!c.connected && (other == nil || !x.isNamespaceUsedAt(c.ip, namespace)))
	}
	x.listed.add(c)
	if len(namespaces) > 1 {
		x.multiNamespace[c] = append([]string(nil), namespaces...)
	}
}

// unlistClient removes c from the client list and from the counts of the given namespaces.
func (x *index) unlistClient(c *client, namespaces []string) {
	if len(namespaces) == 0 {
		return
	}
	x.listed.remove(c)
	delete(x.multiNamespace, c)
	wasLastAtIP := !c.connected && x.firstClientAt(c.ip) == nil
	if wasLastAtIP {
		delete(x.mixedAddresses, c.ip)
	}
	for _, namespace := range namespaces {
		sp := x.namespaces[namespace]
		sp.clients--
		// Stop counting the IP if c was the last HTTP client there that used the namespace.
		sp.addresses -= oneIf(wasLastAtIP || (!c.connected && !x.isNamespaceUsedAt(c.ip, namespace)))
		x.dropIfEmpty(namespace, sp)
	}
}

// httpClientsAt yields the listed clients with the given IP that have no connection.
func (x *index) httpClientsAt(ip string) iter.Seq[*client] {
	return func(yield func(*client) bool) {
		prefix := ip + ":"
		for c := range x.listed.from(func(c *client) bool { return c.id >= prefix }) {
			if !strings.HasPrefix(c.id, prefix) || (!c.connected && c.ip == ip && !yield(c)) {
				return
			}
		}
	}
}

func (x *index) firstClientAt(ip string) *client {
	for c := range x.httpClientsAt(ip) {
		return c
	}
	return nil
}

// usesNamespace reports whether c is listed in a namespace.
func (x *index) usesNamespace(c *client, namespace string) bool {
	var buf [1]string
	return slices.Contains(x.namespacesOf(c, &buf), namespace)
}

// isNamespaceUsedAt reports whether any listed HTTP client with the given IP uses a namespace.
func (x *index) isNamespaceUsedAt(ip, namespace string) bool {
	for c := range x.httpClientsAt(ip) {
		if x.usesNamespace(c, namespace) {
			return true
		}
	}
	return false
}

// ClientCounts returns the number of this node's clients that publish or subscribe to a service in
// a scope, and the number of subscribers of those services. It visits instances only in namespaces
// of which the viewer may see a part.
func (s *Service) ClientCounts(in Scope) (owned, subscribers int) {
	x := s.index.lock()
	defer x.unlock()
	visible := x.visibleNamespaces(in)
	// The namespace totals count a client once per namespace, and include subscribers that another node owns.
	// recount holds such clients, and the clients of partly visible namespaces, so that they are counted
	// individually. The value is true if the client uses a visible service of a partly visible namespace.
	recount := map[*client]bool{}
	for c := range x.multiNamespace {
		recount[c] = false
	}
	for c := range x.interactive {
		if !c.isIndexedAsOwned() {
			recount[c] = false
		}
	}
	for _, v := range visible {
		if v.seesAll {
			owned += v.clients
			subscribers += v.sums.subscribers
		} else {
			v.addPublishers(recount)
		}
	}
	for e := range x.subscribed { // includes services that do not exist
		if v, ok := visible[e.key.Namespace]; ok && !v.seesAll && v.canSee(e) {
			subscribers += e.addSubscribers(recount)
		}
	}
	var buf [1]string
	for c, inScope := range recount {
		for _, namespace := range x.namespacesOf(c, &buf) {
			if visible[namespace].seesAll {
				owned-- // undo its share of the namespace total
				inScope = true
			}
		}
		owned += oneIf(inScope && c.isIndexedAsOwned())
	}
	return owned, subscribers
}

func (c *client) isIndexedAsOwned() bool {
	return c.indexed != (summaryHandle{}) && c.indexed.Value().owned
}

// addPublishers adds the clients that publish a visible service to a set.
func (v visibleNamespace) addPublishers(clients map[*client]bool) {
	for e := range v.byName.all {
		if !v.canSee(e) {
			continue
		}
		e.mu.Lock()
		for _, reg := range e.regs {
			clients[reg.client] = true
		}
		e.mu.Unlock()
	}
}

// addSubscribers adds the subscribers of e to a set, and returns their number.
func (e *entry) addSubscribers(clients map[*client]bool) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, sub := range e.subs {
		clients[sub.client] = true
	}
	return len(e.subs)
}
