package naming

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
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

func (s *subscriptionService) collectSubscribers(ctx context.Context, m serviceFilter, everywhere bool) []Subscriber {
	all := s.localSubscribers(m)
	if s.replicas == nil || !everywhere {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	for _, a := range cluster.Ask[serviceFilter, []Subscriber](ctx, s.replicas.Members, s.replicas.Peer, callSubscribers, m) {
		if a.Err != nil {
			s.replicas.log.Debug("failed to fetch subscribers from node", "node", a.Address, "error", a.Err)
		}
		all = append(all, a.Value...)
	}
	slices.SortFunc(all, compareSubscribers)
	return slices.Compact(all) // a client that subscribed on two nodes counts once
}

// compareSubscribers orders subscribers by service, client ID and clusters.
func compareSubscribers(a, b Subscriber) int {
	return cmp.Or(strings.Compare(a.Key.Namespace, b.Key.Namespace), strings.Compare(a.Key.Group, b.Key.Group),
		strings.Compare(a.Key.Service, b.Key.Service), strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Clusters, b.Clusters))
}

func (s *subscriptionService) serveSubscribers() {
	peer.Handle(s.replicas.Peer, callSubscribers, func(_ context.Context, m serviceFilter) ([]Subscriber, error) {
		return s.localSubscribers(m), nil
	})
}

// clientReport is a client with its subscriptions on one node. It is empty if the node does not know
// the client.
type clientReport struct {
	Info       ClientInfo
	Subscribed []Subscriber
}

func (s *Service) serveClients() {
	peer.Handle(s.replicas.Peer, callClients, func(context.Context, struct{}) (ids []string, _ error) {
		var all []*client
		s.eachClient(func(c *client) { all = append(all, c) })
		for _, c := range all {
			c.mu.Lock()
			if len(c.regs) == 0 {
				ids = append(ids, c.id)
			}
			c.mu.Unlock()
		}
		return ids, nil
	})
	peer.Handle(s.replicas.Peer, callClient, func(_ context.Context, id string) (r clientReport, _ error) {
		r.Info, _ = s.Client(id)
		r.Subscribed, _ = s.Subscribed(id)
		return r, nil
	})
}

// ClusterClients returns the sorted IDs of the clients on all nodes that respond.
func (s *Service) ClusterClients(ctx context.Context) []string {
	ids := s.Clients()
	if s.replicas != nil {
		ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
		defer cancel()
		for _, a := range cluster.Ask[struct{}, []string](ctx, s.replicas.Members, s.replicas.Peer, callClients, struct{}{}) {
			ids = append(ids, a.Value...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ClusterClient returns a client and its subscriptions on all nodes that respond. It returns the error
// of Client if none of them knows the client.
func (s *Service) ClusterClient(ctx context.Context, id string) (ClientInfo, []Subscriber, error) {
	info, err := s.Client(id)
	subscribed, _ := s.Subscribed(id)
	if s.replicas == nil {
		return info, subscribed, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	for _, a := range cluster.Ask[string, clientReport](ctx, s.replicas.Members, s.replicas.Peer, callClient, id) {
		if a.Value.Info.ID != "" && (err != nil || a.Value.Info.Updated > info.Updated) {
			info, err = a.Value.Info, nil
		}
		subscribed = append(subscribed, a.Value.Subscribed...)
	}
	slices.SortFunc(subscribed, compareSubscribers)
	return info, slices.CompactFunc(subscribed, func(a, b Subscriber) bool { return compareSubscribers(a, b) == 0 }), err
}
