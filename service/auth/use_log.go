package auth

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// maxUsesPerNode limits the uses of all accounts that a node holds in memory.
const maxUsesPerNode = 200_000

// Channel tells how a request arrived.
type Channel struct {
	Management bool // through the admin or console API
	LongPoll   bool // as the request of a 1.x config listener
	Connection bool // over gRPC, where the effect of a request lasts as long as the connection
	Console    bool // from a browser or the command line
}

// Outcome is the result of a permission check.
type Outcome uint8

// The outcomes.
const (
	Allowed  Outcome = iota
	Observed         // the permission is missing, but is not enforced
	Denied
)

// NoteRequest records that user has requested action on r. It ignores a person's own work, which is
// everything except the requests of SDKs and scripts to the client API. Repeating a request takes no
// exclusive lock and does not allocate.
func (s *Service) NoteRequest(user string, r Resource, action Action, via Channel, outcome Outcome) {
	if a := s.requestsOf(user, via); a != nil {
		r.Namespace = canonicalNamespace(r.Namespace)
		s.requests.record(a, useKey{r, action, via.Management, via.LongPoll}, via.Connection, outcome)
	}
}

// NoteUnlisted records a request whose result depends on permissions that it does not name, such as a
// list of whatever user can read.
func (s *Service) NoteUnlisted(user string, via Channel) {
	if a := s.requestsOf(user, via); a != nil {
		s.requests.advance(a, &a.unlisted, time.Now().UnixMilli())
	}
}

// requestsOf returns the log of an account, or nil if its requests on a channel are not recorded.
func (s *Service) requestsOf(user string, via Channel) *accountLog {
	d := s.snapshots.Load()
	key := d.useKeyOf(user)
	isToken := key != user
	if user == "" || ((via.Management || via.Console) && !isToken && !s.IsApplication(user)) {
		return nil
	}
	return s.requests.account(key)
}

// requestLog holds the uses that this node has seen, by the use key of their account.
type requestLog struct {
	mu       sync.RWMutex // guards accounts
	accounts map[string]*accountLog

	total atomic.Int64   // the entries of all accounts
	due   service.Signal // notified when an account has news for its stored record
}

// accountLog holds the uses of one account. Times are Unix milliseconds.
type accountLog struct {
	mu      sync.RWMutex // guards entries and denied
	entries map[useKey]*useEntry
	denied  []useKey // the entries that began as denials, the oldest first

	unlisted       atomic.Int64
	connectedSince atomic.Int64 // the start of the oldest connection that was open since the last renewal
	isDue          atomic.Bool
}

type useEntry struct {
	last         [Denied + 1]atomic.Int64 // by Outcome
	onConnection atomic.Int64             // the last request over a connection that was let through
}

func (e *useEntry) isOnlyDenied() bool {
	return e.last[Allowed].Load() == 0 && e.last[Observed].Load() == 0
}

func (l *requestLog) find(key string) *accountLog {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.accounts[key]
}

