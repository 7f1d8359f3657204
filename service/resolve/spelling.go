package resolve

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

// Lengths in a name, in characters (RFC 1035, 2.3.4).
const (
	maxLabel = 63
	maxName  = 254 // with its final dot
)

// label returns a text as one label of a host name: in lower case, with a hyphen for every
// other character than a letter or a digit of ASCII, and none at its ends.
func label(text string) string {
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

// spelling is how a service, a group or a namespace is written in a name.
type spelling struct {
	host    string // as a host name; "" if that is not possible
	literal string // as registered, in lower case: Nacos 3.3 answers to that
	exact   bool   // literal is what was registered
}

// spell returns the spelling of a text. Only the name of a service may have several labels.
func spell(text string, dots bool) spelling {
	s := spelling{literal: lower(text)}
	s.exact = s.literal == text
	labels := []string{text}
	if dots {
		labels = strings.Split(text, ".")
	}
	for i, l := range labels {
		if labels[i] = label(l); labels[i] == "" || len(labels[i]) > maxLabel {
			return s
		}
	}
	s.host = strings.Join(labels, ".")
	return s
}

// lower returns a text with the letters of ASCII in lower case, as DNS compares names.
func lower(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, text)
}

// How closely a part of a name matches what was registered.
const (
	noMatch = iota
	withHyphens
	apartFromCase
	exactly
)

func (s *spelling) match(part string) int {
	switch {
	case part == s.literal && s.exact:
		return exactly
	case part == s.literal:
		return apartFromCase
	case part == s.host:
		return withHyphens
	default:
		return noMatch
	}
}

// forms returns the distinct ways to write s.
func (s *spelling) forms() []string {
	if s.host == "" || s.host == s.literal {
		return []string{s.literal}
	}
	return []string{s.host, s.literal}
}

// digestLength is the number of hexadecimal digits in a unique label.
const digestLength = 16

// UniqueLabel returns the label that no other service has: the start of its name, "--", and
// the first 16 digits of the SHA-256 of namespace##group@@service.
func UniqueLabel(k naming.Key) string {
	sum := sha256.Sum256([]byte(k.Namespace + "##" + k.Grouped()))
	start := label(k.Service)
	start = strings.TrimRight(start[:min(len(start), maxLabel-digestLength-2)], "-")
	if len(start) <= 2 { // hyphens in the third and fourth place are reserved (RFC 5890, 2.3.1)
		start = "svc" + start
	}
	return start + "--" + hex.EncodeToString(sum[:digestLength/2])
}

// looksUnique reports whether a name has the form of a unique label. Such names are reserved,
// so that no service can take that of another one, even while the other is away.
func looksUnique(name string) bool {
	at := len(name) - digestLength
	return at > 2 && name[at-2:at] == "--" && strings.Trim(name[at:], "0123456789abcdef") == ""
}

// addressLabel returns the label of an instance: its address with hyphens.
func addressLabel(a netip.Addr) string { return label(a.StringExpanded()) }

// parseAddressLabel reads what addressLabel returns. The address is not valid for other labels.
func parseAddressLabel(l string) netip.Addr {
	a, err := netip.ParseAddr(strings.ReplaceAll(l, "-", "."))
	if err != nil {
		a, _ = netip.ParseAddr(strings.ReplaceAll(l, "-", ":"))
	}
	return a
}

// addressOf returns the address of an instance, which is not valid if it is a host name.
func addressOf(in *naming.Instance) netip.Addr {
	a, _ := netip.ParseAddr(strings.Trim(in.IP, "[]"))
	return a.Unmap().WithZone("")
}

// parseReverse returns the address of a name below in-addr.arpa or ip6.arpa. It is not valid
// for other names.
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
		if digits[nibbles-1-i] = rest[2*i]; rest[2*i+1] != '.' {
			return netip.Addr{}
		}
	}
	var b [16]byte
	if _, err := hex.Decode(b[:], digits[:]); err != nil {
		return netip.Addr{}
	}
	return netip.AddrFrom16(b)
}
