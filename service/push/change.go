package push

import (
	"time"
)

// Change is the first change of a topic that a fan-out includes. It times the acknowledgements.
type Change struct {
	topic    Topic
	at       time.Time
	notified func(Topic, time.Duration)
}

// Arrived records an acknowledgement of the change. c may be nil.
func (c *Change) Arrived() {
	if c != nil && c.notified != nil {
		c.notified(c.topic, time.Since(c.at))
	}
}
