package dns

import (
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

// The networks that count as one client, in bits: a flood at a victim can vary the rest.
const ipv4Network, ipv6Network = 24, 56

// limiter counts the answers of each second by network, in a table of fixed size: forged
// addresses cannot make it grow. Networks that collide share their limit.
type limiter struct {
	most  int64
	seed  maphash.Seed
	slots [1 << 14]atomic.Int64 // the second, shifted, and its count
}

func newLimiter(perSecond int) *limiter {
	return &limiter{most: int64(perSecond), seed: maphash.MakeSeed()}
}

func (l *limiter) allow(client netip.Addr, now time.Time) bool {
	if l.most == 0 {
		return true
	}
	bits := ipv6Network
	if client.Is4() {
		bits = ipv4Network
	}
	network, _ := client.Prefix(bits)
	slot := &l.slots[maphash.Comparable(l.seed, network)%uint64(len(l.slots))]
	const countBits = 28
	if old := slot.Load(); old>>countBits != now.Unix() {
		slot.CompareAndSwap(old, now.Unix()<<countBits)
	}
	return slot.Add(1)&(1<<countBits-1) <= l.most
}
