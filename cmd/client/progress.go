package client

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// Progress is the state of a long job, such as an import. The server reports it every second.
type Progress struct {
	Done    int // the changes that were written or skipped
	Of      int // 0 while the total is unknown
	Checked int // the changes that were validated; 0 once writing has begun
}

type progressKey struct{}

// WithProgress returns a context that makes long jobs call report with the server's progress.
func WithProgress(ctx context.Context, report func(Progress)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// asJob marks a request as a long job: it asks for progress lines, and uses Options.JobHTTP.
func asJob(r *request) { r.isJob = true }

// readBody returns the body of a response. For a progress stream, it reports the progress lines, returns only the
// result, and sets resp.StatusCode to the status of that result.
func (r *request) readBody(ctx context.Context, resp *http.Response) ([]byte, error) {
	body := io.LimitReader(resp.Body, maxResponseBytes)
	if !r.isJob || resp.Header.Get("Content-Type") != "application/x-ndjson" {
		b, err := io.ReadAll(body)
		if err != nil {
			return nil, fmt.Errorf("%w: the response was interrupted: %w", ErrUnavailable, err)
		}
		return b, nil
	}
	report, _ := ctx.Value(progressKey{}).(func(Progress))
	var last Progress
	for lines := bufio.NewReader(body); ; {
		b, err := lines.ReadBytes('\n')
		var line struct {
			Progress

			Status int
			Code   *int // only the result has a code
		}
		switch isValid := json.Unmarshal(b, &line) == nil; {
		case isValid && line.Code != nil:
			return b, nil
		case err != nil:
			return nil, r.interruptedError(last, err)
		case line.Status != 0:
			resp.StatusCode = line.Status
		case isValid:
			last = line.Progress
			if report != nil {
				report(last)
			}
		}
	}
}

// interruptedError describes a progress stream that ended without a result.
func (r *request) interruptedError(last Progress, cause error) error {
	switch {
	case r.idempotent: // a dry run
		return fmt.Errorf("%w: the response was interrupted: %w", ErrUnavailable, cause)
	case last.Done == 0:
		return fmt.Errorf("%w: the response was interrupted before the server reported a write: %w; run the command again to finish", ErrUnavailable, cause)
	}
	return fmt.Errorf("%w: the response was interrupted after at least %d of %d changes: %w; run the command again to finish", ErrUnavailable, last.Done, last.Of, cause)
}
