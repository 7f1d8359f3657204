package clients

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Limits on the denials that a node stores. A denial beyond a limit is not recorded.
const (
	denialTTL             = 10 * time.Minute
	maxDenials            = 10_000
	maxDenialsPerHost     = 256 // so that one host cannot use up maxDenials
	maxDenialStringLength = 256 // bytes of each string that a client supplies
	hostBuckets           = 4096
	sweepInterval         = 10 * time.Second
)

// Limits on the would-be denials that a node stores. They have no limit per host, because a whole
// fleet can be behind one proxy. Instead, the node reports that it has dropped some.
const (
	// ObservedTTL is how long the would-be denial of a single HTTP request is retained, so that a daily
	// job stays listed.
	ObservedTTL = 24 * time.Hour
	// PollTTL is the time without a poll or heartbeat after which an HTTP client counts as stopped.
	PollTTL = time.Minute

	maxObserved          = 20_000
	maxObservedPerSender = 256
	maxExamples          = 8 // per unauthenticated sender, whose fix does not depend on the resources
)

// Reason says why a request was denied.
type Reason string

// Values of Reason. All except MissingPermission mean that authentication failed.
const (
	MissingPermission Reason = "missing_permission"
	NoCredentials     Reason = "no_credentials"
	RejectedToken     Reason = "rejected_token"
	RejectedPassword  Reason = "rejected_password"
	PublicPassword    Reason = "public_password"
)

// Sender identifies the source of a request.
type Sender struct {
	Host           string // IP address of the socket
	Connection     string // gRPC only: address of the socket, with its port
	IP, App, Agent string // HTTP only: as the client reports them
}

func (s *Sender) mapStrings(fn func(string) string) Sender {
	return Sender{fn(s.Host), fn(s.Connection), fn(s.IP), fn(s.App), fn(s.Agent)}
}

// Attempt is a client's request for access to a resource. It contains no credentials.
type Attempt struct {
	Sender

	Resource auth.Resource
	Action   auth.Action
	Observed bool // the request was allowed, because it needed no login
	Polls    bool // a running client repeats the request within PollTTL
}

func mapResource(r *auth.Resource, fn func(string) string) auth.Resource {
	return auth.Resource{Fixed: fn(r.Fixed), Namespace: fn(r.Namespace), Group: fn(r.Group), Kind: r.Kind, Name: fn(r.Name)}
}

func truncate(s string) string { return s[:min(len(s), maxDenialStringLength)] }

// truncated returns a copy of a whose strings are limited to maxDenialStringLength.
func (a *Attempt) truncated() Attempt {
	out := *a
	out.Sender, out.Resource = a.mapStrings(truncate), mapResource(&a.Resource, truncate)
	return out
}

type deniedAttempt struct {
	Attempt

	user        string // empty if authentication failed
	reason      Reason
	firstDenied time.Time
	lastDenied  time.Time
}

// isFor reports whether e records the same access as a. A real denial matches in any namespace, so
// that a client that corrects its namespace clears it.
func (e *deniedAttempt) isFor(a *Attempt) bool {
	r := e.Resource
	if !e.Observed {
		r.Namespace = a.Resource.Namespace
	}
	return r == a.Resource && e.Action == a.Action
}

// isObservedPoll reports whether e is a would-be denial that only its expiry removes. Other requests
// must not, because they may come from another application behind the same proxy.
func (e *deniedAttempt) isObservedPoll() bool { return e.Observed && e.Polls }

// senderDenials holds the denials of one Sender.
type senderDenials struct {
	sender   Sender // the map key, which owns its strings
	entries  []deniedAttempt
	lastPoll time.Time // of the latest unauthenticated poll or heartbeat
}

func (s *senderDenials) isExpired(e *deniedAttempt, now time.Time) bool {
	age := now.Sub(e.lastDenied)
	switch {
	case !e.Observed:
		return age >= denialTTL
	case e.Connection != "": // lasts as long as the connection, because an idle client sends no requests
		return false
	case e.Polls:
		return age >= PollTTL
	}
	// The other requests of a client that has stopped, or now logs in, expire with its polls.
	stopped := s.lastPoll.Add(PollTTL)
	return age >= ObservedTTL || (e.user == "" && e.lastDenied.Before(stopped) && !now.Before(stopped))
}

// Denials remembers the client requests that this node has denied, or would deny if it enforced
// authentication.
type Denials struct {
	seed        maphash.Seed
	started     time.Time
	connections func() []nodes.Client // set by New; lists the open gRPC connections
	total       atomic.Int32
	byHost      [hostBuckets]atomic.Int32 // entry counts, indexed by the hash of the host
	lastSweep   atomic.Int64              // in Unix ns

	mu           sync.Mutex // guards the following fields
	senders      map[Sender]*senderDenials
	observed     int // number of would-be denials in total
	deniedByHost [hostBuckets]int32
	droppedUntil time.Time // a would-be denial that was not recorded may matter until this time
}

// NewDenials returns an empty Denials.
func NewDenials() *Denials {
	return &Denials{seed: maphash.MakeSeed(), started: time.Now(), senders: map[Sender]*senderDenials{}}
}

func (d *Denials) bucket(host string) uint64 { return maphash.String(d.seed, host) % hostBuckets }

// Any reports whether any denial is recorded. It does not lock, and d may be nil.
func (d *Denials) Any() bool { return d != nil && d.total.Load() > 0 }

// MayHave reports whether a denial might be recorded for host. False positives are possible,
// because hosts share buckets. MayHave does not lock.
func (d *Denials) MayHave(host string) bool { return d.byHost[d.bucket(host)].Load() > 0 }

