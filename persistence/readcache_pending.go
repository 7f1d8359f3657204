package persistence

import "context"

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

	gray string
}

type pendingEntry struct {
	Text

	seq uint64
}

func (h *pendingWrites) put(k ConfigKey, gray string, t Text) {
	id := pendingKey{k, gray}
	h.drop(id)
	if h.bytes+len(t.Content) > maxPendingBytes {
		return
	}
	if h.entries == nil {
		h.entries = map[pendingKey]pendingEntry{}
	}
	h.lastSeq++
	h.entries[id] = pendingEntry{t, h.lastSeq}
	h.bytes += len(t.Content)
}

func (h *pendingWrites) drop(id pendingKey) {
	h.bytes -= len(h.entries[id].Content)
	delete(h.entries, id)
}

// currentSeq returns the value to pass to dropThrough once the read cache has stored all current
// entries.
func (h *pendingWrites) currentSeq() uint64 { return h.lastSeq }

func (h *pendingWrites) dropThrough(mark uint64) {
	for id, t := range h.entries {
		if t.seq <= mark {
			h.drop(id)
		}
	}
}

// content returns the content with the given MD5 digest from the pending writes or the cache file.
func (m *readCache) content(ctx context.Context, k ConfigKey, gray, digest string) (string, bool) {
	m.mu.Lock()
	t, ok := m.pending.entries[pendingKey{k, gray}]
	m.mu.Unlock()
	if ok && t.Is(digest) {
		return t.Content, true
	}
	s, err := m.db.querier(liveOnly)
	if err != nil {
		return "", false
	}
	text, err := s.content(ctx, k, gray, digest)
	return text, err == nil
}

// Seen updates the read cache with a config and its canary versions, which the caller has just read
// after another node's write. The cache can then serve their content immediately.
func (d *DB) Seen(k ConfigKey, row *ConfigInfo, grays []Gray) {
	if d.external == nil || d.external.cache == nil {
		return
	}
	m := d.external.cache
	m.mu.Lock()
	m.dirty[k] = true
	if row != nil && row.Err == nil {
		m.pending.put(k, "", Text{MD5: row.MD5, Content: row.Content})
	}
	for i := range grays {
		if grays[i].Err == nil {
			m.pending.put(k, grays[i].Name, Text{MD5: grays[i].MD5, Content: grays[i].Content})
		}
	}
	m.mu.Unlock()
	m.wake()
}
