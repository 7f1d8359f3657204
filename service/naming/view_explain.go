package naming

// Omission is the reason why an instance is missing from a list.
type Omission string

// The reasons for omission, in the order in which the filters apply.
const (
	Listed       Omission = "" // not omitted
	IsDisabled   Omission = "disabled"
	NoShare      Omission = "split" // the traffic split gives it no traffic
	OtherCluster Omission = "other_cluster"
	IsUnhealthy  Omission = "unhealthy"
	NotSelected  Omission = "selector" // the service's label selector excludes it
)

// Omissions returns, for each of v.Instances, the reason why Select omits it. To avoid duplicating
// the rules, it repeats the selection with one more filter each time and records where each
// instance drops out.
func (v *View) Omissions(clusters string, healthyOnly bool, consumer string, labels Labels) (reasons []Omission, protected bool) {
	reasons = make([]Omission, len(v.Instances))
	for i, in := range v.Instances {
		reasons[i] = IsDisabled
		if in.Enabled {
			reasons[i] = NoShare
		}
	}
	v = v.servedIn(clusters)
	mark := func(s selection, next Omission) {
		for _, i := range s.picked {
			reasons[i] = next
		}
	}
	q := listQuery{clusters: clusters, healthyOnly: healthyOnly}
	mark(v.selectInstances(listQuery{}, "", nil), OtherCluster)
	mark(v.selectInstances(listQuery{clusters: clusters}, "", nil), IsUnhealthy)
	mark(v.selectInstances(q, "", nil), NotSelected)
	final := v.selectInstances(q, consumer, labels)
	mark(final, Listed)
	return reasons, final.protected
}

// HasInstanceIn reports whether any instance is in one of the comma-separated clusters. A blank list means
// all clusters.
func (v *View) HasInstanceIn(clusters string) bool {
	for _, in := range v.Instances {
		if inClusters(clusters, in.Cluster) {
			return true
		}
	}
	return false
}
