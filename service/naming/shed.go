package naming

import (
	"sync/atomic"
	"time"
)

// An instance's JSON uses as much memory as the rest of its registry state, and each kind of query
// has its own copy. The JSON is therefore cached only for services that are being queried.

// viewEvictionInterval is the minimum time that an unused View and its JSON stay cached.
const shedEvery = time.Minute

// usageMark tracks whether a cached value was used since the last eviction pass.
type mark struct {
	left atomic.Int32 // eviction passes until the value counts as unused
}

// markUsed records a use. It writes at most once per eviction pass, to avoid cache line contention
// between readers.
func (m *mark) set() {
	if m.left.Load() != 2 {
		m.left.Store(2)
	}
}

// isUnused reports whether the value was never used or an eviction pass found it unused.
func (m *mark) spent() bool { return m.left.Load() == 0 }

// checkUsed ages the mark by one eviction pass, and reports whether the value was used since the
// previous pass.
func (m *mark) take() bool { return !m.spent() && m.left.Add(-1) > 0 }

// evictViews drops the cached Views and responses that were not used recently.
func (r *Registry) shed() {
	r.eachEntry(func(e *entry) {
		if !e.used.spent() { // avoid locking entries without a View
			e.shed()
		}
	})
}

// evictView drops e's View if it was not used since the last call. Otherwise it drops only unused
// rendered JSON.
func (e *entry) shed() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.last == nil {
		return
	}
	if !e.used.take() {
		e.last = nil
		e.view.Store(nil)
		return
	}
	e.last.shed()
	if served := e.last.served; served != nil {
		served.shed()
	}
}

// evictRendered drops v's JSON if no list was requested since the last call. v is not retired, so
// no other View copies from it.
func (v *View) shed() {
	if v.listed.take() {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.base.Store(nil)
	v.hosts, v.ends, v.prev, v.answers = nil, nil, nil, nil
}
