package config

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// selectorSet holds the selectors (share:, net:, label: and zone:) in the address list of a beta
// version. No client address equals a selector, so a server that does not support selectors serves
// those clients the main version.
type selectorSet struct {
	share  uint64 // the share of clients that is selected, in units of 1/fullShare
	seed   uint64 // derived from the config key, so each config has different canary clients
	nets   []netip.Prefix
	labels []label
	groups []*labelGroup // the address set of each element of labels
}

// label is a label: or zone: selector.
type label struct {
	key, value string
	zone       bool // also match the cluster name of instances
}

const (
	fullShare          = 10_000
	zoneLabel          = "zone"
	maxTargetListBytes = 1024 // bytes in a list with selectors; the width of Nacos's beta_ips column
	maxLabels          = 16   // label and zone selectors per list
)

// badTarget returns an error about a rollout target. The console translates it from the reason, the
// target and the limit that was exceeded, which is 0 if none applies.
func badTarget(reason, target string, limit int, format string, args ...any) error {
	return service.Errorf(service.BadParam, format, args...).
		Because(reason, "target", fmt.Sprintf("%.80s", target), "limit", limit).At("betaIps")
}

// parseSelectors returns the selectors in an address list, or nil if there are none or the list
// exceeds maxTargetListBytes. It ignores malformed items, because the Nacos endpoints accept any
// list.
func parseSelectors(list string) *selectorSet {
	if len(list) > maxTargetListBytes || !strings.Contains(list, ":") {
		return nil
	}
	a, found := &selectorSet{}, false
	for item := range strings.SplitSeq(list, ",") {
		isSelector, err := a.add(strings.TrimSpace(item))
		found = found || (isSelector && err == nil)
	}
	if !found {
		return nil
	}
	return a
}

// normalizeTargetList validates an address list and returns it without empty or duplicate items.
func normalizeTargetList(list string) (string, error) {
	var a selectorSet
	var items []string
	seen := map[string]bool{}
	hasSelector := false
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "" || seen[item] {
			continue
		}
		isSelector, err := a.add(item)
		if err == nil && !isSelector {
			err = checkClientAddress(item)
		}
		if err != nil {
			return "", err
		}
		items = append(items, item)
		seen[item] = true
		hasSelector = hasSelector || isSelector
	}
	list = strings.Join(items, ",")
	switch {
	case list == "":
		return "", badTarget("target_empty", list, 0,
			"betaIps selects no clients; specify IP addresses, count:N, share:PERCENT, label:KEY=VALUE, zone:NAME or net:CIDR")
	case hasSelector && len(list) > maxTargetListBytes:
		return "", badTarget("target_too_long", list, maxTargetListBytes,
			"betaIps is limited to %d bytes when it contains share:, label:, zone: or net:; replace individual addresses with net:CIDR or a label", maxTargetListBytes)
	}
	return list, nil
}

// add parses one item of an address list and reports whether it is a selector. It adds a valid
// selector to s.
func (s *selectorSet) add(item string) (isSelector bool, _ error) {
	switch kind, arg, _ := strings.Cut(item, ":"); {
	case kind == item && !strings.ContainsAny(item, "/=%"): // an IPv4 address or a host name
		return false, nil
	case kind == "share":
		return true, s.addShare(item, arg)
	case kind == "label":
		key, value, _ := strings.Cut(arg, "=")
		return true, s.addLabel(item, label{key: key, value: value}, "label:version=2")
	case kind == zoneLabel:
		return true, s.addLabel(item, label{zoneLabel, arg, true}, "zone:hangzhou-a")
	case kind == "net":
		return true, s.addNet(item, arg)
	case canonicalAddress(item).IsValid(): // an IPv6 address, or an address with a port
		return false, nil
	}
	return false, badTarget("target_unknown", item, 0,
		"invalid rollout target %.80q; use an IP address, count:N, share:PERCENT, label:KEY=VALUE, zone:NAME or net:CIDR", item)
}

func (s *selectorSet) addShare(item, arg string) error {
	percent, err := strconv.ParseFloat(arg, 64)
	_, decimals, _ := strings.Cut(arg, ".")
	if err != nil || strings.Trim(arg, "0123456789.") != "" || len(decimals) > 2 || percent <= 0 || percent > 100 {
		return badTarget("target_percentage", item, 0,
			"invalid percentage in %.80q; use a number from 0.01 to 100 with at most two decimal places, such as share:10", item)
	}
	s.share = max(s.share, uint64(math.Round(percent*fullShare/100)))
	return nil
}

