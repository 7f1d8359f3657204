package distro

import (
	"slices"
	"sync"
	"sync/atomic"
)

// indexBucket holds the records of one bucket. Cells are allocated in blocks and never move, so a
// Listing can point to its cell.
type indexBucket[T any] struct {
	mu       sync.Mutex // guards the fields below, the cells and the groups; a leaf lock
	blocks   []*[cellsPerBlock]cell[T]
	free     []*cell[T]
	groups   []*ownerGroup // no group is empty
	ringSize uint32        // the live member count for which unbound records are grouped, or 0
}

const cellsPerBlock = 16

// ownerGroup summarizes the records of a bucket that have the same home, or whose tags select the
// same position among the live members. It therefore has one owner in any view of that size.
type ownerGroup struct {
	mu            *sync.Mutex // the bucket's lock
	key           ownerKey    // see ownerKey.reduce
	checksum      uint64
	confirmedAt   int64 // lease timestamp of the last confirmation
	confirmations uint32
	size          uint32
}

// cell is the slot for one record in a bucket.
type cell[T any] struct {
	record       T
	group        atomic.Pointer[ownerGroup] // nil if the cell is free; atomic so that Seen can find the lock
	checksumTerm uint64                     // the record's contribution to the bucket checksum
	confirmedAt  int64                      // last confirmation of this record alone or in an earlier group, or 0
	tagKey       uint32                     // the ownerKey of an unbound record, or 0
	joinedAfter  uint32                     // the group's confirmation count when the record joined it
}

func (c *cell[T]) owner() ownerKey {
	if c.tagKey != 0 {
		return ownerKey(c.tagKey)
	}
	return c.group.Load().key
}

// lastConfirmed returns when the record was last confirmed. A group's confirmation applies only to
// the records that it had at that time. The caller must hold the bucket's lock.
func (c *cell[T]) lastConfirmed() int64 {
	if g := c.group.Load(); g != nil && g.confirmations != c.joinedAfter {
		return max(c.confirmedAt, g.confirmedAt)
	}
	return c.confirmedAt
}

// allocCell returns a free cell. The caller must hold p.mu.
func (p *indexBucket[T]) allocCell() *cell[T] {
	if len(p.free) == 0 {
		block := new([cellsPerBlock]cell[T])
		p.blocks = append(p.blocks, block)
		for i := range block {
			p.free = append(p.free, &block[i])
		}
	}
	c := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	c.confirmedAt = 0
	return c
}

// assign sets the owner and checksum term of c, and moves c to the owner's group. The record
// retains its confirmation time. The caller must hold p.mu.
func (p *indexBucket[T]) assign(c *cell[T], owner ownerKey, term uint64) {
	key := owner.reduce(p.ringSize)
	i := slices.IndexFunc(p.groups, func(g *ownerGroup) bool { return g.key == key })
	if i < 0 {
		i = len(p.groups)
		p.groups = append(p.groups, &ownerGroup{mu: &p.mu, key: key})
	}
	g := p.groups[i]
	g.size++
	g.checksum += term
	p.replaceGroup(c, g)
	c.checksumTerm = term
	c.joinedAfter = g.confirmations
	// A record with a home node has a negative key, so its tagKey is 0.
	c.tagKey = uint32(max(owner, 0)) //nolint:gosec // a 31-bit hash
}

// replaceGroup subtracts c from its group, if it has one, and links c to next, which may be nil.
// The caller must hold p.mu.
func (p *indexBucket[T]) replaceGroup(c *cell[T], next *ownerGroup) {
	c.confirmedAt = c.lastConfirmed()
	if g := c.group.Swap(next); g != nil {
		g.checksum -= c.checksumTerm
		g.size--
		if g.size == 0 {
			p.groups = slices.DeleteFunc(p.groups, func(x *ownerGroup) bool { return x == g })
		}
	}
}

// usedCells yields the cells that hold a record. The caller must hold p.mu.
func (p *indexBucket[T]) usedCells(yield func(*cell[T]) bool) {
	for _, block := range p.blocks {
		for i := range block {
			if c := &block[i]; c.group.Load() != nil && !yield(c) {
				return
			}
		}
	}
}

// regroup makes each group match the filter entirely or not at all. It visits the records only if
// the live member count has changed. The caller must hold p.mu.
func (p *indexBucket[T]) regroup(of ownerFilter) {
	if of.ringSize == 0 || of.ringSize == p.ringSize {
		return
	}
	p.ringSize = of.ringSize
	for c := range p.usedCells {
		if c.tagKey != 0 {
			p.assign(c, c.owner(), c.checksumTerm)
		}
	}
}

// eachGroup calls fn, with p.mu held, for each group that the filter selects.
func (p *indexBucket[T]) eachGroup(of ownerFilter, fn func(*ownerGroup)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.regroup(of)
	for _, g := range p.groups {
		if of.match(g.key) {
			fn(g)
		}
	}
}

// eachCell calls fn, with p.mu held, for each cell that the filter selects. If there is no such
// cell, it reads only the groups.
func (p *indexBucket[T]) eachCell(of ownerFilter, fn func(*cell[T])) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.regroup(of)
	if !slices.ContainsFunc(p.groups, func(g *ownerGroup) bool { return of.match(g.key) }) {
		return
	}
	for c := range p.usedCells {
		if of.match(c.owner()) {
			fn(c)
		}
	}
}
