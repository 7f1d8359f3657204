package resolve

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

// Length limits of DNS names (RFC 1035, section 2.3.4).
const (
	maxLabelLength = 63
	maxNameLength  = 254 // bytes in a name, including the final dot
)

// toLabel converts text to a lowercase host name label. It replaces each character other than an
// ASCII letter or digit with a hyphen, and trims hyphens from both ends.
func toLabel(text string) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		case r >= 'A' && r <= 'Z':
			return r - 'A' + 'a'
		default:
			return '-'
		}
	}, text), "-")
}

// spelling holds the forms of a service, group or namespace name in DNS.
type spelling struct {
	hostnameForm string // converted to a valid host name; "" if that is impossible
	literal      string // the registered name in lower case, which Nacos 3.3 resolves
	exact        bool   // the registered name was already in lower case
}

// newSpelling returns the spelling of a registered name. If splitAtDots is set, which is only for
// service names, dots separate labels.
func newSpelling(text string, splitAtDots bool) spelling {
	s := spelling{literal: lowerASCII(text)}
	s.exact = s.literal == text
	labels := []string{text}
	if splitAtDots {
		labels = strings.Split(text, ".")
	}
	for i, l := range labels {
		labels[i] = toLabel(l)
		if labels[i] == "" || len(labels[i]) > maxLabelLength {
			return s
		}
	}
	s.hostnameForm = strings.Join(labels, ".")
	return s
}

// lowerASCII converts only ASCII letters to lower case, which is how DNS compares names.
func lowerASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, text)
}

// Match quality between a part of a query name and a registered name, from worst to best.
const (
	noMatch = iota
	hyphenatedMatch
	caseInsensitiveMatch
	exactMatch
)

func (s *spelling) match(part string) int {
	switch {
	case part == s.literal && s.exact:
		return exactMatch
	case part == s.literal:
		return caseInsensitiveMatch
	case part == s.hostnameForm:
		return hyphenatedMatch
	default:
		return noMatch
	}
}

// forms returns the distinct ways to write s.
func (s *spelling) forms() []string {
	if s.hostnameForm == "" || s.hostnameForm == s.literal {
		return []string{s.literal}
	}
	return []string{s.hostnameForm, s.literal}
}

// digestLength is the number of hexadecimal digits in a unique label.
const digestLength = 16

// UniqueLabel returns a label that identifies one service: a prefix of its name, "--", and the
// first 16 hex digits of the SHA-256 of namespace##group@@service.
func UniqueLabel(k naming.Key) string {
	sum := sha256.Sum256([]byte(k.Namespace + "##" + k.Grouped()))
	start := toLabel(k.Service)
	start = strings.TrimRight(start[:min(len(start), maxLabelLength-digestLength-2)], "-")
	// A label must not start with a hyphen, and hyphens in positions 3 and 4 are reserved (RFC 5890,
	// section 2.3.1). The prefix therefore gets at least three characters.
	if len(start) <= 2 {
		start = "svc" + start
	}
	return start + "--" + hex.EncodeToString(sum[:digestLength/2])
}

// looksUnique reports whether a name has the form of a unique label. Such names are reserved, so
// that no service can hijack another service's label, even while that service is absent.
func looksUnique(name string) bool {
	at := len(name) - digestLength
	return at > 2 && name[at-2:at] == "--" && strings.Trim(name[at:], "0123456789abcdef") == ""
}

// addressLabel returns the label of an instance, which is its address with hyphens as separators.
func addressLabel(a netip.Addr) string { return toLabel(a.StringExpanded()) }

// parseAddressLabel is the inverse of addressLabel. It also accepts abbreviated IPv6 addresses, and
// returns the zero Addr for a label that is not an address.
func parseAddressLabel(l string) netip.Addr {
	a, err := netip.ParseAddr(strings.ReplaceAll(l, "-", "."))
	if err != nil {
		a, _ = netip.ParseAddr(strings.ReplaceAll(l, "-", ":"))
	}
	return a
}

// addressOf returns the IP address of an instance, or the zero Addr if the instance has a host
// name.
func addressOf(in *naming.Instance) netip.Addr {
	a, _ := netip.ParseAddr(strings.Trim(in.IP, "[]"))
	return a.Unmap().WithZone("")
}

// parseReverse returns the address of a name under in-addr.arpa or ip6.arpa, or the zero Addr for
// other names.
func parseReverse(name string) netip.Addr {
	if rest, ok := strings.CutSuffix(name, ".in-addr.arpa."); ok {
		if a, err := netip.ParseAddr(rest); err == nil && a.Is4() {
			b := a.As4()
			return netip.AddrFrom4([4]byte{b[3], b[2], b[1], b[0]})
		}
	}
	const nibbles = 32
	rest, ok := strings.CutSuffix(name, "ip6.arpa.")
	if !ok || len(rest) != 2*nibbles {
		return netip.Addr{}
	}
	var digits [nibbles]byte
	for i := range digits {
		digits[nibbles-1-i] = rest[2*i]
		if rest[2*i+1] != '.' {
			return netip.Addr{}
		}
	}
	var b [16]byte
	if _, err := hex.Decode(b[:], digits[:]); err != nil {
		return netip.Addr{}
	}
	return netip.AddrFrom16(b)
}
