// Package unacked tracks the unacknowledged pushes of a gRPC connection.
package unacked

import "time"

// Message is a push that awaits its acknowledgment.
type Message struct {
	ID   string
	Key  any         // a later message with the same non-nil key replaces this one
	Due  time.Time   // acknowledgment deadline
	Done func(error) // completion callback; receives nil on success
}

// Set holds the pending messages of a connection, at most one per key. The zero value is empty. A
// Set is not safe for concurrent use.
type Set struct {
	single  *Message // avoids the maps in the common case of one message
	byID    map[string]*Message
	idByKey map[any]string // maps each key to its message ID
}

// Add adds m, and returns the message that it replaces, or nil.
func (s *Set) Add(m *Message) (old *Message) {
	if first := s.single; first != nil {
		*s = Set{byID: map[string]*Message{}, idByKey: map[any]string{}}
		s.Add(first)
	}
	if s.byID == nil {
		s.single = m
		return nil
	}
	if m.Key != nil {
		last := s.idByKey[m.Key]
		old = s.byID[last]
		delete(s.byID, last)
		s.idByKey[m.Key] = m.ID
	}
	s.byID[m.ID] = m
	return old
}

// Take removes and returns the message with the given ID, or nil if it is not pending.
func (s *Set) Take(id string) *Message {
	m := s.byID[id]
	if s.single != nil && s.single.ID == id {
		m = s.single
	}
	if m == nil {
		return nil
	}
	delete(s.byID, id)
	if m.Key != nil && s.idByKey[m.Key] == id {
		delete(s.idByKey, m.Key)
	}
	if len(s.byID) == 0 {
		*s = Set{} // release the maps of an idle connection
	}
	return m
}

// All yields each message. The caller may call Take during the iteration.
func (s *Set) All(yield func(*Message) bool) {
	if s.single != nil && !yield(s.single) {
		return
	}
	for _, m := range s.byID {
		if !yield(m) {
			return
		}
	}
}

// Len returns the number of messages.
func (s *Set) Len() int {
	if s.single != nil {
		return 1
	}
	return len(s.byID)
}
