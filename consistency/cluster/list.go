package cluster

import (
	"fmt"
	"net"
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
	for l := range strings.Lines(text) {
		line++
		l, _, _ = strings.Cut(l, "#")
		for entry := range strings.SplitSeq(l, ",") {
			entry, _, _ = strings.Cut(entry, "?")
			if entry = strings.TrimSpace(entry); entry == "" {
				continue
			}
			addr, err := parseAddr(entry, defaultPort)
			if err != nil {
				return nil, fmt.Errorf("member list, line %d: %w", line, err)
			}
			if out = append(out, addr); len(out) > maxMembers {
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
