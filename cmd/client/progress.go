package client

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
)

type progressKey struct{}

// WithProgress returns a context that makes ImportConfigs call report with the server's progress.
func WithProgress(ctx context.Context, report func(done, total int)) context.Context {
	return context.WithValue(ctx, progressKey{}, progressWriter(report))
}

// progressWriter is an io.Writer that parses a response's progress lines and reports their counts.
type progressWriter func(done, of int)

// Write reports the counts of each progress line in b. It ignores a line that is split across two
// writes, because another line follows shortly.
func (w progressWriter) Write(b []byte) (int, error) {
	for line := range bytes.Lines(b) {
		var n struct{ Done, Of int }
		if json.Unmarshal(line, &n) == nil && n.Of > 0 {
			w(n.Done, n.Of)
		}
	}
	return len(b), nil
}

// trackProgress wraps body so that reading it reports progress to the callback in ctx, if any.
func (r *request) trackProgress(ctx context.Context, body io.Reader) io.Reader {
	if report, ok := ctx.Value(progressKey{}).(progressWriter); ok && r.progress {
		return io.TeeReader(body, report)
	}
	return body
}
