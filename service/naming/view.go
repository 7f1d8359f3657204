package naming

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// View is a service at one moment: its instances with their overlays, sorted by address,
// and its service-metadata record. It is never changed. It keeps what was rendered of it,
// while that is asked for.
type View struct {
	Key       Key
	Grouped   string
	Exists    bool
	Ephemeral bool
	listed    mark // what was rendered of it
	Instances []*Instance
	Meta      *Meta // nil if the service has no record

	healthy, disabled int // of Instances

	served         *View    // what callers get, if a split decides that
	servedClusters []string // in which served has an instance that serves

	base atomic.Pointer[Answer] // the answer to a request for all instances

	digest atomic.Uint64 // 0 if it is not computed yet

	mu      sync.Mutex // guards the following fields
	hosts   []byte     // all instances as JSON, with commas between them
	ends    []int      // where each of them ends in hosts
	prev    *View      // the previous View, whose rendered JSON is used again
	answers map[question]*Answer
}

// question is what a list depends on, apart from the View.
type question struct {
	clusters    string
	healthyOnly bool
	push        bool
	stream      bool  // for a connection: the service's bare name
	unsaid      bool  // without the clusters
	cache       int64 // cacheMillis
}

// maxAnswers limits the answers that one View keeps.
const maxAnswers = 16

// View returns the present View of k. It is never nil.
func (r *Registry) View(k Key) *View {
	if e := r.entry(k); e != nil {
		return e.current()
	}
	return &View{Key: k, Grouped: k.Grouped()}
}

// current returns the View of e, building it if something has changed.
func (e *entry) current() *View {
	e.used.set()
	if v := e.view.Load(); v != nil {
		return v
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if v := e.view.Load(); v != nil {
		return v
	}
	v := e.build(e.split, e.overlay, func(g *registration) *Instance { return g.now.Load() })
	if e.last != nil {
		v.prev = e.last.retire()
	}
	e.last = v
	e.view.Store(v)
	return v
}

// build returns a new View of e. e.mu is held.
func (e *entry) build(split *Split, overlay func(overlayKey) *Overlay, shown func(*registration) *Instance) *View {
	v := &View{
		Key: e.key, Grouped: e.grouped, Exists: e.exists, Ephemeral: e.ephemeral,
		Meta: e.meta, Instances: make([]*Instance, 0, len(e.regs)),
	}
	sided := split != nil && split.Chosen != nil
	var off []bool
	for i, g := range e.regs {
		in := shown(g)
		if v.shows(in) || e.outdated(i) {
			continue
		}
		if v.add(in); sided {
			off = append(off, overlay(g.overlayKey()).switchedOff())
		}
	}
	if sided {
		v.divide(split, off)
	}
	return v
}

// add appends an instance to v, which is being built.
func (v *View) add(in *Instance) {
	v.Instances = append(v.Instances, in)
	if in.Healthy {
		v.healthy++
	}
	if !in.Enabled {
		v.disabled++
	}
}

// shows reports whether v, which is being built, has an instance that looks the same, as
// those of a batch may.
func (v *View) shows(in *Instance) bool {
	for _, o := range slices.Backward(v.Instances) {
		switch {
		case o.IP != in.IP || o.Port != in.Port:
			return false
		case o.same(in):
			return true
		}
	}
	return false
}

// retire cuts the chain of Views behind v, and returns the newest one that has rendered
// its hosts.
func (v *View) retire() *View {
	v.mu.Lock()
	defer v.mu.Unlock()
	prev := v.prev
	v.prev, v.answers = nil, nil
	if v.ends != nil {
		return v
	}
	return prev
}

// selection has the instances that a list is to show.
type selection struct {
	picked    []int // indexes into View.Instances, in order
	protected bool  // too few are healthy, so all are shown as healthy
}

// pick applies the rules: clusters, enabled and healthy, and, if the service has a
// record, its selector and protection threshold. consumer is the address of the caller,
// for a selector by labels.
func (v *View) pick(q question, consumer string, labels Labels) selection {
	s := selection{picked: make([]int, 0, len(v.Instances))}
	healthy := 0
	for i, in := range v.Instances {
		if !in.Enabled || !inClusters(q.clusters, in.Cluster) {
			continue
		}
		if in.Healthy {
			healthy++
		} else if q.healthyOnly {
			continue
		}
		s.picked = append(s.picked, i)
	}
	if v.Meta == nil {
		return s
	}
	if kept := v.Meta.Selector.filter(v.Instances, s.picked, consumer, labels); len(kept) != len(s.picked) {
		s.picked, healthy = kept, 0
		for _, i := range kept {
			if v.Instances[i].Healthy {
				healthy++
			}
		}
	}
	s.protected = v.Meta.protects(healthy, len(s.picked))
	return s
}

// inClusters reports whether cluster is one of a list in CSV; blank is all.
func inClusters(csv, cluster string) bool {
	if strings.TrimSpace(csv) == "" {
		return true
	}
	for c := range strings.SplitSeq(csv, ",") {
		if c == cluster {
			return true
		}
	}
	return false
}

// Select returns the instances that a consumer is shown, and whether all are shown as
// healthy because too few are.
func (v *View) Select(clusters string, healthyOnly bool, consumer string, labels Labels) (hosts []*Instance, protected bool) {
	v = v.servedIn(clusters)
	s := v.pick(question{clusters: clusters, healthyOnly: healthyOnly}, consumer, labels)
	hosts = make([]*Instance, len(s.picked))
	for n, i := range s.picked {
		in := v.Instances[i]
		if s.protected && !in.Healthy {
			up := *in
			up.Healthy = true
			in = &up
		}
		hosts[n] = in
	}
	return hosts, s.protected
}

// Clusters returns the names of the clusters that have instances, sorted.
func (v *View) Clusters() []string {
	var names []string
	for _, in := range v.Instances {
		if !slices.Contains(names, in.Cluster) {
			names = append(names, in.Cluster)
		}
	}
	slices.Sort(names)
	return names
}
