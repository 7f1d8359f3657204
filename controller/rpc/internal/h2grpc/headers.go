package h2grpc

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
)

// requestHeaders holds the header fields that decide how a request is served.
type requestHeaders struct {
	method, scheme, path           string
	contentType, encoding, timeout string
	userAgent                      string
	acceptsGzip                    bool
	contentLength                  int64 // -1 if absent

	metadata []hpack.HeaderField // the fields that neither HTTP/2 nor gRPC defines
	size     int                 // bytes in userAgent and metadata, which the stream retains
}

// parse reads the fields of a request. It returns false if RFC 9113 calls the request malformed.
func (h *requestHeaders) parse(fields []hpack.HeaderField) bool {
	h.contentLength = -1
	for _, f := range fields {
		switch f.Name {
		case ":method":
			h.method = f.Value
		case ":scheme":
			h.scheme = f.Value
		case ":path":
			h.path = f.Value
		case "content-type":
			h.contentType = f.Value
		case "grpc-encoding":
			h.encoding = f.Value
		case "grpc-timeout":
			h.timeout = f.Value
		case "user-agent":
			h.userAgent = f.Value
		case "content-length":
			var err error
			if h.contentLength, err = strconv.ParseInt(f.Value, 10, 64); err != nil || h.contentLength < 0 {
				return false
			}
		case "te":
			if !strings.EqualFold(f.Value, "trailers") {
				return false
			}
		case ":status", ":protocol", "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
			return false
		case "grpc-accept-encoding":
			h.acceptsGzip = h.acceptsGzip || listsGzip(f.Value)
		case ":authority": // ignored
		default:
			h.metadata = append(h.metadata, f)
			h.size += int(f.Size())
		}
	}
	h.size += len(h.userAgent)
	return h.method != "" && h.scheme != "" && h.path != ""
}

func listsGzip(encodings string) bool {
	for name := range strings.SplitSeq(encodings, ",") {
		if strings.TrimSpace(name) == "gzip" {
			return true
		}
	}
	return false
}

func (h *requestHeaders) isGRPC() bool {
	subtype, ok := strings.CutPrefix(h.contentType, "application/grpc")
	return ok && (subtype == "" || subtype[0] == '+' || subtype[0] == ';')
}

// handleHeaders opens a stream, or handles the trailers of an open stream. It runs on the reader,
// with c.mu held.
func (c *Conn) handleHeaders(f *http2.MetaHeadersFrame) (ready *Stream, err error) {
	if s := c.streams[f.StreamID]; s != nil {
		switch {
		case s.requestEnded:
			return nil, c.rejectStream(s.id, http2.ErrCodeStreamClosed)
		case !f.StreamEnded() || len(f.PseudoFields()) > 0:
			return nil, c.rejectStream(s.id, http2.ErrCodeProtocol)
		}
		return c.endRequest(s)
	}
	if err := c.claimStreamID(f.StreamID); err != nil {
		return nil, err
	}
	var h requestHeaders
	switch {
	case f.Truncated:
		return nil, c.rejectStream(f.StreamID, http2.ErrCodeFrameSize)
	case !h.parse(f.Fields), f.HasPriority() && f.Priority.StreamDep == f.StreamID:
		return nil, c.rejectStream(f.StreamID, http2.ErrCodeProtocol)
	case !c.awaitSlot():
		return nil, c.rejectStream(f.StreamID, http2.ErrCodeRefusedStream)
	}
	s := c.openStream(f.StreamID)
	s.contentLength = h.contentLength
	if h.path != c.config.StreamMethod || !h.isGRPC() { // a bidirectional stream times each message instead
		s.startReceiving()
	}
	if failure := s.configure(&h); failure != nil {
		s.end(failure)
		if err := c.abuse.charge(c.lastRead); err != nil {
			return nil, err
		}
	}
	if f.StreamEnded() {
		return c.endRequest(s)
	}
	return nil, nil
}

// slotTimeout limits the wait for the handler of a canceled call.
const slotTimeout = 3 * time.Second

// awaitSlot reports whether the connection may start another call. A client cannot know that the
// handlers of its canceled calls are still running, so the reader waits for one of them. It releases
// c.mu in the meantime.
func (c *Conn) awaitSlot() bool {
	limit := c.config.MaxStreams
	blockedByCanceledCalls := c.activeCalls >= limit && len(c.streams) < limit
	if blockedByCanceledCalls && !c.slotsStuck {
		timer := time.AfterFunc(slotTimeout, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.slotsStuck = true
			c.writable.Broadcast()
		})
		c.flushAndUnlock()
		c.mu.Lock()
		for c.activeCalls >= limit && !c.slotsStuck && !c.closed {
			c.writable.Wait()
		}
		timer.Stop()
	}
	if c.activeCalls >= limit || c.closed {
		return false
	}
	c.slotsStuck = false
	return true
}

// configure sets up a new stream from its headers. It returns a status if the call is rejected.
func (s *Stream) configure(h *requestHeaders) *status {
	c := s.conn
	switch {
	case !h.isGRPC():
		s.kind = plainHTTP
		return nil
	case h.method != http.MethodPost:
		return &status{http.StatusMethodNotAllowed, codes.Internal, "the HTTP method must be POST"}
	case h.path == c.config.StreamMethod:
		s.kind = bidirectional
	case h.path != c.config.UnaryMethod:
		return &status{http.StatusOK, codes.Unimplemented, "unknown method " + h.path}
	}
	s.gzip = h.encoding == "gzip"
	if !s.gzip && h.encoding != "" && h.encoding != "identity" {
		return &status{http.StatusOK, codes.Unimplemented, "unsupported grpc-encoding " + h.encoding + "; use gzip or identity"}
	}
	if h.timeout != "" {
		timeout, ok := parseTimeout(h.timeout)
		switch {
		case !ok:
			return &status{http.StatusBadRequest, codes.Internal, "malformed grpc-timeout " + h.timeout}
		case timeout == 0:
			return &status{http.StatusOK, codes.DeadlineExceeded, "the deadline has passed"}
		}
		c.startDeadlineTimer() // for the previous stream
		s.deadline = c.lastRead.Add(timeout)
		c.untimed = s
	}
	s.charge(h.size)
	c.abuse.earn(overheadPerCall)
	s.userAgent, s.metadata = h.userAgent, h.metadata
	s.acceptsGzip = h.acceptsGzip && c.config.Gzip
	s.sendsGzip = s.acceptsGzip && s.kind == bidirectional // the headers precede all pushes
	return nil
}

// parseTimeout parses the value of grpc-timeout, which is up to eight digits and a unit.
func parseTimeout(value string) (time.Duration, bool) {
	const maxDigits = 8
	digits := value[:len(value)-1]
	n, err := strconv.ParseUint(digits, 10, 32)
	i := strings.IndexByte("numSMH", value[len(digits)]) // the unit letters, in the order of the array below
	if err != nil || i < 0 || len(digits) > maxDigits {
		return 0, false
	}
	unit := [...]time.Duration{time.Nanosecond, time.Microsecond, time.Millisecond, time.Second, time.Minute, time.Hour}[i]
	return time.Duration(min(int64(n), math.MaxInt64/int64(unit))) * unit, true
}
