package tracker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/throttle"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// cacheWriteInterval is the least time between two writes, so that a burst shares transactions.
	cacheWriteInterval = 50 * time.Millisecond
	// cacheReadTimeout limits the wait of a request for the queued writes.
	cacheReadTimeout = 2 * time.Second
	// housekeepingInterval is how often the outbox is pruned and the known digests are stored.
	housekeepingInterval = 5 * time.Minute
	// maxQueuedBytes limits the queue. Content that does not fit is read from the external database later.
	maxQueuedBytes = 48 << 20
	// queuedOverhead is the estimated size of a queued event without its content.
	queuedOverhead = 512

	logCacheFailed = "failed to update local copy of external database"
)

// localCopy keeps a [persistence.LocalCopy] up to date. It follows the tracker's events through a queue, so that
// nothing else waits for the disk, and never reads the external database.
type localCopy struct {
	file *persistence.LocalCopy
	db   *persistence.DB // of the file
	log  *slog.Logger

	wake        signal      // there is something to write
	hurry       signal      // skip the pause between two writes
	isStarting  atomic.Bool // the node is not serving yet
	needsOrigin atomic.Bool // the tracker's state has changed

	mu       sync.Mutex // guards the following fields; acquired after the mutex of reconcile.Tracker
	queue    opQueue
	tables   map[string]persistence.TableUpdate       // the queued tables
	pending  map[persistence.ConfigKey][]*queuedEvent // the events that are queued or being written, oldest first
	bytes    int                                      // the size of pending
	uncopied map[persistence.ConfigKey]bool           // configs with an event that did not fit
	written  chan struct{}                            // closed when the queue has been written; nil if nobody waits
}

func newLocalCopy(file *persistence.LocalCopy, log *slog.Logger) *localCopy {
	return &localCopy{
		file: file, db: file.DB(), log: log, wake: make(signal, 1), hurry: make(signal, 1),
		tables: map[string]persistence.TableUpdate{}, pending: map[persistence.ConfigKey][]*queuedEvent{}, uncopied: map[persistence.ConfigKey]bool{},
	}
}

// addEvent queues an event and its records. If the queue is full, it drops the event and marks the config as
// uncopied, but may still queue the records. It returns false if it queued nothing.
func (c *localCopy) addEvent(e *persistence.Event, records []reconcile.Record) bool {
	op := &queuedEvent{Event: e, Records: records, key: e.Key, size: e.Size() + queuedOverhead}
	defer c.wake.notify()
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier := c.pending[e.Key]
	hasContent := op.size > queuedOverhead
	overSoftLimit := c.bytes > maxQueuedBytes   // no more content is queued
	overHardLimit := c.bytes > 2*maxQueuedBytes // nothing more is queued
	switch n := len(earlier); {
	case overHardLimit || (overSoftLimit && hasContent):
		c.uncopied[e.Key] = true
		if len(records) == 0 || overHardLimit {
			return false
		}
		op.Event, op.size = nil, queuedOverhead // queue only the records
	case e.Kind == persistence.ConfigChanged: // the event has the whole config
		delete(c.uncopied, e.Key)
	case e.Kind == persistence.MainChanged && len(records) == 0 && n > 0 && earlier[n-1].isReplaceable():
		last := earlier[n-1]
		c.bytes += op.size - last.size
		last.Event, last.size = e, op.size
		return true
	}
	c.queue = append(c.queue, op)
	c.pending[e.Key] = append(earlier, op)
	c.bytes += op.size
	return true
}

func (c *localCopy) addTable(table persistence.TableUpdate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if earlier, ok := c.tables[table.Table]; ok {
		table.Edits = joinEdits(earlier.Edits, table.Edits)
	}
	c.tables[table.Table] = table
	c.wake.notify()
}

func (c *localCopy) addOp(op persistence.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, op)
	c.wake.notify()
}

// IsQueued implements [persistence.CopyQueue].
func (t *Tracker) IsQueued(k persistence.ConfigKey) bool {
	c := t.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending[k]) > 0
}

// lacks reports whether the cache needs an event with the whole config.
func (c *localCopy) lacks(k persistence.ConfigKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.uncopied[k]
}

// lacking returns up to limit configs that the cache lacks.
func (c *localCopy) lacking(limit int) (keys []persistence.ConfigKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k := range c.uncopied {
		keys = append(keys, k)
		if len(keys) == limit {
			break
		}
	}
	return keys
}

// Flush implements [persistence.CopyQueue].
func (t *Tracker) Flush(ctx context.Context) error { return t.cache.flush(ctx, cacheReadTimeout) }

// flush waits until the file has everything that was queued before the call.
func (c *localCopy) flush(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.mu.Lock()
	if c.written == nil {
		c.written = make(chan struct{})
	}
	done := c.written
	c.mu.Unlock()
	c.hurry.notify()
	c.wake.notify()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the local copy is not up to date: %w", ctx.Err())
	}
}

