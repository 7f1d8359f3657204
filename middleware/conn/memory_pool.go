package conn

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxAccountBytes limits the total size of an account's claims. It does not apply to the first claim.
	maxAccountBytes = 64 << 20
	// headroomDivisor caps the headroom, which is the room that a claim must leave free for smaller claims.
	// The headroom is the claim's own size, but at most the pool's limit divided by headroomDivisor.
	headroomDivisor = 8

	// An account is stalled if it transfers less than minProgress bytes during stallChecks checks.
	// Counting checks instead of time ignores a pause of this process.
	stallCheckInterval = time.Second
	stallChecks        = 5
	minProgress        = 128 << 10
)

// Pool limits memory that is reserved before it is used. A claim is granted whole or waits, so a
// granted claim never needs another one to finish. While a client without any memory is waiting,
// the pool evicts the clients that hold memory but have stopped sending or receiving.
type Pool struct {
	limit int64

	mu       sync.Mutex // guards the following fields, and those of each Account and Claim
	used     int64
	waiting  list.List             // claims, in order of arrival
	watched  map[*Account]struct{} // accounts with a claim that depends on the client
	checking bool                  // evictStalled is scheduled
}

// Account groups the claims of one connection or request in a Pool.
type Account struct {
	pool     *Pool
	evict    func()
	progress atomic.Int64 // bytes transferred since idleChecks was reset

	used       int64
	watched    int // claims that depend on the client
	idleChecks int
}

// Claim is a reservation in a Pool. All its methods do nothing if it is nil.
type Claim struct {
	account  *Account
	size     int64
	granted  func()
	position *list.Element // nil unless the claim is waiting
	watched  bool
}

// Open returns an empty Account. If the Account is evicted, evict runs in a new goroutine and must
// cause its claims to be released.
func (p *Pool) Open(evict func()) *Account { return &Account{pool: p, evict: evict} }

// newClaim returns a claim for n bytes. Its size is capped at half of the pool, so that a claim for any n can be
// granted. Because of the headroom, only one capped claim fits at a time.
func (a *Account) newClaim(n int64) *Claim { return &Claim{account: a, size: min(n, a.pool.limit/2)} }

// Reserve claims n bytes without blocking. If ok is false, the claim is waiting, and granted runs in
// a new goroutine when it gets its memory. The caller must release the claim in either case.
func (a *Account) Reserve(n int64, granted func()) (_ *Claim, ok bool) {
	p, c := a.pool, a.newClaim(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.fits() {
		a.add(c.size)
		return c, true
	}
	c.granted = granted
	c.position = p.waiting.PushBack(c)
	if !p.checking {
		p.checking = true
		time.AfterFunc(stallCheckInterval, p.evictStalled)
	}
	return c, false
}

// Await claims n bytes, and waits for them until ctx is done or timeout has passed. It calls
// ctx.Done only if it must wait.
func (a *Account) Await(ctx context.Context, n int64, timeout time.Duration) (*Claim, error) {
	granted := make(chan struct{})
	c, ok := a.Reserve(n, func() { close(granted) })
	if ok {
		return c, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case <-granted:
		return c, nil
	case <-ctx.Done():
		c.Release()
		return nil, ctx.Err()
	}
}

// Charge claims n bytes that are already in use, even if the pool is full.
func (a *Account) Charge(n int64) *Claim {
	c := a.newClaim(n)
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.add(c.size)
	return c
}

func (a *Account) add(n int64) {
	a.used += n
	a.pool.used += n
}

// fits reports whether c can be granted. If c's account already holds memory, c must leave half of the pool free
// for other accounts. Otherwise, c must leave only the headroom.
func (c *Claim) fits() bool {
	a, p := c.account, c.account.pool
	if a.used > 0 {
		return p.used+c.size <= p.limit/2 && a.used+c.size <= maxAccountBytes
	}
	headroom := min(c.size, p.limit/headroomDivisor)
	return p.used+c.size+headroom <= p.limit
}

// Watch sets whether the holder of a granted claim is waiting for the client to send or receive. The account of
// a watched claim can be evicted if its client stalls; see Progress.
func (c *Claim) Watch(on bool) {
	if c != nil {
		c.account.pool.mu.Lock()
		defer c.account.pool.mu.Unlock()
		c.watch(on)
	}
}

func (c *Claim) watch(on bool) {
	a, p := c.account, c.account.pool
	switch {
	case on == c.watched: // no change
	case on:
		if p.watched == nil {
			p.watched = map[*Account]struct{}{}
		}
		a.watched++
		p.watched[a] = struct{}{}
	default:
		a.watched--
		if a.watched == 0 {
			a.idleChecks = 0
			delete(p.watched, a)
		}
	}
	c.watched = on
}

// Progress records that the client has sent or received n bytes.
func (c *Claim) Progress(n int) {
	if c != nil {
		c.account.progress.Add(int64(n))
	}
}

// Release returns the claim's memory, or ends its wait. Further calls do nothing.
func (c *Claim) Release() {
	if c == nil {
		return
	}
	p := c.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	c.watch(false)
	if c.position != nil {
		p.waiting.Remove(c.position)
	} else {
		c.account.add(-c.size)
		p.grantWaiting()
	}
	c.size, c.position = 0, nil
}

func (p *Pool) grantWaiting() {
	for e := p.waiting.Front(); e != nil && p.used < p.limit; {
		c, _ := e.Value.(*Claim)
		e = e.Next()
		if c.fits() {
			p.waiting.Remove(c.position)
			c.position = nil
			c.account.add(c.size)
			go c.granted()
		}
	}
}

// evictStalled runs periodically while claims are waiting. It evicts the stalled accounts, but only if an account
// that holds no memory is waiting. A client that delays only its own calls is therefore not evicted.
func (p *Pool) evictStalled() {
	p.mu.Lock()
	defer p.mu.Unlock()
	starved := false
	for e := p.waiting.Front(); e != nil && !starved; e = e.Next() {
		c, _ := e.Value.(*Claim)
		starved = c.account.used == 0
	}
	for a := range p.watched {
		if a.progress.Load() >= minProgress {
			a.progress.Store(0)
			a.idleChecks = 0
		} else {
			a.idleChecks++
			if a.idleChecks >= stallChecks && starved {
				delete(p.watched, a)
				go a.evict()
			}
		}
	}
	p.checking = p.waiting.Len() > 0
	if p.checking {
		time.AfterFunc(stallCheckInterval, p.evictStalled)
	}
}
