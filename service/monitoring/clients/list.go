package clients

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/naming"
)

// Filter selects clients. The zero value selects all. If both Denied and Outdated are set, a client
// must meet either condition.
type Filter struct {
	Namespace string `json:"namespace,omitempty"` // a namespace that the client uses; "" means all
	Text      string `json:"text,omitempty"`      // matches the address, application or service
	Denied    bool   `json:"denied,omitempty"`    // the client is denied, or would be
	Outdated  bool   `json:"outdated,omitempty"`
}

func (f *Filter) hasCondition() bool { return f.Denied || f.Outdated }

func (f *Filter) meetsCondition(c *Client) bool {
	isDenied := c.Denial != nil || len(c.Denials) > 0
	isOutdated := c.Outdated || c.State == listeners.Behind // the previous release sends only the state
	return !f.hasCondition() || (f.Denied && isDenied) || (f.Outdated && isOutdated)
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
	Dropped  bool      `json:"dropped,omitempty"`  // some would-be denials are missing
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

	scripts []*Client // clients that are known only from would-be denials, unless they are in Clients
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
	responses, nodes := s.clientsQuery.Others(ctx, q)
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
	sending := sendingAddresses(parts)
	f.Clients = slices.DeleteFunc(mergeParts(separateDenials(parts)), func(c *Client) bool { return c.Hidden })
	f.scripts = attachObserved(f.Clients, observed, sending, q.Denied)
	for _, c := range f.scripts {
		c.onlyObserved = true
	}
	for _, c := range slices.Concat(f.Clients, f.scripts) {
		c.normalizeDenials()
	}
	if q.Denied {
		f.Clients, f.scripts = append(f.Clients, f.scripts...), nil
		slices.SortStableFunc(f.Clients, compareClients)
	}
	return f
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
	for _, c := range f.Clients {
		c.Within = false // the field is only for peers, so omit it from the response
	}
	s.setNames(viewer, f.Clients...)
	return f
}
