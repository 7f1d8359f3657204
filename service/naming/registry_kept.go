package naming

import (
	"maps"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
)

// A kept drain disables every instance at an address of a namespace, until an operator ends it.
// Unlike an ordinary drain, it is not part of a registration. Each node applies it when it computes
// an effective instance, so a new registration is never visible without it.

// String returns IP, or IP:PORT if h selects one port. The IP address is in its canonical form.
func (h Host) String() string {
	if h.Port == 0 {
		return service.CanonicalIP(h.IP)
	}
	return net.JoinHostPort(service.CanonicalIP(h.IP), strconv.Itoa(int(h.Port)))
}

// ParseHost is the inverse of [Host.String].
func ParseHost(address string) Host {
	ip, digits, _ := net.SplitHostPort(address) // digits is empty if there is no port
	if port, err := strconv.ParseUint(digits, 10, 16); err == nil {
		return Host{ip, uint16(port)}
	}
	return Host{IP: address}
}

// Kept reports whether the instance is disabled by a kept drain. Such an instance is also Drained.
func (i *Instance) Kept() bool { return i.drain == drainedKept }

type keptAddress struct {
	namespace string
	host      Host // with a canonical IP
}

// keptTable is the set of addresses that have a kept drain. Reads are lock-free.
type keptTable struct {
	mu  sync.Mutex                           // serializes writers
	all atomic.Pointer[map[keptAddress]bool] // immutable; nil if empty
}

// set adds or removes an address, and reports whether that changed the table.
func (t *keptTable) set(a keptAddress, kept bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[keptAddress]bool{}
	if old := t.all.Load(); old != nil {
		maps.Copy(next, *old)
	}
	if next[a] == kept {
		return false
	}
	next[a] = true
	if !kept {
		delete(next, a)
	}
	if len(next) == 0 {
		t.all.Store(nil)
	} else {
		t.all.Store(&next)
	}
	return true
}

// find returns the address of the kept drain that covers in. A drain of all ports comes first.
func (t *keptTable) find(namespace string, in *Instance) (Host, bool) {
	all := t.all.Load()
	if all == nil {
		return Host{}, false
	}
	h := Host{IP: service.CanonicalIP(in.IP)}
	if (*all)[keptAddress{namespace, h}] {
		return h, true
	}
	h.Port = in.Port
	return h, (*all)[keptAddress{namespace, h}]
}

// apply returns the reported instance, or a drained copy if a kept drain covers it.
func (t *keptTable) apply(namespace string, reported *Instance) *Instance {
	if _, kept := t.find(namespace, reported); !kept {
		return reported
	}
	in := *reported
	in.Enabled, in.drain = false, drainedKept
	return &in
}

// SetKept starts or ends a kept drain on this node. It scans the instances of the namespace.
func (r *Registry) SetKept(namespace string, h Host, kept bool) {
	h.IP = service.CanonicalIP(h.IP)
	if !r.kept.set(keptAddress{namespace, h}, kept) {
		return
	}
	r.eachEntry(func(e *entry) {
		if e.key.Namespace == namespace && r.refreshAt(e, h) {
			r.notify("", e.key)
		}
	})
}

// refreshAt recomputes the effective instances of e at h, and reports whether there are any.
func (r *Registry) refreshAt(e *entry, h Host) (found bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if h.Has(reg.reported) {
			r.refreshInstance(reg)
			found = true
		}
	}
	return found
}

// UndrainCommand returns the command line that ends the drain of an instance.
func (r *Registry) UndrainCommand(namespace string, in *Instance) string {
	h, kept := r.kept.find(namespace, in)
	if !kept {
		h = Host{in.IP, in.Port}
	}
	return h.UndrainCommand(namespace)
}

// UndrainCommand returns the command line that ends the drains at h.
func (h Host) UndrainCommand(namespace string) string {
	return "pharos instance drain " + service.ShellWord(h.String(), "IP:PORT") + " --undo -n " + service.ShellWord(namespace, "NAMESPACE")
}
