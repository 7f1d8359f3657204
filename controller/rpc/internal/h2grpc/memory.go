package h2grpc

import (
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/pharos-registry/pharos/middleware/conn"
)

const (
	// smallMessage is the size of the largest message that needs no reservation. It is also the
	// initial window of a stream, so flow control holds back a larger request.
	smallMessage = 16 << 10
	// congestedBytes is the unsent output at which even small responses need a reservation.
	congestedBytes = 256 << 10

	// A connection is charged to the backlog for what it holds above its allowance, in steps.
	trustedAllowance   = 64 << 10
	anonymousAllowance = 4 << 10
	backlogStep        = 4 << 10
	// An anonymous connection is also charged callBytes for each call after the first freeCalls.
	callBytes = 4 << 10
	freeCalls = 4
)

var (
	errBacklog = &connError{http2.ErrCodeEnhanceYourCalm, "too many unfinished requests on this server"}
	errStalled = &connError{http2.ErrCodeEnhanceYourCalm, "transfer stalled while other clients waited for memory"}
)

// Meter charges a connection to the node's memory budget. A new connection is anonymous.
type Meter struct {
	conn    *Conn
	trusted atomic.Bool // written with Conn.mu held

	// Conn.mu guards the following fields. The pointers are set on first use.
	hold                *conn.Hold
	requests, responses *conn.Account

	evicted      bool // the backlog rejected the last charge, so the connection must close
	charged      int  // the size of hold
	retained     int  // bytes that the Handler stores
	frameBytes   int  // bytes held for a frame that has not arrived completely
	messageBytes int  // bytes in input.messages
	lastResponse int  // the size of the last response that was charged without a reservation
}

// Trusted reports whether Trust has been called.
func (m *Meter) Trusted() bool { return m.trusted.Load() }

// Trust moves the connection to the share of trusted callers. Existing reservations do not move.
func (m *Meter) Trust() {
	if m.Trusted() {
		return
	}
	m.conn.mu.Lock()
	defer m.conn.mu.Unlock()
	m.trusted.Store(true)
	m.hold.Release()
	m.hold, m.requests, m.responses = nil, nil, nil // reopened in the trusted share on next use
	m.charged = 0
	m.update()
}

// Retain charges n bytes until the connection closes.
func (m *Meter) Retain(n int) {
	m.conn.mu.Lock()
	defer m.conn.mu.Unlock()
	m.retained += n
	m.update()
}

// The caller of each of the following methods of Meter must hold Conn.mu.

func (m *Meter) share() *conn.Share { return m.conn.config.Memory.Share(m.Trusted()) }

func (m *Meter) evictor(e *connError) func() { return func() { m.conn.closeWith(e.code, e.reason) } }

// update charges the backlog for the memory that no reservation covers. A connection within its
// allowance touches no shared state.
func (m *Meter) update() {
	c := m.conn
	n := c.requestBytes + m.messageBytes + m.retained
	switch {
	case c.closed:
		n = 0
	case m.Trusted():
		n -= trustedAllowance
	default:
		n += m.frameBytes + c.responseBytes + c.out.len()
		n += max(0, c.activeCalls-freeCalls) * callBytes
		n -= anonymousAllowance
	}
	n = max(0, n+backlogStep-1) / backlogStep * backlogStep // round up to a whole step
	if n == m.charged {
		return
	}
	if m.hold == nil {
		m.hold = m.share().Backlog.Open(m.evictor(errBacklog))
	}
	m.evicted = !m.hold.Set(int64(n))
	m.charged = n
}

func (m *Meter) requestAccount() *conn.Account {
	if m.requests == nil {
		m.requests = m.share().Requests.Open(m.evictor(errStalled))
	}
	return m.requests
}

func (m *Meter) responseAccount() *conn.Account {
	if m.responses == nil {
		m.responses = m.share().Responses.Open(m.evictor(errStalled))
	}
	return m.responses
}

// chargeResponse replaces the reservation of s by the actual size of its response.
func (m *Meter) chargeResponse(s *Stream, size int) {
	reservation := s.responseClaim
	s.responseClaim = nil
	if size > smallMessage || m.conn.responseBytes >= congestedBytes {
		s.responseClaim = m.responseAccount().Charge(int64(size))
		s.responseClaim.Watch(true)
		if !s.sized && size > smallMessage {
			m.lastResponse = size
		}
	}
	reservation.Release()
}

