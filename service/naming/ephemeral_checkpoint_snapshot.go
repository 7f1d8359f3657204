package naming

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/wire"
)

// A starting node loads a peer's instances as a snapshot, which the peer encodes from memory one page
// at a time, grouped by service. A snapshot reuses the encoding of a checkpoint entry, which is called
// a note (ephemeral_checkpoint_note.go). Each instance has these fields:
//
//	key    its record ID
//	note   a note with this instance alone; a client's batch of instances could exceed a page
//	ages   of its last heartbeat (Heard) and confirmation (Seen), so that its lease continues
//
// The key and the note omit the suffix that they share with the previous instance of the page. That
// suffix is usually the service name and the metadata.
const (
	// snapshotPageBytes is the decoded size at which a page ends. Encoding a page takes about a
	// millisecond. Receivers reject larger pages, so a later version must not increase it.
	snapshotPageBytes = 256 << 10
	// maxSnapshotAge caps a decoded age, as in other Distro messages.
	maxSnapshotAge = uint64(24 * time.Hour / time.Millisecond)
)

// snapshots implements distro.Snapshots.
type snapshots struct{ r *Registry }

func (x snapshots) Open() func([]byte) ([]byte, bool) { return (&snapshotEncoder{r: x.r}).appendPage }

func (snapshots) NewDecoder() func([]byte) ([]distro.Record, error) {
	return new(snapshotDecoder).decode
}

// snapshotEncoder is a pass over the registry. It retains only pointers to the services of one
// shard and to the registrations of one service.
type snapshotEncoder struct {
	r         *Registry
	nextShard int
	entries   []*entry // the rest of the current shard
	regs      []*registration
	nextReg   int
}

// nextRegistration returns nil at the end of the pass.
func (w *snapshotEncoder) nextRegistration() *registration {
	for w.nextReg == len(w.regs) {
		switch {
		case len(w.entries) > 0:
			e := w.entries[0]
			e.mu.Lock()
			w.regs, w.nextReg = append(w.regs[:0], e.regs...), 0
			e.mu.Unlock()
			w.entries = w.entries[1:]
		case w.nextShard < numShards:
			s := &w.r.entries[w.nextShard]
			s.RLock()
			w.entries = slices.AppendSeq(w.entries, s.All)
			s.RUnlock()
			w.nextShard++
		default:
			return nil
		}
	}
	w.nextReg++
	return w.regs[w.nextReg-1]
}

func (w *snapshotEncoder) appendPage(b []byte) (page []byte, more bool) {
	var lastID string
	var dataBuffer, encoded, lastEncoded []byte
	for size, now := 0, time.Now(); size < snapshotPageBytes; {
		reg := w.nextRegistration()
		if reg == nil {
			return b, false
		}
		if !reg.client.ephemeral {
			continue
		}
		rec, ok := w.r.lookupRecord(reg, dataBuffer[:0])
		if !ok {
			continue
		}
		if tombstone, gone := w.r.replicas.Syncer.Gone(rec.ID); gone && tombstone.Ends(rec.Version) {
			continue // the instance is about to be removed from the registry
		}
		encoded = noteRecord{rec.Rev, rec.Data}.appendTo(appendLiveHeader(encoded[:0], rec.Home))
		b = appendWithoutSuffix(b, rec.ID, lastID)
		b = appendWithoutSuffix(b, encoded, lastEncoded)
		b = appendAge(b, rec.Heard, now)
		b = appendAge(b, rec.Seen, now)
		size += len(rec.ID) + len(encoded)
		lastID = rec.ID
		dataBuffer = rec.Data
		encoded, lastEncoded = lastEncoded, encoded // the next note overwrites the older buffer
	}
	return b, true
}

// appendWithoutSuffix appends value without the suffix that it shares with last, and then the
// length of that suffix.
func appendWithoutSuffix[T string | []byte](b []byte, value, last T) []byte {
	i, j := len(value), len(last)
	for i > 0 && j > 0 && value[i-1] == last[j-1] {
		i, j = i-1, j-1
	}
	b = append(binary.AppendUvarint(b, uint64(len(value[:i]))), value[:i]...)
	return binary.AppendUvarint(b, uint64(len(value[i:])))
}

// appendAge appends the milliseconds from t to now, plus one. The zero time is written as 0.
func appendAge(b []byte, t, now time.Time) []byte {
	if t.IsZero() {
		return append(b, 0)
	}
	return binary.AppendUvarint(b, uint64(max(now.Sub(t).Milliseconds(), 0))+1)
}

// readAge reads the output of appendAge. now is a lease timestamp.
func readAge(r *wire.Reader, now int64) time.Time {
	n := r.Uvarint()
	if n == 0 {
		return time.Time{}
	}
	return lease.Time(now - int64(min(n-1, maxSnapshotAge)))
}

// snapshotDecoder decodes pages. It reuses its buffers, because garbage collection is a large part
// of the cost of a load.
type snapshotDecoder struct {
	expanded []byte // the keys and notes of the current page
	note     note
	recs     []distro.Record
}

func (d *snapshotDecoder) decode(page []byte) ([]distro.Record, error) {
	d.expanded, d.recs = d.expanded[:0], d.recs[:0]
	var id, encoded []byte
	for r, now := wire.NewReader(page), lease.Now(); r.More(); {
		if len(d.expanded) >= snapshotPageBytes {
			return nil, errMalformedNote
		}
		id, encoded = d.expand(&r, id), d.expand(&r, encoded)
		heard, seen := readAge(&r, now), readAge(&r, now)
		if r.Failed() || d.note.read(encoded) != nil || len(d.note.recs) != 1 {
			return nil, errMalformedNote
		}
		rec := d.note.record(0, string(id))
		rec.Heard, rec.Seen = heard, seen
		d.recs = append(d.recs, rec)
	}
	return d.recs, nil
}

// expand reads the output of appendWithoutSuffix.
func (d *snapshotDecoder) expand(r *wire.Reader, last []byte) []byte {
	prefix, shared, start := r.Field(), r.Uvarint(), len(d.expanded)
	if shared > uint64(len(last)) {
		r.Fail()
		return nil
	}
	d.expanded = append(append(d.expanded, prefix...), last[uint64(len(last))-shared:]...)
	return d.expanded[start:]
}
