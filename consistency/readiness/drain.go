package readiness

// This file has the states that the drain service enters and leaves.

// SetDrained records that an operator has drained this node, or has canceled the drain. It reports whether
// that is a change.
func (t *Tracker) SetDrained(drained bool) (changed bool) {
	if t.drainedByOperator.Swap(drained) == drained {
		return false
	}
	t.drained.Store(drained)
	return true
}

// DrainForStop drains this node, except that it keeps its gRPC clients.
func (t *Tracker) DrainForStop() { t.drained.Store(true) }

// IsDrained reports whether an operator has drained this node, or it delays its stop.
func (t *Tracker) IsDrained() bool { return t.drained.Load() }

// SetEvacuating records whether this node moves its clients to healthier nodes. It reports whether that is a
// change.
func (t *Tracker) SetEvacuating(evacuating bool) (changed bool) {
	return t.evacuating.Swap(evacuating) != evacuating
}

// IsEvacuating reports whether this node is moving its clients to healthier nodes.
func (t *Tracker) IsEvacuating() bool { return t.evacuating.Load() }

// RedirectsClients reports whether this node sends its gRPC clients to other nodes, because an operator has
// drained it or it is evacuating.
func (t *Tracker) RedirectsClients() bool { return t.drainedByOperator.Load() || t.evacuating.Load() }

// SetHealthierPeer records whether another node would serve this node's clients better.
func (t *Tracker) SetHealthierPeer(exists bool) { t.hasHealthierPeer.Store(exists) }
