package naming

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// A gRPC client subscribes again when its node stops. A 1.x client does not notice the stop, and would
// get no UDP push until its next poll. A stopping node therefore passes these subscriptions to its peers.
const (
	// callAdoptSubscriptions is the peer RPC of the handover.
	callAdoptSubscriptions = "naming.adoptSubscriptions"
	// subscriptionHandoverTimeout limits how long an unresponsive peer can delay the stop.
	subscriptionHandoverTimeout = 500 * time.Millisecond
	// subscriptionHandoverBatch is the number of subscriptions in one request.
	subscriptionHandoverBatch = 2000
)

// handedSubscription is a UDP subscription in a handover.
type handedSubscription struct {
	Subscriber Subscriber `json:"subscriber"`
	Caller     Caller     `json:"caller"` // Subscriber.By, which is not encoded
}

// HandOverSubscriptions passes this node's UDP subscriptions to the other nodes. Call it when a
// cluster node stops. A failure only delays the next change until the client polls again.
func (s *Service) HandOverSubscriptions(ctx context.Context) {
	if s.replicas == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, subscriptionHandoverTimeout)
	defer cancel()
	all := s.subscriptions.udpSubscriptions()
	var wg sync.WaitGroup
	for _, m := range s.replicas.Members.View().Peers() {
		wg.Go(func() {
			for batch := range slices.Chunk(all, subscriptionHandoverBatch) {
				if _, err := peer.Call[[]handedSubscription, struct{}](ctx, s.replicas.Peer, m.PeerAddr(), callAdoptSubscriptions, batch); err != nil {
					s.replicas.log.Debug("failed to hand over subscriptions", "node", m.Addr, "error", err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func (s *subscriptionService) udpSubscriptions() []handedSubscription {
	var clients []*client
	s.eachClient(func(c *client) {
		if !c.connected {
			clients = append(clients, c)
		}
	})
	var all []handedSubscription
	for _, c := range clients {
		c.mu.Lock()
		for _, b := range c.subs {
			all = append(all, handedSubscription{b.subscriber(), b.options.Value().caller})
		}
		c.mu.Unlock()
	}
	return all
}

// serveHandover adopts the subscriptions of stopping peers. Each counts as a poll: this node checks
// its permission, and it expires when its client stays idle.
func (s *subscriptionService) serveHandover() {
	peer.Handle(s.replicas.Peer, callAdoptSubscriptions, func(_ context.Context, batch []handedSubscription) (struct{}, error) {
		for i := range batch {
			handed := &batch[i]
			handed.Subscriber.By = handed.Caller
			s.Subscribe(handed.Subscriber)
		}
		return struct{}{}, nil
	})
}
