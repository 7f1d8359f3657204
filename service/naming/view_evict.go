package naming

import (
	"sync/atomic"
	"time"
)

// An instance's JSON uses as much memory as the rest of its registry state, and each kind of query
// has its own copy. The JSON is therefore cached only for services that are being queried.

// viewEvictionInterval is the minimum time that an unused View and its JSON stay cached.
const viewEvictionInterval = time.Minute

// usageMark tracks whether a cached value was used since the last eviction pass.
type usageMark struct {
	checksLeft atomic.Int32 // eviction passes until the value counts as unused
}

// markUsed records a use. It writes at most once per eviction pass, to avoid cache line contention
// between readers.
func (m *usageMark) markUsed() {
	if m.checksLeft.Load() != 2 {
		m.checksLeft.Store(2)
	}
}

// isUnused reports whether the value was never used or an eviction pass found it unused.
func (m *usageMark) isUnused() bool { return m.checksLeft.Load() == 0 }

// checkUsed ages the mark by one eviction pass, and reports whether the value was used since the
// previous pass.
func (m *usageMark) checkUsed() bool { return !m.isUnused() && m.checksLeft.Add(-1) > 0 }

// evictViews drops the cached Views and responses that were not used recently.
func (r *Registry) evictViews() {
	r.eachEntry(func(e *entry) {
		if !e.viewUsage.isUnused() { // avoid locking entries without a View
			e.evictView()
		}
	})
}

// evictView drops e's View if it was not used since the last call. Otherwise it drops only unused
// rendered JSON.
func (e *entry) evictView() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.lastView == nil {
		return
	}
	// In a cluster, the replica comparison needs every digest again after any change.
	isCompared := e.feed.r.replicas != nil && e.lastView.digest.Load() != 0 && len(e.regs) > 0
	if !e.viewUsage.checkUsed() && !isCompared {
		e.lastView = nil
		e.view.Store(nil)
		return
	}
	e.lastView.evictRendered()
	if served := e.lastView.served; served != nil {
		served.evictRendered()
	}
}

// evictRendered drops v's JSON if no list was requested since the last call. This is safe because v
// is the latest View, so no other View copies JSON from it.
func (v *View) evictRendered() {
	if v.renderUsage.checkUsed() {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.defaultResponse.Store(nil)
	v.hosts, v.hostEnds, v.prev, v.responses = nil, nil, nil, nil
}
