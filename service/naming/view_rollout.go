package naming

import (
	"cmp"
	"math"
	"slices"
)

// Rollout is the traffic split of a rollout. It divides a service's traffic between the chosen
// instances, usually the canary, and the others. It is immutable once set, and its functions are
// called with the service locked.
type Rollout struct {
	Chosen  func(*Instance) bool // nil means that traffic is not divided
	Others  func(*Instance) bool // nil means all instances that are not chosen
	Enables func(*Instance) bool // instances to enable although their clients registered them as disabled
	Share   float64              // percentage of traffic for the chosen instances
}

// SetRollout sets the traffic split of a service on this node. A nil rollout removes it.
func (r *Registry) SetRollout(k Key, canary *Rollout) {
	e := r.lockEntry(k)
	e.canary = canary
	for _, reg := range e.regs {
		r.refreshInstance(reg)
	}
	e.view.Store(nil)
	r.releaseEntry(e)
	r.notify("", k)
}

// ViewWith previews the View of a service under a different rollout, which may be nil.
func (r *Registry) ViewWith(k Key, canary *Rollout) *View {
	return r.ViewWithOverlays(k, canary, func(At, *Overlay) {})
}

// ViewWithOverlays previews the View of a service under a different rollout, which may be nil, and
// lets edit change a copy of each instance's overlay. It stores nothing. edit is called with the
// service locked, possibly more than once per instance.
func (r *Registry) ViewWithOverlays(k Key, canary *Rollout, edit func(At, *Overlay)) *View {
	e := r.entry(k)
	if e == nil {
		return &View{Key: k, Grouped: k.Grouped()}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	overlay := func(key overlayKey) *Overlay {
		o := *cmp.Or(e.overlay(key), &Overlay{})
		edit(At{IP: key.ip, Port: key.port, Cluster: key.cluster}, &o)
		return &o
	}
	return e.buildView(canary, overlay, func(reg *registration) *Instance {
		return canary.apply(r.kept.apply(k.Namespace, reg.reported), overlay(reg.overlayKey()))
	})
}

// apply returns the reported instance with the rollout s and the overlay o applied. Either s or o may
// be nil.
func (s *Rollout) apply(reported *Instance, o *Overlay) *Instance {
	if o == nil {
		return s.forceEnable(reported, nil)
	}
	return o.apply(s.forceEnable(reported, o))
}

// forceEnable returns the reported instance, enabled if s.Enables selects it, unless its running
// client disabled it or it is drained. The overlay is applied afterward, so an operator can still
// disable the instance.
func (s *Rollout) forceEnable(reported *Instance, o *Overlay) *Instance {
	if s == nil || reported == nil || reported.Enabled || reported.selfDisabled || reported.Drained() {
		return reported
	}
	labeled := reported
	if o != nil {
		labeled = o.apply(reported)
	}
	if !s.Enables(labeled) {
		return reported
	}
	on := *reported
	on.Enabled = true
	return &on
}

// isSwitchedOff reports whether the overlay disables the instance or removes its weight.
func (o *Overlay) isSwitchedOff() bool {
	return o != nil && ((o.Enabled != nil && !*o.Enabled) || (o.Weight != nil && *o.Weight <= 0))
}

// Served returns the View that callers receive. It has the same instances in the same order, but
// with the rollout's weights, and instances that the rollout excludes are disabled. Without a rollout, it
// returns v.
func (v *View) Served() *View {
	if v.served != nil {
		return v.served
	}
	return v
}

// servedIn returns the View for a caller that requests the given clusters: v with the rollout
// applied. It returns v itself if there is no rollout, or if the rollout sends traffic only to other
// clusters.
func (v *View) servedIn(clusters string) *View {
	if v.served == nil {
		return v
	}
	isRequested := func(c string) bool { return inClusters(clusters, c) }
	if len(v.servedClusters) > 0 && !slices.ContainsFunc(v.servedClusters, isRequested) {
		return v
	}
	return v.served
}

// Effective returns the weight that the rollout gives an instance, which is 0 if the instance is
// missing or excluded. It returns nil if no rollout divides the traffic.
func (v *View) Effective(at At) *float64 {
	if v.served == nil {
		return nil
	}
	if in := v.served.find(overlayKey{at.IP, at.Port, at.Cluster}); in != nil && in.Enabled {
		return new(in.Weight)
	}
	return new(0.0)
}

// applyRollout builds v.served. off[i] is true if instance i is drained or an operator has switched
// it off.
func (v *View) applyRollout(s *Rollout, off []bool) {
	v.served = &View{Key: v.Key, Grouped: v.Grouped, Exists: v.Exists, Ephemeral: v.Ephemeral, Meta: v.Meta}
	for i, w := range s.weights(v.Instances, off) {
		in := *v.Instances[i]
		in.Weight, in.Enabled = max(w, 0), w >= 0 // w is negative for an excluded instance; see unlistedWeight
		v.served.add(&in)
		if in.Serving() && !slices.Contains(v.servedClusters, in.Cluster) {
			v.servedClusters = append(v.servedClusters, in.Cluster)
		}
	}
}

// Instances are grouped into tiers. The first two are the sides of the rollout. Each later tier is a
// fallback that gets traffic only if the earlier tiers cannot serve it.
const (
	tierChosen = iota
	tierOthers
	tierSpare          // on neither side
	tierClientDisabled // disabled or given no weight by its client
	tierOff            // switched off by an operator; never gets traffic
	numTiers
)

func (s *Rollout) tier(in *Instance, off bool) int {
	switch {
	case off:
		return tierOff
	case !in.Enabled || in.Weight <= 0:
		return tierClientDisabled
	default:
		return s.side(in)
	}
}

func (s *Rollout) side(in *Instance) int {
	switch {
	case s.Chosen(in):
		return tierChosen
	case s.Others == nil || s.Others(in):
		return tierOthers
	default:
		return tierSpare
	}
}

// shares returns each tier's percentage of the traffic, given each tier's total serving weight.
func (s *Rollout) shares(sums [numTiers]float64) (shares [numTiers]float64) {
	if sums[tierChosen] > 0 && sums[tierOthers] > 0 {
		shares[tierChosen], shares[tierOthers] = s.Share, 100-s.Share
		return shares
	}
	order := []int{tierChosen, tierOthers, tierSpare, tierClientDisabled}
	if s.Share == 0 { // after a rollback, prefer spare instances to the chosen side
		order = []int{tierOthers, tierSpare, tierChosen, tierClientDisabled}
	}
	if i := slices.IndexFunc(order, func(t int) bool { return sums[t] > 0 }); i >= 0 {
		shares[order[i]] = 100
	}
	return shares
}

// unlistedWeight marks an instance that is omitted from lists.
const unlistedWeight = -1

// weights returns the effective weight of each instance, or unlistedWeight if the rollout excludes
// it. off[i] is true if an operator has switched off instance i.
func (s *Rollout) weights(all []*Instance, off []bool) []float64 {
	weights, tier := make([]float64, len(all)), make([]int, len(all))
	var healthy, present [numTiers]float64 // each tier's total weight, of healthy instances and of all instances
	for i, in := range all {
		tier[i] = s.tier(in, off[i])
		weights[i] = 1 // an instance without a weight needs one if its tier gets traffic
		if in.Weight > 0 {
			weights[i] = min(in.Weight, MaxWeight)
		}
		present[tier[i]] += weights[i]
		if in.Healthy {
			healthy[tier[i]] += weights[i]
		}
	}
	sums, shares := healthy, s.shares(healthy)
	if shares == [numTiers]float64{} { // No eligible instance is healthy, but the protection threshold may list them as healthy.
		sums, shares = present, s.shares(present)
	}
	bothSides := shares[tierChosen] > 0 && shares[tierOthers] > 0
	var clusters map[string]sideWeights
	if bothSides {
		clusters = mixedClusters(all, tier, weights)
	}
	for i, in := range all {
		switch t, c := tier[i], clusters[in.Cluster]; {
		case shares[t] > 0 && c != sideWeights{}: // divide the traffic within the instance's cluster
			clusterShare := (c[tierChosen] + c[tierOthers]) / (sums[tierChosen] + sums[tierOthers])
			weights[i] = shares[t] * clusterShare * min(weights[i]/c[t], 1)
		case shares[t] > 0 && bothSides: // divide the side's share among its instances
			weights[i] = shares[t] * min(weights[i]/sums[t], 1) // cap it, so that an unhealthy instance does not set the scale
		case shares[t] > 0: // one tier gets all traffic, so its weights stay as they are
		case in.Enabled && in.Weight <= 0 && shares[s.side(in)] > 0: // keep listing a zero-weight instance whose side gets traffic
			weights[i] = 0
		default:
			weights[i] = unlistedWeight
		}
	}
	if bothSides {
		scaleToIntegers(weights, func(i int) bool { return shares[tier[i]] > 0 })
	}
	return weights
}

// sideWeights holds the total weight of the healthy instances in tierChosen and in tierOthers.
type sideWeights [2]float64

// mixedClusters returns the weights of both sides by cluster, if every cluster that serves has both
// sides. Dividing the traffic within each cluster then gives the same percentage to callers that
// stay in their own cluster and to callers that do not. Otherwise no weights can satisfy both kinds
// of callers, and it returns nil.
func mixedClusters(all []*Instance, tier []int, weights []float64) map[string]sideWeights {
	clusters := map[string]sideWeights{}
	for i, in := range all {
		if in.Healthy && tier[i] <= tierOthers {
			c := clusters[in.Cluster]
			c[tier[i]] += weights[i]
			clusters[in.Cluster] = c
		}
	}
	for _, c := range clusters {
		if c[tierChosen] == 0 || c[tierOthers] == 0 {
			return nil
		}
	}
	return clusters
}

// scaleToIntegers scales weights to the smallest integers from 1 to MaxWeight that have the same
// ratio. The Go SDK, gateways and SRV records drop fractions. Round-robin balancers such as
// APISIX's serve heavy instances first, so large weights delay the first call to a canary. Only the
// weights at the indexes that include selects are scaled.
func scaleToIntegers(weights []float64, include func(i int) bool) {
	var distinct []float64
	for i, w := range weights {
		if include(i) {
			distinct = append(distinct, w)
		}
	}
	slices.Sort(distinct)
	distinct = slices.Compact(distinct)
	factor := integerFactor(distinct)
	divisor := 0
	scale := func(w float64) int { return int(max(1, math.Round(w*factor))) }
	for _, w := range distinct {
		divisor = gcd(divisor, scale(w))
	}
	for i, w := range weights {
		if include(i) {
			weights[i] = float64(scale(w) / divisor)
		}
	}
}

// integerFactor returns the smallest factor that makes all sorted weights integers of at most
// MaxWeight. If no such factor exists, it returns the factor that scales the smallest weight to
// 100, which limits rounding errors to half a percent, or a smaller factor if MaxWeight requires
// it.
func integerFactor(sorted []float64) float64 {
	const tolerance = 1e-6 // for floating-point error
	smallest, largest := sorted[0], sorted[len(sorted)-1]
	for n := 1.0; n*(largest/smallest) <= MaxWeight+tolerance; n++ {
		factor := n / smallest
		if !slices.ContainsFunc(sorted, func(w float64) bool { return math.Abs(w*factor-math.Round(w*factor)) > tolerance }) {
			return factor
		}
	}
	return min(100/smallest, MaxWeight/largest)
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
