package push

import (
	"time"
)

// Change is the earliest change of a topic that a fan-out delivers. It is used to measure the time
// from change to acknowledgment.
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
