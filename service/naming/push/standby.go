package push

import (
	"bytes"
	"context"
	"hash/crc32"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// A 1.x SDK polls random nodes, so it subscribes on all of them. To avoid duplicate datagrams, the owner
// of a topic pushes first and the other nodes stand by. They push immediately to the subscribers that the
// owner lacks, and later to the subscribers that have not acknowledged the same list to the owner. Delivery
// therefore never depends on the owner.
const (
	// minStandbyPushes is the smallest fan-out that is worth two requests to the owner.
	minStandbyPushes = 16
	// ownerTimeout limits each of these requests.
	ownerTimeout = 200 * time.Millisecond
	// standbyDelay is the time that the owner has to deliver a change.
	standbyDelay = 500 * time.Millisecond
	// maxOwnerPushAge is the age from which a push of the owner is attributed to an earlier change.
	maxOwnerPushAge = 2 * time.Second
	// recentChange exceeds the default polling interval of the SDKs.
	recentChange = 15 * time.Second
)

// OwnerQuery returns the result of [Hub.Delivered] on the node that owns a topic.
type OwnerQuery func(context.Context) (map[string]Delivered, error)

// Delivered describes the last datagram of a subscription. It is zero until that is acknowledged.
type Delivered struct {
	Checksum uint32        `json:"c,omitempty"`
	Age      time.Duration `json:"a,omitempty"` // since it was sent
}

// pacedConn is a result of Options.Peer that tracks acknowledgments. It may hold a message back and
// replace it, so it calls Stats.Sent itself.
type pacedConn interface {
	// LastPush describes the last message with a key. A time is zero if its event has not happened.
	LastPush(key any) (checksum uint32, sent, acked time.Time)
	// Acknowledges reports whether the subscriber is known to acknowledge pushes.
	Acknowledges() bool
}

// datagram is a message for a subscriber without an attached connection.
type datagram struct {
	id, clusters string
	message      Message
}

func subscriptionID(id, clusters string) string { return id + " " + clusters }

// listChecksum omits the first field of a list, lastRefTime, which differs between nodes.
func listChecksum(body []byte) uint32 { return crc32.ChecksumIEEE(body[bytes.IndexByte(body, ',')+1:]) }

// Delivered returns an entry for each datagram subscription to t on this node.
func (h *Hub) Delivered(t Topic) map[string]Delivered {
	all := map[string]Delivered{}
	for _, s := range h.o.Subscribers(t, nil) {
		if c, ok := h.peerConn(s.ID).(pacedConn); ok {
			var d Delivered
			if checksum, sent, acked := c.LastPush(topicKey{t, s.Clusters}); !acked.IsZero() {
				d = Delivered{checksum, time.Since(sent)}
			}
			all[subscriptionID(s.ID, s.Clusters)] = d
		}
	}
	return all
}

// standby is the state with which a Hub avoids duplicate datagrams.
type standby struct {
	changed [1024]atomic.Int64 // Unix time of the last change, by topic hash; a collision only causes a push
	running sync.WaitGroup

	mu   sync.Mutex                // guards next and sending on its channels
	next map[Topic]chan []datagram // the newest fan-out for each running standBy
}

func (h *Hub) lastChange(t Topic) *atomic.Int64 {
	return &h.standby.changed[maphash.String(h.seed, t.Service)%uint64(len(h.standby.changed))]
}

// needsInitialPush reports whether a new subscription needs an initial push. In a cluster, a UDP client
// subscribes again on each node that it polls. The push is omitted for such a client if it is known to
// acknowledge pushes, and t has not changed recently. After a change, the response to the poll is not enough:
// the Java SDK discards it if it recently received a push.
func (h *Hub) needsInitialPush(t Topic, id string) bool {
	if h.o.Owner == nil || h.outboxOf(id) != nil || time.Since(time.Unix(h.lastChange(t).Load(), 0)) < recentChange {
		return true
	}
	c, ok := h.peerConn(id).(pacedConn)
	return !ok || !c.Acknowledges()
}

// leaveToOwner passes the datagrams of a fan-out to standBy, which sends a datagram only if the owner of t does
// not deliver it. If leaveToOwner returns false, the caller must send the datagrams.
func (h *Hub) leaveToOwner(ctx context.Context, t Topic, all []datagram) bool {
	if h.o.Owner == nil || len(all) < minStandbyPushes || h.o.Owner(t) == nil {
		return false
	}
	h.standby.mu.Lock()
	defer h.standby.mu.Unlock()
	next := h.standby.next[t]
	if next == nil {
		next = make(chan []datagram, 1)
		h.standby.next[t] = next
		h.standby.running.Go(func() { h.standBy(ctx, t, next) })
	}
	select {
	case <-next: // discard an earlier fan-out that standBy has not received yet
	default:
	}
	next <- all
	return true
}

// standBy sends the datagrams that the owner of t does not deliver, and returns when none is left.
// Further changes do not postpone the check.
func (h *Hub) standBy(ctx context.Context, t Topic, next <-chan []datagram) {
	check := time.NewTicker(standbyDelay)
	defer check.Stop()
	var waiting []datagram
	for done := false; !done; {
		select {
		case <-ctx.Done():
			return
		case all := <-next:
			delivered := h.queryOwner(ctx, t)
			waiting = nil
			for _, d := range all {
				if _, ok := delivered[subscriptionID(d.id, d.clusters)]; ok {
					waiting = append(waiting, d)
				} else {
					h.sendDatagram(d)
				}
			}
		case <-check.C:
			h.sendUndelivered(ctx, t, waiting)
			waiting = nil
		}
		h.standby.mu.Lock()
		done = len(waiting) == 0 && len(next) == 0
		if done {
			delete(h.standby.next, t)
		}
		h.standby.mu.Unlock()
	}
}

// sendUndelivered sends each waiting datagram, unless its subscriber has recently acknowledged the
// same list to the owner of t.
func (h *Hub) sendUndelivered(ctx context.Context, t Topic, waiting []datagram) {
	began := time.Now()
	delivered := h.queryOwner(ctx, t)
	for _, d := range waiting {
		ownerPush := delivered[subscriptionID(d.id, d.clusters)]
		if c, ok := h.peerConn(d.id).(pacedConn); ok && ownerPush.Checksum == d.message.Checksum && ownerPush.Age < maxOwnerPushAge {
			// Skip the datagram only if no older list from this node can have arrived after the owner's list:
			// this node has sent none, or its last one was acknowledged before the owner's push.
			if _, sent, acked := c.LastPush(d.message.Key); sent.IsZero() || (!acked.IsZero() && began.Sub(acked) > ownerPush.Age) {
				continue
			}
		}
		h.sendDatagram(d)
	}
}

// queryOwner returns nil unless another node owns t and responds.
func (h *Hub) queryOwner(ctx context.Context, t Topic) map[string]Delivered {
	query := h.o.Owner(t)
	if query == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	delivered, err := query(ctx)
	if err != nil {
		h.o.Log.Debug("failed to query the pushes of a service's owner", "service", t.Service, "error", err)
		return nil
	}
	return delivered
}

func (h *Hub) sendDatagram(d datagram) {
	if c := h.peerConn(d.id); c != nil {
		h.send(d.id, c, d.message)
	}
}
