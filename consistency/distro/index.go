package distro

import (
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// Index groups a Store's records by bucket, and maintains a running checksum and a confirmation
// time for each owner in a bucket. A digest then visits no records, and an operation on a few
// buckets visits only their records. Without an Index, each operation scans the whole Store. T is
// the Store's handle for a record.
type Index[T any] struct {
	describe func(T) (Entry, bool)
	encode   func(T, []byte) (Record, bool) // may be nil
	store    Store
	count    atomic.Int64
	buckets  [numBuckets]indexBucket[T]
}

// Listing is a record's position in an Index. The Store embeds it in the record, and must serialize
// the Put and Drop calls for that record.
type Listing[T any] struct{ cell atomic.Pointer[cell[T]] }

// Seen returns when another node last confirmed the record, as a lease timestamp, or 0 if none has.
// An Index does not call Store.Renew, so the Store must include this time in the record's Version.
func (l *Listing[T]) Seen() int64 {
	if c := l.cell.Load(); c != nil {
		if g := c.group.Load(); g != nil {
			g.mu.Lock()
			defer g.mu.Unlock()
			return c.lastConfirmed()
		}
	}
	return 0
}

// NewIndex returns an empty Index, which s then uses instead of Store.Each and Store.Renew.
// describe returns a record's Entry, or false if the record has been removed. Call NewIndex before
// s and its peer node run.
func NewIndex[T any](s *Syncer, describe func(T) (Entry, bool)) *Index[T] {
	x := &Index[T]{describe: describe, store: s.opt.Store}
	s.records = x
	return x
}

// SetEncoder lets an initial load read records by their handles, which is cheaper than
// Store.Encode. encode appends the record's Data to buf, and returns false if the record has been
// removed. Call SetEncoder before the Syncer and its peer node run.
func (i *Index[T]) SetEncoder(encode func(record T, buf []byte) (Record, bool)) { i.encode = encode }

// Put adds a record to the index, or updates it after its revision or home has changed.
func (i *Index[T]) Put(l *Listing[T], record T, e Entry) {
	h := fnv(e.ID)
	owner, term := ownerKeyOf(e), checksumTerm(h, e.Rev)
	p := &i.buckets[h%numBuckets]
	p.mu.Lock()
	defer p.mu.Unlock()
	c := l.cell.Load()
	if c == nil {
		c = p.allocCell()
		l.cell.Store(c)
		i.count.Add(1)
	}
	c.record = record
	p.assign(c, owner, term)
}

// Drop removes the record with the given ID. It does nothing if the record is not indexed.
func (i *Index[T]) Drop(l *Listing[T], id string) {
	c := l.cell.Swap(nil)
	if c == nil {
		return
	}
	i.count.Add(-1)
	p := &i.buckets[bucketOf(id)]
	p.mu.Lock()
	defer p.mu.Unlock()
	var none T
	c.record = none
	p.replaceGroup(c, nil)
	p.free = append(p.free, c)
	if len(p.free) == cellsPerBlock*len(p.blocks) {
		p.blocks, p.free = nil, nil
	}
}

func (i *Index[T]) size() int { return int(i.count.Load()) }

func (i *Index[T]) checksums(of ownerFilter) *checksums {
	out := new(checksums)
	for b := range i.buckets {
		i.buckets[b].eachGroup(of, func(g *ownerGroup) { out[b] += g.checksum })
	}
	return out
}

func (i *Index[T]) confirm(of ownerFilter, in *bucketSet, at time.Time) {
	ms := lease.At(at)
	for b := range in.all() {
		i.buckets[b].eachGroup(of, func(g *ownerGroup) {
			g.confirmedAt = max(g.confirmedAt, ms)
			g.confirmations++
		})
	}
}

func (i *Index[T]) eachRecord(bucket int, fn func(Record)) {
	if i.encode == nil {
		encodeByID(i, i.store, bucket, fn)
		return
	}
	var handles []T
	i.buckets[bucket].eachCell(anyOwner(), func(c *cell[T]) { handles = append(handles, c.record) })
	var buf []byte
	for _, h := range handles {
		if rec, ok := i.encode(h, buf[:0]); ok {
			fn(rec)
			buf = rec.Data
		}
	}
}

func (i *Index[T]) each(of ownerFilter, in *bucketSet, fn func(Entry) (confirmed bool)) {
	type found struct {
		cell   *cell[T]
		record T
	}
	var matches []found
	for b := range in.all() {
		matches = matches[:0]
		i.buckets[b].eachCell(of, func(c *cell[T]) { matches = append(matches, found{c, c.record}) })
		for _, f := range matches {
			// The cell may have been reused by now. Its new record has just arrived, so confirming
			// that record is harmless.
			if e, ok := i.describe(f.record); ok && fn(e) {
				i.buckets[b].mu.Lock()
				f.cell.confirmedAt = lease.Now()
				i.buckets[b].mu.Unlock()
			}
		}
	}
}
