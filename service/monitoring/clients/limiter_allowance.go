package clients

import (
	"cmp"
	"hash/maphash"
	"sync/atomic"
	"time"
)

// An SDK builds its state with one request per instance, subscription and config. If such a request
// is rejected, the Go and Rust SDKs never repeat it, and the Java SDK reports a missing config. A
// client that is over its limit therefore has a bounded allowance for these requests.
const (
	// A connection's allowance is allowanceBursts times the burst, within this range of requests.
	allowanceBursts            = 5
	minAllowance, maxAllowance = 1000, 100_000
	// allowancesPerClient limits the sum over a client's connections, because a flood can reconnect.
	allowancesPerClient = 10
	// repeatWindow is the period within which a request with the same key is a repeat.
	repeatWindow = time.Minute
	recentSlots  = 1 << 16
)

// Allowance is a token bucket for state requests over the limit. It refills at the Limiter's rate.
// The zero value is full.
type Allowance struct{ fullAt atomic.Int64 }

// StateRequest describes a request with which an SDK builds its state. The zero value describes any
// other request.
type StateRequest struct {
	Key        string     // equal for requests that repeat each other
	Twice      bool       // an SDK needs the first repeat too
	Connection *Allowance // nil selects the allowance that the client's HTTP requests share
}

// Limited reports whether a rate limit is set. If not, callers need not describe state requests.
func (l *Limiter) Limited() bool { return l.recent != nil }

// recordFirst records a state request, and reports whether it is the client's first with this key
// in the current repeatWindow. A collision can make a repeat count as the first.
func (l *Limiter) recordFirst(client uint64, key string, at time.Duration) bool {
	if key == "" || !l.Limited() {
		return false
	}
	hash := client ^ maphash.String(l.seed, key) ^ maphash.Comparable(l.seed, at/repeatWindow)
	fingerprint := uint32(hash>>32) | 1
	return l.recent[hash%recentSlots].Swap(fingerprint) != fingerprint
}

// spendAllowance removes a token from the allowances of both the connection and its client, unless
// either is empty. The caller must hold the lock of c's set.
func (l *Limiter) spendAllowance(c *clientState, connection *Allowance, at time.Duration) bool {
	connection = cmp.Or(connection, &c.http)
	next := func(a *Allowance) time.Duration { return max(time.Duration(a.fullAt.Load()), at) + l.interval }
	own, all := next(connection), next(&c.allConnections)
	if own-at > l.allowanceCapacity || all-at > allowancesPerClient*l.allowanceCapacity {
		return false
	}
	connection.fullAt.Store(int64(own))
	c.allConnections.fullAt.Store(int64(all))
	return true
}
