package push

import "time"

// largeListBytes is the size from which a list is reported. The Java SDK rejects a message above
// 10 MiB by default, whether or not it is compressed.
const largeListBytes = 8 << 20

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

// LargeLists returns the subscribed topics whose last push was near the size limit of an SDK or above
// it, with that size in bytes.
func (h *Hub) LargeLists() map[Topic]int {
	all := map[Topic]int{}
	for key, size := range h.largeLists.Range {
		if t, _ := key.(Topic); h.o.Followed == nil || h.o.Followed(t) {
			all[t], _ = size.(int)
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
		h.largeLists.Store(t, size)
	} else if complete {
		h.largeLists.Delete(t)
	}
}
