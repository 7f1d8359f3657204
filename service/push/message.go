// Package push notifies subscribers of changes. Its Hub knows the connections, merges
// changes that follow each other closely, and never lets a slow reader delay a writer or
// fill the memory.
package push

import (
	"sync"
	"sync/atomic"
	"time"
)

// Topic is what subscribers subscribe to: a service of a namespace.
type Topic struct{ Namespace, Group, Service string }

// Subscriber is one subscriber of a topic.
type Subscriber struct {
	ID       string // of its connection
	Clusters string // as requested, comma separated; "" is all
	Unsaid   bool   // the request had no member for clusters
	Consumer string // its address if its list depends on that, else ""
	Hidden   bool   // it may not see the instances
}

// Form is the format of a push.
type Form uint8

// The forms.
const (
	// Datagram is what 1.x SDKs read from UDP.
	Datagram Form = iota
	// Stream is what SDKs read from their gRPC connection.
	Stream
)

// Content is the content of a push in one form. All messages of one change share it, so
// that it is rendered once. It must not be changed after it was handed over.
type Content struct {
	// Type names the payload for connections that carry several kinds.
	Type string
	// Body is the text, usually JSON.
	Body []byte
	// Seq is unique in this process and grows: subscribers return it to acknowledge the
	// message. It fits into 53 bits, the limit of a JavaScript client.
	Seq int64
	// Change is what caused the push; nil for a greeting or a repetition.
	Change *Change
	// Empty is set if nothing is listed.
	Empty bool

	receipts *receipts // nil: nobody asks who has acknowledged it

	once sync.Once
	wire []byte
}

// Wire returns the body as enc encodes it for the network. It is encoded once.
func (c *Content) Wire(enc func(*Content) []byte) []byte {
	c.once.Do(func() { c.wire = enc(c) })
	return c.wire
}

// Message is a message for one connection.
type Message struct {
	// Key identifies the subject of the message. A newer message with the same Key
	// replaces one that has not been sent yet. It must be comparable.
	Key any
	*Content
}

// Conn is a connection to a subscriber. For an attached connection Send is called by one
// goroutine at a time. It may block while the connection accepts bytes slowly, and
// returns an error if the message certainly was not sent. Close may be called at any
// time, more than once, and ends a blocked Send.
type Conn interface {
	Send(m Message) error
	Close()
}

// sequence makes the Seq of contents: microseconds since 1970, and never the same number
// twice.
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
