package clients

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Limits on the denials that a node stores. No limit applies to a socket address, because a whole fleet
// can be behind one proxy.
const (
	maxDenials  = 10_000 // real denials
	maxObserved = 20_000 // would-be denials

	// The following limits apply to one account of a sender. Beyond the first two, the node reports that it has
	// dropped denials. Beyond the others it does not, because the sender is listed, and its fix does not
	// depend on the resources.
	maxMissingPermissions = 256
	maxRegistrations      = 1024 // services that it registers without valid credentials
	maxSingleRequests     = 64   // other requests without valid credentials that last a day
	maxExamples           = 8    // the remaining requests without valid credentials

	filterBuckets = 4096
	sweepInterval = 10 * time.Second
)

// Denials remembers the client requests that this node has denied, or would deny if it enforced
// authentication.
type Denials struct {
	seed         maphash.Seed
	connections  func() []nodes.Client // set by New; lists the open gRPC connections
	total        atomic.Int32
	byHost, byIP [filterBuckets]atomic.Int32 // entry counts, by the hash of Sender.Host and of Sender.IP
	lastSweep    atomic.Int64                // in Unix ns

	mu       sync.Mutex                // guards the following fields
	senders  map[Sender]*senderDenials // by Sender.key
	observed int                       // number of would-be denials in total
	period   recordingPeriod
	unsaved  bool // an entry that lasts a day was added or removed since the last save
}

// recordingPeriod says how complete the recorded denials are. Its times are in Unix ms.
type recordingPeriod struct {
	Since        int64
	DroppedUntil int64 // a denial that was not recorded may matter until this time
}

// NewDenials returns an empty Denials.
func NewDenials() *Denials {
	return &Denials{seed: maphash.MakeSeed(), period: recordingPeriod{Since: time.Now().UnixMilli()}, senders: map[Sender]*senderDenials{}}
}

func (d *Denials) bucket(address string) uint64 {
	return maphash.String(d.seed, address) % filterBuckets
}

// Any reports whether any denial is recorded. It does not lock, and d may be nil.
func (d *Denials) Any() bool { return d != nil && d.total.Load() > 0 }

// MayHave reports whether a denial might be recorded for a Sender.Host. False positives are possible,
// because hosts share buckets. MayHave does not lock.
func (d *Denials) MayHave(host string) bool { return d.byHost[d.bucket(host)].Load() > 0 }

// MayHaveIP is like MayHave, but for a Sender.IP, which tells apart the clients behind a proxy.
func (d *Denials) MayHaveIP(ip string) bool { return d.byIP[d.bucket(truncate(ip))].Load() > 0 }

// Record remembers that an attempt was denied, or would have been. It may modify a. A repeated attempt
// allocates nothing, because an open server records most of its requests.
func (d *Denials) Record(a *Attempt, reason Reason) {
	a.normalize()
	now := time.Now().UnixNano()
	d.sweepIfDue(now)
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.User != "" { // the sender now logs in
		d.clear(a, func(e *deniedAttempt) bool { return e.User == "" && e.isClearedBy(a) })
	}
	d.record(a, reason, now)
}

// record adds a denial at the time now, in Unix ns. It returns the entry that represents the denial, or
// nil if it was dropped. The caller must hold d.mu.
func (d *Denials) record(a *Attempt, reason Reason, now int64) *deniedAttempt {
	s := d.senders[a.key()]
	if s == nil {
		s = &senderDenials{sender: a.clone()} // the strings share memory with the request
	}
	s.polls = s.polls || a.Polls
	isSame := func(e *deniedAttempt) bool {
		return e.isFor(a) && e.User == a.User && e.Observed == a.Observed && !e.isExpired(now)
	}
	if e := s.find(a.Resource.Name, isSame); e != nil {
		d.update(s, e, a, reason, now)
		return e
	}
	added := deniedAttempt{Attempt: *a, Reason: reason, First: now, Last: now, Count: 1}
	if standIn, fits := d.findRoom(s, &added); !fits {
		return standIn
	}
	d.remove(s, func(e *deniedAttempt) bool { return e.isExpired(now) })
	added.Sender = s.sender
	added.cloneStrings()
	d.senders[s.sender.key()] = s
	d.count(&added, 1)
	return s.add(&added)
}

// update records that e, an entry of s, was denied again.
func (d *Denials) update(s *senderDenials, e *deniedAttempt, a *Attempt, reason Reason, now int64) {
	if e.Resource.Namespace != a.Resource.Namespace || e.Login != a.Login {
		e.Resource.Namespace, e.Login = strings.Clone(a.Resource.Namespace), strings.Clone(a.Login)
	}
	if a.Polls && !e.Polls && !e.StandsIn { // a registration is followed by heartbeats
		d.unsaved = d.unsaved || e.lastsADay()
		e.Polls, s.counts = true, nil // the entry may change its class
	}
	e.Reason = reason
	e.repeat(now)
}

// entryClass groups the entries of a sender that share a limit.
type entryClass struct {
	user     string
	observed bool
	limit    int
}

func (e *deniedAttempt) class() entryClass {
	switch {
	case e.User != "":
		return entryClass{e.User, e.Observed, maxMissingPermissions}
	case e.registers():
		return entryClass{e.User, e.Observed, maxRegistrations}
	case e.lastsADay():
		return entryClass{e.User, e.Observed, maxSingleRequests}
	}
	return entryClass{e.User, e.Observed, maxExamples}
}

