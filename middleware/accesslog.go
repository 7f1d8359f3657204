package middleware

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Buffer limits and the flush interval of the access log.
const (
	maxRequestLineBytes    = 2 << 10  // longer request lines are truncated
	accessLogFlushBytes    = 64 << 10 // a fuller buffer is flushed early
	maxAccessLogBytes      = 1 << 20  // further lines are dropped
	accessLogFlushInterval = time.Second
)

// AccessLog writes one line per request, in the default Tomcat format of Nacos:
//
//	%h %l %u %t "%r" %s %b %D %{User-Agent}i %{Request-Source}i
//
// Requests never wait for the disk: lines are buffered, and Run writes them. If the buffer
// overflows, lines are dropped, and a later line reports how many.
type AccessLog struct {
	out      io.Writer // guarded by writeMu
	masker   *mask.Masker
	flushNow chan struct{}

	writeMu      sync.Mutex // held while writing to out; acquired before mu
	mu           sync.Mutex // guards the following fields; never held during I/O
	buf          []byte
	spare        []byte
	droppedLines int
}

// NewAccessLog returns an access log that writes to out. m masks metadata; if it is nil, the default keywords apply.
func NewAccessLog(out io.Writer, m *mask.Masker) *AccessLog {
	return &AccessLog{out: out, masker: m, flushNow: make(chan struct{}, 1)}
}

// Run flushes the buffer at least once per second until ctx is canceled. Call Flush afterward to
// write the remaining lines.
func (a *AccessLog) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-sleep.Tick(accessLogFlushInterval):
		case <-a.flushNow:
		}
		a.Flush()
	}
}

// Flush writes the buffered lines. If the write fails, the lines are discarded, and the next
// successful flush reports them as dropped.
func (a *AccessLog) Flush() {
	a.writeMu.Lock()
	defer a.writeMu.Unlock()
	a.mu.Lock()
	lines, dropped := a.buf, a.droppedLines
	a.buf, a.spare, a.droppedLines = a.spare[:0], nil, 0
	a.mu.Unlock()

	lost := dropped + bytes.Count(lines, []byte{'\n'})
	if dropped > 0 {
		lines = append(lines, "# "+strconv.Itoa(dropped)+" requests were dropped from this log\n"...)
	}
	if len(lines) > 0 {
		if _, err := a.out.Write(lines); err == nil {
			lost = 0
		}
	}

	a.mu.Lock()
	a.spare = lines[:0]
	a.droppedLines += lost
	a.mu.Unlock()
}

// add buffers a line, or drops it if the buffer is full.
func (a *AccessLog) add(line []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.buf)+len(line) > maxAccessLogBytes {
		a.droppedLines++
		return
	}
	a.buf = append(a.buf, line...)
	if len(a.buf) > accessLogFlushBytes {
		select {
		case a.flushNow <- struct{}{}:
		default: // A flush is already pending.
		}
	}
}

// Wrap returns a handler that logs the requests to h. It redacts the values of the query
// parameters that safeParams does not list.
func (a *AccessLog) Wrap(h http.Handler, safeParams SafeParams) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		// Format the request line first, because handlers may modify the URL.
		requestBuf := [maxRequestLineBytes]byte{}
		request := a.appendRequest(requestBuf[:0], r.Method, r.URL, r.Proto, safeParams(r.Method, r.URL.Path))
		rec := &responseRecorder{ResponseWriter: w}
		h.ServeHTTP(rec, r)
		line := [2 * maxRequestLineBytes]byte{}
		a.add(rec.appendLine(line[:0], r, request, began))
	})
}

// responseRecorder captures the status and size of a response.
type responseRecorder struct {
	http.ResponseWriter

	status   int // 0 until a final status or a body has been written
	bytes    int64
	hijacked bool
}

var (
	_ http.Hijacker = (*responseRecorder)(nil)
	_ http.Flusher  = (*responseRecorder)(nil)

	errNoHijack = errors.New("the connection does not support hijacking")
)

// WriteHeader implements http.ResponseWriter.
func (r *responseRecorder) WriteHeader(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
	}
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *responseRecorder) Write(p []byte) (int, error) {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	n, err := r.ResponseWriter.Write(p)
	r.bytes += int64(n)
	return n, err
}

