package distro

import (
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/wire"
)

// wireVersion is the first byte of every message. In the fields that follow, numbers are varints,
// and strings and byte slices have a length prefix. Checksums and bucket sets are arrays of 8-byte
// words.
const wireVersion = 1

// maxAgeMillis caps a decoded age at one day, in milliseconds.
const maxAgeMillis = 24 * 60 * 60 * 1000

var errMalformedMessage = errors.New("malformed Distro message")

// initialMessageBytes is a message buffer's initial capacity. Most messages have only a few
// records.
const initialMessageBytes = 2 << 10

// typicalRecordBytes estimates the size of an encoded record, for sizing buffers.
const typicalRecordBytes = 128

// messageWriter encodes a message.
type messageWriter struct{ b []byte }

func newWriter(size int) *messageWriter {
	return &messageWriter{append(make([]byte, 0, size), wireVersion)}
}

func (w *messageWriter) uvarint(n uint64) { w.b = binary.AppendUvarint(w.b, n) }

func (w *messageWriter) str(s string) { w.b = wire.AppendField(w.b, s) }

// record writes the ID, the home, the version, the data length plus one, and the data. A tombstone has its
// subject instead of the home, and 0 instead of the length.
func (w *messageWriter) record(r Record) {
	if r.Gone {
		r.Home = r.Subject
	}
	w.str(r.ID)
	w.str(r.Home)
	w.version(r.Version)
	if r.Gone {
		w.uvarint(0)
		return
	}
	w.uvarint(uint64(len(r.Data)) + 1)
	w.b = append(w.b, r.Data...)
}

func (w *messageWriter) header(m recordHeader) {
	w.str(m.id)
	w.str(m.home)
	w.version(m.Version)
}

func (w *messageWriter) version(v Version) {
	w.uvarint(v.Rev)
	w.age(v.Heard)
	w.age(v.Seen)
}

// age writes the milliseconds elapsed since t, plus one. The zero time is written as 0.
func (w *messageWriter) age(t time.Time) {
	if t.IsZero() {
		w.uvarint(0)
		return
	}
	w.uvarint(uint64(max(time.Since(t).Milliseconds(), 0)) + 1)
}

func (w *messageWriter) bucketSet(s bucketSet) {
	for _, x := range s {
		w.b = binary.BigEndian.AppendUint64(w.b, x)
	}
}

// messageReader decodes a message.
type messageReader struct {
	wire.Reader

	now time.Time // the time that ages refer to
}

func newReader(b []byte) *messageReader {
	r := &messageReader{wire.NewReader(b), time.Now()}
	if r.Byte() != wireVersion {
		r.Fail()
	}
	return r
}

// err returns errMalformedMessage if a read has failed.
func (r *messageReader) err() error {
	if r.Failed() {
		return errMalformedMessage
	}
	return nil
}

func (r *messageReader) record() Record {
	out := Record{ID: r.Text(), Home: r.Text(), Version: r.version()}
	if n := r.Uvarint(); n == 0 {
		out.Gone = true
		out.Subject = out.Home // A tombstone carries its subject in the home field.
		out.Home = ""
	} else {
		out.Data = r.Bytes(n - 1)
	}
	return out
}

// records reads the rest of the message into buf, which it overwrites.
func (r *messageReader) records(buf []Record) []Record {
	buf = slices.Grow(buf[:0], min(len(r.Rest())/typicalRecordBytes, recordsPerMessage))
	for r.More() {
		buf = append(buf, r.record())
	}
	return buf
}

func (r *messageReader) version() Version {
	return Version{Rev: r.Uvarint(), Heard: r.age(), Seen: r.age()}
}

func (r *messageReader) age() time.Time {
	n := r.Uvarint()
	if n == 0 {
		return time.Time{}
	}
	return r.now.Add(-time.Duration(min(n-1, maxAgeMillis)) * time.Millisecond)
}

func (r *messageReader) header() recordHeader {
	return recordHeader{id: r.Text(), home: r.Text(), Version: r.version()}
}

func (r *messageReader) bucketSet() (s bucketSet) {
	for i := range s {
		if b := r.Bytes(8); b != nil {
			s[i] = binary.BigEndian.Uint64(b)
		}
	}
	return s
}

// recordHeader identifies a version of a record, without its data.
type recordHeader struct {
	Version

	id   string
	home string
}

// numBuckets is the number of checksums in a digest. If a checksum differs, all records in its
// bucket are listed.
const numBuckets = 1024

// bucketOf returns the bucket for a record ID.
func bucketOf(id string) int { return int(fnv(id) % numBuckets) }

func fnv(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// bucketSet is a bitmap of buckets.
type bucketSet [numBuckets / 64]uint64

func (s *bucketSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s *bucketSet) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

// bucketRange returns the set of buckets in [from, to).
func bucketRange(from, to int) *bucketSet {
	s := new(bucketSet)
	for i := from; i < to; i++ {
		s.add(i)
	}
	return s
}

func (s *bucketSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range numBuckets {
			if s.has(i) && !yield(i) {
				return
			}
		}
	}
}

// intersect removes from s the buckets that are not in o.
func (s *bucketSet) intersect(o *bucketSet) {
	for i := range s {
		s[i] &= o[i]
	}
}

func (s *bucketSet) count() (n int) {
	for _, x := range s {
		n += bits.OnesCount64(x)
	}
	return n
}

// checksums is the digest of one owner's records. Each bucket has an order-independent checksum
// over record IDs and revisions.
type checksums [numBuckets]uint64

func (c *checksums) add(id string, rev uint64) {
	h := fnv(id)
	c[h%numBuckets] += checksumTerm(h, rev)
}

// checksumTerm returns a record's contribution to its bucket's checksum. h is the hash of the
// record ID.
func checksumTerm(h, rev uint64) uint64 {
	// The mixing is nonlinear, so that the checksum changes if two records swap revisions.
	x := (h ^ rev) * 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>29
}

func (w *messageWriter) checksums(s *checksums) {
	for _, x := range s {
		w.b = binary.BigEndian.AppendUint64(w.b, x)
	}
}

func (r *messageReader) checksums() (s *checksums) {
	s = new(checksums)
	for i := range s {
		if b := r.Bytes(8); b != nil {
			s[i] = binary.BigEndian.Uint64(b)
		}
	}
	return s
}
