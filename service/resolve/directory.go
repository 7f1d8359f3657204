package resolve

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/naming"
)

// Scheme defines the DNS names of services: their suffix, and the defaults for short names.
type Scheme struct {
	Suffix    string // the domain suffix in canonical form, such as "nacos."
	Namespace string // the default for names that omit the namespace
	Group     string // the default for names that omit the group
}

// NameServer returns the DNS name of the name servers.
func (s Scheme) NameServer() string { return nameServer + "." + s.Suffix }

const nameServer = "ns.dns"

// Directory indexes services by DNS name and by instance address. It is safe for concurrent use.
type Directory struct {
	Scheme

	mu         sync.RWMutex // guards the following fields and serviceEntry.addresses
	byKey      map[naming.Key]*serviceEntry
	byName     map[string][]*serviceEntry // by each spelling of the service name, and by unique label
	byAddress  map[netip.Addr][]*serviceEntry
	parents    map[string]int // reference counts of the names that have subdomains
	qualifiers map[string]int // number of services for each spelling of group.namespace
}

// serviceEntry is a service in a Directory.
type serviceEntry struct {
	key                       naming.Key
	service, group, namespace spelling
	unique                    string
	addresses                 []netip.Addr         // sorted
	pool                      atomic.Pointer[pool] // cached pool of the latest View
}

// NewDirectory returns an empty Directory.
func NewDirectory(s Scheme) *Directory {
	return &Directory{
		Scheme: s, byKey: map[naming.Key]*serviceEntry{}, byName: map[string][]*serviceEntry{},
		byAddress: map[netip.Addr][]*serviceEntry{}, parents: map[string]int{"dns": 1}, qualifiers: map[string]int{},
	}
}

