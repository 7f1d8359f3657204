package clients

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// Limits on the wait for the other nodes.
const (
	detailTimeout   = time.Second      // for the clients at one address
	pageTimeout     = 3 * time.Second  // for a page, which a user is waiting for
	fullListTimeout = 15 * time.Second // for all clients
)

// All is the number of clients that requests the full list.
const All = math.MaxInt32

// Filter selects clients. The zero value selects all. If both Denied and Outdated are set, a client
// must meet either condition.
type Filter struct {
	Namespace string `json:"namespace,omitempty"` // a namespace that the client uses; "" means all
	Text      string `json:"text,omitempty"`      // matches the address, account, application or service
	Denied    bool   `json:"denied,omitempty"`    // the client is denied, or would be
	Outdated  bool   `json:"outdated,omitempty"`
}

func (f *Filter) hasCondition() bool { return f.Denied || f.Outdated }

func (f *Filter) meetsCondition(c *Client) bool {
	isDenied := c.Denial != nil || len(c.Denials) > 0
	return !f.hasCondition() || (f.Denied && isDenied) || (f.Outdated && c.Outdated)
}

// clientsRequest requests a node's partial client records.
type clientsRequest struct {
	Filter

	User *string `json:"user,omitempty"` // the viewer; nil sees everything
	Only string  `json:"only,omitempty"` // an IP address or a registry client ID; requests details

	NamespaceIDs map[string]string `json:"namespaceIds,omitempty"` // keyed by display name
}

// clientsResponse holds a node's partial client records.
type clientsResponse struct {
	peers.Rows[peerClient]

	Observed []*Client `json:"observed,omitempty"` // see observedClients
	Since    int64     `json:"since,omitempty"`    // when the node began to record would-be denials, in Unix ms
	Dropped  bool      `json:"dropped,omitempty"`  // some denials are missing
}

func (s *Service) respondToPeer(q clientsRequest) clientsResponse {
	text, viewer := service.SearchFor(q.Text), s.o.Auth.Viewer(q.User)
	all, more := s.localClients(&q, naming.Roll{Who: viewer, First: peers.MaxRows, Text: text})
	mismatchRank := func(c *Client) int { // clients that the filter does not select are truncated first
		if c.matches(text) && q.meetsCondition(c) {
			return 0
		}
		return 1
	}
	first := service.Window(all, 0, peers.MaxRows, func(a, b *Client) int { return cmp.Or(mismatchRank(a)-mismatchRank(b), compareClients(a, b)) })
	total := len(all) + more
	if q.hasCondition() && (len(first) == 0 || mismatchRank(first[len(first)-1]) > 0) { // no selected client was omitted
		total = len(first)
	}
	r := clientsResponse{Rows: forPeer(first, total), Observed: s.observedClients(&q, viewer)}
	r.Since, r.Dropped = s.o.Denials.coverage()
	if len(r.Observed) > peers.MaxRows {
		r.Observed, r.Dropped = r.Observed[:peers.MaxRows], true
	}
	return r
}

// Found is the result of a client query. Clients in the worst state come first.
type Found struct {
	Clients   []*Client
	More      int            // number of clients omitted beyond the requested count
	Truncated bool           // a node exceeded its response limit, or dropped denials that the filter selects
	Nodes     peers.Statuses // response status of each node

	// ObservedSince is the time, in Unix ms, since which all responding nodes have recorded would-be
	// denials. It is 0 if a node runs a release that does not record them.
	ObservedSince int64

	senders []*Client // see attachObserved; empty if they are in Clients
}

// collectClients queries all nodes and merges the results. Of this node's plain addresses, whose
// clients only register fault-free instances, it loads the first n and counts the rest.
func (s *Service) collectClients(ctx context.Context, q clientsRequest, n int, viewer auth.Viewer) (f Found) {
	q.User, q.NamespaceIDs = viewer.User, s.namespaceIDs(ctx, viewer)
	roll := naming.Roll{Namespace: q.Namespace, Who: viewer, First: n, Text: service.SearchFor(q.Text)}
	var remote []*Client
	var dropped bool
	observed := s.observedClients(&q, viewer)
	f.ObservedSince, dropped = s.o.Denials.coverage()
	responses, nodes := s.queryOthers(ctx, q, n)
	f.Nodes = nodes
	for _, r := range responses {
		more := r.Value
		for i := range more.Rows.Rows {
			remote = append(remote, more.Rows.Rows[i].part())
		}
		f.Truncated = f.Truncated || more.Total > len(more.Rows.Rows)
		observed, dropped = append(observed, more.Observed...), dropped || more.Dropped
		if more.Since == 0 || (f.ObservedSince != 0 && more.Since > f.ObservedSince) {
			f.ObservedSince = more.Since
		}
	}
	for _, c := range remote {
		roll.Also = append(roll.Also, c.IP)
	}
	if q.Denied {
		f.Truncated = f.Truncated || dropped
		for _, c := range observed {
			roll.Also = append(roll.Also, c.IP)
		}
	}
	parts, more := s.localClients(&q, roll)
	parts = append(parts, remote...)
	if roll.Text.Blank() && !q.hasCondition() { // otherwise the omitted clients are not selected
		f.More = more
	}
	f.Clients = slices.DeleteFunc(mergeParts(parts), func(c *Client) bool { return c.Hidden })
	f.senders = attachObserved(f.Clients, observed, q.Denied)
	for _, c := range slices.Concat(f.Clients, f.senders) {
		c.normalizeDenials()
	}
	if q.Denied {
		f.Clients, f.senders = append(f.Clients, f.senders...), nil
		slices.SortStableFunc(f.Clients, compareClients)
	}
	return f
}

// queryOthers sends q to the other nodes, and waits as long as the size of the list justifies.
func (s *Service) queryOthers(ctx context.Context, q clientsRequest, n int) ([]peers.Response[clientsResponse], peers.Statuses) {
	timeout := pageTimeout
	switch {
	case q.Only != "":
		timeout = detailTimeout
	case n >= All:
		timeout = fullListTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.clientsQuery.Others(ctx, q)
}

// List returns the clients that filter selects. Each client includes its visible activity in every
// namespace, because using the wrong namespace is a common mistake. Callers that only send single
// requests, such as scripts, are listed for their would-be denials only if filter.Denied is set.
//
// Only the first n clients in sort order are guaranteed; later ones may be omitted and counted in
// Found.More.
func (s *Service) List(ctx context.Context, filter Filter, n int, viewer auth.Viewer) Found {
	f := s.collectClients(ctx, clientsRequest{Filter: filter}, n, viewer)
	search := service.SearchFor(filter.Text)
	f.Clients = slices.DeleteFunc(f.Clients, func(c *Client) bool { return !c.Within || !c.matches(search) || !filter.meetsCondition(c) })
	s.setNames(viewer, f.Clients...)
	return f
}
