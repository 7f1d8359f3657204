package persistence

import (
	"context"
	"time"
)

// maxPendingBytes limits the content in pendingWrites. Content that does not fit is read from the
// external database instead.
const maxPendingBytes = 16 << 20

// pendingWrites holds the content of recent writes until the read cache has stored it. An
// acknowledged write thus stays readable if an outage follows immediately. The zero value is ready
// to use. readCache.mu guards it.
type pendingWrites struct {
	entries map[pendingKey]pendingEntry
	bytes   int
	lastSeq uint64 // sequence number of the latest write
}

type pendingKey struct {
	ConfigKey

	grayName string
}

type pendingEntry struct {
	Text

	seq uint64
	row *ConfigInfo // the whole main version, if it is known and no sync has taken it
}

// put adds an entry, and reports whether it fits. row may be nil.
func (p *pendingWrites) put(k ConfigKey, gray string, t Text, row *ConfigInfo) bool {
	id := pendingKey{k, gray}
	p.drop(id)
	if p.bytes+len(t.Content) > maxPendingBytes {
		return false
	}
	if p.entries == nil {
		p.entries = map[pendingKey]pendingEntry{}
	}
	p.lastSeq++
	p.entries[id] = pendingEntry{t, p.lastSeq, row}
	p.bytes += len(t.Content)
	return true
}

// takeRows returns the op that stores the known rows. Their content stays pending.
func (p *pendingWrites) takeRows() (op mirrorPublished) {
	for id, e := range p.entries {
		if e.row != nil {
			op = append(op, e.row)
			e.row = nil
			p.entries[id] = e
		}
	}
	return op
}

func (p *pendingWrites) drop(id pendingKey) {
	p.bytes -= len(p.entries[id].Content)
	delete(p.entries, id)
}

// currentSeq returns the value to pass to dropThrough once the read cache has stored all current
// entries.
func (p *pendingWrites) currentSeq() uint64 { return p.lastSeq }

func (p *pendingWrites) dropThrough(mark uint64) {
	for id, t := range p.entries {
		if t.seq <= mark {
			p.drop(id)
		}
	}
}

// addRow schedules a main version to be stored without being read again. During a hold it is read
// anyway, because that read releases it. c.mu must be held.
func (c *readCache) addRow(row *ConfigInfo) {
	if !c.pending.put(row.ConfigKey, "", Text{MD5: row.MD5, Content: row.Content}, row) || c.hold.isActive() {
		c.dirty[row.ConfigKey] = true
	}
}

// recordRow is like recordWrite, for another node's publish.
func (c *readCache) recordRow(row *ConfigInfo) {
	c.mu.Lock()
	c.addRow(row)
	c.mu.Unlock()
	c.wake()
}

func (c *readCache) storeRows(ctx context.Context, op mirrorPublished) (err error) {
	if len(op) > 0 {
		_, err = c.db.Apply(ctx, op)
	}
	return err
}

func (*readCache) pause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(cacheWriteInterval):
	}
}

// flush stores the known rows at shutdown, in case the next start is during an outage.
func (c *readCache) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	c.mu.Lock()
	rows := c.pending.takeRows()
	c.mu.Unlock()
	_ = c.storeRows(ctx, rows) // every start with a database begins with a full sync
}

// content returns the content with the given MD5 digest from the pending writes or the cache file.
func (c *readCache) content(ctx context.Context, k ConfigKey, gray, digest string) (string, bool) {
	c.mu.Lock()
	t, ok := c.pending.entries[pendingKey{k, gray}]
	c.mu.Unlock()
	if ok && t.Is(digest) {
		return t.Content, true
	}
	s, err := c.db.querier(liveOnly)
	if err != nil {
		return "", false
	}
	text, err := s.content(ctx, k, gray, digest)
	return text, err == nil && md5Hex(text) == digest // an earlier release may have cached a stale MD5
}

// Seen schedules a read cache update for a config and its canary versions, which the caller has
// just read after another node's write. The cache can serve their content immediately.
func (d *DB) Seen(k ConfigKey, row *ConfigInfo, grays []Gray) {
	if d.external == nil || d.external.cache == nil {
		return
	}
	m := d.external.cache
	m.mu.Lock()
	m.dirty[k] = true
	if row != nil && row.Err == nil {
		m.pending.put(k, "", Text{MD5: row.MD5, Content: row.Content}, nil)
	}
	for i := range grays {
		if grays[i].Err == nil {
			m.pending.put(k, grays[i].Name, Text{MD5: grays[i].MD5, Content: grays[i].Content}, nil)
		}
	}
	m.mu.Unlock()
	m.wake()
}

// SeenAccounts schedules a read cache update after another node has changed users or permissions.
func (d *DB) SeenAccounts() {
	if c := d.readCache(); c != nil {
		c.mu.Lock()
		c.smallTablesDirty = true
		c.mu.Unlock()
		c.wake()
	}
}
