package rollout

import (
	"context"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

const rpcDrain = "drain address"

// The actions of a drainMessage. Each of the first three includes the ones before it.
const (
	drainHold  = "hold"  // drain the instances and renew the lease
	drainCount = "count" // count the subscribers that have not acknowledged
	drainTrack = "track" // discard earlier acknowledgments and push again
	drainEnd   = "end"   // release the lease
	drainUndo  = "undo"  // restore the instances
)

// drainMessage is one round of an address drain, which is sent to every node.
type drainMessage struct {
	Action string
	Host   naming.Host
	Keys   []naming.Key
	User   string
	Kept   bool `json:",omitempty"` // a kept drain disables the instances, so the message must not drain them
}

// drainStatus is the response of one node to a drainMessage, or the sum for all nodes.
type drainStatus struct {
	receipts

	Listed      int // services in which an instance was not drained when the message arrived
	Pending     int // subscriptions without an acknowledgment
	SilentNodes int

	Pollers inventory.IDs `json:",omitempty"` // the HTTP subscriptions in Pending
}

// queryDrain performs an action for all ports of t. It sends one message per port.
// The ports share their subscribers and nodes, so the counts are not added.
func (s *Service) queryDrain(ctx context.Context, t *DrainTarget, action string, keys []naming.Key) (worst drainStatus) {
	hosts := t.hosts()
	all := make([]drainStatus, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() { all[i] = s.broadcastDrain(ctx, drainMessage{action, h, keys, t.User, t.kept != nil}) })
	}
	wg.Wait()
	for _, x := range all {
		worst.Listed = max(worst.Listed, x.Listed)
		worst.SilentNodes = max(worst.SilentNodes, x.SilentNodes)
		if x.Pending > worst.Pending {
			worst.Pending, worst.Waiting = x.Pending, x.Waiting
		}
	}
	return worst
}

// broadcastDrain sends m to all nodes that are up, including this one. The subscribers of a node
// that is down receive the current instance list when they reconnect.
func (s *Service) broadcastDrain(ctx context.Context, m drainMessage) drainStatus {
	responses, statuses := s.drainQuery.All(ctx, m)
	sum := drainStatus{SilentNodes: statuses.Unresponsive()}
	for _, a := range responses {
		sum.Listed += a.Value.Listed
		sum.Pending += a.Value.Pending - sum.Pollers.Merge(a.Value.Pollers)
		sum.merge(a.Value.receipts)
	}
	sum.Pending -= sum.dropServed(sum.Pollers)
	return sum
}

func (s *Service) localDrain(m drainMessage) (status drainStatus) {
	isListed := func(in *naming.Instance) bool {
		if m.Kept {
			return m.Host.Has(in) && !in.Kept()
		}
		return m.Host.Has(in) && in.Drainable() && !in.Drained()
	}
	for _, k := range m.Keys {
		switch m.Action {
		case drainEnd:
			s.o.Naming.EndDrain(k, m.Host)
		case drainUndo:
			s.o.Naming.Undrain(k, m.Host, m.User)
		case drainTrack:
			s.o.Hub.ResetReceipts(push.Topic(k))
			fallthrough
		case drainCount:
			s.countPending(k, &status)
			fallthrough
		case drainHold:
			if slices.ContainsFunc(s.o.Naming.View(k).Instances, isListed) {
				status.Listed++
			}
			if !m.Kept {
				s.o.Naming.Drain(k, m.Host, m.User)
			}
		}
	}
	return status
}

// countPending adds to status the local subscribers of k that have neither acknowledged a push nor
// polled since the receipts were reset. It ignores subscribers without permission, which get no pushes.
func (s *Service) countPending(k naming.Key, status *drainStatus) {
	hasAcked := s.o.Hub.Receipts(push.Topic(k), 0)
	s.o.Naming.Followers(k, func(f naming.Follower) {
		if f.Denied {
			return
		}
		hasList := hasAcked(f.ClientID, f.Clusters)
		status.add(k, &f, hasList)
		if !hasList {
			status.Pending++
			status.Pollers = appendPoller(status.Pollers, k, f.ClientID, f.Clusters)
		}
	})
}
