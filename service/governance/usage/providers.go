package usage

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	rpcAddresses = "usage.addresses"
	rpcTargets   = "usage.targets"

	maxProviderAddresses = 1000                   // per service and node
	providerTimeout      = 400 * time.Millisecond // an unresponsive node must not delay an alarm or the overview
)

// Providers describes the current and recent instances of a service.
type Providers struct {
	Service   naming.Key     `json:"service"`
	Addresses []string       `json:"addresses"`
	Uses      map[Party]bool `json:"-"` // the configs and services that the instances use
	Certain   map[Party]bool `json:"-"` // the elements of Uses that rest on more than an address
}

// target is a config or a service that the instances of a service use.
type target struct {
	Party

	Certain bool `json:"certain,omitempty"` // see Providers.Certain
}

// ProvidersOf returns the providers of each service, without checking permissions.
//
// Edges name a caller's service only if the caller was registered, and alone at its address, when a
// sample was taken. To cover instances that crashed before that or share a host, ProvidersOf also
// matches config reads with the addresses in the instance journal.
func (s *Service) ProvidersOf(ctx context.Context, services []naming.Key) []Providers {
	all := make([]Providers, len(services))
	for i, k := range services {
		all[i] = Providers{Service: k, Uses: map[Party]bool{}, Certain: map[Party]bool{}}
	}
	for i, addresses := range gather(ctx, s.addressesQuery, services) {
		slices.Sort(addresses)
		all[i].Addresses = slices.Compact(addresses)
	}
	for i, targets := range gather(ctx, s.targetsQuery, all) {
		for _, x := range targets {
			all[i].Uses[x.Party] = true
			all[i].Certain[x.Party] = all[i].Certain[x.Party] || x.Certain
		}
	}
	return all
}

// gather concatenates the results that all responding nodes have for each item. The results only suggest
// possible causes, so a missing node can hide a suggestion, but never leads to a false one.
func gather[Q, T any](ctx context.Context, query *peers.Query[[]Q, [][]T], items []Q) [][]T {
	all := make([][]T, len(items))
	responses, _ := query.All(ctx, items)
	for _, r := range responses {
		for i := range min(len(all), len(r.Value)) {
			all[i] = append(all[i], r.Value[i]...)
		}
	}
	return all
}

// localAddresses returns, for each service, the current and recent instance addresses that this node knows.
func (s *Service) localAddresses(services []naming.Key) [][]string {
	all := make([][]string, len(services))
	if s.o.Naming == nil {
		return all
	}
	for i, k := range services {
		addresses := map[string]bool{}
		events, _ := s.o.Naming.Happenings(k)
		for j := range events {
			addresses[events[j].IP] = true
		}
		for _, in := range s.o.Naming.View(k).Instances {
			addresses[in.IP] = true
		}
		all[i] = slices.Sorted(maps.Keys(addresses))[:min(len(addresses), maxProviderAddresses)]
	}
	return all
}

// localTargets returns, for each element of providers, the configs and services that its instances use
// according to this node's table.
func (s *Service) localTargets(providers []Providers) [][]target {
	byCaller := map[Party][]int{}                     // the indexes of the providers that each caller may stand for
	targets := make([]map[Party]bool, len(providers)) // whether each target is certain
	for i, p := range providers {
		targets[i] = map[Party]bool{}
		callers := append(dubboOwners(s.o.Naming, p.Service), OfService(p.Service), Party{Kind: KindApplication, Name: p.Service.Service}, Party{Kind: KindAccount, Name: p.Service.Service})
		for _, ip := range p.Addresses {
			callers = append(callers, Party{Kind: KindClient, Name: ip})
		}
		for _, c := range callers {
			byCaller[c] = append(byCaller[c], i)
		}
	}
	for _, u := range s.usesBy(byCaller) {
		for _, i := range byCaller[u.from] {
			if !targets[i][u.to] && s.mayBelongTo(&u, providers[i].Service) {
				targets[i][u.to] = u.isCertainlyBy(providers[i].Service)
			}
		}
	}
	all := make([][]target, len(providers))
	for i := range all {
		for p, certain := range targets[i] {
			all[i] = append(all[i], target{p, certain})
		}
	}
	return all
}

// use is an edge or a config read.
type use struct {
	from, to     Party
	app, account string // set only for a read
	inferred     bool   // see Seen.Inferred
}

// isCertainlyBy reports whether more than an address shows that an instance of k is the caller of u.
func (u *use) isCertainlyBy(k naming.Key) bool {
	if u.from.Kind == KindClient {
		return u.app == k.Service || u.account == k.Service
	}
	return !u.inferred
}

// usesBy returns this node's recent edges and config reads of the given callers.
func (s *Service) usesBy(callers map[Party][]int) (all []use) {
	start := time.Now().Add(-DefaultDays * day)
	s.withLock(func(now time.Time) {
		s.refresh(now)
		for key, seen := range s.table.named {
			if _, from, to := parseKey(key); seen.Last >= start.UnixMilli() && callers[from] != nil {
				all = append(all, use{from: from, to: to, inferred: seen.Inferred})
			}
		}
	})
	reads, _ := s.ReadsHere(start, func(r *Read) bool { return callers[Party{Kind: KindClient, Name: r.IP}] != nil })
	for _, r := range reads {
		all = append(all, use{from: Party{Kind: KindClient, Name: r.IP}, to: OfConfig(r.Key), app: r.App, account: r.Account})
	}
	return all
}

// mayBelongTo reports whether an instance of k may be the caller of u. An application name or an
// address can be shared, so it is not accepted for another namespace, or if the application or the
// config is named after another service. As an exception, an application with the name of k is accepted for
// a config in the default namespace.
func (s *Service) mayBelongTo(u *use, k naming.Key) bool {
	switch {
	case u.from.Kind == KindService, u.app == k.Service && u.to.Namespace == naming.DefaultNamespace:
		return true
	case u.to.Namespace != k.Namespace || s.o.Naming == nil:
		return false
	case u.from.Kind == KindApplication, u.from.Kind == KindAccount, u.app == k.Service:
		return true
	}
	exists := func(name string) bool {
		return s.o.Naming.View(naming.Key{Namespace: k.Namespace, Group: k.Group, Service: name}).Exists
	}
	// Only the address links the caller to k. Spring names an application's own configs NAME, NAME.yml and
	// NAME-PROFILE.yml, so remove one suffix at a time, and check whether another service has that name.
	for name := u.to.Name; name != "" && name != k.Service; name = name[:max(0, strings.LastIndexAny(name, ".-"))] {
		if exists(name) {
			return false
		}
	}
	return u.to.Kind == KindConfig && !exists(u.app)
}
