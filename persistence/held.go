package persistence

import "context"

// heldMost limits the contents that are held for the mirror, in bytes. What does not fit
// is read from the external database again.
const heldMost = 16 << 20

// held has the contents of the last writes until the mirror has them too, so that a
// write that was answered is not lost to readers if the external database becomes unavailable right
// afterwards. Its zero value is ready to use. The mirror's lock guards it.
type held struct {
	texts map[heldKey]heldText
	bytes int
	last  uint64 // the number of the last write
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

// mark returns what to pass to forget once the mirror has all that is held now.
func (h *held) mark() uint64 { return h.last }

func (h *held) forget(mark uint64) {
	for id, t := range h.texts {
		if t.number <= mark {
			h.drop(id)
		}
	}
}

// text returns the content with this digest if it is held or in the mirror.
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

// Seen hands over what was just read of a config that another node has written, with its
// gray copies, so that the mirror has it at once.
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
