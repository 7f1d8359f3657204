package conn

import (
	"cmp"
	"container/list"
	"sync"
	"sync/atomic"
)

// Sizes of the parts of a Memory. Decoding and garbage collection multiply the bytes of a request
// by about three, so the parts add up to much less than the node's memory.
const (
	assumedLimit     = 2 << 30
	trustedDivisor   = 16
	anonymousDivisor = 32
	minPartBytes     = 4 << 20
	maxTrustedPart   = 1 << 30
	maxAnonymousPart = 16 << 20
)

// Memory is a node's budget for the requests and responses in progress, over HTTP and gRPC. Its
// shares are separate, so anonymous callers cannot delay trusted ones.
type Memory struct {
	Trusted   Share // callers that have logged in, or that need no login
	Anonymous Share // all other callers

	accepted atomic.Uint32 // HTTP connections so far
}

// Share is the part of a Memory for one class of callers. A request that needs several pools must
// reserve them in the order of the fields, and must not wait for a pool in which it holds a claim.
// Requests then cannot deadlock.
type Share struct {
	Backlog   Backlog // data that arrives before the server can make its sender wait
	Uploads   Pool    // temporary files
	Requests  Pool    // large requests, until their handlers return
	Responses Pool    // large responses, until they are sent
}

// NewMemory returns the budget of a node that may use limit bytes of memory, and accepts uploads of
// up to maxUpload bytes. A limit of 0 means unknown.
func NewMemory(limit, maxUpload int64) *Memory {
	limit = cmp.Or(limit, assumedLimit)
	m := &Memory{}
	m.Trusted.setLimits(min(limit/trustedDivisor, maxTrustedPart), 3*maxUpload)
	m.Anonymous.setLimits(min(limit/anonymousDivisor, maxAnonymousPart), maxUpload)
	return m
}

func (s *Share) setLimits(part, disk int64) {
	part = max(part, minPartBytes)
	s.Backlog.limit, s.Uploads.limit, s.Requests.limit, s.Responses.limit = part, disk, part, part
}

// Share returns the share of trusted or of anonymous callers.
func (m *Memory) Share(trusted bool) *Share {
	if trusted {
		return &m.Trusted
	}
	return &m.Anonymous
}

// Backlog limits memory that is already in use when it is counted. It never makes a caller wait.
// When it is full, it evicts the oldest holds, so a request that arrives promptly always has room.
type Backlog struct {
	limit int64

	mu    sync.Mutex // guards the following fields, and those of each Hold
	used  int64
	holds list.List // the holds that are not empty, oldest first
}

// Hold is the part of a Backlog that one connection or request uses.
type Hold struct {
	backlog  *Backlog
	evict    func()
	size     int64
	position *list.Element
	evicted  atomic.Bool // written with Backlog.mu held
}

// Open returns an empty Hold. If the Hold is evicted, evict runs in a new goroutine and must free
// the memory.
func (b *Backlog) Open(evict func()) *Hold { return &Hold{backlog: b, evict: evict} }

// Set changes the size of h to n bytes. It returns false if h has been evicted.
func (h *Hold) Set(n int64) bool {
	if h.evicted.Load() { // the caller must not keep its memory while it queues for the lock
		return false
	}
	b := h.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if !h.evicted.Load() {
		h.resize(n)
	}
	for b.used > b.limit {
		oldest, _ := b.holds.Front().Value.(*Hold)
		oldest.resize(0)
		oldest.evicted.Store(true)
		go oldest.evict()
	}
	return !h.evicted.Load()
}

// Release empties h, which may be nil.
func (h *Hold) Release() {
	if h != nil {
		h.Set(0)
	}
}

func (h *Hold) resize(n int64) {
	b := h.backlog
	switch {
	case h.size == 0 && n > 0:
		h.position = b.holds.PushBack(h)
	case h.size > 0 && n == 0:
		b.holds.Remove(h.position)
	}
	b.used += n - h.size
	h.size = n
}
