// Package instanceplan collects the instance writes of a dry run, so that a preview can evaluate
// their combined effect on each service.
package instanceplan

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
)

// The keys of the warnings about a loss of serving instances.
const (
	LastServing  = "last_serving_instance"
	CapacityLoss = "capacity_loss"
)

// Plan holds the planned writes of each service, in order. It is not safe for concurrent use.
type Plan map[persistence.ServiceKey][]persistence.Op

type planKey struct{}

// With returns a context in which Record collects writes, and the Plan that receives them.
func With(ctx context.Context) (context.Context, Plan) {
	p := Plan{}
	return context.WithValue(ctx, planKey{}, p), p
}

// Active reports whether ctx has a Plan.
func Active(ctx context.Context) bool { return ctx.Value(planKey{}) != nil }

// Record adds op to the Plan of ctx and reports whether it did, in which case the caller must not
// apply op. It does nothing if ctx has no Plan or op does not change an instance.
func Record(ctx context.Context, op persistence.Op) bool {
	p, ok := ctx.Value(planKey{}).(Plan)
	if !ok {
		return false
	}
	var k persistence.ServiceKey
	switch op := op.(type) {
	case persistence.PutOverlays:
		k = op.ServiceKey
	case persistence.RemoveOverlays:
		k = op.ServiceKey
	case persistence.PutInstance:
		k = op.ServiceKey
	case persistence.RemoveInstance:
		k = op.ServiceKey
	case persistence.SetHealth:
		k = op.ServiceKey
	default:
		return false
	}
	p[k] = append(p[k], op)
	return true
}