// Record remembers that an attempt was denied, or would have been. user is empty if authentication
// failed. A repeated attempt allocates nothing, because an open server records most of its requests.
func (d *Denials) Record(attempt *Attempt, user string, reason Reason) {
	a, now := attempt.truncated(), time.Now()
	d.sweep(now)
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.senders[a.Sender]
	if s == nil {
		s = &senderDenials{sender: a.mapStrings(strings.Clone)} // the strings share memory with the request
	}
	if a.Polls && user == "" {
		s.lastPoll = now
	}
	for i := range s.entries {
		if e := &s.entries[i]; e.isFor(&a) && e.Observed == a.Observed && (e.user == user || !e.isObservedPoll()) && !s.isExpired(e, now) {
			if e.user != user || e.Resource != a.Resource {
				e.user, e.Resource = strings.Clone(user), mapResource(&a.Resource, strings.Clone)
			}
			e.reason, e.lastDenied, e.Polls = reason, now, e.Polls || a.Polls
			return
		}
	}
	d.remove(s, func(e *deniedAttempt) bool { return s.isExpired(e, now) })
	if !d.makeRoom(s, &a, user, now) {
		return
	}
	stored := Attempt{s.sender, mapResource(&a.Resource, strings.Clone), a.Action, a.Observed, a.Polls}
	s.entries = append(s.entries, deniedAttempt{stored, strings.Clone(user), reason, now, now})
	d.senders[s.sender] = s
	d.count(&stored, 1)
}

// makeRoom reports whether a new entry for a fits. The caller must hold d.mu.
func (d *Denials) makeRoom(s *senderDenials, a *Attempt, user string, now time.Time) bool {
	if !a.Observed {
		return int(d.total.Load())-d.observed < maxDenials && d.deniedByHost[d.bucket(a.Host)] < maxDenialsPerHost
	}
	if a.Connection != "" && len(s.entries) == 0 { // the number of connections is already limited
		return true
	}
	isExample := func(e deniedAttempt) bool { return e.Observed && e.user == "" }
	if at := slices.IndexFunc(s.entries, isExample); at >= 0 && user == "" && (len(s.entries) >= maxExamples || d.observed >= maxObserved/2) {
		// The sender is already listed. Replace an old example, so that the sender stays listed.
		oldest := s.entries[at].Attempt
		if now.Sub(s.entries[at].lastDenied) < sweepInterval {
			return false
		}
		d.remove(s, func(e *deniedAttempt) bool { return e.Attempt == oldest })
		return true
	}
	if d.observed < maxObserved && len(s.entries) < maxObservedPerSender {
		return true
	}
	ttl := ObservedTTL
	if a.Polls {
		ttl = PollTTL
	}
	if until := now.Add(ttl); until.After(d.droppedUntil) {
		d.droppedUntil = until
	}
	return false
}

// count adds n to the counts of entries like a. The caller must hold d.mu.
func (d *Denials) count(a *Attempt, n int32) {
	bucket := d.bucket(a.Host)
	d.total.Add(n)
	d.byHost[bucket].Add(n)
	if a.Observed {
		d.observed += int(n)
	} else {
		d.deniedByHost[bucket] += n
	}
}

// remove deletes the matching entries of s. The caller must hold d.mu.
func (d *Denials) remove(s *senderDenials, matches func(*deniedAttempt) bool) {
	for i := len(s.entries) - 1; i >= 0; i-- {
		if matches(&s.entries[i]) {
			d.count(&s.entries[i].Attempt, -1)
			s.entries = slices.Delete(s.entries, i, i+1)
		}
	}
	if len(s.entries) == 0 {
		delete(d.senders, s.sender)
	}
}

// Clear forgets the denial of an attempt that has now passed the permission check.
func (d *Denials) Clear(attempt *Attempt) {
	a := attempt.truncated()
	d.sweep(time.Now())
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.senders[a.Sender]; s != nil {
		d.remove(s, func(e *deniedAttempt) bool { return e.isFor(&a) && !e.isObservedPoll() })
	}
}

// ClearAnonymousReads forgets the would-be denials of a sender's unauthenticated reads.
func (d *Denials) ClearAnonymousReads(sender *Sender) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.senders[sender.mapStrings(truncate)]; s != nil {
		d.remove(s, func(e *deniedAttempt) bool { return e.Observed && !e.Polls && e.user == "" && e.Action == auth.Read })
	}
}

// sweep removes the expired entries and the entries of closed connections, at most once per
// sweepInterval.
func (d *Denials) sweep(now time.Time) {
	last := d.lastSweep.Load()
	if !d.Any() || time.Duration(now.UnixNano()-last).Abs() < sweepInterval || !d.lastSweep.CompareAndSwap(last, now.UnixNano()) {
		return
	}
	open := map[string]bool{}
	if d.connections != nil {
		all := d.connections()
		for i := range all {
			open[all[i].Remote] = true
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.senders {
		d.remove(s, func(e *deniedAttempt) bool {
			// A connection that is newer than the list is not in it.
			return s.isExpired(e, now) || (e.Connection != "" && !open[e.Connection] && e.lastDenied.Before(now))
		})
	}
}

// recent returns either the would-be denials or the real ones.
func (d *Denials) recent(observed bool) (all []deniedAttempt) {
	if !d.Any() {
		return nil
	}
	now := time.Now()
	d.sweep(now)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !observed && int(d.total.Load()) == d.observed {
		return nil
	}
	for _, s := range d.senders {
		for i := range s.entries {
			if e := &s.entries[i]; e.Observed == observed && !s.isExpired(e, now) {
				all = append(all, *e)
			}
		}
	}
	return all
}

// coverage returns when the recording began, in Unix ms, and whether a would-be denial that may still
// matter was dropped.
func (d *Denials) coverage() (since int64, dropped bool) {
	if d == nil {
		return 0, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.started.UnixMilli(), time.Now().Before(d.droppedUntil)
}
