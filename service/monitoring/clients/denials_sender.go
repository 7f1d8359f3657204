package clients

import (
	"slices"
	"strings"
	"time"
)

const (
	// maxScannedEntries is the number of entries up to which a sender has no index.
	maxScannedEntries = 4
	// countLifetime is how long a count of entries is reused, although some of them may expire.
	countLifetime = time.Second
)

// senderDenials holds the denials of one Sender. The cost of a repeated request does not depend on their
// number, because an open server records most of its requests.
type senderDenials struct {
	sender  Sender // owns its strings
	entries []deniedAttempt
	polls   bool // the sender has listened, subscribed or sent heartbeats

	// These fields are derived from entries when they are needed.
	byName map[string][]int // positions, by the name of the resource
	counts []classCount
}

// classCount is the number of a sender's unexpired entries of one class.
type classCount struct {
	class entryClass
	n     int
	last  int   // the position of the last of them
	at    int64 // when they were counted, in Unix ns
}

// find returns the first entry for the resource name that matches, or nil. s may be nil.
func (s *senderDenials) find(name string, matches func(*deniedAttempt) bool) *deniedAttempt {
	if s == nil {
		return nil
	}
	if len(s.entries) <= maxScannedEntries {
		for i := range s.entries {
			if e := &s.entries[i]; e.Resource.Name == name && matches(e) {
				return e
			}
		}
		return nil
	}
	if s.byName == nil {
		s.byName = make(map[string][]int, len(s.entries))
		for i := range s.entries {
			s.index(i)
		}
	}
	for _, i := range s.byName[name] {
		if matches(&s.entries[i]) {
			return &s.entries[i]
		}
	}
	return nil
}

func (s *senderDenials) index(position int) {
	name := s.entries[position].Resource.Name
	s.byName[name] = append(s.byName[name], position)
}

// add stores a copy of e, and returns it.
func (s *senderDenials) add(e *deniedAttempt) *deniedAttempt {
	position := len(s.entries)
	s.entries, s.counts = append(s.entries, *e), nil
	if s.byName != nil {
		s.index(position)
	}
	return &s.entries[position]
}

func (s *senderDenials) delete(position int) {
	s.entries, s.byName, s.counts = slices.Delete(s.entries, position, position+1), nil, nil
}

// countSimilar returns the number of entries of a class that have not expired at now, in Unix ns, and the
// last of them, or nil.
func (s *senderDenials) countSimilar(class entryClass, now int64) (n int, last *deniedAttempt) {
	if len(s.entries) == 0 {
		return 0, nil
	}
	at := slices.IndexFunc(s.counts, func(c classCount) bool { return c.class == class })
	if at < 0 {
		at, s.counts = len(s.counts), append(s.counts, classCount{class: class})
		s.counts[at].class.user = strings.Clone(class.user) // it may share memory with a request
	}
	c := &s.counts[at]
	if time.Duration(now-c.at).Abs() >= countLifetime {
		c.n, c.at = 0, now
		for i := range s.entries {
			if e := &s.entries[i]; e.class() == class && !e.isExpired(now) {
				c.n, c.last = c.n+1, i
			}
		}
	}
	if c.n == 0 {
		return 0, nil
	}
	return c.n, &s.entries[c.last]
}
