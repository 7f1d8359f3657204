package naming

import (
	"encoding/binary"
	"hash/fnv"
)

// Digest returns a checksum of the ephemeral and persistent instances in v, so that nodes can
// compare their lists. It is 0 if v has no instances, whether or not the service exists.
func (v *View) Digest() uint64 {
	if len(v.Instances) == 0 {
		return 0
	}
	if d := v.digest.Load(); d != 0 {
		return d
	}
	h := fnv.New64a()
	var b []byte
	for _, in := range v.Instances {
		b = in.appendJSON(b[:0], v.Grouped, in.Healthy)
		b = binary.BigEndian.AppendUint32(b, uint32(len(b))) //nolint:gosec // the request size limits the instance size
		_, _ = h.Write(b)
	}
	d := max(h.Sum64(), 1)
	v.digest.Store(d)
	return d
}

// Digests calls yield with each service that has instances and its digest, until yield
// returns false. A digest is computed once per change of the service.
func (r *Registry) Digests(yield func(Key, uint64) bool) {
	more := true
	r.eachEntry(func(e *entry) {
		if !more {
			return
		}
		e.mu.Lock()
		empty := len(e.regs) == 0
		e.mu.Unlock()
		if !empty {
			more = yield(e.key, e.currentView().Digest())
		}
	})
}

// DigestsChanged reports whether any digest may have changed since the previous call. It supports
// a single caller.
func (r *Registry) DigestsChanged() bool { return r.feed.digestsChanged.Swap(false) }
