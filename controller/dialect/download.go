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
	heldDownload = 1 << 20
	// downloadWriteTimeout is how long a client has to receive each part of a download.
	downloadWrite = time.Minute
)

// Download responds with a file attachment whose content is produced by write. A large file is
// streamed rather than held in memory.
func Download(q *middleware.Request, log *slog.Logger, name string, write func(io.Writer) error) (any, error) {
	d := &download{q: q, answer: middleware.Raw{
		ContentType: []string{"application/octet-stream;charset=UTF-8"},
		Header:      []middleware.Field{{Name: "Content-Disposition", Value: []string{"attachment;filename=" + name}}},
	}}
	w := bufio.NewWriterSize(d, 64<<10)
	err := write(w)
	if err == nil {
		err = w.Flush()
	}
	switch {
	case d.sent && err != nil:
		if q.Context().Err() == nil {
			log.Error("download aborted", "file", name, "error", err)
		}
		d.abort()
		return middleware.Answered{}, nil
	case d.sent:
		return middleware.Answered{}, nil
	case err != nil:
		return nil, err
	}
	d.answer.Body = d.held.Bytes()
	return &d.answer, nil
}

// downloadWriter buffers a download up to maxBufferedDownload, and then streams it.
type download struct {
	q      *middleware.Request
	answer middleware.Raw
	held   bytes.Buffer
	sent   bool
	last   time.Time
}

// Write implements io.Writer.
func (d *download) Write(p []byte) (int, error) {
	if !d.sent && d.held.Len()+len(p) <= heldDownload {
		return d.held.Write(p)
	}
	w := d.q.Gin.Writer
	if now := time.Now(); now.Sub(d.last) > time.Second {
		d.last = now
		_ = http.NewResponseController(w).SetWriteDeadline(now.Add(downloadWrite)) // test writers do not support deadlines
	}
	if !d.sent {
		d.sent = true
		h := w.Header()
		h["Content-Type"] = d.answer.ContentType
		for _, f := range d.answer.Header {
			h[f.Name] = f.Value
		}
		if _, err := w.Write(d.held.Bytes()); err != nil {
			return 0, err
		}
		d.held = bytes.Buffer{}
	}
	return w.Write(p)
}

// abort breaks the connection, so that the client does not mistake a partial file for a complete
// one.
func (d *download) abort() {
	_ = http.NewResponseController(d.q.Gin.Writer).SetWriteDeadline(time.Unix(1, 0))
}
