package h2grpc

import (
	"errors"
	"runtime"
	"sync"
	"time"

	"golang.org/x/net/http2"
)

const (
	readBufferSize = 16 << 10
	// maxHeaderBlock limits the bytes on the wire of a HEADERS frame and its CONTINUATION frames.
	maxHeaderBlock = 2 * maxHeaderSize
	// headerExpansion is the most memory that one byte of a header block needs once it is decoded.
	headerExpansion = 64
	// framesPerYield is how many frames the reader handles before it lets other connections run.
	framesPerYield = 128
	// maxInlineRequest is the size in bytes of the largest request that is handled on the reader.
	// Decoding a larger request would delay other calls.
	maxInlineRequest = 64 << 10
)

// input holds the buffers that the reader needs only while it has data to process.
type input struct {
	conn     *Conn
	framer   *http2.Framer
	buf      []byte
	unread   []byte    // the part of buf that the framer has not consumed
	consumed int       // bytes that the framer has consumed for the current frame
	messages []message // complete messages of a bidirectional stream, from the current frame
}

var inputs = sync.Pool{New: func() any { //nolint:gochecknoglobals // a buffer pool
	in := &input{buf: make([]byte, readBufferSize)}
	in.framer = http2.NewFramer(nil, in)
	in.framer.SetReuseFrames()
	in.framer.SetMaxReadFrameSize(maxFrameSize)
	in.framer.MaxHeaderListSize = maxHeaderSize
	return in
}}

// Read implements io.Reader for the framer.
func (in *input) Read(b []byte) (int, error) {
	if in.consumed > maxHeaderBlock {
		return 0, errHeaderBlock
	}
	if len(in.unread) == 0 {
		// While it waits, the reader holds its buffer, one frame, and any headers decoded so far.
		decodedHeaders := min(headerExpansion*in.consumed, maxHeaderBlock)
		in.conn.prepareToWait(readBufferSize + maxFrameSize + decodedHeaders)
		n, err := in.conn.socket.Read(in.buf)
		if n == 0 {
			return 0, err
		}
		in.unread = in.buf[:n]
	}
	n := copy(b, in.unread)
	in.unread = in.unread[n:]
	in.consumed += n
	return n, nil
}

// readBuffer implements socket.Buffer by attaching a pooled input to a Conn.
type readBuffer Conn

func (b *readBuffer) Acquire() []byte {
	in, _ := inputs.Get().(*input)
	in.conn = (*Conn)(b)
	in.framer.ReadMetaHeaders = b.decoder
	b.input = in
	return in.buf
}

// Release must be called only between frames, where the framer has no state.
func (b *readBuffer) Release() {
	in := b.input
	in.conn, in.framer.ReadMetaHeaders, b.input = nil, nil, nil
	inputs.Put(in)
}

// readLoop is the reader. It returns when the connection closes, or when another goroutine has
// become the reader.
func (c *Conn) readLoop() {
	for frames := 1; ; frames++ {
		if c.input == nil || len(c.input.unread) == 0 {
			if err := c.awaitInput(); err != nil {
				c.Close()
				return
			}
		} else if frames%framesPerYield == 0 {
			runtime.Gosched()
		}
		ready, err := c.readFrame()
		switch {
		case err != nil:
			c.fail(err)
			return
		case ready == nil: // the frame needs no further work
		case ready.kind == bidirectional:
			c.serveMessages(ready)
		case !ready.requestEnded: // a large request needs memory; no lock, as only the reader writes this field
			ready.admit()
		default:
			if isReader := c.serveUnary(ready); !isReader {
				return
			}
		}
	}
}

// prepareToWait does the work that the reader postpones while it has input, because it is often
// unnecessary or cheaper in a batch. frameBytes is the memory that the reader holds while it waits.
func (c *Conn) prepareToWait(frameBytes int) {
	c.mu.Lock()
	c.Memory.frameBytes = frameBytes
	c.startDeadlineTimer()
	c.flushAndUnlock()
}

