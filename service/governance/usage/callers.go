package usage

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/naming"
)

// callerResolver identifies callers by their addresses.
type callerResolver struct {
	naming      *naming.Service                         // may be nil
	mayRegister func(account string, k naming.Key) bool // may be nil
	seed        maphash.Seed
	index       []addressEntry // sorted by address hash; a slice is much smaller than a map, and can be reused
	builtAt     time.Time      // when index was built; zero forces a rebuild on next use

	shared map[uint64]time.Time // when several services last had the address with this hash
}

// sharedAddressTTL is how long an address counts as shared after all services but one have left it.
// Otherwise the reads of a service that fails to start would be attributed to its neighbor.
const sharedAddressTTL = time.Hour

// addressEntry maps an address to the service that has instances there.
type addressEntry struct {
	addressHash uint64      // hash of the IP address
	service     *naming.Key // any one of them, if the address is shared
}

func (c *callerResolver) buildIndex() {
	clear(c.index[:cap(c.index)]) // a stale key pointer would keep its service from being collected
	all := c.index[:0]
	c.naming.EachAddress(func(ip string, k *naming.Key) { all = append(all, addressEntry{maphash.String(c.seed, ip), k}) })
	slices.SortFunc(all, func(a, b addressEntry) int { return cmp.Compare(a.addressHash, b.addressHash) })
	c.index, c.builtAt = all[:0], time.Now()
	if c.shared == nil {
		c.shared = map[uint64]time.Time{}
	}
	maps.DeleteFunc(c.shared, func(_ uint64, at time.Time) bool { return c.builtAt.Sub(at) > sharedAddressTTL })
	for _, r := range all {
		if n := len(c.index) - 1; n < 0 || c.index[n].addressHash != r.addressHash {
			c.index = append(c.index, r)
		} else if c.index[n].service != r.service {
			c.shared[r.addressHash] = c.builtAt
		}
	}
}

// serviceAt returns the service that has instances at ip, or nil if there are none or several such
// services. It first rebuilds the index if builtAt is zero.
func (c *callerResolver) serviceAt(ip []byte) *naming.Key {
	if c.naming == nil {
		return nil
	}
	if c.builtAt.IsZero() {
		c.buildIndex()
	}
	i, ok := slices.BinarySearchFunc(c.index, maphash.Bytes(c.seed, ip), func(r addressEntry, address uint64) int { return cmp.Compare(r.addressHash, address) })
	if !ok || !c.shared[c.index[i].addressHash].IsZero() {
		return nil
	}
	return c.index[i].service
}

// appendCaller appends the caller part of an edge key to b. If exactly one service has instances at the
// sender's address, and the sender's account may register it, the caller is that service and inferred is
// true. Otherwise the caller is the first that is known of its application, its account and its address.
func (c *callerResolver) appendCaller(b []byte, from sender) (_ []byte, inferred bool) {
	k := c.serviceAt(from.ip)
	if k != nil && (len(from.account) == 0 || c.mayRegister == nil || c.mayRegister(string(from.account), *k)) {
		return OfService(*k).appendKey(b), true
	}
	kind, name := KindClient, from.ip
	switch {
	case inventory.AppName(string(from.app)) != "":
		kind, name = KindApplication, from.app
	case len(from.account) > 0:
		kind, name = KindAccount, from.account
	}
	b = append(append(b, kind...), "\n\n\n"...)
	return append(append(b, name...), '\n'), false
}

// MayRegister reports whether an account has the permission to register a service. A caller that logs in is
// inferred to be the service at its address only if it has.
func (s *Service) MayRegister(account string, k naming.Key) bool {
	return s.o.MayRegister == nil || s.o.MayRegister(account, k)
}

// PartyAt returns the Party for the caller with the given address, application and account. It is meant for
// callers that have registered no instances themselves.
func (s *Service) PartyAt(ip, app, account string) Party {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.callers.builtAt) > sampleTTL {
		s.callers.builtAt = time.Time{}
	}
	key, _ := s.callers.appendCaller(appendTarget(nil, "", Party{}), sender{[]byte(truncateName(ip)), []byte(truncateName(app)), []byte(account)})
	_, from, _ := parseKey(string(key))
	return from
}

// Namer returns a function that names a client for a viewer, as dependency edges do. The name is
// that of the only service at the client's address, if the viewer may see that service, and
// otherwise the application name. The function returns "" if there is no such service and the
// application is unnamed.
func (s *Service) Namer(viewer auth.Viewer) func(ip, app string) string {
	s.withLock(func(time.Time) {
		if len(s.callers.index) < largeSampleSize { // force a rebuild, which is cheap for a small index
			s.callers.builtAt = time.Time{}
		}
	})
	return func(ip, app string) string {
		if p := s.PartyAt(ip, app, ""); p.Kind == KindService && p.isVisibleTo(viewer) {
			return p.Name
		}
		return inventory.AppName(app)
	}
}