// Reserve waits until the budget has room for a response of n bytes. If n is small, or 0 because the
// size is unknown, it waits only on a connection whose client is behind with reading. Only the
// handler of a unary call may use it. It returns an error if the call ends first.
//
//nolint:contextcheck,nolintlint // a Stream is the context of its call; the finding appears at the callers
func (s *Stream) Reserve(n int) error {
	if n > smallMessage {
		s.sized = true
	} else {
		n = s.estimate // 0 unless the client is behind with reading
	}
	if n <= s.responseRoom {
		return nil
	}
	c := s.conn
	c.mu.Lock()
	account := c.Memory.responseAccount()
	c.mu.Unlock()
	s.responseClaim.Release() // waiting while holding it could deadlock
	var err error
	s.responseClaim, err = account.Await(s, int64(n), c.config.WriteTimeout)
	s.responseRoom = n
	return err
}

// admit reserves memory for a large unary request whose start has arrived. The client gets the
// window for the rest once the reservation is granted. admit runs on the reader and does not block.
func (s *Stream) admit() {
	c := s.conn
	c.mu.Lock()
	start := message{s.partial, s.prefix[0] == 1}
	size, _ := s.checkPrefix()
	c.mu.Unlock()
	s.identify(start)
	if start.compressed { // the decompressed size is not known yet
		size += c.config.MaxMessage
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.closed {
		return
	}
	var granted bool
	s.requestClaim, granted = c.Memory.requestAccount().Reserve(int64(size), func() {
		c.mu.Lock()
		s.resume()
		c.flushAndUnlock()
	})
	if granted {
		s.resume()
	}
}

// identify shows the start of a large message from an anonymous connection to the Handler.
func (s *Stream) identify(m message) {
	if !s.conn.Memory.Trusted() {
		s.conn.handler.Identify(m.read(smallMessage))
	}
}

// resume lets the client send the rest of a request whose reservation has been granted. The caller
// must hold Conn.mu.
func (s *Stream) resume() {
	if s.closed || s.requestEnded {
		return
	}
	s.charge(-cap(s.partial) - cap(s.request.data)) // the reservation covers these bytes
	s.admitted = true
	s.receiving = time.Now() // restarts the request timeout
	s.requestClaim.Watch(true)
	s.widenWindow()
}

// content returns the decompressed content of a complete message. If the content is large and admit
// has not reserved memory for it, content first waits for a claim, which the caller must release.
//
//nolint:contextcheck,nolintlint // a Stream is the context of its call; the finding appears at the callers
func (s *Stream) content(m message) (_ []byte, claim *conn.Claim, _ *status) {
	c := s.conn
	size, failure := m.size(c.config.MaxMessage)
	if failure != nil {
		return nil, nil, failure
	}
	if size > smallMessage && !s.admitted {
		s.identify(m)
		c.mu.Lock()
		account := c.Memory.requestAccount()
		c.mu.Unlock()
		var err error
		if claim, err = account.Await(s, int64(size), c.config.RequestTimeout); err != nil {
			return nil, nil, exhaustedStatus("the server is receiving too many large requests; try again shortly")
		}
	}
	return m.read(size), claim, nil
}

// releaseRequest returns the memory of the request. The caller must hold Conn.mu.
func (s *Stream) releaseRequest() {
	s.charge(-s.charged)
	s.requestClaim.Release()
	s.request, s.requestClaim = message{}, nil
}

// startReceiving starts the timeout of a request or message. The caller must hold Conn.mu.
func (s *Stream) startReceiving() {
	c := s.conn
	s.receiving = c.lastRead
	if c.expiryTimer == nil {
		c.expiryTimer = time.AfterFunc(c.config.RequestTimeout, c.expireRequests)
	}
}

// expireRequests resets the streams whose message is incomplete after Config.RequestTimeout. One
// timer serves the whole connection, because nearly all requests are complete immediately.
func (c *Conn) expireRequests() {
	c.mu.Lock()
	defer c.flushAndUnlock()
	next := c.config.RequestTimeout // the time until the next stream expires
	unfinished := false
	for _, s := range c.streams {
		if s.requestEnded || (s.kind == bidirectional && s.prefixLen == 0) { // no message is in progress
			continue
		}
		if left := c.config.RequestTimeout - time.Since(s.receiving); left > 0 {
			next = min(next, left)
			unfinished = true
		} else {
			c.resetStream(s.id, http2.ErrCodeCancel)
		}
	}
	c.expiryTimer = nil
	if unfinished {
		c.expiryTimer = time.AfterFunc(next, c.expireRequests)
	}
}
