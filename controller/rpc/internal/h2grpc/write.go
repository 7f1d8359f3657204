package h2grpc

import (
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/net/http2"
)

const (
	// writeBufferSize is how much response data is framed for one write.
	writeBufferSize = 32 << 10
	// maxOutputBacklog limits the framed output of a client that does not read. Response data
	// stops at writeBufferSize, so only acknowledgments and resets can reach this limit.
	maxOutputBacklog = 256 << 10
)

// stoppedReading is the reason for closing a connection after Config.WriteTimeout.
const stoppedReading = "client stopped reading"

var outputs = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // a buffer pool

func releaseOutput(b *[]byte) {
	if cap(*b) <= 4*writeBufferSize {
		*b = (*b)[:0]
		outputs.Put(b)
	}
}

// flushAndUnlock starts to write the pending output, and unlocks c.mu. It does not block: what the
// socket does not accept immediately is left to a goroutine.
func (c *Conn) flushAndUnlock() {
	if c.writing { // the writer checks for more output before it stops
		c.Memory.update()
		c.mu.Unlock()
		return
	}
	b := c.nextOutputAndUnlock()
	if b == nil {
		return
	}
	n := c.socket.TryWrite(*b)
	if n == len(*b) {
		releaseOutput(b)
		c.mu.Lock()
		b = c.nextOutputAndUnlock()
		n = 0
		if b == nil {
			return
		}
	}
	go c.writeLoop(b, n)
}

// nextOutputAndUnlock returns the next frames to write, and unlocks c.mu. If the result is not nil, the
// caller is the connection's only writer, and must call again after the write. When a closed connection has
// no output left, nextOutputAndUnlock closes its socket.
func (c *Conn) nextOutputAndUnlock() *[]byte {
	c.frameStreams()
	c.Memory.update()
	b, closed, lingering := c.out.data, c.closed, c.lingering
	c.out.data = nil
	c.writing = b != nil
	c.mu.Unlock()
	if b != nil || !closed {
		return b
	}
	if lingering { // the reader closes the socket after it has discarded the input
		c.socket.CloseWrite()
	} else {
		c.closeSocket()
	}
	return nil
}

// writeLoop writes b from the given offset, and then all further output until there is none.
func (c *Conn) writeLoop(b *[]byte, offset int) {
	for ; b != nil; offset = 0 {
		if err := c.socket.WriteWithin((*b)[offset:], c.config.WriteTimeout); err != nil {
			reason := ""
			if errors.Is(err, os.ErrDeadlineExceeded) {
				reason = stoppedReading
			}
			c.closeWith(http2.ErrCodeNo, reason)
			c.closeSocket()
			return
		}
		releaseOutput(b)
		c.mu.Lock()
		b = c.nextOutputAndUnlock()
	}
}

// frameStreams moves queued output into the write buffer, until the buffer is full or flow control
// blocks all streams. Streams take turns, so a large response does not delay a small one. The
// caller must hold c.mu.
func (c *Conn) frameStreams() {
	for blocked := 0; blocked < c.sending.Len() && c.out.len() < writeBufferSize; {
		s, _ := c.sending.Front().Value.(*Stream)
		c.sending.MoveToBack(s.position)
		if s.writeNext() {
			blocked = 0
		} else {
			blocked++
		}
	}
}

// writeNext frames up to one DATA frame of the stream's output, and its status if no data remains.
// It returns false if flow control blocks the stream.
func (s *Stream) writeNext() bool {
	c := s.conn
	if s.queued > 0 {
		if !s.headersSent {
			s.writeHeaders()
		}
		n := int(min(int64(s.queued), maxFrameSize, s.window, c.window))
		if n <= 0 {
			if s.stallTimer == nil {
				s.stallTimer = time.AfterFunc(c.config.WriteTimeout, func() {
					c.closeWith(http2.ErrCodeNo, stoppedReading)
				})
			}
			return false
		}
		stopTimer(&s.stallTimer)
		s.writeData(n)
	}
	switch {
	case s.queued > 0: // the rest waits for the stream's next turn
	case s.status == nil: // the stream stays open, but has nothing to send
		s.unschedule()
	default:
		s.writeTrailers()
		if s.requestEnded {
			s.close()
		} else {
			c.resetStream(s.id, http2.ErrCodeNo) // tells the client to stop sending
		}
	}
	return true
}

// writeData moves n bytes from the stream's queue into a DATA frame.
func (s *Stream) writeData(n int) {
	c := s.conn
	s.window -= int64(n)
	c.window -= int64(n)
	s.queued -= n
	c.responseBytes -= n
	s.responseClaim.Progress(n)
	c.abuse.recordSent(n, s.queued == 0)
	c.out.writeFrameHeader(http2.FrameData, 0, s.id, n)
	for n > 0 {
		part := s.queue[0]
		if len(part) > n {
			s.queue[0] = part[n:]
			part = part[:n]
		} else {
			s.queue[0] = nil
			s.queue = s.queue[1:]
		}
		*c.out.data = append(*c.out.data, part...)
		n -= len(part)
	}
	if s.queued == 0 {
		s.queue = nil
	}
	if s.queued < maxStreamBacklog {
		c.writable.Broadcast()
	}
}
