package clients

import (
	"hash/maphash"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// OverLimitDelay is how long the response to a request over the rate limit is delayed, as in Nacos.
// A rejection costs about as much as a read from memory, so without the delay a client that calls
// in a loop would use as much CPU as before.
const OverLimitDelay = time.Second

// Size of a Limiter's table.
const (
	limiterSets   = 512
	clientsPerSet = 8
)

// LimiterOptions configures a Limiter. The zero value counts requests and allows all of them.
type LimiterOptions struct {
	Rate      int             // requests per second for each client; 0 means no limit
	Burst     int             // requests that an idle client may send at once; 0 means 10 times Rate
	ByAccount bool            // all addresses of an account share one limit
	Proxies   egress.Networks // for connections from these networks, the reported address is trusted
}

// Limiter counts the requests of each client on one node, and limits their rate with a token
// bucket.
//
// A client is an account at an address, or just the account with LimiterOptions.ByAccount. The
// unauthenticated requests from an address are a separate client, so they never use an account's
// tokens.
//
// The table of clients has a fixed size, and a client's hash selects a small set within it. A new
// client replaces the member of its set whose bucket has been full the longest. Replacing a full
// bucket loses only statistics, and clients that are over the limit are replaced last.
type Limiter struct {
	o        LimiterOptions
	interval time.Duration // time to earn one token; 0 without a limit
	capacity time.Duration // time to fill an empty bucket
	message  string
	seed     maphash.Seed
	start    time.Time // all times in the table are monotonic offsets from start
	rejected atomic.Uint64
	sets     [limiterSets]clientSet

	allowanceCapacity time.Duration               // time to fill an empty Allowance
	recent            *[recentSlots]atomic.Uint32 // fingerprints of the recent state requests; nil without a limit
}

// clientSet holds the clients whose hashes select it. It contains no pointers, so that adding a
// client does not allocate or retain a request's memory.
type clientSet struct {
	mu      sync.Mutex            // guards the following fields
	hashes  [clientsPerSet]uint64 // 0 marks an unused slot
	clients [clientsPerSet]clientState
}

type clientState struct {
	fullAt               time.Duration // when the bucket is, or was, full again
	counts               requestCounts
	allConnections, http Allowance // for the sum of the client's connections, and for its HTTP requests
	address, account     label
}

// label is a string stored inline, for display. A longer string is truncated.
type label struct {
	size  uint8
	bytes [79]byte
}

func (l *label) set(s string) { l.size = uint8(copy(l.bytes[:], s)) } //nolint:gosec // at most len(l.bytes)

func (l *label) String() string { return string(l.bytes[:l.size]) }

// NewLimiter returns a Limiter that has seen no clients.
func NewLimiter(o LimiterOptions) *Limiter {
	l := &Limiter{o: o, seed: maphash.MakeSeed(), start: time.Now(), message: "tps over limit :" + strconv.Itoa(o.Rate)}
	if o.Rate > 0 {
		const defaultBurstSeconds = 10
		if o.Burst == 0 {
			l.o.Burst = defaultBurstSeconds * o.Rate
		}
		l.interval = time.Second / time.Duration(o.Rate)
		l.capacity = l.interval * time.Duration(l.o.Burst)
		l.allowanceCapacity = l.interval * time.Duration(min(max(allowanceBursts*l.o.Burst, minAllowance), maxAllowance))
		l.recent = new([recentSlots]atomic.Uint32)
	}
	return l
}

// Message returns the Nacos error message for a request over the limit.
func (l *Limiter) Message() string { return l.message }

// Rejected returns the number of requests that have exceeded the limit.
func (l *Limiter) Rejected() uint64 { return l.rejected.Load() }

// Allow counts a request that arrived at now, and reports whether it may proceed. A request over the
// client's limit may proceed if r is not a repeat and the client has allowance left. account is the
// authenticated user, or "" if there is none. remote is the socket's host:port, and reported is the
// client address that the request claims, if any. Allow never waits.
func (l *Limiter) Allow(now time.Time, account, remote, reported string, r StateRequest) bool {
	var address string
	if account == "" || !l.o.ByAccount {
		address = l.clientAddress(remote, reported)
	}
	hash := maphash.Comparable(l.seed, [2]uint64{maphash.String(l.seed, account), maphash.String(l.seed, address)})
	at := max(now.Sub(l.start), 0)
	set := &l.sets[hash%limiterSets]
	// With r.Twice, the first repeat also counts as a first request. It is recorded under the inverted hash.
	first := l.recordFirst(hash, r.Key, at) || (r.Twice && l.recordFirst(^hash, r.Key, at))

	set.mu.Lock()
	c := set.findOrAdd(hash|1, account, address) // never 0, which marks an unused slot
	at = c.counts.advance(at)
	// The bucket is stored as the time at which it is full again, and each token postpones that time by
	// l.interval. A token is available if the bucket would then be full within l.capacity.
	fullAt := max(c.fullAt, at) + l.interval
	allowed := fullAt-at <= l.capacity
	if allowed {
		c.fullAt = fullAt
	} else if first {
		allowed = l.spendAllowance(c, r.Connection, at)
	}
	c.counts.add(allowed)
	set.mu.Unlock()

	if !allowed {
		l.rejected.Add(1)
	}
	return allowed
}

// clientAddress returns the IP address in remote, or reported if remote is a trusted proxy.
func (l *Limiter) clientAddress(remote, reported string) string {
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		host = remote
	}
	if reported == "" || reported == host {
		return host
	}
	if a, err := netip.ParseAddr(host); err != nil || !l.o.Proxies.Contains(a.WithZone("").Unmap()) {
		return host
	}
	if _, err := netip.ParseAddr(reported); err != nil {
		return host
	}
	return reported
}

// findOrAdd returns the state of the client with the given hash. If the set lacks the client, it
// replaces another one. The caller must hold s.mu.
func (s *clientSet) findOrAdd(hash uint64, account, address string) *clientState {
	for i, h := range &s.hashes {
		if h == hash {
			return &s.clients[i]
		}
	}
	oldest := 0
	for i, h := range &s.hashes {
		if h == 0 {
			oldest = i
			break
		}
		if s.clients[i].fullAt < s.clients[oldest].fullAt {
			oldest = i
		}
	}
	c := &s.clients[oldest]
	s.hashes[oldest] = hash
	*c = clientState{}
	c.account.set(account)
	c.address.set(address)
	return c
}
