package audit

import (
	"context"
	"sync"
)

// Act is an operation, either a request or a background job, whose writes are recorded in the
// change history. Writes whose context has no Act, such as registrations, heartbeats and health
// checks, are not recorded.
type Act struct {
	User, Address string
	Call          string // the request, such as "PUT /nacos/v1/ns/instance"; empty for a job
	Job           string // the job name, such as "plan"
	Note          string // the author's reason for the change
	Stranger      bool   // the caller is unauthenticated, which management endpoints do not allow
	TimedStep     bool   // a scheduled rollout step, which sends no notification to receivers
	Protective    bool   // a job that stops a rollout or restores traffic, which is never a possible cause
	NoUndo        bool   // the changes cannot be undone from the change history
	// ID is shared by all changes of the operation. Several changes to one subject are recorded as
	// their net effect.
	ID string

	mu            sync.Mutex // guards the following fields
	wrote         bool
	before, after string
}

type actKey struct{}

// With returns a context whose writes are attributed to a.
func With(ctx context.Context, a *Act) context.Context { return context.WithValue(ctx, actKey{}, a) }

// ActOf returns the Act stored in ctx, or nil.
func ActOf(ctx context.Context) *Act {
	a, _ := ctx.Value(actKey{}).(*Act)
	return a
}

// Wrote marks the operation as having made a change that the change history records. The audit log
// shows the before and after values of the earliest call in which they are not both empty.
func (a *Act) Wrote(before, after string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wrote = true
	if a.before+a.after == "" {
		a.before, a.after = before, after
	}
}

// Written returns the values recorded by Wrote, and whether Wrote was called.
func (a *Act) Written() (before, after string, wrote bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.before, a.after, a.wrote
}

// OnCall registers fn to be called for each mutating request that wrote nothing to the change
// history, such as a login, a drain or a backup. It must be called before the node serves requests.
func (l *Log) OnCall(fn func(*Record, *Act)) { l.onCall = &fn }

// Called passes a request to the function registered with OnCall, if any.
func (l *Log) Called(r *Record, a *Act) {
	if l.onCall != nil {
		(*l.onCall)(r, a)
	}
}
