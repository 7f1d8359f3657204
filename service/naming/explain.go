package naming

// Omission is the reason why an instance is missing from a list.
type Omission string

// The reasons for omission, in the order in which the filters apply.
const (
	Listed       Omission = ""
	IsDisabled   Omission = "disabled"
	NoShare      Omission = "split"
	OtherCluster Omission = "other_cluster"
	IsUnhealthy  Omission = "unhealthy"
	NotSelected  Omission = "selector"
)

// Omissions returns, for each of v.Instances, the reason why Select omits it. To avoid duplicating
// the rules, it repeats the selection with one more filter each time and records where each
// instance drops out.
func (v *View) Omissions(clusters string, healthyOnly bool, consumer string, labels Labels) (why []Omission, protected bool) {
	why = make([]Omission, len(v.Instances))
	for i, in := range v.Instances {
		if why[i] = IsDisabled; in.Enabled {
			why[i] = NoShare
		}
	}
	v = v.servedIn(clusters)
	mark := func(s selection, next Omission) {
		for _, i := range s.picked {
			why[i] = next
		}
	}
	q := question{clusters: clusters, healthyOnly: healthyOnly}
	mark(v.pick(question{}, "", nil), OtherCluster)
	mark(v.pick(question{clusters: clusters}, "", nil), IsUnhealthy)
	mark(v.pick(q, "", nil), NotSelected)
	final := v.pick(q, consumer, labels)
	mark(final, Listed)
	return why, final.protected
}
