package listeners

import (
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// clientFilter selects clients. A nil filter accepts all.
type clientFilter func(*config.Client) bool

func (f clientFilter) accepts(c *config.Client) bool { return f == nil || f(c) }

// listenedKeys returns the configs with listeners on this node. Each count is the number of waiting
// listeners, plus one if the config has outdated listeners.
func (s *Service) listenedKeys() map[config.Key]int {
	keys := s.configs.Cache().Watching()
	for k := range s.configs.Lags().Count() {
		keys[k]++
	}
	return keys
}

// filteredLines is like linesOf, but is much cheaper if no client passes the filter. count is the
// value of k in listenedKeys.
func (s *Service) filteredLines(k config.Key, count int, filter clientFilter) []Line {
	followers := s.configs.Cache().FollowersOf(k)
	// The numbers differ if the config has outdated listeners, which followers may not include. Otherwise,
	// skip the config if the filter rejects every client.
	if len(followers) == count && !slices.ContainsFunc(followers, func(f config.Follower) bool { return f.Client() == nil || filter(f.Client()) }) {
		return nil
	}
	return s.linesOf(k, filter)
}

// mayBeMissing reports whether k has no main version, so that some clients may receive no version.
func (s *Service) mayBeMissing(k config.Key) bool {
	it := s.configs.Cache().Get(k)
	return it == nil || it.Formal == nil
}

// MissingHere returns this node's listeners of missing configs that are not optional. It examines
// only the clients of these configs.
func (s *Service) MissingHere() (out []Line) {
	keys := s.listenedKeys()
	for k := range keys {
		if s.mayBeMissing(k) {
			out = append(out, s.Here(k)...)
			delete(keys, k)
		}
	}
	out = slices.DeleteFunc(s.withOptional(out, keys), func(l Line) bool { return l.State != Missing || l.Optional })
	return append([]Line(nil), out...) // copy, so that the unfiltered slice can be freed
}

// withOptional marks the optional configs in lines. That depends on the same clients' listeners of related
// configs, so it temporarily appends the listeners of the related configs among keys.
func (s *Service) withOptional(lines []Line, keys map[config.Key]int) []Line {
	addresses := map[config.Key]map[string]bool{} // IP addresses of the clients that miss a config, by familyOf
	for i := range lines {
		if l := &lines[i]; l.State == Missing && l.mayUseSpringCloud() {
			family := familyOf(l.Key())
			if addresses[family] == nil {
				addresses[family] = map[string]bool{}
			}
			addresses[family][l.IP] = true
		}
	}
	n := len(lines)
	for k, count := range keys {
		if ips := addresses[familyOf(k)]; ips != nil {
			lines = append(lines, s.filteredLines(k, count, func(c *config.Client) bool { return ips[c.IP] })...)
		}
	}
	markOptional(lines)
	return lines[:n]
}

func (f *Filter) includesNamespace(k config.Key) bool {
	return f.Namespace == nil || k.Tenant == *f.Namespace
}

// listLocal returns the first maxRows of this node's listeners that match f. The Trouble state also examines
// other namespaces, to find the clients that request a config from the wrong namespace.
func (s *Service) listLocal(f *Filter, viewer auth.Viewer, maxRows int) peers.Rows[Line] {
	keys := s.listenedKeys()
	maps.DeleteFunc(keys, func(k config.Key, _ int) bool {
		return (!f.includesNamespace(k) && f.State != Trouble) || !viewer.Sees(config.Resource(k))
	})
	lines := s.candidates(f, keys)
	if *f == (Filter{Namespace: f.Namespace}) { // f selects by namespace at most
		clear(keys) // lines already has every listener of keys, so withOptional must add none
	}
	if !f.PerClient {
		lines = s.withOptional(lines, keys)
	}
	lines = slices.DeleteFunc(lines, func(l Line) bool {
		if f.State == Trouble {
			return !l.Troubled() || (!f.includesNamespace(l.Key()) && !s.Wants(&l, *f.Namespace, viewer))
		}
		return f.State != "" && f.State != l.State
	})
	return peers.Rows[Line]{Total: len(lines), Rows: service.Window(lines, 0, maxRows, Compare)}
}

// candidates returns the listeners of keys that match the address and text of f, and may have its state.
func (s *Service) candidates(f *Filter, keys map[config.Key]int) (out []Line) {
	ip, text := service.SearchFor(f.IP), service.SearchFor(f.Text)
	atAddress := memoize(func(c *config.Client) bool { return ip.MatchAddress(c.IP, c.IP) })
	hasText := memoize(func(c *config.Client) bool {
		return atAddress(c) && (text.Match(c.App) || text.Match(c.Account) || text.Match(c.Address) || text.Match(c.IP))
	})
	onlyFaults := f.State == Trouble || f.State == Missing || f.State == Behind
	outdated := s.configs.Lags().Count()
	listed := map[[4]string]bool{} // by namespace, IP address, application and account
	for k, count := range keys {
		switch {
		case onlyFaults && outdated[k] == 0 && !s.mayBeMissing(k): // no listener of k can be outdated or miss the config
		case f.PerClient:
			for _, l := range s.filteredLines(k, count, func(c *config.Client) bool { return hasText(c) && !listed[[4]string{k.Tenant, c.IP, c.App, c.Account}] }) {
				if id := [4]string{k.Tenant, l.IP, l.App, l.Account}; !listed[id] {
					listed[id] = true
					out = append(out, l)
				}
			}
		case text.Match(k.DataID) || text.Match(k.Group):
			out = append(out, s.filteredLines(k, count, atAddress)...)
		default:
			out = append(out, s.filteredLines(k, count, hasText)...)
		}
	}
	return out
}

// memoize returns a filter that calls f once for each client.
func memoize(f clientFilter) clientFilter {
	results := map[*config.Client]bool{}
	return func(c *config.Client) bool {
		accepted, known := results[c]
		if !known {
			accepted = f(c)
			results[c] = accepted
		}
		return accepted
	}
}
