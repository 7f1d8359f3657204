package sla

import (
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"maps"

	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	saveInterval = minute // the time since the last save counts as unobserved after a crash
	clockKey     = "clock"
)

type fileEntry struct {
	Key    naming.Key
	Record record
}

func (e *fileEntry) encodeOrDecode(c *coder) {
	c.text(&e.Key.Namespace)
	c.text(&e.Key.Group)
	c.text(&e.Key.Service)
	e.Record.encodeOrDecode(c)
	// The last field is optional. Releases before 0.7.0 neither write nor read it.
	if (c.decoding && len(c.buf) > 0) || e.Record.Attendance != attended {
		codeNumber(c, &e.Record.Attendance)
	}
}

func (e *fileEntry) append(b []byte) []byte {
	c := coder{buf: append(b, codecVersion)}
	e.encodeOrDecode(&c)
	return c.buf
}

func parseFileEntry(b []byte) (n fileEntry, ok bool) {
	if len(b) == 0 || b[0] != codecVersion {
		err := json.Unmarshal(b, &n)
		return n, err == nil
	}
	c := coder{buf: b[1:], decoding: true}
	n.encodeOrDecode(&c)
	return n, !c.invalid
}

func (s *Service) load() {
	s.mu.Lock()
	defer s.mu.Unlock()
	file, err := notes.Read(s.o.File)
	var savedClock clock
	if err == nil {
		err = json.Unmarshal(file.All[clockKey], &savedClock)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.o.Log.Warn("failed to load availability history; starting with an empty history", "file", s.o.File, "error", err)
		}
		return
	}
	delete(file.All, clockKey)
	for _, b := range file.All {
		if n, ok := parseFileEntry(b); ok {
			// The instances that are lost in a restart must not be treated as expired.
			if n.Record.isDown() && n.Record.Attendance == unattended {
				n.Record.Attendance = attended
			}
			s.records[n.Key] = new(n.Record)
			s.departedTotal += n.Record.departedCount()
		}
	}
	savedClock.skipTo(max(savedClock.Now, s.clock.Now))
	s.clock = savedClock
	s.graceEnd = savedClock.Now + reconnectGracePeriod
	s.needsResync = true
}

// save writes the changed records. It holds no lock during I/O.
func (s *Service) save(file *notes.File) {
	s.mu.RLock()
	idle := len(s.records) == 0
	s.mu.RUnlock()
	if idle {
		return
	}
	if err := file.Save(s.fileEntries); err != nil {
		s.o.Log.Warn("failed to save availability history", "file", s.o.File, "error", err)
	}
}

// fileEntries returns the encoded clock and the changed records, or all records if includeUnchanged
// is set, and marks them as saved. An unchanged record stays valid, because elapsed time is accrued
// lazily. The clock is repeated if it advances meanwhile, so that no record is ahead of it.
func (s *Service) fileEntries(includeUnchanged bool) iter.Seq2[string, []byte] {
	s.mu.Lock()
	defer s.mu.Unlock()
	records := s.unsaved
	s.unsaved = map[naming.Key]*record{}
	if includeUnchanged {
		records = maps.Clone(s.records)
	}
	savedNow := s.clock.Now
	firstClock, _ := json.Marshal(s.clock) // cannot fail; the clock contains only numbers
	return func(yield func(string, []byte) bool) {
		var b []byte
		more := yield(clockKey, firstClock)
		for k, r := range records {
			var laterClock []byte // nil unless the clock has advanced
			s.mu.RLock()
			b = (&fileEntry{k, *r}).append(b[:0])
			if s.clock.Now != savedNow {
				savedNow = s.clock.Now
				laterClock, _ = json.Marshal(s.clock)
			}
			s.mu.RUnlock()
			if more && laterClock != nil {
				more = yield(clockKey, laterClock)
			}
			more = more && yield(fileKey(k), b)
		}
	}
}

func fileKey(k naming.Key) string { return k.Namespace + "\n" + k.Group + "\n" + k.Service }
