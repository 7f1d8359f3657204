package config

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
)

const (
	countPrefix      = "count:"
	maxCanaryClients = 100 // limits count:N, so that the addresses fit into maxGrayRuleBytes
)

var (
	// hostName matches a host name, which a gRPC client can report as its address.
	hostName = regexp.MustCompile(`^[\w.-]+$`)
	// mistypedAddress matches malformed IPv4 addresses, such as 10.0.0, 10.0.0.256, 10.0.0.1-9 and
	// 10.0.0.x.
	mistypedAddress = regexp.MustCompile(`^[\d.-]+(\.[xX]+)*$`)
)

// checkClientAddress rejects an item of a rollout target that cannot equal any client's address.
func checkClientAddress(item string) error {
	if withPort, err := netip.ParseAddrPort(item); err == nil {
		return badTarget("target_port", item, 0,
			"invalid rollout target %.80q: clients are matched without a port; use %s", item, withPort.Addr())
	}
	switch {
	case canonicalAddress(item).IsValid(), hostName.MatchString(item) && !mistypedAddress.MatchString(item):
		return nil
	case strings.ContainsAny(item, "，、；; \t\r\n\u3000"):
		return badTarget("target_separator", item, 0,
			"invalid rollout target %.80q: separate addresses with ASCII commas, as in 10.0.0.1,10.0.0.2", item)
	}
	return badTarget("target_address", item, 0,
		"invalid rollout target %.80q: it is not an IP address; for a range of addresses, use a network such as net:10.0.0.0/24", item)
}

// ResolveCount replaces the rollout target count:N by the addresses of N listeners of a config, and
// returns any other target unchanged. It selects the clients of the current rollout first, and then
// the clients that a growing share:PERCENT would reach next. Listeners with the same address count
// as one client.
func (s *Service) ResolveCount(k Key, list string, listeners func() []Viewer) (string, error) {
	items := strings.Split(strings.Trim(list, ", "), ",")
	if !slices.ContainsFunc(items, func(item string) bool { return strings.HasPrefix(strings.TrimSpace(item), countPrefix) }) {
		return list, nil
	}
	n, err := strconv.Atoi(strings.TrimPrefix(items[0], countPrefix))
	if len(items) > 1 || err != nil || n < 1 || n > maxCanaryClients {
		return "", badTarget("target_count", list, maxCanaryClients,
			"invalid rollout target %.80q; use count:N by itself, with N from 1 to %d, or use share:PERCENT", list, maxCanaryClients)
	}
	viewers := listeners()
	addresses := s.rankClients(k, viewers)
	switch {
	case len(addresses) == 0:
		return "", badTarget("target_no_listeners", list, 0,
			"cannot select clients by count because no client listens to this config; start a client first, or use share:PERCENT")
	case n > 1 && len(addresses) == 1 && len(viewers) > 1:
		return "", badTarget("target_too_few_listeners", list, 1,
			"count:%d exceeds the number of client addresses that listen to this config; use at most count:1, or, if %s is a proxy, make it set the X-Forwarded-For header", n, addresses[0])
	case n > len(addresses):
		return "", badTarget("target_too_few_listeners", list, len(addresses),
			"count:%d exceeds the number of client addresses that listen to this config; use at most count:%d", n, len(addresses))
	}
	return strings.Join(addresses[:n], ","), nil
}

// rankClients returns the distinct addresses of listeners in the order in which a rollout reaches them.
func (s *Service) rankClients(k Key, listeners []Viewer) (addresses []string) {
	it, order := s.cache.Get(k), selectorSet{seed: seedOf(k)}
	ranks := map[string]uint64{}
	for _, v := range listeners {
		if checkClientAddress(v.IP) != nil {
			continue
		}
		rank := order.rank(canonicalAddress(v.IP), v.IP)
		if c := it.View(v); c == nil || c.Gray != persistence.BetaName {
			rank += fullShare
		}
		if known, ok := ranks[v.IP]; ok {
			rank = min(rank, known)
		} else {
			addresses = append(addresses, v.IP)
		}
		ranks[v.IP] = rank
	}
	slices.SortFunc(addresses, func(a, b string) int { return cmp.Or(cmp.Compare(ranks[a], ranks[b]), cmp.Compare(a, b)) })
	return addresses
}
