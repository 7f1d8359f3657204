package auth

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-registry/pharos/persistence"
)

// After a restart, a whole fleet logs in together. These logins share their lookups of cutoffs. A lookup outlasts
// its callers, because canceling a query closes its connection, and a new connection costs more than a login.

const (
	// maxRunningCutoffLookups limits the database connections of a cutoffQueue.
	maxRunningCutoffLookups = 4
	// maxCutoffBatch limits the names in one lookup.
	maxCutoffBatch = 500
)

// cutoffBatch is a lookup for the callers that arrived before it began.
type cutoffBatch struct {
	keys persistence.AccountKeys
	done chan struct{}
}

// cutoffQueue merges the lookups that wait for a database connection. Its zero value is ready to use.
type cutoffQueue struct {
	mu      sync.Mutex    // guards the following fields, and the keys of waiting
	waiting *cutoffBatch  // has not begun
	running chan struct{} // a semaphore
}

// join adds a user to the waiting batch, or to a new one that the caller must run.
func (q *cutoffQueue) join(user string, withSessions bool) (_ *cutoffBatch, isNew bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running == nil {
		q.running = make(chan struct{}, maxRunningCutoffLookups)
	}
	isNew = q.waiting == nil || len(q.waiting.keys.Tokens) >= maxCutoffBatch
	if isNew { // the empty name has the global cutoff
		q.waiting = &cutoffBatch{keys: persistence.AccountKeys{Tokens: []string{""}}, done: make(chan struct{})}
	}
	keys := &q.waiting.keys
	if !slices.Contains(keys.Tokens, user) {
		keys.Tokens = append(keys.Tokens, strings.Clone(user))
	}
	if withSessions && !slices.Contains(keys.Sessions, user) {
		keys.Sessions = append(keys.Sessions, strings.Clone(user))
	}
	return q.waiting, isNew
}

func (q *cutoffQueue) run(ctx context.Context, b *cutoffBatch, lookUp func(context.Context, persistence.AccountKeys)) {
	defer close(b.done)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	select {
	case q.running <- struct{}{}:
		defer func() { <-q.running }()
	case <-ctx.Done():
	}
	q.mu.Lock()
	if q.waiting == b {
		q.waiting = nil
	}
	q.mu.Unlock()
	if ctx.Err() == nil {
		lookUp(ctx, b.keys)
	}
}
