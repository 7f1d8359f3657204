package park

import (
	"bufio"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// Guest is the callback interface of a parked request. The handler implements it to produce the
// response.
type Guest interface {
	// Answer appends the response's CRLF-terminated header lines to b, and returns them with the
	// body. cause is the argument to Wake, or nil after a timeout or shutdown. Answer is called at
	// most once and never after Gone. It must be fast, because other responses wait behind it.
	Answer(b []byte, cause any) (head, body []byte)
	// Gone releases the request's resources. It is called exactly once, either after Answer or when
	// the client disconnects.
	Gone()
}

// Spot holds the state of one parked connection. The Guest embeds it. The zero value is ready to
// use; a Spot must not be copied or reused.
type Spot struct {
	lot      *Lot
	listener *listener
	guest    Guest
	conn     net.Conn
	buffered []byte // bytes read beyond the current request
	timer    *time.Timer

	keepAlive string // the Keep-Alive header that was set before the request was parked

	mu    sync.Mutex // guards the following fields
	state state
	cause any

	request      *requestContext // the short request that is being served, or nil
	idleDeadline time.Time       // postpones the timer of an idle connection
	isNew        bool            // the connection has not had a request yet

	lastResponse bool // close after this response; used only by the writer
	guestless    bool // holds a connection between ordinary requests; constant
	isHTTP10     bool // the request used HTTP/1.0; constant after Reserve

	pollState // guarded by poller.mu

	expired    bool // the timer's callback has run; false while it is still pending
	closeAfter bool // the client asked to close, or Release or Close was called

	next, prev *Spot // guarded by lot.mu
}

type state uint8

// A spot moves from stateReserved through stateParked and stateResponding to stateIdle. Wake may be
// called before it is parked. It then alternates between stateIdle and stateServing. stateDone is final.
const (
	stateReserved state = iota
	stateWoken          // Wake was called before Wait
	stateParked
	stateResponding
	stateIdle
	stateServing // data has arrived, and one goroutine owns the connection
	stateDone
)

// Reserve hijacks the request's connection for g. The handler must then subscribe g to its events
// and call s.Wait. If Reserve fails, the request is unaffected.
func (l *Lot) Reserve(w http.ResponseWriter, r *http.Request, s *Spot, g Guest) error {
	h, ok := w.(http.Hijacker)
	if !ok || !canPark(r) {
		return ErrUnable
	}
	s.lot = l
	s.guest = g
	s.keepAlive = w.Header().Get("Keep-Alive")
	s.isHTTP10 = r.ProtoMinor == 0
	srv, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if err := l.addSpot(s, srv); err != nil {
		return err
	}
	conn, rw, err := h.Hijack()
	if err != nil {
		l.decrementParked()
		l.removeSpot(s)
		return ErrUnable
	}
	s.conn, s.buffered = unwrap(conn, rw.Reader)
	s.mu.Lock()
	s.closeAfter = s.closeAfter || r.Close || s.isHTTP10
	s.mu.Unlock()
	return nil
}

// unwrap returns the underlying connection and a copy of its unread buffered bytes. Copying lets
// the much larger buffer be freed.
func unwrap(c net.Conn, r *bufio.Reader) (net.Conn, []byte) {
	var head []byte
	if n := r.Buffered(); n > 0 {
		b, _ := r.Peek(n)
		head = append(head, b...)
	}
	if a, ok := c.(*prefixedConn); ok {
		return a.Conn, append(head, a.prefix...)
	}
	return c, head
}

// Wait parks the request until Wake is called or timeout passes. It does not block, and the handler
// may then return. The guest must already be subscribed to its events.
func (s *Spot) Wait(timeout time.Duration) {
	s.mu.Lock()
	if s.state != stateReserved { // already woken, possibly by the Lot closing
		s.state = stateResponding
		s.mu.Unlock()
		s.lot.enqueue(s)
		return
	}
	s.state = stateParked
	s.timer = time.AfterFunc(timeout, s.expire)
	watchFailed := s.lot.poller.watch(s) != nil
	s.mu.Unlock()
	if watchFailed { // treat it as a disconnect
		s.handleEvent(true)
	}
}

// Wake schedules the response. It does not block, and has no effect if the request was already
// woken, has timed out or has been disconnected.
func (s *Spot) Wake(cause any) {
	s.mu.Lock()
	switch s.state {
	case stateReserved:
		s.state, s.cause = stateWoken, cause
		s.mu.Unlock()
	case stateParked:
		s.state, s.cause = stateResponding, cause
		s.mu.Unlock()
		s.lot.enqueue(s)
	case stateWoken, stateResponding, stateIdle, stateServing, stateDone:
		s.mu.Unlock()
	}
}

// expire handles the timeout of a parked request or an idle connection.
func (s *Spot) expire() {
	s.mu.Lock()
	if s.postponeTimeout() {
		s.mu.Unlock()
		return
	}
	s.expired = true
	s.interrupt(s.closeConn)
}

// shutdown responds to the parked request, if any, and closes the connection. A new connection returns to the
// http.Server instead, because its client cannot know that its first request was not served.
func (s *Spot) shutdown() {
	s.mu.Lock()
	s.closeAfter = true
	if s.isNew {
		s.interrupt(s.returnToServer)
	} else {
		s.interrupt(s.closeConn)
	}
}

// interrupt calls ifIdle if the connection is idle, and wakes the request otherwise. The caller must hold s.mu,
// which interrupt releases.
func (s *Spot) interrupt(ifIdle func()) {
	if s.state != stateIdle {
		s.mu.Unlock()
		s.Wake(nil)
		return
	}
	s.state = stateDone
	s.mu.Unlock()
	ifIdle()
}

// handleEvent handles a poller event: the client disconnected, or an idle connection became
// readable. If it returns true, the caller must call serve.
func (s *Spot) handleEvent(hangup bool) (isReadable bool) {
	s.mu.Lock()
	switch {
	case s.state == stateParked && hangup:
		s.state = stateDone
		s.mu.Unlock()
		s.lot.decrementParked()
		s.guest.Gone()
		s.closeConn()
		return false
	case s.state == stateIdle:
		s.state, isReadable = stateServing, true
	case s.request != nil && hangup:
		time.AfterFunc(hangupDelay, s.request.cancel)
	}
	s.mu.Unlock()
	return isReadable
}

// writeResponse writes the response using b as its buffer, and returns b for reuse. afterResponse
// later decides whether the connection stays open.
func (s *Spot) writeResponse(b []byte) []byte {
	s.mu.Lock()
	cause := s.cause
	s.cause = nil
	s.lastResponse = s.closeAfter
	s.mu.Unlock()
	if s.isHTTP10 {
		b = append(b, "HTTP/1.0"...)
	} else {
		b = append(b, "HTTP/1.1"...)
	}
	b = append(b, " 200 OK\r\nDate: "...)
	b = time.Now().UTC().AppendFormat(b, http.TimeFormat)
	b = append(b, '\r', '\n')
	b, body := s.guest.Answer(b, cause)
	if s.lastResponse {
		b = append(b, "Connection: close\r\n"...)
	} else if s.keepAlive != "" {
		b = append(append(append(b, "Connection: keep-alive\r\nKeep-Alive: "...), s.keepAlive...), '\r', '\n')
	}
	b = append(b, "Content-Length: "...)
	b = strconv.AppendInt(b, int64(len(body)), 10)
	b = append(b, "\r\n\r\n"...)
	b = append(b, body...)
	large := len(b) > 4<<10 // a smaller response always fits in the socket buffer
	if large {
		_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	}
	if _, err := s.conn.Write(b); err != nil {
		s.lastResponse = true
	}
	if large {
		_ = s.conn.SetWriteDeadline(time.Time{})
	}
	return b
}

// afterResponse calls the guest's Gone method, and then closes the connection or keeps it for the
// next request. If the poller can watch it, the connection idles in the Lot, where it needs no
// goroutine and the http.Server's header timeout does not run. Otherwise it returns to the
// http.Server.
func (s *Spot) afterResponse() {
	s.guest.Gone()
	s.guest = nil
	s.mu.Lock()
	if s.lastResponse || s.closeAfter { // shutdown may have been called during the write
		s.state = stateDone
		s.mu.Unlock()
		s.closeConn()
		return
	}
	// The timer can time the idle period only if it is stopped before it fires, or if its callback has
	// already run. A pending callback would close the idle connection.
	timerReusable := s.timer != nil && (s.timer.Stop() || s.expired)
	s.state = stateIdle
	if timerReusable && len(s.buffered) == 0 && s.lot.poller.rearm(s, true) == nil {
		s.timer.Reset(s.lot.o.Idle)
		s.mu.Unlock()
		return
	}
	s.state = stateDone
	s.mu.Unlock()
	s.returnToServer()
}

// closeConn closes the connection of a spot in stateDone.
func (s *Spot) closeConn() {
	s.detach()
	s.lot.o.Closed(s.conn)
	_ = s.conn.Close()
}

// returnToServer hands the connection back to the http.Server.
func (s *Spot) returnToServer() {
	s.detach()
	c := s.conn
	if len(s.buffered) > 0 {
		c = &prefixedConn{c, s.buffered}
	}
	s.listener.put(c)
}

func (s *Spot) detach() {
	if s.timer != nil {
		s.timer.Stop()
	}
	s.lot.poller.unwatch(s)
	s.lot.removeSpot(s)
}
