package resolve

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// batchDelay is how long changes accumulate between directory updates.
const batchDelay = 20 * time.Millisecond

// Registry adapts a server's naming service to Source, and keeps a Directory in sync with it.
type Registry struct {
	naming    *naming.Service
	directory *Directory
	isExposed func(namespace string) bool
	wake      chan struct{}

	mu       sync.Mutex // guards the following fields
	changed  map[naming.Key]struct{}
	complete bool // the directory's initial load has finished
}

// Follow returns a Registry that observes n. Only services in namespaces for which isExposed
// returns true get DNS names. Call it before n starts.
func Follow(n *naming.Service, d *Directory, isExposed func(namespace string) bool) *Registry {
	r := &Registry{naming: n, directory: d, isExposed: isExposed, wake: make(chan struct{}, 1), changed: map[naming.Key]struct{}{}}
	n.Observe(func(_ string, keys []naming.Key) { r.markChanged(keys...) })
	n.ObserveNames(func(k naming.Key) { r.markChanged(k) })
	return r
}

// markChanged queues services for a directory update.
func (r *Registry) markChanged(keys ...naming.Key) {
	r.mu.Lock()
	for _, k := range keys {
		if _, known := r.changed[k]; !known { // clone the key, which may share memory with a request
			r.changed[naming.Key{Namespace: strings.Clone(k.Namespace), Group: strings.Clone(k.Group), Service: strings.Clone(k.Service)}] = struct{}{}
		}
	}
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run updates the directory until ctx is canceled.
func (r *Registry) Run(ctx context.Context) error {
	loadTimer := time.NewTimer(0)
	defer loadTimer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-loadTimer.C:
			if r.naming.Ready() {
				r.loadInitial()
			} else {
				loadTimer.Reset(batchDelay)
			}
		case <-r.wake:
			r.mu.Lock()
			keys := r.changed
			r.changed = map[naming.Key]struct{}{}
			r.mu.Unlock()
			for k := range keys {
				r.update(k)
			}
			<-time.After(batchDelay)
		}
	}
}

// loadInitial adds the services that are missing from the directory once the naming service is
// ready.
func (r *Registry) loadInitial() {
	for _, v := range r.naming.Shown(func(k naming.Key) bool { return r.isExposed(k.Namespace) && r.directory.entry(k) == nil }) {
		r.directory.Put(v.Key, v.Instances)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.complete = true
}

func (r *Registry) update(k naming.Key) {
	if v := r.naming.View(k); v.Exists && r.isExposed(k.Namespace) {
		r.directory.Put(v.Key, v.Instances)
	} else {
		r.directory.Remove(k)
	}
}

var errStarting = errors.New("server is starting and has not loaded all instances yet")

// View implements Source. It returns a service's current view, or an error while the server is
// still loading instances.
func (r *Registry) View(k naming.Key) (*naming.View, error) {
	if !r.naming.Ready() {
		return nil, errStarting
	}
	return r.naming.View(k), r.naming.Known(k)
}

// Complete implements Source. It returns an error until the server and the directory have finished
// their initial load.
func (r *Registry) Complete() error {
	r.mu.Lock()
	complete := r.complete
	r.mu.Unlock()
	if !complete || r.naming.Known(naming.Key{}) != nil {
		return errStarting
	}
	return nil
}
