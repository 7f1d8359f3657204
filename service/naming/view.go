package naming

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
)

// View is an immutable snapshot of a service: its settings and its instances, with overlays applied
// and sorted by address. It caches rendered responses while they are in use.
type View struct {
	Key         Key
	Grouped     string
	Exists      bool
	Ephemeral   bool
	renderUsage usageMark
	Instances   []*Instance
	Meta        *Meta // nil if the service has no stored settings

	healthyCount, disabledCount int // counts over Instances

	served         *View    // the View with the rollout applied; nil without a rollout
	servedClusters []string // clusters in which served has a serving instance

	defaultResponse atomic.Pointer[Answer] // the cached response to an unfiltered request

	digest atomic.Uint64 // 0 until computed

	listTime        atomic.Int64 // the lowest lastRefTime of its lists; 0 until one is requested
	earlierListTime int64        // the highest listTime of the service's earlier Views

	mu        sync.Mutex // guards the following fields
	hosts     []byte     // the JSON of all instances, comma-separated
	hostEnds  []int      // the end offset of each instance in hosts
	prev      *View      // an earlier View whose JSON can be reused
	responses map[listQuery]*Answer
}

// listQuery holds the request parameters that affect a list response. It is the key of a View's
// response cache.
type listQuery struct {
	clusters     string
	healthyOnly  bool
	push         bool
	stream       bool // gRPC format: the service name has no group prefix
	omitClusters bool
	cacheMillis  int64
}

// maxCachedResponses limits the size of a View's response cache.
const maxCachedResponses = 16

// View returns the current View of k. It never returns nil.
func (r *Registry) View(k Key) *View {
	if e := r.entry(k); e != nil {
		return e.currentView()
	}
	return &View{Key: k, Grouped: k.Grouped()}
}

// currentView returns the View of e, rebuilding it if it was invalidated.
func (e *entry) currentView() *View {
	e.viewUsage.markUsed()
	if v := e.view.Load(); v != nil {
		return v
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.currentViewLocked()
}

// currentViewLocked is like currentView, but e.mu must be held.
func (e *entry) currentViewLocked() *View {
	if v := e.view.Load(); v != nil {
		return v
	}
	v := e.buildView(e.canary, e.overlay, func(reg *registration) *Instance { return reg.effective.Load() })
	if e.lastView != nil {
		v.prev = e.lastView.retire()
		v.earlierListTime = max(e.lastView.earlierListTime, e.lastView.listTime.Load())
	}
	e.lastView = v
	e.view.Store(v)
	return v
}

// buildView creates a View of e under a rollout, which may be nil. overlay and shown supply each
// instance's overlay and effective values. e.mu must be held.
func (e *entry) buildView(canary *Rollout, overlay func(overlayKey) *Overlay, shown func(*registration) *Instance) *View {
	v := &View{
		Key: e.key, Grouped: e.grouped, Exists: e.exists, Ephemeral: e.ephemeral,
		Meta: e.meta, Instances: make([]*Instance, 0, len(e.regs)),
	}
	divided := canary != nil && canary.Chosen != nil
	var off []bool
	for i, reg := range e.regs {
		in := shown(reg)
		if v.containsEqual(in) || e.isSuperseded(i) {
			continue
		}
		v.add(in)
		if divided {
			off = append(off, in.Drained() || overlay(reg.overlayKey()).isSwitchedOff())
		}
	}
	if divided {
		v.applyRollout(canary, off)
	}
	return v
}

// add appends an instance while v is being built.
func (v *View) add(in *Instance) {
	v.Instances = append(v.Instances, in)
	if in.Healthy {
		v.healthyCount++
	}
	if !in.Enabled {
		v.disabledCount++
	}
}

// containsEqual reports whether v already has an equal instance, which can happen within a batch.
// It relies on instances being added in address order.
func (v *View) containsEqual(in *Instance) bool {
	for _, o := range slices.Backward(v.Instances) {
		switch {
		case o.IP != in.IP || o.Port != in.Port:
			return false
		case o.equal(in):
			return true
		}
	}
	return false
}

// retire unlinks v from its predecessor and drops its response cache. It returns the newest View
// whose hosts are rendered, for the next View to copy from.
func (v *View) retire() *View {
	v.mu.Lock()
	defer v.mu.Unlock()
	prev := v.prev
	v.prev, v.responses = nil, nil
	if v.hostEnds != nil {
		return v
	}
	return prev
}

// selection is the set of instances that a list response includes.
type selection struct {
	picked    []int // ascending indexes into View.Instances
	protected bool  // the protection threshold applies, so all are reported as healthy
}

// selectInstances filters by cluster, enabled state and, if q.healthyOnly is set, health. If the
// service has settings, it then applies the selector and the protection threshold. consumer is the
// caller's IP, for label selectors.
func (v *View) selectInstances(q listQuery, consumer string, labels Labels) selection {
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

// inClusters reports whether cluster is in a comma-separated list. A blank list matches all
// clusters.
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

// Select returns the instances that a consumer receives. protected is true if the protection
// threshold applies, in which case all of them are reported as healthy.
func (v *View) Select(clusters string, healthyOnly bool, consumer string, labels Labels) (hosts []*Instance, protected bool) {
	v = v.servedIn(clusters)
	s := v.selectInstances(listQuery{clusters: clusters, healthyOnly: healthyOnly}, consumer, labels)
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

// lookup is like find, but returns service.NotFound for a missing instance.
func (v *View) lookup(at overlayKey) (*Instance, error) {
	if len(v.Instances) == 0 {
		return nil, service.Errorf(service.NotFound, "no ips found for cluster %s in service %s", at.cluster, v.Grouped).Because("missing")
	}
	if in := v.find(at); in != nil {
		return in, nil
	}
	return nil, service.Errorf(service.NotFound, "no matched ip found!").Because("missing")
}

func (v *View) find(k overlayKey) *Instance {
	i, _ := slices.BinarySearchFunc(v.Instances, k, func(in *Instance, k overlayKey) int {
		if c := strings.Compare(in.IP, k.ip); c != 0 {
			return c
		}
		return int(in.Port) - int(k.port)
	})
	for ; i < len(v.Instances) && v.Instances[i].IP == k.ip && v.Instances[i].Port == k.port; i++ {
		if v.Instances[i].Cluster == k.cluster {
			return v.Instances[i]
		}
	}
	return nil
}
