package naming

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/wire"
)

// A note is a checkpoint entry that holds one client's instances of one service. Its key is the
// record ID of slot 0. Its first byte is one of these type tags, whose meanings must never change.
const (
	// noteLive is followed by the connection's home node ("" for this node), and then by the
	// revision and record of each instance.
	noteLive = 1
	// noteTombstone is followed by the revision of the removal. It is written only in a cluster,
	// where peers may not have received the removal yet.
	noteTombstone = 2
)

// typicalNoteSize is a buffer size, in bytes, that fits most notes.
const typicalNoteSize = 8 * typicalRecordSize

var errMalformedNote = errors.New("malformed entry in saved ephemeral instances")

// encodeNote returns the note for p, or nil if p has no instances and no tombstone. It uses buf if
// the note fits.
func (r *Registry) encodeNote(buf []byte, p publicationKey) []byte {
	if c := r.client([]byte(p.client)); c != nil {
		if b := r.encodeLiveNote(buf, c, p.key); b != nil {
			return b
		}
	}
	if r.replicas != nil {
		if at, ok := r.replicas.Syncer.Gone(recordID(p.client, slotKey{p.key, 0})); ok {
			return tombstoneNote(at.Rev)
		}
	}
	return nil
}

func tombstoneNote(rev uint64) []byte { return binary.AppendUvarint([]byte{noteTombstone}, rev) }

// encodeLiveNote returns the note for c's instances of k, or nil if there are no instances.
func (r *Registry) encodeLiveNote(buf []byte, c *client, k Key) (b []byte) {
	var scratch [typicalNoteSize]byte
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; ; i++ {
		reg := c.registrationAt(slotKey{k, i})
		if reg == nil {
			return b
		}
		if i == 0 {
			home := c.homeNode
			if r.replicas != nil && home == r.replicas.self { // this node's address may change on restart
				home = ""
			}
			b = appendLiveHeader(buf, home)
		}
		b = noteRecord{reg.rev, reg.appendRecord(scratch[:0])}.appendTo(b)
	}
}

func appendLiveHeader(b []byte, home string) []byte {
	return wire.AppendField(append(b, noteLive), home)
}

// note is a decoded checkpoint entry.
type note struct {
	home      string
	tombstone bool
	rev       uint64 // revision of the tombstone
	recs      []noteRecord
}

type noteRecord struct {
	rev  uint64
	data []byte
}

func (x noteRecord) appendTo(b []byte) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(b, x.rev), uint64(len(x.data))), x.data...)
}

// record returns instance i of a live note as the Distro record with the given ID.
func (n *note) record(i int, id string) distro.Record {
	return distro.Record{ID: id, Home: n.home, Data: n.recs[i].data, Rev: n.recs[i].rev}
}

// read decodes b into n, which then shares memory with b.
func (n *note) read(b []byte) error {
	*n = note{recs: n.recs[:0]}
	r := wire.NewReader(b)
	switch r.Byte() {
	case noteTombstone:
		n.tombstone, n.rev = true, r.Uvarint()
	case noteLive:
		n.home = r.Text()
		for r.More() {
			rev := r.Uvarint()
			n.recs = append(n.recs, noteRecord{rev, r.Field()})
		}
	default:
		return errMalformedNote
	}
	if r.Failed() || len(n.recs) > MaxBatch {
		return errMalformedNote
	}
	return nil
}

// recordsFromNote converts a note to Distro records. It returns nil for a malformed note. self is
// this node's address.
func recordsFromNote(id string, b []byte, self string) (out []distro.Record) {
	var n note
	err := n.read(b)
	client, p, ok := splitRecordID(id)
	if err != nil || !ok {
		return nil
	}
	if n.tombstone {
		now := time.Now()
		return []distro.Record{{ID: id, Gone: true, Rev: n.rev, Heard: now, Seen: now}}
	}
	if n.home == "" && newClient(client).connected {
		n.home = self
	}
	for i := range n.recs {
		out = append(out, n.record(i, recordID(client, slotKey{p.Key, i})))
	}
	return out
}