// Hijack implements http.Hijacker. Long polls hijack the connection and write their own response.
func (r *responseRecorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	h, ok := r.ResponseWriter.(http.Hijacker)
	if !ok {
		return nil, nil, errNoHijack
	}
	r.hijacked = true
	return h.Hijack()
}

// Flush implements http.Flusher.
func (r *responseRecorder) Flush() {
	if f, ok := r.ResponseWriter.(http.Flusher); ok {
		f.Flush()
	}
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (r *responseRecorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// appendLine appends the log line for q. request is its formatted request line.
func (r *responseRecorder) appendLine(b []byte, q *http.Request, request []byte, began time.Time) []byte {
	host := hostOf(q.RemoteAddr)
	b = append(b, host...)
	b = append(b, " - - ["...)
	b = began.AppendFormat(b, "02/Jan/2006:15:04:05 -0700")
	b = append(b, `] "`...)
	b = append(b, request...)
	b = append(b, `" `...)
	switch {
	case r.hijacked:
		b = append(b, '-')
	case r.status == 0: // net/http sends 200 if the handler writes nothing.
		b = strconv.AppendInt(b, http.StatusOK, 10)
	default:
		b = strconv.AppendInt(b, int64(r.status), 10)
	}
	b = append(b, ' ')
	if r.bytes == 0 {
		b = append(b, '-')
	} else {
		b = strconv.AppendInt(b, r.bytes, 10)
	}
	b = append(b, ' ')
	b = strconv.AppendInt(b, time.Since(began).Milliseconds(), 10)
	b = appendHeader(b, q.Header.Get("User-Agent"))
	b = appendHeader(b, q.Header.Get("Request-Source"))
	return append(b, '\n')
}

func appendHeader(b []byte, v string) []byte {
	const maxHeaderBytes = 256
	if v == "" {
		v = "-"
	}
	return appendEscaped(append(b, ' '), v[:min(len(v), maxHeaderBytes)])
}

// appendRequest appends the HTTP request line. It redacts parameters that are not in safeParams,
// and truncates a long path or query.
func (a *AccessLog) appendRequest(b []byte, method string, u *url.URL, proto string, safeParams []string) []byte {
	b = appendEscaped(b, method)
	b = append(b, ' ')
	b = appendEscaped(b, u.EscapedPath())
	sep := byte('?')
	for part := range strings.SplitSeq(u.RawQuery, "&") {
		if part == "" {
			continue
		}
		b = append(b, sep)
		sep = '&'
		part = a.redactParam(part, safeParams)
		b = appendEscaped(b, part[:min(len(part), maxRequestLineBytes)])
		if len(b) > maxRequestLineBytes-64 {
			break
		}
	}
	if len(b) > maxRequestLineBytes-64 {
		b = append(b[:maxRequestLineBytes-64], "..."...)
	}
	b = append(b, ' ')
	return append(b, proto...)
}

// redactParam redacts the value of a URL-encoded name=value pair, unless the name is in safeParams.
// If the value is empty or the name does not look like a parameter name, it redacts the name too.
// In a safe value, it masks the secrets in metadata.
func (a *AccessLog) redactParam(pair string, safeParams []string) string {
	name, value, _ := strings.Cut(pair, "=")
	switch {
	case slices.Contains(safeParams, name) && mask.MayHaveMetadata(name, value):
		return name + "=" + a.maskMetadata(name, value)
	case slices.Contains(safeParams, name):
		return pair
	case value == "" || !audit.IsParamName(name):
		return audit.Redacted
	default:
		return name + "=" + audit.Redacted
	}
}

// maskMetadata masks the secrets in a URL-encoded value. It redacts a value that it cannot examine.
func (a *AccessLog) maskMetadata(name, encoded string) string {
	value, err := url.QueryUnescape(encoded)
	if err != nil || len(value) > maxMaskedBytes {
		return audit.Redacted
	}
	if shown := a.masker.HideMetadata(name, value).Shown; shown != value {
		return url.QueryEscape(shown)
	}
	return encoded
}

// appendEscaped appends client-supplied text. It escapes quotes, backslashes and all bytes that are
// not printable ASCII, to prevent log injection.
func appendEscaped(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c >= 0x7f:
			b = append(b, '\\', 'x', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return b
}
