package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/throttle"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/persistence/textutil"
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

// localCopy is a local SQLite copy of the data that a node serves from an external database. It serves
// reads during an outage or a hold, and allows the server to start. It follows the tracker's events
// through a queue, so that nothing else waits for the disk, and never reads the external database.
type localCopy struct {
	db  *DB // the cache file
	src *DB // the external database

	wake        signal      // there is something to write
	hurry       signal      // skip the pause between two writes
	isStarting  atomic.Bool // the node is not serving yet
	needsOrigin atomic.Bool // the tracker's state has changed

	mu       sync.Mutex // guards the following fields; acquired after the mutex of reconcile.Tracker
	queue    localCopyBatch
	tables   map[string]queuedTable          // the queued tables
	pending  map[ConfigKey][]*localCopyEvent // the events that are queued or being written, oldest first
	bytes    int                             // the size of pending
	uncopied map[ConfigKey]bool              // configs with an event that did not fit
	written  chan struct{}                   // closed when the queue has been written; nil if nobody waits
}

func openLocalCopy(path string, src *DB) (*localCopy, error) {
	db, err := openCacheFile(path, src)
	if err != nil {
		return nil, err
	}
	src.external.digests.load(path + digestMemoSuffix)
	return &localCopy{
		db: db, src: src, wake: make(signal, 1), hurry: make(signal, 1),
		tables: map[string]queuedTable{}, pending: map[ConfigKey][]*localCopyEvent{}, uncopied: map[ConfigKey]bool{},
	}, nil
}

// isUnfilled reports whether the cache has never been complete, and therefore cannot be served.
func (c *localCopy) isUnfilled(ctx context.Context) bool {
	at, err := c.db.MovedAt(ctx)
	return err != nil || at.IsZero()
}

func (c *localCopy) close() error { return c.db.Close() }

// addEvent queues an event and its records. If the queue is full, it drops the event and marks the config as
// uncopied, but may still queue the records. It returns false if it queued nothing.
func (c *localCopy) addEvent(e *Event, records []reconcile.Record) bool {
	op := &localCopyEvent{event: e, key: e.Key, records: records, size: e.Size() + queuedOverhead}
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
		op.event, op.size = nil, queuedOverhead // queue only the records
	case e.Kind == ConfigChanged: // the event has the whole config
		delete(c.uncopied, e.Key)
	case e.Kind == MainChanged && len(records) == 0 && n > 0 && earlier[n-1].isReplaceable():
		last := earlier[n-1]
		c.bytes += op.size - last.size
		last.event, last.size = e, op.size
		return true
	}
	c.queue = append(c.queue, op)
	c.pending[e.Key] = append(earlier, op)
	c.bytes += op.size
	return true
}

func (c *localCopy) addTable(table queuedTable) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if earlier, ok := c.tables[table.Table]; ok {
		table.edits = earlier.editsWith(table.edits)
	}
	c.tables[table.Table] = table
	c.wake.notify()
}

func (c *localCopy) addOp(op Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, op)
	c.wake.notify()
}

func (c *localCopy) isPending(k ConfigKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending[k]) > 0
}

// lacks reports whether the cache needs an event with the whole config.
func (c *localCopy) lacks(k ConfigKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.uncopied[k]
}

// lacking returns up to limit configs that the cache lacks.
func (c *localCopy) lacking(limit int) (keys []ConfigKey) {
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

// current returns a querier that first waits for the queued writes. If they cannot be written in time, the
// query runs anyway, because even an outdated file has more of the held data than the external database.
func (c *localCopy) current() (querier, error) {
	q, err := c.db.querier(liveOnly)
	run := q.run
	q.run = func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
		_ = c.flush(ctx, cacheReadTimeout)
		return run(ctx, query, args, fn)
	}
	return q, err
}

// run writes the queue until ctx is canceled, and once more afterward.
func (c *localCopy) run(ctx context.Context, t *tracker) {
	var failures throttle.Failures
	for ctx.Err() == nil {
		var err error
		select {
		case <-ctx.Done():
		case <-c.wake:
			err = c.write(ctx, t)
		case damage := <-c.db.Damage():
			err = c.discard(damage) //nolint:contextcheck // replacing a local file is not cancelable
			t.Recopy(c.reset)
		}
		if err != nil && ctx.Err() == nil {
			if _, ok := failures.Record(); ok {
				c.src.log.Warn(logCacheFailed, "error", err)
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
func (c *localCopy) write(ctx context.Context, t *tracker) (err error) {
	var origin *cacheOrigin
	if c.needsOrigin.Swap(false) {
		origin = t.origin() // taken first, so that the stored position is never ahead of the rows
	}
	c.mu.Lock()
	batch := slices.Clone(c.queue)
	isComplete := len(c.uncopied) == 0
	tables := c.tables
	c.tables = map[string]queuedTable{}
	done := c.written
	c.written = nil
	batch.eachEvent(func(e *localCopyEvent) { e.isTaken = true })
	c.mu.Unlock()
	queued := len(batch)
	for _, table := range tables {
		batch = append(batch, table)
	}
	if len(batch) > 0 {
		_, err = c.db.Apply(ctx, batch)
	}
	c.mu.Lock()
	if err == nil {
		c.dequeue(queued)
	} else { // queue the tables again as a whole, with the rows that were queued meanwhile
		maps.Copy(tables, c.tables)
		for name, table := range tables {
			c.tables[name] = queuedTable{localCopyTable: table.localCopyTable}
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
	c.queue[:n].eachEvent(func(e *localCopyEvent) {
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
		if _, err = c.db.Apply(ctx, localCopyBatch{markMoved{o.Seen}, pruneOutbox{}}); err == nil && filled.IsZero() {
			c.src.log.Info("created local copy of external database for use during outages", "file", c.db.file.path)
		}
		err = errors.Join(err, c.src.external.digests.save(c.db.file.path+digestMemoSuffix))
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
	if err := PutStoreDocument(ctx, c.db.Apply, doc); !errors.Is(err, ErrConflict) { // a concurrent caller saved it
		return err
	}
	return nil
}

// content returns the content with the given MD5 digest from the queue or the file. An acknowledged
// write thus stays readable if an outage follows immediately.
func (c *localCopy) content(ctx context.Context, k ConfigKey, gray, digest string) (string, bool) {
	if text, ok := c.pendingContent(k, digest); ok {
		return text, true
	}
	s, err := c.db.querier(liveOnly)
	if err != nil {
		return "", false
	}
	text, err := s.content(ctx, k, gray, digest)
	return text, err == nil && textutil.MD5(text) == digest // an earlier release may have cached a stale MD5
}

func (c *localCopy) pendingContent(k ConfigKey, digest string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, op := range c.pending[k] {
		e := op.event
		if e == nil {
			continue
		}
		if e.Main != nil && e.Main.Err == nil && e.Main.MD5 == digest {
			return e.Main.Content, true
		}
		if i := slices.IndexFunc(e.Grays, func(g Gray) bool { return g.Err == nil && g.MD5 == digest }); i >= 0 {
			return e.Grays[i].Content, true
		}
	}
	return "", false
}
