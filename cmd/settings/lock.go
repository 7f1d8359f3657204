package settings

import "time"

// Locks holds the distributed lock settings.
type Locks struct {
	Lease    time.Duration // nacos.lock.default_expire_time: default lease duration
	MaxLease time.Duration // nacos.lock.max_expire_time
	Max      int           // pharos.lock.max-count: maximum number of locks held at a time
}

func defaultLocks() Locks {
	return Locks{Lease: 30 * time.Second, MaxLease: 30 * time.Minute, Max: 10_000}
}

func (l *Locks) keys() []settingDef {
	const year = 365 * 24 * time.Hour
	return []settingDef{
		{name: "nacos.lock.default_expire_time", doc: "Lease duration of a distributed lock if the client does not specify one, in milliseconds.", value: millis(&l.Lease, time.Millisecond, year)},
		{name: "nacos.lock.max_expire_time", doc: "Maximum lease duration of a distributed lock, in milliseconds.", value: millis(&l.MaxLease, time.Millisecond, year)},
		{name: "pharos.lock.max-count", doc: "Maximum number of distributed locks held at the same time. It also limits the number of clients waiting for locks on each node.", value: number(&l.Max, 1, 100_000)},
	}
}
