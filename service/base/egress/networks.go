// Package egress restricts the addresses to which this server connects on behalf of clients, such
// as instances to health-check and subscribers to notify. The check applies to the resolved address
// that is actually dialed.
package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Names for sets of networks.
const (
	Any       = "any"
	None      = "none"
	Loopback  = "loopback"
	Private   = "private"
	LinkLocal = "link-local"
	Metadata  = "metadata"
)

// Words lists the names that Parse accepts besides networks and addresses.
func Words() []string { return []string{Any, None, Loopback, Private, LinkLocal, Metadata} }

// namedNetworks returns the networks that a name such as "private" stands for, and whether the name
// is known.
func namedNetworks(name string) ([]string, bool) {
	switch name {
	case Any:
		return []string{"0.0.0.0/0", "::/0"}, true
	case None:
		return nil, true
	case Loopback:
		return []string{"127.0.0.0/8", "::1"}, true
	case Private:
		return []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"}, true
	case LinkLocal:
		return []string{"169.254.0.0/16", "fe80::/10"}, true
	case Metadata:
		return []string{
			"169.254.169.0/24", "169.254.170.0/24", "fe80::a9fe:a9fe", // metadata service of most clouds
			"fd00:ec2::/32",                // Amazon
			"fd20:ce::254",                 // Google
			"100.100.100.200",              // Alibaba Cloud
			"168.63.129.16",                // Azure
			"192.0.0.192",                  // Oracle Cloud
			"169.254.0.23",                 // Tencent Cloud
			"169.254.42.42", "fd00:42::42", // Scaleway
		}, true
	default:
		return nil, false
	}
}

// Networks is a set of IP addresses. The zero value is the empty set.
type Networks struct{ prefixes []netip.Prefix }

// Parse parses a list of CIDR ranges, IP addresses and network names such as "private". Words lists
// the valid names.
func Parse(list []string) (Networks, error) {
	var n Networks
	for _, item := range list {
		texts, known := namedNetworks(strings.ToLower(item))
		if !known {
			texts = []string{item}
		}
		for _, text := range texts {
			p, err := parsePrefix(text)
			if err != nil {
				return Networks{}, fmt.Errorf("invalid network %q; use a CIDR range, an IP address or one of: %s", item, strings.Join(Words(), ", "))
			}
			n.prefixes = append(n.prefixes, p)
		}
	}
	return n, nil
}

// mappedPrefixBits is the prefix length of IPv4-mapped IPv6 addresses.
const mappedPrefixBits = 96

func parsePrefix(text string) (netip.Prefix, error) {
	if !strings.Contains(text, "/") {
		a, err := netip.ParseAddr(text)
		a = a.Unmap().WithZone("")
		return netip.PrefixFrom(a, a.BitLen()), err
	}
	p, err := netip.ParsePrefix(text)
	if err == nil && p.Addr().Is4In6() && p.Bits() >= mappedPrefixBits {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedPrefixBits)
	}
	return p.Masked(), err
}

// Contains reports whether a is in n. The address must have no zone and must not be IPv4-mapped.
func (n Networks) Contains(a netip.Addr) bool {
	return slices.ContainsFunc(n.prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
}

// Longest returns the length in bits of the longest prefix that contains a, or -1 if there is none.
func (n Networks) Longest(a netip.Addr) int {
	bits := -1
	for _, p := range n.prefixes {
		if p.Contains(a) {
			bits = max(bits, p.Bits())
		}
	}
	return bits
}
