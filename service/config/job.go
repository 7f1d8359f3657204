package config

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
)

// Job counts the progress of an operation on many configs. It is safe for concurrent use. The methods that
// count do nothing on a nil Job.
type Job struct {
	total, checked, done atomic.Int64
}

// Progress is a snapshot of a Job.
type Progress struct {
	Done    int64 `json:"done"`              // the changes that were written or skipped
	Of      int64 `json:"of"`                // 0 while the total is unknown
	Checked int64 `json:"checked,omitempty"` // the changes that were validated; 0 once writing has begun
}

type jobKey struct{}

// WithJob returns a context in which operations report their progress to the returned Job.
func WithJob(ctx context.Context) (context.Context, *Job) {
	j := &Job{}
	return WithProgress(context.WithValue(ctx, jobKey{}, j), j.Advance), j
}

// JobOf returns the Job of ctx, or nil.
func JobOf(ctx context.Context) *Job {
	j, _ := ctx.Value(jobKey{}).(*Job)
	return j
}

// Expect sets the number of changes.
func (j *Job) Expect(total int) {
	if j != nil {
		j.total.Store(int64(total))
	}
}

// CountChecked counts one validated change.
func (j *Job) CountChecked() {
	if j != nil {
		j.checked.Add(1)
	}
}

// Advance counts changes that were written or skipped. A change set counts its own writes.
func (j *Job) Advance(changes int) {
	if j != nil {
		j.done.Add(int64(changes))
	}
}

// Progress returns the current counts.
func (j *Job) Progress() Progress {
	total := j.total.Load()
	if done := j.done.Load(); done > 0 {
		return Progress{Done: min(done, total), Of: total}
	}
	return Progress{Of: total, Checked: min(j.checked.Load(), total)}
}

// runAgain is the usual advice of a stoppedError.
const runAgain = "run it again"

// stoppedError describes a job that failed with cause after it had begun to write. The server completes at most the
// change set that has failed, so advice says how the caller can write the rest.
func stoppedError(cause error, name string, written, total int, advice string) error {
	reason, accepted := service.Text(cause), written
	if set, ok := errors.AsType[*incompleteSetError](cause); ok {
		reason, accepted = service.Text(set.cause), written+set.outstanding
		if set.outstanding > 0 {
			reason += fmt.Sprintf("; the server will retry %d more as soon as it can write again", set.outstanding)
		}
	}
	msg := fmt.Sprintf("the %s stopped after writing %d of %d changes: %s", name, written, total, reason)
	if accepted < total {
		msg += "; " + advice + " to write the rest"
	}
	return service.Wrap(service.CodeOf(cause), cause, msg).
		Keyed("job_stopped").Because("job_stopped", "written", written, "total", total, "cause", reason)
}
