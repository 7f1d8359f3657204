package audit

import (
	"context"
	"sync"
)

// Act is a call or a job whose changes go to the timeline. Writes in a context without one, such
// as registrations, beats and health checks, are no events.
type Act struct {
	User, Address string
	Call          string // such as "PUT /nacos/v1/ns/instance"; "" for a job
	Job           string // such as "plan"
	Note          string // what its author said it is for
	Stranger      bool   // it has come without a login, which the routes of management demand
	TimedStep     bool   // it is a scheduled step of a rollout, which receivers are not notified of
	NoUndo        bool   // its changes cannot be undone from the change history
	// ID is the same for all its changes. Of several to one subject only the sum is kept.
	ID string

	mu            sync.Mutex // guards the following fields
	wrote         bool
	before, after string
}

type actKey struct{}

// With returns a context in which writes belong to an act.
func With(ctx context.Context, a *Act) context.Context { return context.WithValue(ctx, actKey{}, a) }

// ActOf returns the act of a context, nil if it has none.
func ActOf(ctx context.Context) *Act {
	a, _ := ctx.Value(actKey{}).(*Act)
	return a
}

// Wrote notes that the act has written something that the timeline knows. The first texts that are
// not blank describe it in the audit log.
func (a *Act) Wrote(before, after string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.wrote = true; a.before+a.after == "" {
		a.before, a.after = before, after
	}
}

// Written returns what Wrote was told.
func (a *Act) Written() (before, after string, wrote bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.before, a.after, a.wrote
}

// OnCall has fn told of each call that has changed something, but has written nothing that the
// timeline knows: a login, a drain, a backup. Call it before the node serves.
func (l *Log) OnCall(fn func(*Record, *Act)) { l.called = &fn }

// Called tells of such a call.
func (l *Log) Called(r *Record, a *Act) {
	if l.called != nil {
		(*l.called)(r, a)
	}
}
