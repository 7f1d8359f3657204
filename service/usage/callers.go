package usage

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// callers gives names to addresses.
type callers struct {
	naming *naming.Service // may be nil
	seed   maphash.Seed
	index  []resident // by address: a fraction of the size of a map, and reused
	built  time.Time  // zero: index is built when it is next needed
}

// resident is the service at an address.
type resident struct {
	address uint64      // hashed
	service *naming.Key // nil if there are several
}

func (c *callers) build() {
	clear(c.index[:cap(c.index)]) // a key keeps its service in memory
	all := c.index[:0]
	c.naming.EachAddress(func(ip string, k *naming.Key) { all = append(all, resident{maphash.String(c.seed, ip), k}) })
	slices.SortFunc(all, func(a, b resident) int { return cmp.Compare(a.address, b.address) })
	c.index, c.built = all[:0], time.Now()
	for _, r := range all {
		if n := len(c.index) - 1; n < 0 || c.index[n].address != r.address {
			c.index = append(c.index, r)
		} else if c.index[n].service != r.service {
			c.index[n].service = nil
		}
	}
}

// at returns the only service with instances at an address, else nil.
func (c *callers) at(ip []byte) *naming.Key {
	if c.naming == nil {
		return nil
	}
	if c.built.IsZero() {
		c.build()
	}
	i, ok := slices.BinarySearchFunc(c.index, maphash.Bytes(c.seed, ip), func(r resident, address uint64) int { return cmp.Compare(r.address, address) })
	if !ok {
		return nil
	}
	return c.index[i].service
}

// append appends the caller's part of a key: the service at its address, else its
// application, else the address.
func (c *callers) append(b, ip, app []byte) (_ []byte, inferred bool) {
	if k := c.at(ip); k != nil {
		return OfService(*k).append(b), true
	}
	kind, name := KindApplication, app
	if unnamed(app) {
		kind, name = KindClient, ip
	}
	b = append(append(b, kind...), "\n\n\n"...)
	return append(append(b, name...), '\n'), false
}

// PartyAt returns the name that the edges have for a caller that has registered nothing itself.
func (s *Service) PartyAt(ip, app string) Party {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.callers.built) > recent {
		s.callers.built = time.Time{}
	}
	key, _ := s.callers.append(appendTarget(nil, "", Party{}), []byte(clipped(ip)), []byte(clipped(app)))
	_, from, _ := parseKey(string(key))
	return from
}

// Namer returns the function that names clients for a viewer, by the rule of the dependency edges:
// the only service at the address, else the application. It returns "" if there is neither.
func (s *Service) Namer(who auth.Viewer) func(ip, app string) string {
	s.locked(func(time.Time) {
		if len(s.callers.index) < largeSample { // cheap to rebuild, and a report would do so too
			s.callers.built = time.Time{}
		}
	})
	return func(ip, app string) string {
		if p := s.PartyAt(ip, app); p.Kind == KindService && p.seenBy(who) {
			return p.Name
		}
		if unnamed(app) {
			return ""
		}
		return app
	}
}

// unnamed reports whether app is what SDKs send if they have no application name.
func unnamed[T string | []byte](app T) bool {
	return len(app) == 0 || string(app) == "unknown" || string(app) == "-"
}