// Put adds a service, or replaces its instances.
func (d *Directory) Put(k naming.Key, instances []*naming.Instance) {
	addresses := make([]netip.Addr, 0, len(instances))
	for _, in := range instances {
		if a := addressOf(in); a.IsValid() {
			addresses = append(addresses, a)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.byKey[k]
	if l == nil {
		l = &serviceEntry{key: k, service: newSpelling(k.Service, true), group: newSpelling(k.Group, false), namespace: newSpelling(k.Namespace, false), unique: UniqueLabel(k)}
		d.byKey[k] = l
		for _, name := range append(l.service.forms(), l.unique) {
			d.byName[name] = append(d.byName[name], l)
		}
		d.countParents(l, 1)
		d.countQualifiers(l, 1)
	}
	d.setAddresses(l, slices.Compact(addresses))
}

// Remove removes a service, if it exists.
func (d *Directory) Remove(k naming.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.byKey[k]
	if l == nil {
		return
	}
	delete(d.byKey, k)
	for _, name := range append(l.service.forms(), l.unique) {
		removeFromIndex(d.byName, name, l)
	}
	d.countParents(l, -1)
	d.countQualifiers(l, -1)
	d.setAddresses(l, nil)
}

// Keys returns the keys of all services, in unspecified order.
func (d *Directory) Keys() []naming.Key {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Collect(maps.Keys(d.byKey))
}

func removeFromIndex[K comparable](m map[K][]*serviceEntry, k K, l *serviceEntry) {
	if m[k] = slices.DeleteFunc(m[k], func(o *serviceEntry) bool { return o == l }); len(m[k]) == 0 {
		delete(m, k)
	}
}

// setAddresses replaces the addresses of an entry with a sorted list. d.mu must be held.
func (d *Directory) setAddresses(l *serviceEntry, addresses []netip.Addr) {
	for _, a := range l.addresses {
		if _, stays := slices.BinarySearchFunc(addresses, a, netip.Addr.Compare); !stays {
			removeFromIndex(d.byAddress, a, l)
		}
	}
	for _, a := range addresses {
		if _, known := slices.BinarySearchFunc(l.addresses, a, netip.Addr.Compare); !known {
			d.byAddress[a] = append(d.byAddress[a], l)
		}
	}
	l.addresses = addresses
}

// countParents adds delta to the reference counts of all ancestors of an entry's names. They must
// exist, because resolvers apply NXDOMAIN to all subdomains of a name (RFC 8020). d.mu must be
// held.
func (d *Directory) countParents(l *serviceEntry, delta int) {
	for _, name := range d.composeNames(l, l.service.forms(), l.group.forms(), l.namespace.forms()) {
		for _, above, ok := strings.Cut(name, "."); ok; _, above, ok = strings.Cut(above, ".") {
			if d.parents[above] += delta; d.parents[above] == 0 {
				delete(d.parents, above)
			}
		}
	}
}

// countQualifiers adds delta to the count of each spelling of an entry's group.namespace. d.mu must
// be held.
func (d *Directory) countQualifiers(l *serviceEntry, delta int) {
	for _, g := range l.group.forms() {
		for _, n := range l.namespace.forms() {
			ending := g + "." + n
			if d.qualifiers[ending] += delta; d.qualifiers[ending] == 0 {
				delete(d.qualifiers, ending)
			}
		}
	}
}

// isQualified reports whether a name ends in a group and a namespace. Such a name and its
// subdomains belong to that namespace even while the service is absent, so that a service with a
// dotted name in another namespace cannot hijack them. d.mu must be held.
func (d *Directory) isQualified(name string) bool {
	rest, _ := cutLastLabel(name)
	service, group := cutLastLabel(rest)
	return service != "" && (group == "default-group" || group == "default_group" || d.qualifiers[name[len(service)+1:]] > 0)
}

// cutLastLabel splits a name before its last label.
func cutLastLabel(name string) (rest, last string) {
	dot := strings.LastIndexByte(name, '.')
	return name[:max(dot, 0)], name[dot+1:]
}

// composeNames returns the names of an entry for the given spellings, without the suffix. Short
// forms come first.
func (d *Directory) composeNames(l *serviceEntry, services, groups, namespaces []string) (names []string) {
	home := l.key.Namespace == d.Namespace
	for _, s := range services {
		if home && l.key.Group == d.Group {
			names = append(names, s)
		}
		for _, g := range groups {
			if home {
				names = append(names, s+"."+g)
			}
			for _, n := range namespaces {
				names = append(names, s+"."+g+"."+n)
			}
		}
	}
	return names
}

// find resolves a name without the suffix to a target, and reports whether the name has subdomains.
func (d *Directory) find(name string) (t target, inner bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.parse(name), d.parents[name] > 0
}

// lookUp tries to read a name as service, service.group and service.group.namespace, in that order.
// A qualified name has only the last form. It returns nil if no service matches or two match
// equally well. d.mu must be held.
func (d *Directory) lookUp(name string, qualified bool) *serviceEntry {
	if looksUnique(name) {
		if at := slices.IndexFunc(d.byName[name], func(l *serviceEntry) bool { return l.unique == name }); at >= 0 {
			return d.byName[name][at]
		}
		return nil
	}
	group, namespace := "", ""
	for range 3 {
		if !qualified || namespace != "" {
			if l, claimed := d.bestMatch(name, group, namespace); claimed {
				return l
			}
		}
		dot := strings.LastIndexByte(name, '.')
		if dot < 0 {
			break
		}
		name, group, namespace = name[:dot], name[dot+1:], group
	}
	return nil
}

// bestMatch returns the best matching service, or nil for a tie, and whether any service matched.
// An empty group or namespace means the default.
func (d *Directory) bestMatch(service, group, namespace string) (best *serviceEntry, claimed bool) {
	part := func(s *spelling, queried string, isDefault bool) int {
		switch {
		case queried != "":
			return s.match(queried)
		case isDefault:
			return exactMatch
		default:
			return noMatch
		}
	}
	top := 0
	for _, l := range d.byName[service] {
		within := l.service.match(service) * part(&l.group, group, l.key.Group == d.Group)
		space := part(&l.namespace, namespace, l.key.Namespace == d.Namespace)
		if within == noMatch || space == noMatch {
			continue
		}
		// The namespace match takes priority, because any provider can choose its group and service
		// name.
		if rank := space*exactMatch*exactMatch + within; rank > top {
			top, best = rank, l
		} else if rank == top {
			best = nil
		}
	}
	return best, top > 0
}

// Names returns the absolute names that currently resolve to a service, from the shortest name to
// the unique name. It returns nil for a service that is not in the directory.
func (d *Directory) Names(k naming.Key) []string {
	d.mu.RLock()
	defer d.mu.RUnlock()
	l := d.byKey[k]
	if l == nil {
		return nil
	}
	var names []string
	for _, name := range append(d.composeNames(l, []string{l.service.host}, []string{l.group.host}, []string{l.namespace.host}), l.unique) {
		if whole := name + "." + d.Suffix; len(whole) <= maxName && !strings.Contains("."+whole, "..") && d.parse(name) == (target{key: k, entry: l}) {
			names = append(names, whole)
		}
	}
	return names
}

func (d *Directory) entry(k naming.Key) *serviceEntry {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.byKey[k]
}

// servicesAt returns the services that have an instance at an address.
func (d *Directory) servicesAt(a netip.Addr) []*serviceEntry {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clone(d.byAddress[a])
}
