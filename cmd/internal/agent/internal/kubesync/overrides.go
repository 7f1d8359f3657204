package kubesync

import (
	"cmp"
	"net/netip"
	"time"
)

// The servers store an operator's override by address, and delete it two seconds after its instance
// is deregistered. The worker ties the override to the pod instead: an overridden instance stays
// registered while its pod is unready, and its address stays vacant for reuseDelay before another
// pod gets it.
const reuseDelay = 4 * time.Second

// vacancy is an address whose override the servers have yet to delete.
type vacancy struct {
	pod   string // the pod that had the address
	until time.Time
}

// differentPods reports whether two pod UIDs are both known, and differ.
func differentPods(a, b string) bool { return a != "" && b != "" && a != b }

// overriddenPod returns the pod of a listed instance, and whether an operator has changed the
// instance. planned is the metadata to expect if this process has not registered the instance.
func (w *worker) overriddenPod(at netip.AddrPort, own map[netip.AddrPort]instance, planned string) (pod string, overridden bool) {
	in, ok := own[at]
	if !ok {
		return "", false
	}
	listed, written := in.spec(), w.written[at]
	if written.current { // otherwise it may be a copy of the listed instance, including its override
		planned = written.metadata
	}
	return cmp.Or(written.pod, listed.pod), !in.Enabled || in.Weight != 1 || listed.metadata != planned
}

// admits reports whether a planned endpoint should be in the registry now.
func (w *worker) admits(at netip.AddrPort, s spec, own map[netip.AddrPort]instance) bool {
	if differentPods(w.vacant[at].pod, s.pod) {
		return false
	}
	if pod, overridden := w.overriddenPod(at, own, s.metadata); overridden {
		return !differentPods(pod, s.pod)
	}
	return s.ready
}
