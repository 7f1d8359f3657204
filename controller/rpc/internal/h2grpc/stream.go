package h2grpc

import (
	"container/list"
	"context"
	"encoding/binary"
	"maps"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// maxStreamBacklog is the number of queued bytes at which a stream accepts no further messages. It
// is small, so that callers keep unsent pushes where they can still merge them.
const maxStreamBacklog = 64 << 10

// kind is the type of request on a stream.
type kind uint8

const (
	unary kind = iota
	bidirectional
	plainHTTP // not gRPC; the body is discarded and the response is an explanation
)

// Stream is one call. It is also the call's context, which is canceled when the call ends, the
// client cancels it, its deadline passes or the connection closes.
type Stream struct {
	// These fields do not change once the headers are parsed.
	conn          *Conn
	id            uint32
	kind          kind
	gzip          bool // received messages may be compressed
	acceptsGzip   bool
	contentLength int64
	deadline      time.Time
	userAgent     string
	metadata      []hpack.HeaderField

	// Conn.mu guards the following fields.
	closed       bool
	running      bool // ServeUnary has not returned yet
	requestEnded bool // the client has ended its side of the stream
	headersSent  bool
	sendsGzip    bool
	prefix       [prefixSize]byte
	prefixLen    int
	partial      []byte  // the part of the current message that has been received
	request      message // the complete request of a unary call
	bodyLength   int64
	charged      int // this stream's share of Conn.requestBytes
	unrefunded   int // received bytes that have not been returned to the client's window

	receiving    time.Time   // when the timeout of the current message started
	requestClaim *conn.Claim // the reservation for a large request
	admitted     bool        // requestClaim was granted before the request ended
	wide         bool        // the client's window has been raised to receiveWindow

	// While the call is running, these fields belong to its handler.
	responseClaim *conn.Claim
	responseRoom  int  // bytes that Reserve has reserved
	estimate      int  // bytes to reserve for a response of unknown size
	sized         bool // the handler has announced a large response

	queue      [][]byte // message data that has not been framed
	queued     int      // bytes in queue
	status     *status  // sent after queue; nil until the server ends the stream
	window     int64
	position   *list.Element // the stream's entry in Conn.sending, if any
	stallTimer *time.Timer   // runs while flow control blocks the stream

	deadlineTimer *time.Timer
	ctx           context.Context // created on first use
	cancel        context.CancelFunc
}

// UserAgent returns the user-agent header.
func (s *Stream) UserAgent() string { return s.userAgent }

// Metadata returns the request headers that neither HTTP/2 nor gRPC defines.
func (s *Stream) Metadata() []hpack.HeaderField { return s.metadata }

// AcceptsGzip reports whether the handler may send messages in the gzip format. The stream recognizes
// them by their first byte, which cannot start a protobuf message.
func (s *Stream) AcceptsGzip() bool { return s.acceptsGzip }

// Detach lets the connection continue with other calls while this call's handler is running. It
// does nothing if the call is already detached or its handler has returned.
func (s *Stream) Detach() {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inline == s {
		c.inline = nil
		go c.readLoop()
	}
}

// Done implements context.Context. Code that asks for the channel is about to wait, so Done also
// calls Detach.
func (s *Stream) Done() <-chan struct{} {
	s.Detach()
	return s.context().Done()
}

// Err implements context.Context.
func (s *Stream) Err() error { return s.context().Err() }

// Deadline implements context.Context.
func (s *Stream) Deadline() (time.Time, bool) { return s.deadline, !s.deadline.IsZero() }

// Value implements context.Context. A stream has no values, but the context package uses this
// method to link a derived context to the one that implements Done.
func (s *Stream) Value(key any) any {
	s.conn.mu.Lock()
	ctx := s.ctx
	s.conn.mu.Unlock()
	if ctx == nil {
		return nil
	}
	return ctx.Value(key)
}

// context returns the context that implements Done and Err. Most calls never need it.
func (s *Stream) context() context.Context {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.ctx == nil {
		if s.deadline.IsZero() {
			s.ctx, s.cancel = context.WithCancel(context.Background())
		} else {
			s.ctx, s.cancel = context.WithDeadline(context.Background(), s.deadline)
		}
		if s.closed {
			s.cancel()
		}
	}
	return s.ctx
}

// Send queues a message on a bidirectional stream. The parts must not be modified afterward. Send
// blocks while earlier messages are waiting for the client, so it must not be called on the reader.
// A client that stays unresponsive is disconnected after Config.WriteTimeout.
func (s *Stream) Send(parts ...[]byte) error {
	c := s.conn
	c.mu.Lock()
	for s.isOpen() && s.queued >= maxStreamBacklog {
		c.writable.Wait()
	}
	if !s.isOpen() {
		c.mu.Unlock()
		return ErrClosed
	}
	s.enqueueMessage(parts)
	c.flushAndUnlock()
	return nil
}

// TrySend is like Send, but returns false instead of blocking or failing.
func (s *Stream) TrySend(parts ...[]byte) bool {
	s.conn.mu.Lock()
	defer s.conn.flushAndUnlock()
	if !s.isOpen() || s.queued >= maxStreamBacklog {
		return false
	}
	s.enqueueMessage(parts)
	return true
}

// End ends a bidirectional stream with the status OK, after the queued messages. It does not block.
func (s *Stream) End() {
	s.conn.mu.Lock()
	s.end(statusOK)
	s.conn.flushAndUnlock()
}

// The caller of each of the following methods must hold Conn.mu.

func (c *Conn) openStream(id uint32) *Stream {
	s := &Stream{conn: c, id: id, window: c.initialWindow}
	c.streams[id] = s
	c.peakStreams = max(c.peakStreams, len(c.streams))
	c.activeCalls++
	return s
}

// isOpen reports whether the stream accepts more messages from the server.
func (s *Stream) isOpen() bool { return !s.closed && s.status == nil }

// finishCall queues the result of ServeUnary.
func (s *Stream) finishCall(response [][]byte, failure *status) {
	s.running = false
	s.releaseRequest()
	switch c := s.conn; {
	case s.closed:
		s.responseClaim.Release()
		c.activeCalls--
		c.writable.Broadcast()
	case s.ctx != nil && s.ctx.Err() != nil: // the handler saw the deadline before the timer did
		c.resetStream(s.id, http2.ErrCodeCancel)
	case failure != nil:
		s.responseClaim.Release()
		s.end(failure)
	default:
		c.Memory.chargeResponse(s, totalLen(response))
		s.enqueueMessage(response)
		s.end(statusOK)
	}
}

func totalLen(parts [][]byte) (n int) {
	for _, part := range parts {
		n += len(part)
	}
	return n
}

func (s *Stream) enqueueMessage(parts [][]byte) {
	const gzipMagic = 0x1f
	prefix := make([]byte, prefixSize)
	if s.acceptsGzip && len(parts) > 0 && len(parts[0]) > 0 && parts[0][0] == gzipMagic {
		prefix[0] = 1 // the compression flag
		s.sendsGzip = true
	}
	binary.BigEndian.PutUint32(prefix[1:], uint32(totalLen(parts))) //nolint:gosec // messages are far smaller than 4 GiB
	if s.queue == nil {
		s.queue = make([][]byte, 0, 1+len(parts))
	}
	s.enqueue(prefix)
	for _, part := range parts {
		s.enqueue(part)
	}
}

func (s *Stream) enqueue(data []byte) {
	if len(data) > 0 {
		s.queue = append(s.queue, data)
		s.queued += len(data)
		s.conn.responseBytes += len(data)
		s.schedule()
	}
}

// end sets the status that is sent after the queued data, unless the stream has already ended.
func (s *Stream) end(st *status) {
	if s.isOpen() {
		s.status = st
		s.schedule()
		s.conn.writable.Broadcast()
	}
}

func (s *Stream) schedule() {
	if s.position == nil {
		s.position = s.conn.sending.PushBack(s)
	}
}

func (s *Stream) unschedule() {
	if s.position != nil {
		s.conn.sending.Remove(s.position)
		s.position = nil
	}
}

// close discards an open stream's output and cancels its context. The stream keeps its slot and its
// request bytes until its handler returns.
func (s *Stream) close() {
	c := s.conn
	s.closed = true
	s.unschedule()
	c.responseBytes -= s.queued
	s.queue, s.queued, s.partial = nil, 0, nil
	stopTimer(&s.stallTimer)
	stopTimer(&s.deadlineTimer)
	// After its deadline, the context must end by itself, so that it reports DeadlineExceeded.
	if s.cancel != nil && (s.deadline.IsZero() || time.Now().Before(s.deadline)) {
		s.cancel()
	}
	if !s.running {
		s.releaseRequest()
		s.responseClaim.Release()
		c.activeCalls--
	}
	if c.untimed == s {
		c.untimed = nil
	}
	c.removeStream(s.id)
	c.writable.Broadcast()
}

// removeStream removes a stream from the map. Maps do not shrink, so the map is replaced after a
// burst of calls.
func (c *Conn) removeStream(id uint32) {
	const burst = 32
	delete(c.streams, id)
	if c.peakStreams > burst && len(c.streams) <= 1 && !c.closed {
		c.streams = maps.Collect(maps.All(c.streams))
		c.peakStreams = 0
	}
}

func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}

// resetStream sends RST_STREAM, and closes the stream if it is open.
func (c *Conn) resetStream(id uint32, code http2.ErrCode) {
	c.out.writeUint32(http2.FrameRSTStream, id, uint32(code))
	c.lastResetID = max(c.lastResetID, id)
	if s := c.streams[id]; s != nil {
		s.close()
	}
}

// startDeadlineTimer arranges for c.untimed to be reset at its deadline. It is called as late as
// possible, because most calls are answered before the reader has to wait.
func (c *Conn) startDeadlineTimer() {
	s := c.untimed
	if s == nil {
		return
	}
	c.untimed = nil
	s.deadlineTimer = time.AfterFunc(time.Until(s.deadline), func() {
		c.mu.Lock()
		if !s.closed {
			c.resetStream(s.id, http2.ErrCodeCancel)
		}
		c.flushAndUnlock()
	})
}