// run writes the queue until ctx is canceled, and once more afterward.
func (c *localCopy) run(ctx context.Context, t *Tracker) {
	var failures throttle.Failures
	for ctx.Err() == nil {
		var err error
		select {
		case <-ctx.Done():
		case <-c.wake:
			err = c.write(ctx, t)
		case damage := <-c.db.Damage():
			err = c.file.Discard(damage) //nolint:contextcheck // replacing a local file is not cancelable
			t.state.Recopy(c.reset)
		}
		if err != nil && ctx.Err() == nil {
			if _, ok := failures.Record(); ok {
				c.log.Warn(logCacheFailed, "error", err)
			}
			sleep.For(ctx, syncRetryDelay)
			t.checkpoint()
		}
		select {
		case <-ctx.Done():
		case <-c.hurry:
		case <-time.After(cacheWriteInterval):
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cacheReadTimeout)
	defer cancel()
	t.checkpoint()
	_ = c.write(ctx, t) // every startup with a database compares all configs
}

// write stores the queue. After a failure, the queue is retained.
func (c *localCopy) write(ctx context.Context, t *Tracker) (err error) {
	var origin *cacheOrigin
	if c.needsOrigin.Swap(false) {
		origin = t.origin() // taken first, so that the stored position is never ahead of the rows
	}
	c.mu.Lock()
	batch := slices.Clone(c.queue)
	isComplete := len(c.uncopied) == 0
	tables := c.tables
	c.tables = map[string]persistence.TableUpdate{}
	done := c.written
	c.written = nil
	batch.eachEvent(func(e *queuedEvent) { e.isTaken = true })
	c.mu.Unlock()
	queued := len(batch)
	for _, table := range tables {
		batch = append(batch, table)
	}
	if len(batch) > 0 {
		err = c.file.Write(ctx, batch...)
	}
	c.mu.Lock()
	if err == nil {
		c.dequeue(queued)
	} else { // queue the tables again as a whole, with the rows that were queued meanwhile
		maps.Copy(tables, c.tables)
		for name, table := range tables {
			c.tables[name] = persistence.TableUpdate{TableRows: table.TableRows}
		}
	}
	c.mu.Unlock()
	if err != nil {
		return err
	}
	if done != nil {
		defer close(done)
	}
	if !isComplete && (queued > 0 || origin != nil) {
		t.requestUncopied()
	}
	if origin == nil {
		return nil
	}
	return c.saveOrigin(ctx, origin, isComplete)
}

// dequeue forgets the first n ops. c.mu must be held.
func (c *localCopy) dequeue(n int) {
	c.queue[:n].eachEvent(func(e *queuedEvent) {
		c.bytes -= e.size
		c.pending[e.key] = slices.Delete(c.pending[e.key], 0, 1)
		if len(c.pending[e.key]) == 0 {
			delete(c.pending, e.key)
		}
	})
	c.queue = slices.Clone(c.queue[n:])
}

// saveOrigin stores the tracker's state. The column pharos_meta.moved holds a recent time at which the
// cache was complete.
func (c *localCopy) saveOrigin(ctx context.Context, o *cacheOrigin, isComplete bool) error {
	filled, err := c.db.MovedAt(ctx)
	if err == nil && isComplete && (o.Seen.Sub(filled) > housekeepingInterval || c.isStarting.Load()) {
		err = c.file.MarkComplete(ctx, o.Seen, filled.IsZero())
	}
	// While the cache lacks configs, postpone storing the state, except during a hold. With the new state, the
	// cache's outdated rows would look like SQL edits after a restart.
	if !isComplete && o.HeldSince.IsZero() {
		c.needsOrigin.Store(true)
		return err
	}
	return errors.Join(err, c.saveDocument(ctx, cacheOriginName, o))
}

func (c *localCopy) saveDocument(ctx context.Context, name string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	doc, err := c.db.StoreDocument(ctx, name)
	if err != nil || doc.Body == string(body) {
		return err
	}
	doc.Body = string(body)
	if err := persistence.PutStoreDocument(ctx, c.db.Apply, doc); !errors.Is(err, persistence.ErrConflict) { // a concurrent caller saved it
		return err
	}
	return nil
}

// QueuedContent implements [persistence.CopyQueue].
func (t *Tracker) QueuedContent(k persistence.ConfigKey, digest string) (string, bool) {
	c := t.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, op := range c.pending[k] {
		e := op.Event
		if e == nil {
			continue
		}
		if e.Main != nil && e.Main.Err == nil && e.Main.MD5 == digest {
			return e.Main.Content, true
		}
		if i := slices.IndexFunc(e.Grays, func(g persistence.Gray) bool { return g.Err == nil && g.MD5 == digest }); i >= 0 {
			return e.Grays[i].Content, true
		}
	}
	return "", false
}

// reset notes that the file is empty, and lacks the given configs.
func (c *localCopy) reset(keys iter.Seq[reconcile.Key]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = slices.Insert(c.queue, 0, persistence.Op(persistence.PruneOutbox{}))
	for k := range keys {
		c.uncopied[persistence.ConfigKey(k)] = true
	}
}

// RequestCopy implements [persistence.CopyQueue].
func (t *Tracker) RequestCopy(k persistence.ConfigKey) {
	key := reconcile.Key(k).Retained()
	t.cache.mu.Lock()
	t.cache.uncopied[persistence.ConfigKey(key)] = true
	t.cache.mu.Unlock()
	t.state.Request(key)
}

// opQueue is a list of ops that are written in one transaction.
type opQueue []persistence.Op

// queuedEvent is the op of a queued event. Its Event is nil if that did not fit into the queue.
type queuedEvent struct {
	persistence.ConfigUpdate

	key     persistence.ConfigKey
	size    int
	isTaken bool // the op is being written
}

func (b opQueue) eachEvent(fn func(*queuedEvent)) {
	for _, op := range b {
		if e, ok := op.(*queuedEvent); ok {
			fn(e)
		}
	}
}

// isReplaceable reports whether a later main version can take the event's place in the queue.
func (m *queuedEvent) isReplaceable() bool {
	return !m.isTaken && m.Event != nil && m.Event.Kind == persistence.MainChanged
}

// joinEdits returns the edits that replace the earlier ones of a queued table if later ones follow.
func joinEdits(earlier, later []persistence.Edit) []persistence.Edit {
	const maxEdits = 10_000
	if earlier == nil || later == nil || len(earlier) > maxEdits {
		return nil
	}
	return append(earlier, later...)
}
