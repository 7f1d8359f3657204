package clients

import (
	"slices"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// sharedUses identifies the uses in a client's counts that another node may count too, because a
// load balancer can send each HTTP request or gRPC connection to another node.
type sharedUses struct {
	Subscribed inventory.IDs `json:"subscribedIds,omitempty"` // HTTP subscriptions
	Listened   inventory.IDs `json:"listenedIds,omitempty"`   // configs listened to
	Read       inventory.IDs `json:"readIds,omitempty"`       // configs read without listening
}

func configID(k config.Key) uint64 { return inventory.ID(k.Tenant, k.Group, k.DataID) }

// mergeCounts adds the counts of x, another partial record of the same client, to c.
func (c *Client) mergeCounts(x *Client) {
	mine, other := &c.shared, &x.shared
	c.Registers += x.Registers
	// Merge returns the number of IDs that both records have, which would otherwise count twice.
	c.Subscribes += x.Subscribes - mine.Subscribed.Merge(other.Subscribed)
	c.Listens += x.Listens - mine.Listened.Merge(other.Listened)
	// A record can have reads without IDs, if it exceeded the ID limit. Their
	// overlap is unknown, so their number is only a lower bound for the merged count.
	unidentified := max(c.Reads-len(mine.Read), x.Reads-len(other.Read))
	mine.Read.Merge(other.Read)
	mine.Read = slices.DeleteFunc(mine.Read, func(id uint64) bool { // the client reads on one node and listens on another
		_, listens := slices.BinarySearch(mine.Listened, id)
		return listens
	})
	c.Reads = max(len(mine.Read), unidentified)
}

// peerClient is a partial record in a peer response.
type peerClient struct {
	Client
	sharedUses
}

// forPeer converts records to a peer response. It omits the IDs beyond the limit.
func forPeer(clients []*Client, total int) peers.Rows[peerClient] {
	out := peers.Rows[peerClient]{Total: total, Rows: make([]peerClient, len(clients))}
	ids := 0
	for i, c := range clients {
		out.Rows[i].Client = *c
		ids += len(c.shared.Subscribed) + len(c.shared.Listened) + len(c.shared.Read)
		if ids <= inventory.MaxIDs {
			out.Rows[i].sharedUses = c.shared
		}
	}
	return out
}

func (p *peerClient) part() *Client {
	p.shared = p.sharedUses
	return &p.Client
}