// awaitInput releases the reader's buffers and waits for more data.
func (c *Conn) awaitInput() error {
	if c.input != nil {
		(*readBuffer)(c).Release()
	}
	c.prepareToWait(0)
	n, err := c.socket.ReadWhenReady((*readBuffer)(c))
	if err == nil {
		c.input.unread = c.input.buf[:n]
	}
	return err
}

// readFrame reads and handles one frame. It returns the frame's stream if it must now be admitted or
// served. An error closes the connection.
func (c *Conn) readFrame() (ready *Stream, err error) {
	c.input.consumed = 0
	header, err := c.input.framer.ReadFrameHeader()
	if err != nil {
		return nil, err
	}
	frame, err := c.headers.readPayload(c.input, header)

	c.mu.Lock()
	c.lastRead = time.Now()
	switch {
	case c.closed:
		err = ErrClosed
	case err != nil:
		err = c.handleMalformed(header, err)
	default:
		ready, err = c.handleFrame(frame)
	}
	c.Memory.update()
	if c.Memory.evicted {
		err = errBacklog
	} else if c.out.len() > maxOutputBacklog {
		err = errOutputBacklog
	}
	if c.out.len()+c.responseBytes < writeBufferSize {
		c.mu.Unlock()
	} else {
		c.flushAndUnlock()
	}
	return ready, err
}

// fail closes the connection after readFrame has returned err.
func (c *Conn) fail(err error) {
	if e, ok := errors.AsType[*connError](err); ok {
		c.reject(e.code, e.reason)
	} else if code, ok := errors.AsType[http2.ConnectionError](err); ok {
		c.reject(http2.ErrCode(code), "")
	} else if errors.Is(err, http2.ErrFrameTooLarge) {
		c.reject(http2.ErrCodeFrameSize, "")
	} else {
		c.Close()
	}
}

// serveUnary runs the handler for a complete request and queues its response. It reports whether
// the calling goroutine is still the reader.
func (c *Conn) serveUnary(s *Stream) (isReader bool) {
	var response [][]byte
	request, claim, failure := s.content(s.request)
	if s.request.compressed && len(request) <= smallMessage { // no claim covers a small decompressed copy
		c.mu.Lock()
		s.charge(len(request))
		c.mu.Unlock()
	}
	if failure == nil {
		if len(request) > maxInlineRequest {
			s.Detach()
		}
		var err error
		if response, err = c.handler.ServeUnary(s, request); err != nil {
			failure = internalStatus(err.Error())
		}
	}
	claim.Release()

	c.mu.Lock()
	s.finishCall(response, failure)
	if c.inline != s { // the call was detached, so another goroutine is the reader
		c.flushAndUnlock()
		return false
	}
	c.inline = nil
	c.mu.Unlock()
	return true
}

// serveMessages passes the messages that the last frame completed to the handler. It ends the
// stream if the client has ended its side.
func (c *Conn) serveMessages(s *Stream) {
	var failure *status
	for _, m := range c.input.messages {
		failure = s.serveMessage(m)
		if failure != nil {
			break
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.input.dropMessages()
	switch {
	case failure != nil:
		s.end(failure)
	case s.requestEnded:
		s.end(statusOK)
	}
}

// serveMessage passes a message to the handler. A large message makes the reader wait for memory,
// which keeps the messages in order; SDKs send only small ones.
func (s *Stream) serveMessage(m message) *status {
	content, claim, failure := s.content(m)
	defer claim.Release()
	if failure != nil {
		return failure
	}
	if err := s.conn.handler.ServeMessage(s, content); err != nil {
		return internalStatus(err.Error())
	}
	return nil
}

// dropMessages must be called with Conn.mu held.
func (in *input) dropMessages() {
	in.conn.Memory.messageBytes = 0
	clear(in.messages)
	in.messages = in.messages[:0]
}
