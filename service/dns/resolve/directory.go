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
	uniqueLabel               string
	addresses                 []netip.Addr         // sorted
	pool                      atomic.Pointer[pool] // cached pool of the latest View
}

// NewDirectory returns an empty Directory.
func NewDirectory(s Scheme) *Directory {
	return &Directory{
		Scheme: s, byKey: map[naming.Key]*serviceEntry{}, byName: map[string][]*serviceEntry{},
		byAddress: map[netip.Addr][]*serviceEntry{}, qualifiers: map[string]int{},
		parents: map[string]int{"dns": 1}, // the parent of nameServer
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
	entry := d.byKey[k]
	if entry == nil {
		entry = &serviceEntry{key: k, service: newSpelling(k.Service, true), group: newSpelling(k.Group, false), namespace: newSpelling(k.Namespace, false), uniqueLabel: UniqueLabel(k)}
		d.byKey[k] = entry
		for _, name := range append(entry.service.forms(), entry.uniqueLabel) {
			d.byName[name] = append(d.byName[name], entry)
		}
		d.adjustParentCounts(entry, 1)
		d.adjustQualifierCounts(entry, 1)
	}
	d.setAddresses(entry, slices.Compact(addresses))
}

// Remove removes a service, if it exists.
func (d *Directory) Remove(k naming.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	entry := d.byKey[k]
	if entry == nil {
		return
	}
	delete(d.byKey, k)
	for _, name := range append(entry.service.forms(), entry.uniqueLabel) {
		removeFromIndex(d.byName, name, entry)
	}
	d.adjustParentCounts(entry, -1)
	d.adjustQualifierCounts(entry, -1)
	d.setAddresses(entry, nil)
}

// Keys returns the keys of all services, in unspecified order.
func (d *Directory) Keys() []naming.Key {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Collect(maps.Keys(d.byKey))
}

func removeFromIndex[K comparable](m map[K][]*serviceEntry, k K, entry *serviceEntry) {
	m[k] = slices.DeleteFunc(m[k], func(o *serviceEntry) bool { return o == entry })
	if len(m[k]) == 0 {
		delete(m, k)
	}
}

// setAddresses replaces the addresses of an entry with a sorted list. d.mu must be held.
func (d *Directory) setAddresses(entry *serviceEntry, addresses []netip.Addr) {
	for _, a := range entry.addresses {
		if _, stays := slices.BinarySearchFunc(addresses, a, netip.Addr.Compare); !stays {
			removeFromIndex(d.byAddress, a, entry)
		}
	}
	for _, a := range addresses {
		if _, known := slices.BinarySearchFunc(entry.addresses, a, netip.Addr.Compare); !known {
			d.byAddress[a] = append(d.byAddress[a], entry)
		}
	}
	entry.addresses = addresses
}

// adjustParentCounts adds delta to the reference counts of all ancestors of an entry's names. A query
// for an ancestor must not return NXDOMAIN, which resolvers apply to all its subdomains (RFC 8020). d.mu
// must be held.
func (d *Directory) adjustParentCounts(entry *serviceEntry, delta int) {
	for _, name := range d.composeNames(entry, entry.service.forms(), entry.group.forms(), entry.namespace.forms()) {
		for _, above, ok := strings.Cut(name, "."); ok; _, above, ok = strings.Cut(above, ".") {
			d.parents[above] += delta
			if d.parents[above] == 0 {
				delete(d.parents, above)
			}
		}
	}
}

// adjustQualifierCounts adds delta to the count of each spelling of an entry's group.namespace.
// d.mu must be held.
func (d *Directory) adjustQualifierCounts(entry *serviceEntry, delta int) {
	for _, g := range entry.group.forms() {
		for _, n := range entry.namespace.forms() {
			ending := g + "." + n
			d.qualifiers[ending] += delta
			if d.qualifiers[ending] == 0 {
				delete(d.qualifiers, ending)
			}
		}
	}
}

// isQualified reports whether a name has the form service.group.namespace, with DEFAULT_GROUP as
// the group or with the group and namespace of any existing service. Such a name and its subdomains
// belong to that namespace even while the service is absent, so that a service with a dotted name
// in another namespace cannot hijack them. d.mu must be held.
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
func (d *Directory) composeNames(entry *serviceEntry, services, groups, namespaces []string) (names []string) {
	inDefaultNamespace := entry.key.Namespace == d.Namespace
	for _, s := range services {
		if inDefaultNamespace && entry.key.Group == d.Group {
			names = append(names, s)
		}
		for _, g := range groups {
			if inDefaultNamespace {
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
func (d *Directory) find(name string) (t target, hasSubdomains bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.parse(name), d.parents[name] > 0
}

// lookUp tries to read a name as service, service.group and service.group.namespace, in that order.
// A qualified name has only the last form, and a name shaped like a unique label matches only that
// label. It returns nil if no service matches or two match equally well. d.mu must be held.
func (d *Directory) lookUp(name string, qualified bool) *serviceEntry {
	if looksUnique(name) {
		if at := slices.IndexFunc(d.byName[name], func(entry *serviceEntry) bool { return entry.uniqueLabel == name }); at >= 0 {
			return d.byName[name][at]
		}
		return nil
	}
	group, namespace := "", ""
	for range 3 {
		if !qualified || namespace != "" {
			if entry, matched := d.bestMatch(name, group, namespace); matched {
				return entry
			}
		}
		dot := strings.LastIndexByte(name, '.')
		if dot < 0 {
			break
		}
		// Split off one more label. The label that was read as the group becomes the namespace.
		namespace = group
		group = name[dot+1:]
		name = name[:dot]
	}
	return nil
}

// bestMatch returns the best matching service, or nil for a tie, and whether any service matched.
// An empty group or namespace means the default.
func (d *Directory) bestMatch(service, group, namespace string) (best *serviceEntry, matched bool) {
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
	for _, entry := range d.byName[service] {
		// noMatch is 0, so the product is noMatch if either part does not match.
		nameScore := entry.service.match(service) * part(&entry.group, group, entry.key.Group == d.Group)
		namespaceScore := part(&entry.namespace, namespace, entry.key.Namespace == d.Namespace)
		if nameScore == noMatch || namespaceScore == noMatch {
			continue
		}
		// The namespace match takes priority, because any provider can choose its group and service
		// name.
		const maxNameScore = exactMatch * exactMatch
		if rank := namespaceScore*maxNameScore + nameScore; rank > top {
			top, best = rank, entry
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
	entry := d.byKey[k]
	if entry == nil {
		return nil
	}
	var names []string
	for _, name := range append(d.composeNames(entry, []string{entry.service.hostnameForm}, []string{entry.group.hostnameForm}, []string{entry.namespace.hostnameForm}), entry.uniqueLabel) {
		if whole := name + "." + d.Suffix; len(whole) <= maxNameLength && !strings.Contains("."+whole, "..") && d.parse(name) == (target{key: k, entry: entry}) {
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
