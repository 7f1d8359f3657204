package naming

import (
	"unique"

	"github.com/pharos-registry/pharos/service/base/inventory"
)

// maxRegistrantAppBytes limits the application name that is retained for an HTTP client.
const maxRegistrantAppBytes = 128

// registrant is the account and the application name with which an HTTP client registers its ephemeral
// instances. It is not replicated, so a node learns it from the requests that the node handles. The zero
// value means that it is unknown.
type registrant struct {
	handle unique.Handle[inventory.Identity]
}

func (r registrant) isKnown() bool { return r != registrant{} }

// identity returns an identity without an address, which is empty if r is unknown.
func (r registrant) identity() inventory.Identity {
	if !r.isKnown() {
		return inventory.Identity{}
	}
	return r.handle.Value()
}

// setRegistrant records the sender of a registration. c.mu must be held.
func (r *Registry) setRegistrant(c *client, app, account string) {
	id := inventory.Identify("", app[:min(len(app), maxRegistrantAppBytes)], account)
	if !c.registrant.isKnown() || c.registrant.identity() != id {
		c.registrant = registrant{unique.Make(id)} // copies the strings
		r.index.markStale(c)
	}
}

// noteHeartbeatSender records the sender of a heartbeat if it says more than is known. c.mu must be held.
func (r *Registry) noteHeartbeatSender(c *client, app, account string) {
	if !c.registrant.isKnown() || (account != "" && c.registrant.identity().Account == "") {
		r.setRegistrant(c, app, account)
	}
}

// Registrant returns the account and the application name with which an HTTP client registers its
// ephemeral instances, and whether this node knows them.
func (r *Registry) Registrant(id string) (_ inventory.Identity, known bool) {
	c := r.client([]byte(id))
	if c == nil {
		return inventory.Identity{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.registrant.identity(), c.registrant.isKnown()
}

// indexedRegistrant returns the registrant of c as of its last indexing. The index must be locked.
func (c *client) indexedRegistrant() inventory.Identity {
	if c.indexed == (summaryHandle{}) {
		return inventory.Identity{}
	}
	return c.indexed.Value().registrant.identity()
}

// markSharedAddress adds the address of c, a listed HTTP client, to the mixed addresses if another client
// there has a different registrant. Such an address has several rows in the client list.
func (x *index) markSharedAddress(c *client) {
	for other := range x.httpClientsAt(c.ip) {
		if other == c {
			continue
		}
		if other.indexedRegistrant() != c.indexedRegistrant() {
			x.mixedAddresses[c.ip] = struct{}{}
		}
		return // unless the address is already mixed, all other clients there have the same registrant
	}
}
