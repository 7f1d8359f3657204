package push

// Connections returns the number of attached connections.
func (h *Hub) Connections() (n int) {
	for range h.outboxes {
		n++
	}
	return n
}