func (l *requestLog) account(key string) *accountLog {
	if a := l.find(key); a != nil {
		return a
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts[key] == nil {
		l.accounts[strings.Clone(key)] = &accountLog{entries: map[useKey]*useEntry{}}
	}
	return l.accounts[key]
}

func (l *requestLog) record(a *accountLog, k useKey, onConnection bool, outcome Outcome) {
	a.mu.RLock()
	e, isFull := a.entries[k], len(a.entries)-len(a.denied) >= maxUses
	a.mu.RUnlock()
	if e == nil && (outcome == Denied || !isFull) && l.total.Load() < maxUsesPerNode && isStorable(&k.resource) {
		e = l.add(a, k, outcome)
	}
	now := time.Now().UnixMilli()
	if e == nil {
		if outcome != Denied {
			l.advance(a, &a.unlisted, now)
		}
		return
	}
	l.advance(a, &e.last[outcome], now)
	if onConnection && outcome != Denied && e.onConnection.Load() != now {
		e.onConnection.Store(now)
	}
}

// isStorable reports whether a permission could name r.
func isStorable(r *Resource) bool {
	return len(r.Fixed)+len(r.Namespace)+len(r.Group)+len(r.Name) <= maxResourceBytes &&
		utf8.ValidString(r.Namespace) && utf8.ValidString(r.Group) && utf8.ValidString(r.Name)
}

// advance sets a time of the account to now. The first request of each day makes the account due.
func (l *requestLog) advance(a *accountLog, at *atomic.Int64, now int64) {
	last := at.Load()
	if now-last < time.Second.Milliseconds() && now >= last { // write rarely, to avoid contention between cores
		return
	}
	at.Store(now)
	if dayOf(now) != dayOf(last) {
		a.isDue.Store(true)
		l.due.Notify()
	}
}

func dayOf(at int64) int64 { return at / (24 * time.Hour).Milliseconds() }

// add returns the entry for k, which it creates if necessary. A denial replaces the oldest denial.
func (l *requestLog) add(a *accountLog, k useKey, outcome Outcome) *useEntry {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[k]; e != nil {
		return e
	}
	// Copy the strings, which could otherwise keep a whole request in memory.
	r := &k.resource
	r.Fixed, r.Namespace, r.Group, r.Name = strings.Clone(r.Fixed), strings.Clone(r.Namespace), strings.Clone(r.Group), strings.Clone(r.Name)
	if outcome == Denied {
		a.denied = append(a.denied, k)
	}
	if len(a.denied) > maxDeniedUses {
		if oldest := a.entries[a.denied[0]]; oldest != nil && oldest.isOnlyDenied() {
			delete(a.entries, a.denied[0])
			l.total.Add(-1)
		}
		a.denied = a.denied[1:]
	}
	e := &useEntry{}
	a.entries[k] = e
	l.total.Add(1)
	return e
}

// noteConnection records that a connection of an account, which was opened at the given time, is still
// open.
func (l *requestLog) noteConnection(key string, opened int64) {
	a := l.find(key)
	if a == nil {
		return
	}
	for since := a.connectedSince.Load(); (since == 0 || opened < since) && !a.connectedSince.CompareAndSwap(since, opened); {
		since = a.connectedSince.Load()
	}
}

// all returns the logs of the accounts that match.
func (l *requestLog) all(match func(key string) bool) map[string]*accountLog {
	l.mu.RLock()
	defer l.mu.RUnlock()
	found := map[string]*accountLog{}
	for key, a := range l.accounts {
		if match(key) {
			found[key] = a
		}
	}
	return found
}

func anyAccount(string) bool { return true }

// list returns the uses of the accounts that match.
func (l *requestLog) list(match func(key string) bool) map[string]*accountUses {
	all := map[string]*accountUses{}
	for key, a := range l.all(match) {
		all[key] = a.list()
	}
	return all
}

func (a *accountLog) list() *accountUses {
	a.mu.RLock()
	defer a.mu.RUnlock()
	all := &accountUses{Unlisted: a.unlisted.Load(), Uses: make([]Use, 0, len(a.entries))}
	for k, e := range a.entries {
		all.Uses = append(all.Uses, Use{k.resource, k.action, k.management, k.longPoll, e.last[Allowed].Load(), e.last[Observed].Load(), e.last[Denied].Load()})
	}
	return all
}

// renew counts the requests of open connections as repeated now, because a gRPC client registers and
// subscribes only once, and then drops the uses that are older than since.
func (l *requestLog) renew(since int64) {
	now := time.Now().UnixMilli()
	for _, a := range l.all(anyAccount) {
		connected := a.connectedSince.Swap(0)
		a.mu.Lock()
		for k, e := range a.entries {
			latest := &e.last[Allowed]
			if e.last[Observed].Load() > latest.Load() {
				latest = &e.last[Observed]
			}
			if connected != 0 && e.onConnection.Load() >= connected {
				l.advance(a, latest, now)
			}
			if last := max(latest.Load(), e.last[Denied].Load()); last != 0 && last < since {
				delete(a.entries, k)
				l.total.Add(-1)
			}
		}
		a.mu.Unlock()
	}
}

// forget drops the accounts that match.
func (l *requestLog) forget(match func(key string) bool) {
	for key := range l.all(match) {
		l.forgetAccount(key)
	}
}

func (l *requestLog) forgetAccount(key string) {
	l.mu.Lock()
	a := l.accounts[key]
	delete(l.accounts, key)
	l.mu.Unlock()
	if a != nil {
		a.mu.RLock()
		defer a.mu.RUnlock()
		l.total.Add(-int64(len(a.entries)))
	}
}
