package rollout

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

const (
	rpcDelivery         = "delivery"
	maxSampledAddresses = 10
)

// Delivery reports which subscribers have not yet acknowledged or polled a plan's final weights.
type Delivery struct {
	Subscribers int      `json:"subscribers"`
	Pending     int      `json:"pending"`
	Addresses   []string `json:"addresses,omitempty"`   // up to maxSampledAddresses of the pending subscribers' addresses
	SilentNodes int      `json:"silentNodes,omitempty"` // nodes that are up but have not reported their subscribers
}

// nodeDelivery is the response of one node.
type nodeDelivery struct {
	Delivery
	receipts

	Pollers        inventory.IDs `json:"pollers,omitempty"`        // the HTTP subscribers
	PendingPollers inventory.IDs `json:"pendingPollers,omitempty"` // those that are pending
}

type deliveryRequest struct {
	Key      naming.Key
	Revision int64
}

// queryDelivery returns the acknowledgment status of a service's subscribers, with one query to all
// nodes for all plans in the Confirming state. It returns the zero Delivery if no plan is in that
// state. It ignores the subscribers of a node that is down, because they receive the current
// instance list when they reconnect to another node.
func (s *Service) queryDelivery(ctx context.Context, k naming.Key, plans []Plan) (d Delivery) {
	q := deliveryRequest{Key: k}
	for _, p := range plans {
		if p.State == Confirming {
			q.Revision = max(q.Revision, p.Shifted)
		}
	}
	if q.Revision == 0 {
		return d
	}
	responses, statuses := s.deliveryQuery.All(ctx, q)
	d.SilentNodes = statuses.Unresponsive()
	var pollers, pendingPollers inventory.IDs
	var all receipts
	for i := range responses {
		node := &responses[i].Value
		d.Subscribers += node.Subscribers - pollers.Merge(node.Pollers)
		d.Pending += node.Pending - pendingPollers.Merge(node.PendingPollers)
		d.SilentNodes += node.SilentNodes
		all.merge(node.receipts)
		if len(node.Waiting) == 0 { // For 0.9.0: its nodes report only addresses
			d.Addresses = append(d.Addresses, node.Addresses...)
		}
	}
	d.Pending -= all.dropServed(pendingPollers)
	for i := range all.Waiting {
		d.Addresses = append(d.Addresses, all.Waiting[i].Address)
	}
	d.Addresses = sampleAddresses(d.Addresses)
	return d
}

func (s *Service) localDelivery(q deliveryRequest) (d nodeDelivery) {
	if s.plans.Read(q.Key.Record()).Revision < q.Revision { // this node may not have applied the final weights, which precede q.Revision in the Raft log
		return nodeDelivery{SilentNodes: 1}
	}
	hasAcked := s.o.Hub.Receipts(push.Topic(q.Key), q.Revision)
	s.o.Naming.Followers(q.Key, func(f naming.Follower) {
		d.Pollers = appendPoller(d.Pollers, q.Key, f.ClientID, f.Clusters)
		d.Subscribers++
		hasList := hasAcked(f.ClientID, f.Clusters)
		d.add(q.Key, &f, hasList)
		if !hasList {
			d.Pending, d.Addresses = d.Pending+1, append(d.Addresses, f.By.Address)
			d.PendingPollers = appendPoller(d.PendingPollers, q.Key, f.ClientID, f.Clusters)
		}
	})
	d.Addresses = sampleAddresses(d.Addresses)
	return d
}

func sampleAddresses(addresses []string) []string {
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	return addresses[:min(len(addresses), maxSampledAddresses)]
}
