package clients

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
)

// observedClients returns a partial record for each sender with would-be denials on this node that
// the viewer can see. These records stay apart from the others, because a would-be denial changes
// neither a client's state nor its name.
func (s *Service) observedClients(q *clientsRequest, viewer auth.Viewer) []*Client {
	if !s.o.Denials.Any() {
		return nil
	}
	c := s.newCollector(q, viewer)
	all := c.describeDenials(true, nil)
	for i := range all {
		if d := &all[i]; d.Resource != "" {
			p := c.partOfSender(d.client, d.sender)
			p.State = inventory.OK
			c.recordDenial(p, d, inventory.OK)
			p.Seen = max(p.Seen, d.At)
			p.Agent = cmp.Or(p.Agent, d.Agent)
		}
	}
	return slices.Collect(maps.Values(c.parts))
}

// attachObserved adds would-be denials to the clients that they belong to. It returns the records of
// the senders that are listed separately: those that belong to no client, such as scripts, and those
// without valid credentials.
//
// listsSenders means that the caller lists the returned records. Their denials are then not attached
// as well, and a would-be denial in the requested namespace counts as a use of that namespace.
func attachObserved(clients, observed []*Client, listsSenders bool) (senders []*Client) {
	byIdentity := map[inventory.Identity]*Client{}
	for _, c := range clients {
		if c.Sender != "" || c.Unattributed {
			continue
		}
		byIdentity[c.identity()] = c
		if login := (inventory.Identity{IP: c.IP, Account: c.Account}); c.Account != "" && byIdentity[login] == nil {
			byIdentity[login] = c // a request can lack the application name
		}
	}
	for _, o := range mergeParts(observed) {
		c := byIdentity[o.identity()]
		switch {
		case c != nil && o.Sender == "":
			c.Denials = append(c.Denials, o.Denials...)
			c.Within = c.Within || (listsSenders && o.Within)
			continue
		case c != nil && !listsSenders && c.mayHaveSent(o):
			c.Denials = append(c.Denials, o.Denials...)
		}
		senders = append(senders, o)
	}
	return senders
}

// mayHaveSent reports whether sender, which has the same identity as c, can be the same process. Unnamed
// clients at one address differ only in their user agents.
func (c *Client) mayHaveSent(sender *Client) bool {
	return c.App != "" || c.Agent == "" || c.Agent == sender.Agent
}

// MissingPermissions returns this node's clients that log in, but would be denied for a missing
// permission.
func (s *Service) MissingPermissions(viewer auth.Viewer) (all []DeniedClient) {
	for _, c := range s.observedClients(&clientsRequest{}, viewer) {
		if i := slices.IndexFunc(c.Denials, func(d Denial) bool { return d.Reason == MissingPermission }); i >= 0 {
			all = append(all, DeniedClient{c.IP, c.App, c.Account, c.Denials[i].since, &c.Denials[i]})
		}
	}
	return all
}
