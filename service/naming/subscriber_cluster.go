package naming

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Peer RPC names.
const (
	callSubscribers = "naming.subscribers" // lists a node's subscribers
	callClients     = "naming.clients"     // lists the clients that a node does not replicate
	callClient      = "naming.client"      // describes one client
)

// peerQueryTimeout limits the wait for the subscriber lists of other nodes.
const peerQueryTimeout = time.Second

// serviceFilter matches the services in Namespace whose group contains Group and whose name
// contains Service.
type serviceFilter struct {
	Namespace string `json:"namespace"`
	Group     string `json:"group"`
	Service   string `json:"service"`
	Exact     bool   `json:"exact,omitempty"` // match exactly
}

// localSubscribers returns this node's subscribers to the matching services, sorted.
func (s *subscriptionService) localSubscribers(m serviceFilter) []Subscriber {
	if m.Exact {
		return slices.SortedFunc(slices.Values(s.Subscribers(Key{m.Namespace, m.Group, m.Service})), compareSubscribers)
	}
	return s.FindSubscribers(func(k Key) bool {
		return k.Namespace == m.Namespace && strings.Contains(k.Service, m.Service) && strings.Contains(k.Group, m.Group)
	})
}

// clientQueries are the queries for the subscribers and clients that the nodes do not replicate.
type clientQueries struct {
	subscribers *peers.Query[serviceFilter, []Subscriber]
	clients     *peers.Query[struct{}, []string]
	client      *peers.Query[string, clientReport]
}

// ServePeers makes the lists of subscribers and clients cover all nodes. Call it once, before the node
// serves requests.
func (s *Service) ServePeers(nodes *peers.Nodes) {
	s.queries = clientQueries{
		peers.NewQueryRPC(nodes, callSubscribers, peerQueryTimeout, s.subscriptions.localSubscribers),
		peers.NewQueryRPC(nodes, callClients, peerQueryTimeout, s.unreplicatedClients),
		peers.NewQueryRPC(nodes, callClient, peerQueryTimeout, s.reportClient),
	}
}

func (s *Service) collectSubscribers(ctx context.Context, m serviceFilter, everywhere bool) ([]Subscriber, peers.Statuses) {
	if !everywhere {
		return s.subscriptions.localSubscribers(m), nil
	}
	responses, nodes := s.queries.subscribers.All(ctx, m)
	if len(responses) == 1 {
		return responses[0].Value, nodes
	}
	return distinctSubscribers(peers.Concat(responses)), nodes
}

func (s *Subscriber) row() inventory.Row {
	return inventory.Row{Session: s.ClientID, Subject: inventory.Subject{Namespace: s.Key.Namespace, Group: s.Key.Group, Name: s.Key.Service, Part: s.Clusters}}
}

// distinctSubscribers sorts subscribers. A client that subscribed on two nodes counts once.
func distinctSubscribers(all []Subscriber) []Subscriber {
	slices.SortStableFunc(all, compareSubscribers)
	return inventory.Merge(all, (*Subscriber).row, nil)
}

// compareSubscribers orders subscribers by service, client ID and clusters.
func compareSubscribers(a, b Subscriber) int {
	return cmp.Or(strings.Compare(a.Key.Namespace, b.Key.Namespace), strings.Compare(a.Key.Group, b.Key.Group),
		strings.Compare(a.Key.Service, b.Key.Service), strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Clusters, b.Clusters))
}

// clientReport is a client with its subscriptions on one node. It is empty if the node does not know
// the client.
type clientReport struct {
	Info       ClientInfo
	Subscribed []Subscriber
}

func (s *Service) reportClient(id string) (r clientReport) {
	r.Info, _ = s.Client(id)
	r.Subscribed, _ = s.Subscribed(id)
	return r
}

// unreplicatedClients returns the IDs of this node's clients without instances.
func (s *Service) unreplicatedClients(struct{}) (ids []string) {
	var all []*client
	s.eachClient(func(c *client) { all = append(all, c) })
	for _, c := range all {
		c.mu.Lock()
		if len(c.regs) == 0 {
			ids = append(ids, c.id)
		}
		c.mu.Unlock()
	}
	return ids
}

// ClusterClients returns the sorted IDs of the clients on all nodes that respond.
func (s *Service) ClusterClients(ctx context.Context) ([]string, peers.Statuses) {
	responses, nodes := s.queries.clients.Others(ctx, struct{}{})
	ids := append(s.Clients(), peers.Concat(responses)...)
	slices.Sort(ids)
	return slices.Compact(ids), nodes
}

// ClusterClient returns a client and its subscriptions on all nodes that respond. It returns the error
// of Client if none of them knows the client.
func (s *Service) ClusterClient(ctx context.Context, id string) (ClientInfo, []Subscriber, peers.Statuses, error) {
	info, err := s.Client(id)
	subscribed, _ := s.Subscribed(id)
	responses, nodes := s.queries.client.Others(ctx, id)
	if len(responses) == 0 {
		return info, subscribed, nodes, err
	}
	for i := range responses {
		r := &responses[i].Value
		if r.Info.ID != "" && (err != nil || r.Info.Updated > info.Updated) {
			info, err = r.Info, nil
		}
		subscribed = append(subscribed, r.Subscribed...)
	}
	return info, distinctSubscribers(subscribed), nodes, err
}