func (s *selectorSet) addLabel(item string, l label, example string) error {
	both := l.key + l.value
	switch {
	case strings.Contains(both, "，"):
		return badTarget("target_separator", item, 0,
			"invalid rollout target %.80q: separate targets with ASCII commas", item)
	case l.key == "" || l.value == "" || !utf8.ValidString(both) || strings.ContainsFunc(both, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }):
		return badTarget("target_label", item, 0,
			"invalid rollout target %.80q; use the form %s, without spaces", item, example)
	case len(s.labels) == maxLabels:
		return badTarget("target_too_many_labels", item, maxLabels,
			"a rollout is limited to %d labels and zones in total", maxLabels)
	}
	s.labels = append(s.labels, l)
	return nil
}

func (s *selectorSet) addNet(item, arg string) error {
	const mappedBits = 96
	p, err := netip.ParsePrefix(arg)
	if err != nil {
		return badTarget("target_network", item, 0,
			"invalid network in %.80q; use CIDR notation, such as net:10.1.0.0/16", item)
	}
	if p.Addr().Is4In6() && p.Bits() >= mappedBits {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
	}
	s.nets = append(s.nets, p)
	return nil
}

// canonicalAddress parses s, or returns the zero Addr if s is a host name. It drops the port that
// some proxies append, which differs between a client's poll and its read.
func canonicalAddress(s string) netip.Addr {
	ip, err := netip.ParseAddr(strings.Trim(s, "[]"))
	if err != nil {
		withPort, _ := netip.ParseAddrPort(s)
		ip = withPort.Addr()
	}
	return ip.Unmap().WithZone("")
}

// matches reports whether any selector matches the client.
func (s *selectorSet) matches(v Viewer) bool {
	ip := canonicalAddress(v.IP)
	if (s.share > 0 && s.rank(ip, v.IP) < s.share) || slices.ContainsFunc(s.nets, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return true
	}
	return slices.ContainsFunc(s.groups, func(p *labelGroup) bool { return p.has(ip) || v.label(p.key) == p.value })
}

// rank maps a client to a number below fullShare. A share selects the clients whose rank is less
// than the share. name is used if ip is invalid. Nodes of all releases must agree on ranks, so this
// function must never change.
func (s *selectorSet) rank(ip netip.Addr, name string) uint64 {
	switch {
	case ip.IsValid():
		b := ip.As16()
		// All bytes but the last are hashed to a starting point, and the last byte counts golden-ratio steps
		// from there. The steps spread the addresses of one /24 evenly, so the percentage also holds for a
		// small fleet. The high word of the product scales the result to [0, fullShare).
		network := mix(mix(s.seed^binary.BigEndian.Uint64(b[:8])) ^ binary.BigEndian.Uint64(b[8:])>>8)
		rank, _ := bits.Mul64(network+uint64(b[15])*goldenRatio, fullShare)
		return rank
	case name == "":
		return fullShare - 1
	}
	return mix(s.seed^hashOf(name)) % fullShare
}

// goldenRatio is the fractional part of the golden ratio, multiplied by 2^64.
const goldenRatio = 0x9e3779b97f4a7c15

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func hashOf(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // never fails
	return h.Sum64()
}

func seedOf(k Key) uint64 { return hashOf(k.Tenant + "\x00" + k.Group + "\x00" + k.DataID) }

// compileFor compiles a stored rule of config k for matching, and resolves the selectors of a beta
// rule. It reports false for an invalid or unknown rule.
func (s *Service) compileFor(k Key, stored GrayRule) (compiledRule, bool) {
	r, ok := compileRule(stored)
	if r.betaTargets == nil {
		return r, ok
	}
	r.selectors = parseSelectors(strings.Clone(stored.Expr))
	if r.selectors != nil {
		r.selectors.seed = seedOf(k)
		for _, l := range r.selectors.labels {
			r.selectors.groups = append(r.selectors.groups, s.cache.labels.groupFor(labelGroupKey{intern(k.Tenant), l}))
		}
	}
	return r, ok
}

// selectors returns the selectors of the item's beta version, or nil if there are none.
func (it *Item) selectors() *selectorSet {
	if it == nil {
		return nil
	}
	for i := range it.grays {
		if a := it.grays[i].selectors; a != nil {
			return a
		}
	}
	return nil
}
