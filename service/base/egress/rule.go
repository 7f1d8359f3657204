package egress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Names of the settings that define a Rule, for use in error messages.
const (
	AllowKey = "pharos.outbound.allow"
	DenyKey  = "pharos.outbound.deny"
)

// Rule permits outbound connections to addresses that are in its allow list and not in its deny
// list. The zero value permits nothing.
type Rule struct{ allow, deny Networks }

// New returns the Rule for an allow list and a deny list. Each item is a CIDR range, an IP address
// or a network name such as "private".
func New(allow, deny []string) (Rule, error) {
	a, err := Parse(allow)
	if err != nil {
		return Rule{}, fmt.Errorf("%s: %w", AllowKey, err)
	}
	d, err := Parse(deny)
	if err != nil {
		return Rule{}, fmt.Errorf("%s: %w", DenyKey, err)
	}
	return Rule{a, d}, nil
}

// RefusalError is returned for an address that this server may not connect to.
type RefusalError struct {
	Addr netip.Addr
	Why  string // the reason; completes the sentence "<address> is ..."
}

// Error returns the address and the reason that it is blocked.
func (e *RefusalError) Error() string { return e.Addr.String() + " is " + e.Why }

// Refused returns the RefusalError in err's chain, or nil.
func Refused(err error) *RefusalError {
	r, _ := errors.AsType[*RefusalError](err)
	return r
}

// Judge checks a against the rule. It returns nil if a connection is allowed, and a *RefusalError
// otherwise. Multicast and broadcast addresses are never allowed.
func (r Rule) Judge(a netip.Addr) error {
	dest := effectiveAddr(a)
	switch {
	case !dest.IsValid(), dest.IsMulticast(), dest == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return &RefusalError{a, "not a unicast address"}
	case r.deny.Contains(dest), r.deny.Contains(embeddedIPv4(dest)):
		return &RefusalError{a, "in a network that is denied for outbound connections (" + DenyKey + ")"}
	case !r.allow.Contains(dest):
		return &RefusalError{a, "not in a network that is allowed for outbound connections (" + AllowKey + ")"}
	default:
		return nil
	}
}

// effectiveAddr returns the address that a connection to a actually reaches. It removes the zone,
// unmaps IPv4-mapped addresses, and converts the unspecified address to loopback.
func effectiveAddr(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	switch {
	case a == netip.IPv4Unspecified():
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case a == netip.IPv6Unspecified():
		return netip.IPv6Loopback()
	default:
		return a
	}
}

// embeddedIPv4 returns the IPv4 address to which a gateway would forward packets for a, or the zero
// Addr. It recognizes NAT64 (RFC 6052, RFC 8215), 6to4 (RFC 3056) and the obsolete ::a.b.c.d form.
func embeddedIPv4(a netip.Addr) netip.Addr {
	if !a.Is6() {
		return netip.Addr{}
	}
	b := a.As16()
	switch [2]byte(b[:2]) {
	case [2]byte{0x20, 0x02}:
		return netip.AddrFrom4([4]byte(b[2:6]))
	case [2]byte{0x00, 0x64}, [2]byte{}:
		return netip.AddrFrom4([4]byte(b[12:]))
	default:
		return netip.Addr{}
	}
}

// Dialer returns a dialer that connects only to allowed addresses. It resolves a host name once and
// checks each address immediately before dialing it.
func (r Rule) Dialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Timeout: timeout, KeepAlive: -1, ControlContext: r.checkDial}
}

// checkDial is the dialer's control function. It runs just before the socket connects to address.
func (r Rule) checkDial(_ context.Context, _, address string, _ syscall.RawConn) error {
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("invalid outbound address: %w", err)
	}
	return r.Judge(a.Addr())
}
