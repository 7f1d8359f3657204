package dialect

import (
	"bufio"
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/pharos-registry/pharos/middleware"
)

const (
	// maxBufferedDownload is how many bytes of a download are buffered before sending starts. An
	// error up to that point gets a normal error response.
	maxBufferedDownload = 1 << 20
	// downloadWriteTimeout is how long a client has to receive each part of a download.
	downloadWriteTimeout = time.Minute
)

// Download responds with a file attachment whose content is produced by write. A large file is
// streamed rather than held in memory.
func Download(q *middleware.Request, log *slog.Logger, name string, write func(io.Writer) error) (any, error) {
	d := &downloadWriter{q: q, response: middleware.Raw{
		ContentType: []string{"application/octet-stream;charset=UTF-8"},
		Header:      []middleware.Field{{Name: "Content-Disposition", Value: []string{"attachment;filename=" + name}}},
	}}
	w := bufio.NewWriterSize(d, 64<<10)
	err := write(w)
	if err == nil {
		err = w.Flush()
	}
	switch {
	case d.streaming && err != nil:
		if q.Context().Err() == nil {
			log.Error("download aborted", "file", name, "error", err)
		}
		d.abort()
		return middleware.Answered{}, nil
	case d.streaming:
		return middleware.Answered{}, nil
	case err != nil:
		return nil, err
	}
	d.response.Body = d.buf.Bytes()
	return &d.response, nil
}

// downloadWriter buffers a download up to maxBufferedDownload, and then streams it.
type downloadWriter struct {
	q             *middleware.Request
	response      middleware.Raw
	buf           bytes.Buffer
	streaming     bool
	deadlineSetAt time.Time
}

// Write implements io.Writer.
func (d *downloadWriter) Write(p []byte) (int, error) {
	if !d.streaming && d.buf.Len()+len(p) <= maxBufferedDownload {
		return d.buf.Write(p)
	}
	w := d.q.Gin.Writer
	if now := time.Now(); now.Sub(d.deadlineSetAt) > time.Second {
		d.deadlineSetAt = now
		_ = http.NewResponseController(w).SetWriteDeadline(now.Add(downloadWriteTimeout)) // test writers do not support deadlines
	}
	if !d.streaming {
		d.streaming = true
		h := w.Header()
		h["Content-Type"] = d.response.ContentType
		for _, f := range d.response.Header {
			h[f.Name] = f.Value
		}
		if _, err := w.Write(d.buf.Bytes()); err != nil {
			return 0, err
		}
		d.buf = bytes.Buffer{}
	}
	return w.Write(p)
}

// abort breaks the connection, so that the client does not mistake a partial file for a complete
// one.
func (d *downloadWriter) abort() {
	_ = http.NewResponseController(d.q.Gin.Writer).SetWriteDeadline(time.Unix(1, 0))
}
