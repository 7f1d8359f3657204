package peering

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strings"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// Loopback is the address of a node that only this machine can reach.
const Loopback = "127.0.0.1"

// DetectAddress returns this node's address or host name. As in Nacos, it uses the first of these
// that applies: the configured address, the host name if preferred, the last matching IPv4 address
// of the first usable interface, and the loopback address.
func DetectAddress(c settings.Cluster) (string, error) {
	if c.SelfIP != "" {
		return strings.Trim(c.SelfIP, "[]"), nil // Nacos writes an IPv6 address in brackets
	}
	if c.PreferHost {
		name, err := os.Hostname()
		if err != nil {
			return "", fmt.Errorf("nacos.inetutils.prefer-hostname-over-ip: %w; set nacos.inetutils.ip-address instead", err)
		}
		return name, nil
	}
	ignored, err := compilePatterns("nacos.inetutils.ignored-interfaces", c.IgnoreIfaces)
	if err != nil {
		return "", err
	}
	preferred, err := compilePatterns("nacos.inetutils.preferred-networks", c.Networks)
	if err != nil {
		return "", err
	}
	all, err := net.Interfaces()
	if err != nil {
		return Loopback, nil //nolint:nilerr // treat the machine as having no network
	}
	matches := func(ip netip.Addr) bool {
		return (!c.SiteLocal || ip.IsPrivate()) && (len(preferred) == 0 || preferred.match(ip.String()))
	}
	for _, i := range all { // ordered by interface index
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 || ignored.match(i.Name) {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			continue
		}
		if ip := lastIPv4(addrs, matches); ip != "" {
			return ip, nil
		}
	}
	return Loopback, nil
}

// lastIPv4 returns the last non-loopback IPv4 address that matches, or "" if none does.
func lastIPv4(addrs []net.Addr, matches func(netip.Addr) bool) (last string) {
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		ip, _ := netip.AddrFromSlice(n.IP)
		ip = ip.Unmap()
		if ip.Is4() && !ip.IsLoopback() && matches(ip) {
			last = ip.String()
		}
	}
	return last
}

// patternList matches a string if any entry matches it, either as a regular expression or as a
// literal prefix.
type patternList []pattern

type pattern struct {
	text string
	expr *regexp.Regexp
}

func compilePatterns(key string, exprs []string) (patternList, error) {
	var all patternList
	for _, t := range exprs {
		expr, err := regexp.Compile("^(?:" + t + ")$")
		if err != nil {
			return nil, fmt.Errorf("%s: invalid regular expression %q: %w", key, t, err)
		}
		all = append(all, pattern{t, expr})
	}
	return all, nil
}

func (l patternList) match(s string) bool {
	for _, x := range l {
		if x.expr.MatchString(s) || strings.HasPrefix(s, x.text) {
			return true
		}
	}
	return false
}
