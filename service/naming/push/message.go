// Package push notifies subscribers of service changes. A [Hub] batches changes per topic, renders
// each payload once, and queues it per connection. A slow subscriber can neither delay writers nor
// use unbounded memory. A [Link] paces the pushes of a connection by its acknowledgments.
package push

import (
	"sync"
	"sync/atomic"
	"time"
)

// Topic identifies a service that clients subscribe to.
type Topic struct{ Namespace, Group, Service string }

// Subscriber is one subscriber of a topic.
type Subscriber struct {
	ID       string // the connection ID
	Clusters string // comma-separated, as requested; "" means all
	Unsaid   bool   // omit the clusters field, because the request had none
	Consumer string // the subscriber's IP if its list depends on it, otherwise ""
	Hidden   bool   // the subscriber is not allowed to see the instances
}

// Form is the format of a push.
type Form uint8

// The push formats.
const (
	// Datagram is the UDP format of the 1.x SDKs.
	Datagram Form = iota
	// Stream is the format for gRPC connections.
	Stream
)

// Content is a push payload in one format. It is rendered once and shared by all recipients, so it
// must not be modified after it is queued.
type Content struct {
	// Type is the payload type, for connections that carry several types.
	Type string
	// Body is the payload, usually JSON.
	Body []byte
	// Source is what a connection needs to complete a Body from Options.List. It is otherwise nil.
	Source any
	// Seq is a sequence number that increases within this process. Subscribers echo it to
	// acknowledge the message. It fits in 53 bits, the integer range of JavaScript.
	Seq int64
	// Change is the change that caused the push. It is nil for an initial push or a retry.
	Change *Change
	// Empty is true if the payload lists no instances.
	Empty bool
	// Checksum identifies the list in a Datagram across nodes.
	Checksum uint32

	acks *ackSet // nil unless acknowledgments are being tracked

	once sync.Once
	wire []byte
}

// Wire returns the wire encoding of c. It calls enc only once and caches the result.
func (c *Content) Wire(enc func(*Content) []byte) []byte {
	c.once.Do(func() { c.wire = enc(c) })
	return c.wire
}

// Message is a message for one connection.
type Message struct {
	// Key identifies the subject of the message, and must be comparable. A newer message with the
	// same Key replaces a message that has not been sent yet.
	Key any
	*Content
}

// Conn is a connection to a subscriber. On an attached connection, only one goroutine calls Send at
// a time. Send may block under backpressure, and returns an error only if the message definitely
// was not sent. Close may be called at any time and more than once, and it unblocks Send.
type Conn interface {
	Send(m Message) error
	Close()
}

// sequence generates strictly increasing Content.Seq values from the Unix time in microseconds.
type sequence struct{ last atomic.Int64 }

func (s *sequence) next() int64 {
	for {
		last := s.last.Load()
		n := max(time.Now().UnixMicro(), last+1)
		if s.last.CompareAndSwap(last, n) {
			return n
		}
	}
}
