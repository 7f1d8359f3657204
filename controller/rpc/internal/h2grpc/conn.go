package h2grpc

import (
	"cmp"
	"container/list"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/controller/rpc/internal/socket"
)

// Values that RFC 9113 defines, in bytes.
const (
	maxFrameSize    = 16 << 10 // the default, which both directions keep
	headerTableSize = 4 << 10
	defaultWindow   = 1<<16 - 1
	maxWindow       = 1<<31 - 1
)

const (
	// receiveWindow is the flow control window of the connection, and of a stream that may send a
	// large message. It is fixed, as in Nacos.
	receiveWindow = 1 << 20
	// maxHeaderSize limits the decoded headers of a request, in bytes.
	maxHeaderSize = 64 << 10
	// closeTimeout is how long a closing connection may take to send its remaining output.
	closeTimeout = time.Second
)

// ErrClosed is returned by a send on a stream that has ended.
var ErrClosed = errors.New("the stream is closed")

// Conn is a client's HTTP/2 connection.
type Conn struct {
	Memory Meter

	server    *Server
	config    *Config
	handler   Handler
	accepted  net.Conn
	closeOnce sync.Once // closes accepted

	// Only the reader uses these fields.
	input   *input // nil while the connection is idle
	decoder *hpack.Decoder
	headers lastHeaders

	mu        sync.Mutex   // guards the following fields, and those of each Stream
	writable  sync.Cond    // signaled when a stream's queue shrinks, or a stream or call ends
	socket    *socket.Conn // set once, after Config.Handshake
	started   bool         // the client has sent its first SETTINGS frame
	closed    bool
	lingering bool        // the reader is discarding input, and closes the socket itself
	timer     *time.Timer // runs keepAlive, or closes the socket after closeTimeout

	streams      map[uint32]*Stream // the open streams
	peakStreams  int                // the largest size of the current streams map
	activeCalls  int                // streams that are open or whose handler is running
	lastStreamID uint32
	lastResetID  uint32  // the highest stream ID that the server has reset
	inline       *Stream // the call whose handler is running on the reader
	untimed      *Stream // a stream whose deadline has no timer yet

	expiryTimer *time.Timer // runs expireRequests
	slotsStuck  bool        // awaitSlot has timed out, and no slot has been free since

	requestBytes int // bytes held for requests without a reservation
	unrefunded   int // received bytes that have not been returned to the client's window
	lastRead     time.Time
	pingSent     time.Time // when the server last sent a keepalive ping
	abuse        abuseGuard

	out           frameBuffer
	sending       list.List // streams with output that has not been framed
	responseBytes int       // bytes in the queues of those streams
	window        int64     // the connection's send window
	initialWindow int64     // the send window of a new stream
	writing       bool      // a goroutine is writing to the socket
}

func newConn(s *Server, accepted net.Conn) *Conn {
	c := &Conn{
		server: s, config: &s.config, accepted: accepted, decoder: hpack.NewDecoder(headerTableSize, nil),
		streams: map[uint32]*Stream{}, window: defaultWindow, initialWindow: defaultWindow,
	}
	c.writable.L, c.Memory.conn = &c.mu, c
	return c
}

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.accepted.RemoteAddr() }

// NetConn returns the connection that the listener accepted. The caller must not read from or write to it.
func (c *Conn) NetConn() net.Conn { return c.accepted }

// serve performs the handshake and starts the reader.
func (c *Conn) serve() {
	if err := c.handshake(); err != nil {
		c.reject(http2.ErrCodeProtocol, "handshake failed")
		return
	}
	go c.readLoop() // does not inherit the large stack that a TLS handshake needs
}

// handshake negotiates security, sends the server's settings and reads the client's preface. The
// deadline that it sets stays in force until the client's settings arrive.
func (c *Conn) handshake() (err error) {
	secured := socket.Unwrap(c.accepted)
	if err := secured.SetReadDeadline(time.Now().Add(c.config.HandshakeTimeout)); err != nil {
		return err
	}
	if c.config.Handshake != nil {
		if secured, err = c.config.Handshake(secured); err != nil {
			return err
		}
	}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return ErrClosed
	}
	c.socket = socket.Of(secured)
	c.lastRead = time.Now()
	c.timer = time.AfterFunc(c.config.KeepAliveTime, c.keepAlive)
	c.writeSettings()
	c.flushAndUnlock()

	var preface [len(http2.ClientPreface)]byte
	if _, err := io.ReadFull(secured, preface[:]); err != nil {
		return err
	}
	if string(preface[:]) != http2.ClientPreface {
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return nil
}

// keepAlive pings a client that has been idle for Config.KeepAliveTime, and closes the connection
// if the client still sends nothing.
func (c *Conn) keepAlive() {
	c.mu.Lock()
	idle := time.Since(c.lastRead)
	switch {
	case c.closed:
	case c.pingSent.After(c.lastRead):
		c.mu.Unlock()
		c.closeWith(http2.ErrCodeNo, "keepalive ping timed out")
		return
	case idle < c.config.KeepAliveTime:
		c.timer.Reset(c.config.KeepAliveTime - idle)
	default:
		c.pingSent = time.Now()
		c.out.writeFrame(http2.FramePing, 0, make([]byte, 8))
		c.timer.Reset(c.config.KeepAliveTimeout)
	}
	c.flushAndUnlock()
}

// Close sends GOAWAY, ends all streams and closes the connection. It does not block.
func (c *Conn) Close() { c.closeWith(http2.ErrCodeNo, "") }

// reject closes the connection because of its input. It runs on the reader. Closing a socket with
// unread data resets it, which can destroy the GOAWAY frame, so reject first discards that data.
func (c *Conn) reject(code http2.ErrCode, reason string) {
	const maxDiscarded = 256 << 10
	c.mu.Lock()
	c.lingering = c.socket != nil
	c.mu.Unlock()
	c.closeWith(code, reason)
	if c.socket != nil {
		_, _ = io.CopyN(io.Discard, c.socket, maxDiscarded) // ends after closeTimeout at the latest
		c.closeSocket()
	}
}

// closeWith implements Close. The code and the reason are sent in the GOAWAY frame.
func (c *Conn) closeWith(code http2.ErrCode, reason string) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.frameStreams()
	c.closed = true
	for _, s := range c.streams {
		s.close()
	}
	stopTimer(&c.expiryTimer)
	c.Memory.update()
	c.writable.Broadcast()
	if c.socket == nil {
		c.mu.Unlock()
		c.closeSocket()
	} else {
		c.timer.Stop()
		c.timer = time.AfterFunc(closeTimeout, c.closeSocket)
		c.writeGoAway(code, reason)
		c.flushAndUnlock() // closes the socket after the last write
	}
	if code != http2.ErrCodeNo {
		reason = cmp.Or(reason, code.String())
	}
	c.handler.Closed(reason)
	c.server.closing.Done()
}

// closeSocket closes the network connection, which interrupts the reader and any write. The
// connection must already be marked as closed, and the caller must not hold c.mu.
func (c *Conn) closeSocket() {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		if c.timer != nil {
			c.timer.Stop()
		}
		c.mu.Unlock()
		_ = c.accepted.Close()
		c.server.remove(c)
		c.server.closing.Done()
	})
}
