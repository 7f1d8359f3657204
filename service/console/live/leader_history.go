package live

import (
	"sync"
	"time"
)

// maxLeaderChanges limits the leader history. It covers several hours even with an election every
// minute.
const maxLeaderChanges = 200

// Lead is a leader change: Leader has been the Raft leader since At.
type Lead struct {
	At     time.Time
	Leader string // HTTP address; "" if there was no leader
	Term   uint64
}

// Leaders is the history of Raft leaders that this node has observed.
type Leaders struct {
	mu   sync.Mutex // guards the following field
	list []Lead
}

// Observe records the current leader and reports whether it changed. Having no leader before the
// first election is not a change.
func (l *Leaders) Observe(current Lead) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.list); (n == 0 && current.Leader == "") || (n > 0 && l.list[n-1].Leader == current.Leader) {
		return false
	}
	l.list = keepLast(append(l.list, current), maxLeaderChanges)
	return true
}

// Last returns the latest leader change, or the zero Lead if there has never been a leader.
func (l *Leaders) Last() Lead {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.list) == 0 {
		return Lead{}
	}
	return l.list[len(l.list)-1]
}

// Between returns the leader changes between from and to inclusive, oldest first.
func (l *Leaders) Between(from, to time.Time) []Lead {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := []Lead{}
	for _, x := range l.list {
		if !x.At.Before(from) && !x.At.After(to) {
			out = append(out, x)
		}
	}
	return out
}
