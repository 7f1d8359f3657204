package distro

import (
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// A revision has the bit layout [time:52][node:8][quiet:4]. The time field is the Unix time, in
// microseconds, of the publisher's last write, and the node field is a hash of the node that
// received the write. The quiet field counts the changes that missed heartbeats have caused since
// then.
const (
	quietBits = 4
	nodeBits  = 8
)

// timeTolerance is the largest difference at which two nodes' timestamps count as the same moment.
// Timestamps are sent as ages, so each message shifts them by its latency, which is less than
// callTimeout.
const timeTolerance = 4 * time.Second

// Version identifies a state of a record. Nodes compare versions to find the newer state, for
// example after a network partition.
type Version struct {
	Rev uint64 // the revision, issued by a Clock
	// Heard is the time of the publisher's last known heartbeat or write. It was observed either by
	// this node or by the node that sent the record.
	Heard time.Time
	// Seen is when another node last sent or confirmed the record. In a tombstone, it is the time
	// of the removal.
	Seen time.Time
}

// Later reports whether v is newer than other. The version with the later publisher write wins. For
// the same write, the later heartbeat wins, and then the higher revision. Equal revisions are never
// newer than each other.
func (v Version) Later(other Version) bool {
	if v.Rev>>quietBits != other.Rev>>quietBits {
		return v.Rev > other.Rev
	}
	if v.Rev == other.Rev {
		return false
	}
	if d := v.Heard.Sub(other.Heard); d > timeTolerance || d < -timeTolerance {
		return d > 0
	}
	return v.Rev > other.Rev
}

// Ends reports whether a tombstone with version v supersedes a record with version other. That is
// the case if v stems from a later publisher write than other. If both stem from the same write,
// the tombstone marks an expiry, and wins unless the record has had a later heartbeat or
// confirmation.
func (v Version) Ends(other Version) bool {
	if v.Rev>>quietBits != other.Rev>>quietBits {
		return v.Rev > other.Rev
	}
	return other.Heard.Sub(v.Heard) <= timeTolerance && other.Seen.Sub(v.Seen) <= timeTolerance
}

// lastRenewed returns the later of Heard and Seen.
func (v Version) lastRenewed() time.Time {
	if v.Heard.After(v.Seen) {
		return v.Heard
	}
	return v.Seen
}

// Entry is the metadata of a record in a Store.
type Entry struct {
	Version

	ID  string
	Tag string // hashed to select the owner; ignored if Home is set
	// Home is the address of the node that the record is bound to, such as the node that holds the
	// client's connection. A bound record never moves to another owner.
	Home string

	Allowance time.Duration // extends Options.Lost for this record
}

// Record is a record or a tombstone in the form that is sent between nodes.
type Record struct {
	Version

	ID   string
	Home string // the node that the record is bound to; empty if its tag selects the owner
	Gone bool   // true for a tombstone; Version is that of the removal
	Data []byte // nil when Gone

	Subject string // set only in a tombstone; see Subjects
}

// Store holds the records that a Syncer replicates. It must be safe for concurrent use. A Store
// with many records should also maintain an Index.
type Store interface {
	// Each calls fn for every record until fn returns false. fn must not call the Store.
	Each(fn func(Entry) bool)
	// Encode returns the current state of a record. ok is false if the record does not exist.
	Encode(id string) (rec Record, ok bool)
	// Merge applies records from another node, which need not be their owner. A record replaces the
	// local record if [Version.Later] finds it newer, and a tombstone removes the local record if
	// [Version.Ends] reports true. A stored record retains its Heard time. Its Seen time is set to
	// the current time, even if the revisions are equal, unless its home is unreachable. Merge
	// returns the IDs for which it retained a local record that differs.
	Merge(from string, recs []Record) (later []string)
	// Renew sets the Seen time of all matching records, which their owner has confirmed.
	Renew(match func(Entry) bool, at time.Time)
}

// Clock is a hybrid logical clock that issues revisions. It follows [Clock.Now], and never falls
// behind a revision that it has issued or observed. It observes the revisions of replicated
// records, and the other node's latest revision in each forwarded request and response. Consecutive
// writes therefore get increasing revisions across nodes, despite clock skew.
type Clock struct {
	node uint64
	last atomic.Uint64
	lead atomic.Int64 // the most that any known clock was ahead of slowTime, in ms
}

// slowTime returns a lease timestamp on a clock that runs at 15/16 of the normal speed.
func slowTime(timestamp int64) int64 { return timestamp - timestamp/16 }

// Now returns the time of the fastest clock that this node knows of. It is nearly the same on all
// nodes. If that clock is set back, Now advances more slowly until the system clock has caught up.
func (c *Clock) Now() time.Time {
	now := time.Now()
	// The result is slowTime plus the lead. The lead never shrinks, so the result does not follow a clock that
	// is set back. Because slowTime is slower than a system clock, that clock eventually catches up.
	wall := now.UnixMilli()
	slow := slowTime(lease.At(now))
	fastest := slow + c.raiseLead(wall-slow)
	return now.Add(time.Duration(max(fastest-wall, 0)) * time.Millisecond)
}

// raiseLead raises the lead to the given value, and returns the new lead. It ignores an increase of
// up to 2 ms, because rounding errors would otherwise accumulate between nodes.
func (c *Clock) raiseLead(to int64) int64 {
	for {
		if lead := c.lead.Load(); to <= lead+2 {
			return lead
		} else if c.lead.CompareAndSwap(lead, to) {
			return to
		}
	}
}

// Next returns the revision for a publisher write: a registration, an update, a deregistration, or
// the first heartbeat after a timeout. prev is the record's current revision, or 0 for a new
// record.
func (c *Clock) Next(prev uint64) uint64 {
	const timeShift = quietBits + nodeBits
	for {
		last := c.last.Load()
		micros := max(uint64(c.Now().UnixMicro()), last>>timeShift+1, prev>>timeShift+1)
		next := micros<<timeShift | c.node<<quietBits
		if c.last.CompareAndSwap(last, next) {
			return next
		}
	}
}

// At returns a backdated revision for a write that the publisher made at writtenAt, but that this
// node learned of later. A deregistration since then still supersedes the write.
func (c *Clock) At(prev uint64, writtenAt time.Time) uint64 {
	const timeShift = quietBits + nodeBits
	written := c.Now().Add(-time.Since(writtenAt)) // writtenAt, on this clock
	micros := max(uint64(max(written.UnixMicro(), 0)), prev>>timeShift+1)
	return micros<<timeShift | c.node<<quietBits
}

// Quiet returns the revision for a change caused by missed heartbeats, such as marking an instance
// unhealthy. The change is replicated, but loses to a node that has received a later heartbeat. The
// counter saturates instead of overflowing.
func (*Clock) Quiet(prev uint64) uint64 {
	const maxQuiet = 1<<quietBits - 1
	if prev&maxQuiet == maxQuiet {
		return prev
	}
	return prev + 1
}

// Last returns the highest revision that Next has issued or See has observed.
func (c *Clock) Last() uint64 { return c.last.Load() }

// See advances the clock to a revision that another node issued.
func (c *Clock) See(rev uint64) {
	if rev > c.last.Load() {
		issuedMillis := int64(rev>>(quietBits+nodeBits)) / 1000
		c.raiseLead(issuedMillis - slowTime(lease.Now()))
	}
	for {
		last := c.last.Load()
		if rev <= last || c.last.CompareAndSwap(last, rev) {
			return
		}
	}
}
