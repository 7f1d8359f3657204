package push

import "time"

// largeListBytes is the size from which a list is reported. The Java SDK rejects a message above
// 10 MiB by default, whether or not it is compressed.
const largeListBytes = 8 << 20

// largeListMemory is how long a large list without subscribers is reported. They may be reconnecting
// because of its size.
const largeListMemory = time.Minute

type largeList struct {
	size   int
	pushed time.Time
}

// Lagging returns the connections that have owed the acknowledgment of a list for longer than their
// timeout, with that time.
func (h *Hub) Lagging() map[string]time.Duration {
	all, now := map[string]time.Duration{}, time.Now()
	for o := range h.outboxes {
		if o.link == nil {
			continue
		}
		if lag := o.link.lag(now); lag > o.link.timeout {
			all[o.id] = lag
		}
	}
	return all
}

// LargeLists returns the topics whose last push was near the size limit of an SDK or above
// it, with that size in bytes.
func (h *Hub) LargeLists() map[Topic]int {
	all := map[Topic]int{}
	for key, v := range h.largeLists.Range {
		list, _ := v.(largeList)
		if t, _ := key.(Topic); time.Since(list.pushed) < largeListMemory || h.o.Followed == nil || h.o.Followed(t) {
			all[t] = list.size
		} else {
			h.largeLists.Delete(key)
		}
	}
	return all
}

// noteSizes updates LargeLists after a fan-out. complete reports whether it included all subscribers.
func (h *Hub) noteSizes(t Topic, messages map[audience]Message, complete bool) {
	size := 0
	for to, m := range messages {
		if to.form == Stream {
			size = max(size, len(m.Body))
		}
	}
	if size >= largeListBytes {
		h.largeLists.Store(t, largeList{size, time.Now()})
	} else if complete {
		h.largeLists.Delete(t)
	}
}
