package dns

import (
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

// Prefix lengths of the networks that are rate limited as one client. An attacker who floods a
// victim can vary the remaining bits.
const ipv4PrefixLen, ipv6PrefixLen = 24, 56

// rateLimiter limits the responses per second to each client network. Its table has a fixed size, so
// spoofed addresses cannot make it grow. Networks whose hashes collide share a limit.
type rateLimiter struct {
	perSecond int64
	seed      maphash.Seed
	slots     [1 << 14]atomic.Int64 // Unix second in the high bits, count in the low bits
}

func newLimiter(perSecond int) *rateLimiter {
	return &rateLimiter{perSecond: int64(perSecond), seed: maphash.MakeSeed()}
}

// allow counts one response to the client's network, and reports whether it is within the limit.
func (l *rateLimiter) allow(client netip.Addr, now time.Time) bool {
	if l.perSecond == 0 {
		return true
	}
	bits := ipv6PrefixLen
	if client.Is4() {
		bits = ipv4PrefixLen
	}
	network, _ := client.Prefix(bits)
	slot := &l.slots[maphash.Comparable(l.seed, network)%uint64(len(l.slots))]
	const countBits = 28
	if old := slot.Load(); old>>countBits != now.Unix() {
		slot.CompareAndSwap(old, now.Unix()<<countBits)
	}
	return slot.Add(1)&(1<<countBits-1) <= l.perSecond
}
