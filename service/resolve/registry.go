package resolve

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// gather is how long further changes are collected after the directory was updated.
	gather = 20 * time.Millisecond
	// sweep is how often services are looked for that were created or removed without
	// instances, which the registry does not report.
	sweep = 5 * time.Second
)

// Registry is the Source of a server, and keeps a Directory up to date with it.
type Registry struct {
	naming    *naming.Service
	directory *Directory
	shows     func(namespace string) bool
	wake      chan struct{}

	mu       sync.Mutex // guards the following fields
	changed  map[naming.Key]struct{}
	complete bool // the directory has what the registry had when it became ready
}

// Follow returns the Source for the services of a registry. Those of the namespaces that shows
// accepts get names. Call it before the registry runs.
func Follow(n *naming.Service, d *Directory, shows func(namespace string) bool) *Registry {
	r := &Registry{naming: n, directory: d, shows: shows, wake: make(chan struct{}, 1), changed: map[naming.Key]struct{}{}}
	n.Observe(func(_ string, keys []naming.Key) {
		r.mu.Lock()
		for _, k := range keys {
			if _, known := r.changed[k]; !known { // a key may share the memory of its request
				r.changed[naming.Key{Namespace: strings.Clone(k.Namespace), Group: strings.Clone(k.Group), Service: strings.Clone(k.Service)}] = struct{}{}
			}
		}
		r.mu.Unlock()
		select {
		case r.wake <- struct{}{}:
		default:
		}
	})
	return r
}

// Run updates the directory until ctx ends.
func (r *Registry) Run(ctx context.Context) error {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-again.C:
			again.Reset(r.sweep())
		case <-r.wake:
			r.mu.Lock()
			keys := r.changed
			r.changed = map[naming.Key]struct{}{}
			r.mu.Unlock()
			for k := range keys {
				r.update(k)
			}
			<-time.After(gather)
		}
	}
}

// sweep adds and removes whole services, and returns when it is due again.
func (r *Registry) sweep() time.Duration {
	if !r.naming.Ready() {
		return gather
	}
	for _, v := range r.naming.Shown(func(k naming.Key) bool { return r.shows(k.Namespace) && r.directory.listing(k) == nil }) {
		r.directory.Put(v.Key, v.Instances)
	}
	for _, k := range r.directory.Keys() {
		if !r.naming.View(k).Exists {
			r.directory.Remove(k)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.complete = true
	return sweep
}

func (r *Registry) update(k naming.Key) {
	if v := r.naming.View(k); v.Exists && r.shows(k.Namespace) {
		r.directory.Put(v.Key, v.Instances)
	} else {
		r.directory.Remove(k)
	}
}

var errStarting = errors.New("the server is starting and does not know all instances yet")

// View implements Source.
func (r *Registry) View(k naming.Key) (*naming.View, error) {
	if !r.naming.Ready() {
		return nil, errStarting
	}
	return r.naming.View(k), r.naming.Known(k)
}

// Complete implements Source.
func (r *Registry) Complete() error {
	r.mu.Lock()
	complete := r.complete
	r.mu.Unlock()
	if !complete || r.naming.Known(naming.Key{}) != nil {
		return errStarting
	}
	return nil
}
