package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	maxListBytes = 1 << 20
	maxMembers   = 1000
)

// ParseList parses member addresses in the cluster.conf syntax: one or more per line, separated by
// commas. defaultPort applies to a host without a port, and "#" starts a comment. A "?" suffix, as
// in the Nacos sample file, is ignored. The result is sorted and has no duplicates.
func ParseList(text string, defaultPort int) ([]string, error) {
	if len(text) > maxListBytes {
		return nil, fmt.Errorf("member list is %d bytes; the limit is %d", len(text), maxListBytes)
	}
	var out []string
	line := 0
	for l := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)) {
		line++
		l, _, _ = strings.Cut(l, "#")
		for entry := range strings.SplitSeq(l, ",") {
			entry, _, _ = strings.Cut(entry, "?")
			entry = strings.TrimSpace(entry)
			if entry == "" {
				continue
			}
			addr, err := parseAddr(entry, defaultPort)
			if err != nil {
				return nil, fmt.Errorf("member list, line %d: %w", line, err)
			}
			out = append(out, addr)
			if len(out) > maxMembers {
				return nil, fmt.Errorf("member list is limited to %d nodes", maxMembers)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// parseAddr normalizes ip, host, ip:port, host:port, [ipv6] or [ipv6]:port to host:port.
func parseAddr(s string, defaultPort int) (string, error) {
	host, port := s, strconv.Itoa(defaultPort)
	switch bare := strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"); {
	case net.ParseIP(bare) != nil:
		host = bare
	case strings.Contains(s, ":"):
		var err error
		if host, port, err = net.SplitHostPort(s); err != nil {
			return "", err
		}
	}
	if i := strings.IndexFunc(s, func(r rune) bool { return r > unicode.MaxASCII }); i >= 0 {
		r, _ := utf8.DecodeRuneInString(s[i:])
		return "", fmt.Errorf("address %q contains the non-ASCII character %q; expected HOST:PORT in ASCII", s, r)
	}
	if host == "" || strings.ContainsAny(host, " \t/@[]\"\\;") {
		return "", fmt.Errorf("invalid host in address %q", s)
	}
	addr := net.JoinHostPort(host, port)
	_, err := peer.AddrOf(addr) // The derived peer port must be valid too.
	return addr, err
}

// SameAddr reports whether two member addresses differ at most in their spelling: in the form of an
// IP address, or in the case of a host name.
func SameAddr(a, b string) bool {
	x, errX := netip.ParseAddrPort(a)
	y, errY := netip.ParseAddrPort(b)
	if errX != nil || errY != nil {
		return strings.EqualFold(a, b)
	}
	return x.Port() == y.Port() && x.Addr().Unmap().WithZone("") == y.Addr().Unmap().WithZone("")
}

// respell returns list, sorted and without duplicates, with each address spelled as in known.
// Addresses are not converted to a standard form, because the other nodes, which may run an earlier
// release, identify a member by the text in their lists.
func respell(list, known []string) []string {
	known = slices.Concat(known, list)
	out := make([]string, len(list))
	for i, a := range list {
		out[i] = known[slices.IndexFunc(known, func(k string) bool { return SameAddr(k, a) })]
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func portOf(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
