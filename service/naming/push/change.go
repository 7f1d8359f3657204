package push

import (
	"time"
)

// Change records when a topic changed, to measure the time from change to acknowledgment. If one
// fan-out delivers several changes, Change describes the earliest.
type Change struct {
	topic    Topic
	at       time.Time
	notified func(Topic, time.Duration)
}

// Arrived records that a subscriber has acknowledged the change. c may be nil.
func (c *Change) Arrived() {
	if c != nil && c.notified != nil {
		c.notified(c.topic, time.Since(c.at))
	}
}
