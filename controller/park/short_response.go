package park

import (
	"bufio"
	"bytes"
	"cmp"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	// maxUnannouncedBytes is the largest body that gets a Content-Length although its handler has set none.
	// net/http has the same limit.
	maxUnannouncedBytes = 2048
	// maxBufferedBytes limits the part of a response that is collected for one write.
	maxBufferedBytes = 32 << 10
)

// response is the http.ResponseWriter of a short request. It frames a response as net/http does. A write
// may block, like any other step of a handler; see poller.
type response struct {
	spot   *Spot
	header http.Header
	out    bytes.Buffer // bytes that are ready to be sent
	held   []byte       // the start of the body, while the header is incomplete

	responseState
}

type responseState struct {
	status  int   // 0 until WriteHeader
	length  int64 // the Content-Length, or -1
	written int64
	err     error // the first write that failed

	isHTTP11    bool
	closes      bool // the connection is closed after the response
	hasType     bool // the Content-Type is not to be detected
	hasHeader   bool // the header is complete
	isChunked   bool
	hasDeadline bool
	isHijacked  bool
}

func (w *response) begin(s *Spot, r *http.Request) {
	if w.header == nil {
		w.header = http.Header{}
	}
	w.spot, w.responseState = s, responseState{length: -1, isHTTP11: r.ProtoMinor == 1, closes: r.Close}
}

func (w *response) reset() {
	clear(w.header)
	w.out.Reset()
	w.spot, w.held = nil, w.held[:0]
}

// Header implements http.ResponseWriter.
func (w *response) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter. It omits informational responses.
func (w *response) WriteHeader(status int) {
	if w.status != 0 || w.isHijacked || status < http.StatusOK {
		return
	}
	w.status = status
	h := w.header
	if values := h["Content-Length"]; len(values) > 0 {
		if n, err := strconv.ParseUint(values[0], 10, 63); err == nil {
			w.length = int64(n)
		}
	}
	if w.length < 0 || !w.allowsBody() {
		delete(h, "Content-Length")
	}
	if status == http.StatusNotModified {
		delete(h, "Content-Type")
	}
	_, hasType := h["Content-Type"]
	w.hasType = hasType || h.Get("Content-Encoding") != ""
	announcesClose := h.Get("Connection") == "close"
	w.closes = w.closes || announcesClose || w.spot.lot.isClosed()
	if w.closes && !announcesClose {
		delete(h, "Connection")
	}
	w.writeStatusLine()
	_ = h.Write(&w.out) // writes to memory
	if _, ok := h["Date"]; !ok {
		w.out.Write(append(time.Now().UTC().AppendFormat(append(w.out.AvailableBuffer(), "Date: "...), http.TimeFormat), "\r\n"...))
	}
	if w.closes && !announcesClose && w.isHTTP11 {
		w.out.WriteString("Connection: close\r\n")
	}
}

func (w *response) writeStatusLine() {
	b := append(w.out.AvailableBuffer(), "HTTP/1.0 "...)
	if w.isHTTP11 {
		b = append(b[:0], "HTTP/1.1 "...)
	}
	b = append(strconv.AppendInt(b, int64(w.status), 10), ' ')
	text := http.StatusText(w.status)
	if text == "" {
		text = "status code " + strconv.Itoa(w.status)
	}
	w.out.Write(append(append(b, text...), "\r\n"...))
}

func (w *response) allowsBody() bool {
	return w.status != http.StatusNoContent && w.status != http.StatusNotModified
}

// Write implements http.ResponseWriter.
func (w *response) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case w.isHijacked:
		return 0, http.ErrHijacked
	case len(p) == 0:
		return 0, nil
	case !w.allowsBody():
		return 0, http.ErrBodyNotAllowed
	}
	w.written += int64(len(p))
	if w.length >= 0 && w.written > w.length {
		return 0, http.ErrContentLength
	}
	rest := p
	if !w.hasHeader {
		n := min(len(p), maxUnannouncedBytes-len(w.held))
		w.held, rest = append(w.held, p[:n]...), p[n:]
	}
	if len(rest) > 0 {
		w.completeHeader()
		w.writeBody(rest)
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

// completeHeader adds the fields that depend on the body, and then the held part of the body.
func (w *response) completeHeader() {
	if w.hasHeader {
		return
	}
	w.hasHeader = true
	if !w.hasType && len(w.held) > 0 {
		w.out.WriteString("Content-Type: " + http.DetectContentType(w.held) + "\r\n")
	}
	w.isChunked = w.length < 0 && w.isHTTP11 && w.allowsBody() // over HTTP/1.0, closing ends the body
	if w.isChunked {
		w.out.WriteString("Transfer-Encoding: chunked\r\n")
	}
	w.out.WriteString("\r\n")
	if len(w.held) > 0 {
		w.writeBody(w.held)
	}
}

func (w *response) writeBody(p []byte) {
	if w.isChunked {
		w.out.Write(append(strconv.AppendInt(w.out.AvailableBuffer(), int64(len(p)), 16), "\r\n"...))
	}
	if w.out.Len()+len(p) > maxBufferedBytes {
		w.sendBuffered()
		w.send(p)
	} else {
		w.out.Write(p)
	}
	if w.isChunked {
		w.out.WriteString("\r\n")
	}
}

func (w *response) sendBuffered() {
	w.send(w.out.Bytes())
	w.out.Reset()
}

func (w *response) send(p []byte) {
	if w.err == nil && len(p) > 0 {
		_, w.err = w.spot.conn.Write(p)
	}
}

// end sends the rest of the response, and reports whether the connection can serve another request.
func (w *response) end() bool {
	w.WriteHeader(http.StatusOK)
	if !w.hasHeader && w.length < 0 && w.allowsBody() {
		w.length = w.written
		w.out.Write(append(strconv.AppendInt(append(w.out.AvailableBuffer(), "Content-Length: "...), w.length, 10), "\r\n"...))
	}
	w.completeHeader()
	if w.isChunked {
		w.out.WriteString("0\r\n\r\n")
	}
	w.sendBuffered()
	if w.hasDeadline {
		w.err = cmp.Or(w.err, w.spot.conn.SetWriteDeadline(time.Time{}))
	}
	isComplete := w.length < 0 || w.length == w.written || !w.allowsBody()
	return w.err == nil && isComplete && !w.closes
}

// Flush implements http.Flusher.
func (w *response) Flush() { _ = w.FlushError() }

// FlushError is called by http.ResponseController.
func (w *response) FlushError() error {
	if w.isHijacked {
		return http.ErrHijacked
	}
	w.WriteHeader(http.StatusOK)
	w.completeHeader()
	w.sendBuffered()
	return w.err
}

// SetReadDeadline is called by http.ResponseController. It does nothing, because the whole request has arrived.
func (*response) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline is called by http.ResponseController.
func (w *response) SetWriteDeadline(t time.Time) error {
	w.hasDeadline = true
	return w.spot.conn.SetWriteDeadline(t)
}

// Hijack implements http.Hijacker for [Lot.Reserve]. The buffers that it returns are empty and unusable.
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.isHijacked || w.status != 0 {
		return nil, nil, http.ErrHijacked
	}
	w.isHijacked = true
	w.spot.setDone()
	w.spot.detach()
	return w.spot.conn, bufio.NewReadWriter(new(bufio.Reader), nil), nil
}
