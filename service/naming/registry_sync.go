package naming

import (
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// MetaSyncCurrent is the metadata key with which a Kubernetes sync says whether its view of
// Kubernetes was up to date when it registered a mirror: "true" or "false". A sync that sets the key
// confirms each service within syncTimeout, by registering one of its mirrors with "true".
const MetaSyncCurrent = "pharos.sync.current"

const syncTimeout = time.Minute

// trackSync adds reg's service to r.synced if a sync has registered reg. entry.mu must be held.
func (r *Registry) trackSync(reg *registration) {
	if _, ok := reg.syncState(); ok {
		r.synced.Store(reg.entry, nil)
	}
}

// syncState returns the value of MetaSyncCurrent, and whether a sync has registered reg. entry.mu
// must be held.
func (reg *registration) syncState() (current, ok bool) {
	if reg.client.connected || !reg.reported.Ephemeral {
		return false, false
	}
	value, ok := reg.reported.Metadata.Get(MetaSyncCurrent)
	return value == "true", ok && isMirror(reg.reported)
}

// EachStalledSync calls fn with each service that a sync has not confirmed in time, and with the
// MetaOrigin of that sync.
func (r *Registry) EachStalledSync(fn func(k Key, origin string)) {
	for key := range r.synced.Range {
		e, _ := key.(*entry)
		for origin, confirmed := range r.syncsOf(e) {
			if !confirmed {
				fn(e.key, origin)
			}
		}
	}
}

// syncsOf returns, by origin, whether each sync with instances in e has confirmed them in time. It
// stops tracking a service that has no such instances.
func (r *Registry) syncsOf(e *entry) map[string]bool {
	confirmed, oldest := map[string]bool{}, lease.Now()-syncTimeout.Milliseconds()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if current, ok := reg.syncState(); ok {
			origin, _ := reg.reported.Metadata.Get(MetaOrigin)
			confirmed[origin] = confirmed[origin] || (current && reg.lastBeat.Load() >= oldest)
		}
	}
	if len(confirmed) == 0 {
		r.synced.Delete(e)
	}
	return confirmed
}