// findRoom reports whether s has room for the entry added. If not, it extends the life of the entry that
// stands in for added or, if there can be none, notes that a denial was dropped. The caller must hold d.mu.
func (d *Denials) findRoom(s *senderDenials, added *deniedAttempt) (standIn *deniedAttempt, fits bool) {
	used, capacity := int(d.total.Load())-d.observed, maxDenials
	if added.Observed {
		used, capacity = d.observed, maxObserved
	}
	class, isExample := added.class(), added.User == "" && !added.registers()
	limit := class.limit
	switch { // the second half of the capacity is for senders that are not listed yet
	case used < capacity/2:
	case isExample:
		limit = 1
	case added.User != "":
		limit = maxExamples
	}
	similar, standIn := s.countSimilar(class, added.Last)
	isFirstOfConnection := added.Connection != "" && len(s.entries) == 0 // the number of connections is already limited
	if isFirstOfConnection || (similar < limit && used < capacity) {
		return nil, true
	}
	if isExample && standIn != nil {
		standIn.StandsIn, standIn.Last = standIn.lastsADay(), max(standIn.Last, added.Last)
		return standIn, false
	}
	d.period.DroppedUntil = max(d.period.DroppedUntil, time.Unix(0, added.Last).Add(added.ttl()).UnixMilli())
	return nil, false
}

// count adds n to the counts of entries like e. The caller must hold d.mu.
func (d *Denials) count(e *deniedAttempt, n int32) {
	d.total.Add(n)
	d.byHost[d.bucket(e.Host)].Add(n)
	d.byIP[d.bucket(e.IP)].Add(n)
	if e.Observed {
		d.observed += int(n)
	}
	d.unsaved = d.unsaved || e.lastsADay()
}

// remove deletes the matching entries of s, which may be nil. The caller must hold d.mu.
func (d *Denials) remove(s *senderDenials, matches func(*deniedAttempt) bool) {
	if s == nil {
		return
	}
	for i := len(s.entries) - 1; i >= 0; i-- {
		if matches(&s.entries[i]) {
			d.count(&s.entries[i], -1)
			s.delete(i)
		}
	}
	if len(s.entries) == 0 {
		delete(d.senders, s.sender.key())
	}
}

// clear deletes the matching entries that have the sender and the resource of a, including the entries
// from that sender's earlier connections. The caller must hold d.mu.
func (d *Denials) clear(a *Attempt, matches func(*deniedAttempt) bool) {
	clearSender := func(s *senderDenials) {
		if s.find(a.Resource.Name, matches) != nil {
			d.remove(s, matches)
		}
	}
	clearSender(d.senders[a.key()])
	if a.Connection != "" {
		clearSender(d.senders[a.withoutConnection()])
	}
}

// Clear forgets the denial of an attempt that has now passed the permission check. It may modify a.
func (d *Denials) Clear(a *Attempt) {
	a.normalize()
	d.sweepIfDue(time.Now().UnixNano())
	d.mu.Lock()
	defer d.mu.Unlock()
	d.clear(a, func(e *deniedAttempt) bool { return e.isClearedBy(a) })
}

// ClearAnonymousReads forgets the would-be denials of a sender's unauthenticated reads.
func (d *Denials) ClearAnonymousReads(sender *Sender) {
	a := Attempt{Sender: *sender}
	a.normalize()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.remove(d.senders[a.key()], func(e *deniedAttempt) bool { return e.Observed && !e.Polls && e.User == "" && e.Action == auth.Read })
}

func (d *Denials) sweepIfDue(now int64) {
	last := d.lastSweep.Load()
	if d.Any() && time.Duration(now-last).Abs() >= sweepInterval && d.lastSweep.CompareAndSwap(last, now) {
		d.sweep(now)
	}
}

// sweep removes the expired entries and the entries of closed connections. A connection that has sent
// only single requests belonged to a job, whose would-be denials remain.
func (d *Denials) sweep(now int64) {
	opened := map[string]int64{} // by socket address, in Unix ns
	if d.connections != nil {
		all := d.connections()
		for i := range all {
			opened[all[i].Remote] = all[i].Created.UnixNano()
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var jobs []deniedAttempt
	for _, s := range d.senders {
		since, isOpen := opened[s.sender.Connection]
		d.remove(s, func(e *deniedAttempt) bool {
			// A new connection can reuse the port, and a connection that is newer than the list is not in it.
			closed := e.Connection != "" && (e.Last < since || (!isOpen && e.Last <= now))
			if closed && !s.polls && e.lastsADay() && e.User == "" {
				jobs = append(jobs, *e)
			}
			return closed || e.isExpired(now)
		})
	}
	for i := range jobs {
		d.restore(&jobs[i])
	}
}

// restore adds an earlier entry, whose connection has closed if it had one. The caller must hold d.mu.
func (d *Denials) restore(old *deniedAttempt) {
	old.Sender = old.withoutConnection()
	if e := d.record(&old.Attempt, old.Reason, old.Last); e != nil {
		e.StandsIn = e.StandsIn || old.StandsIn
	}
}

// recent returns either the would-be denials or the real ones.
func (d *Denials) recent(observed bool) (all []deniedAttempt) {
	if !d.Any() {
		return nil
	}
	now := time.Now().UnixNano()
	if observed { // otherwise a job that has just ended would be missing
		d.sweep(now)
	} else {
		d.sweepIfDue(now)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !observed && int(d.total.Load()) == d.observed {
		return nil
	}
	for _, s := range d.senders {
		for i := range s.entries {
			if e := &s.entries[i]; e.Observed == observed && !e.isExpired(now) {
				all = append(all, *e)
			}
		}
	}
	return all
}

// coverage returns when the recording began, in Unix ms, and whether a denial that may still matter was
// dropped.
func (d *Denials) coverage() (since int64, dropped bool) {
	if d == nil {
		return 0, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.period.Since, time.Now().UnixMilli() < d.period.DroppedUntil
}
