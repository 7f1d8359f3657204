package persistence

import "context"

// maxPendingBytes limits the content in pendingWrites. Content that does not fit is read from the
// external database instead.
const heldMost = 16 << 20

// pendingWrites holds the content of recent writes until the read cache has stored it. An
// acknowledged write thus stays readable if an outage follows immediately. The zero value is ready
// to use. readCache.mu guards it.
type held struct {
	texts map[heldKey]heldText
	bytes int
	last  uint64 // sequence number of the latest write
}

type heldKey struct {
	ConfigKey

	gray string
}

type heldText struct {
	Text

	number uint64
}

func (h *held) put(k ConfigKey, gray string, t Text) {
	id := heldKey{k, gray}
	h.drop(id)
	if h.bytes+len(t.Content) > heldMost {
		return
	}
	if h.texts == nil {
		h.texts = map[heldKey]heldText{}
	}
	h.last++
	h.texts[id] = heldText{t, h.last}
	h.bytes += len(t.Content)
}

func (h *held) drop(id heldKey) {
	h.bytes -= len(h.texts[id].Content)
	delete(h.texts, id)
}

// currentSeq returns the value to pass to dropThrough once the read cache has stored all current
// entries.
func (h *held) mark() uint64 { return h.last }

func (h *held) forget(mark uint64) {
	for id, t := range h.texts {
		if t.number <= mark {
			h.drop(id)
		}
	}
}

// content returns the content with the given MD5 digest from the pending writes or the cache file.
func (m *mirror) text(ctx context.Context, k ConfigKey, gray, digest string) (string, bool) {
	m.mu.Lock()
	t, ok := m.held.texts[heldKey{k, gray}]
	m.mu.Unlock()
	if ok && t.Is(digest) {
		return t.Content, true
	}
	s, err := m.db.source(live)
	if err != nil {
		return "", false
	}
	text, err := s.text(ctx, k, gray, digest)
	return text, err == nil
}

// Seen passes a config and its canary versions, just read after another node's write, to the read
// cache, which can then serve their content immediately.
func (d *DB) Seen(k ConfigKey, row *ConfigInfo, grays []Gray) {
	if d.ext == nil || d.ext.mirror == nil {
		return
	}
	m := d.ext.mirror
	m.mu.Lock()
	m.dirty[k] = true
	if row != nil && row.Err == nil {
		m.held.put(k, "", Text{MD5: row.MD5, Content: row.Content})
	}
	for i := range grays {
		if grays[i].Err == nil {
			m.held.put(k, grays[i].Name, Text{MD5: grays[i].MD5, Content: grays[i].Content})
		}
	}
	m.mu.Unlock()
	m.wake()
}
