package settings

import "time"

// Locks has the settings of distributed locks.
type Locks struct {
	Lease    time.Duration // nacos.lock.default_expire_time
	MaxLease time.Duration // nacos.lock.max_expire_time
	Max      int           // pharos.lock.max-count
}

func defaultLocks() Locks {
	return Locks{Lease: 30 * time.Second, MaxLease: 30 * time.Minute, Max: 10_000}
}

func (l *Locks) keys() []key {
	const year = 365 * 24 * time.Hour
	return []key{
		{name: "nacos.lock.default_expire_time", doc: "lease of a lock if the client chooses none, ms", value: millis(&l.Lease, time.Millisecond, year)},
		{name: "nacos.lock.max_expire_time", doc: "longest lease of a lock, ms", value: millis(&l.MaxLease, time.Millisecond, year)},
		{name: "pharos.lock.max-count", doc: "locks held at once, and callers that wait for locks on one node", value: number(&l.Max, 1, 100_000)},
	}
}
