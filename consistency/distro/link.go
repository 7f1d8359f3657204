package distro

import (
	"context"
	"sync"
	"time"
)

// link is the replication queue for one peer. It holds the IDs of changed records and sends their
// current state in batches.
type link struct {
	syncer    *Syncer
	member    string // the peer's member address
	peerAddr  string
	ctx       context.Context //nolint:containedctx // bounds the link's lifetime
	cancel    context.CancelFunc
	wake      chan struct{}
	skipDelay chan struct{} // cuts short the delay between batches

	mu           sync.Mutex // guards the following fields
	dirtyIDs     map[string]struct{}
	inFlight     int       // number of IDs in the batch being sent
	batchStart   time.Time // when that batch started
	oldestChange time.Time // time of the oldest unsent change; zero if none

	failing     bool          // the last batch failed
	attemptDone chan struct{} // closed after the next send attempt; nil without waiters
}

func newLink(ctx context.Context, s *Syncer, member, peerAddr string) *link {
	ctx, cancel := context.WithCancel(ctx)
	return &link{
		syncer: s, member: member, peerAddr: peerAddr, ctx: ctx, cancel: cancel,
		wake: make(chan struct{}, 1), skipDelay: make(chan struct{}, 1), dirtyIDs: map[string]struct{}{},
	}
}

func (l *link) enqueue(ids ...string) {
	if len(ids) == 0 {
		return
	}
	l.mu.Lock()
	if l.oldestChange.IsZero() {
		l.oldestChange = time.Now()
	}
	for _, id := range ids {
		l.dirtyIDs[id] = struct{}{}
	}
	l.mu.Unlock()
	signal(l.wake)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sendNow makes the link send its pending changes without the usual delay, and returns a channel
// that is closed after the attempt, and the time of the oldest unsent change. The channel is nil if
// nothing is pending, or if the link is failing.
func (l *link) sendNow() (sent <-chan struct{}, oldestChange time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failing || len(l.dirtyIDs)+l.inFlight == 0 {
		return nil, time.Time{}
	}
	if l.attemptDone == nil {
		l.attemptDone = make(chan struct{})
	}
	signal(l.wake)
	signal(l.skipDelay)
	return l.attemptDone, l.oldestChange
}

func (l *link) pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.dirtyIDs) + l.inFlight
}

// beginBatch removes and returns all dirty IDs, with the channel to close after the send attempt.
func (l *link) beginBatch() (ids map[string]struct{}, waiting chan struct{}) {
	l.syncer.together.Lock()
	defer l.syncer.together.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	ids, waiting = l.dirtyIDs, l.attemptDone
	l.dirtyIDs = make(map[string]struct{}, min(len(ids), recordsPerMessage))
	l.attemptDone = nil
	l.inFlight = len(ids)
	l.batchStart = time.Now()
	select {
	case <-l.skipDelay: // This batch satisfies any earlier sendNow.
	default:
	}
	return ids, waiting
}

func (l *link) finishBatch(sent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight = 0
	l.failing = !sent
	switch {
	case len(l.dirtyIDs) == 0:
		l.oldestChange = time.Time{}
	case sent: // The remaining IDs changed during the send.
		l.oldestChange = l.batchStart
	}
}

// lag returns the age of the oldest unsent change.
func (l *link) lag(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.oldestChange.IsZero() {
		return 0
	}
	return now.Sub(l.oldestChange)
}

// run sends changes until the link is canceled. A change on an idle link is sent immediately, and
// the changes that follow are batched. Failed sends are retried with exponential backoff.
func (l *link) run() {
	retry := minRetryDelay
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-l.wake:
		}
		var wait time.Duration
		ids, waiting := l.beginBatch()
		err := l.send(ids)
		if err != nil {
			l.syncer.counters.errors.Add(1)
			l.syncer.opt.Logger.Debug("failed to replicate instance changes; will retry", "to", l.member, "error", err)
			wait = retry
			retry = min(2*retry, maxRetryDelay)
		} else {
			wait = l.syncer.opt.Batch
			retry = minRetryDelay
		}
		l.finishBatch(err == nil)
		if waiting != nil {
			close(waiting)
		}
		select {
		case <-l.ctx.Done():
			return
		case <-l.skipDelay:
		case <-time.After(wait):
		}
	}
}

// send sends the records for ids in chunks. If a chunk fails, all unsent IDs are queued again.
func (l *link) send(ids map[string]struct{}) error {
	w := newWriter(min(len(ids)*typicalRecordBytes, maxChunkBytes))
	chunk := make([]string, 0, min(len(ids), recordsPerMessage))
	for id := range ids {
		r, ok := l.syncer.resolveState(id)
		if !ok {
			continue
		}
		if len(chunk) > 0 && len(w.b)+len(r.Data) > maxChunkBytes {
			if err := l.sendChunk(w, ids, chunk); err != nil {
				return err
			}
			w.b = w.b[:1] // Retain the version byte.
			chunk = chunk[:0]
		}
		l.syncer.writeRecord(w, r)
		chunk = append(chunk, id)
	}
	if len(chunk) == 0 {
		return nil
	}
	return l.sendChunk(w, ids, chunk)
}

// sendChunk sends the records in w, deletes their IDs (chunk) from ids, and merges the newer
// records that the peer returns. If the call fails, it queues all of ids again.
func (l *link) sendChunk(w *messageWriter, ids map[string]struct{}, chunk []string) error {
	ctx, cancel := context.WithTimeout(l.ctx, callTimeout)
	defer cancel()
	out, err := l.syncer.opt.Peer.Call(ctx, l.peerAddr, rpcSync, w.b)
	if err != nil {
		for id := range ids {
			l.enqueue(id)
		}
		return err
	}
	l.syncer.counters.sent.Add(uint64(len(chunk)))
	for _, id := range chunk {
		delete(ids, id)
	}
	recs, err := readRecords(out)
	if err != nil {
		return err
	}
	if len(recs) > 0 {
		l.syncer.mergeRecords(l.member, recs)
	}
	return nil
}

func readRecords(b []byte) ([]Record, error) {
	r := newReader(b)
	out := r.records(nil)
	return out, r.err()
}
