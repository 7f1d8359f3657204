package service

import (
	"cmp"
	"net/netip"
	"strings"
)

// CompareAddresses orders IP addresses numerically, so that 10.0.0.9 sorts before 10.0.0.10. Host
// names sort after all IP addresses, in string order.
func CompareAddresses(a, b string) int {
	if a == b {
		return 0
	}
	x, _ := netip.ParseAddr(a) // a host name yields the zero Addr
	y, _ := netip.ParseAddr(b)
	if x.IsValid() != y.IsValid() {
		return y.Compare(x)
	}
	return cmp.Or(x.Compare(y), strings.Compare(a, b))
}
