package bulk

import (
	"context"

	"github.com/pharos-registry/pharos/service/base/peers"
)

// rpcHolds is the peer request that finds the node with a plan.
const rpcHolds = "bulk.holds"

// planKey identifies a plan. It includes the user, so that another user's plan is indistinguishable from a
// missing plan.
type planKey struct {
	User string `json:"user"`
	ID   string `json:"id"`
}

func (a *Acts) holds(k planKey) bool {
	_, err := a.plans.Get(k.User, k.ID)
	return err == nil
}

// Holder returns the address of the node that holds one of the user's plans. The address is empty
// if this node holds the plan, or no node does.
func (a *Acts) Holder(ctx context.Context, user, id string) (string, error) {
	k := planKey{user, id}
	if a.holders == nil || a.holds(k) {
		return "", nil
	}
	return peers.Locate(ctx, a.holders, k, "the bulk operation plan")
}
