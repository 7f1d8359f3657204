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

// Add adds p, and returns the message that it replaces, or nil.
func (w *Set) Add(p *Message) (old *Message) {
	if first := w.single; first != nil {
		*w = Set{byID: map[string]*Message{}, idByKey: map[any]string{}}
		w.Add(first)
	}
	if w.byID == nil {
		w.single = p
		return nil
	}
	if p.Key != nil {
		last := w.idByKey[p.Key]
		old = w.byID[last]
		delete(w.byID, last)
		w.idByKey[p.Key] = p.ID
	}
	w.byID[p.ID] = p
	return old
}

// Take removes and returns the message with the given ID, or nil if it is not pending.
func (w *Set) Take(id string) *Message {
	p := w.byID[id]
	if w.single != nil && w.single.ID == id {
		p = w.single
	}
	if p == nil {
		return nil
	}
	delete(w.byID, id)
	if p.Key != nil && w.idByKey[p.Key] == id {
		delete(w.idByKey, p.Key)
	}
	if len(w.byID) == 0 {
		*w = Set{} // release the maps of an idle connection
	}
	return p
}

// All yields each message. The caller may call Take during the iteration.
func (w *Set) All(yield func(*Message) bool) {
	if w.single != nil && !yield(w.single) {
		return
	}
	for _, p := range w.byID {
		if !yield(p) {
			return
		}
	}
}

// Len returns the number of messages.
func (w *Set) Len() int {
	if w.single != nil {
		return 1
	}
	return len(w.byID)
}
