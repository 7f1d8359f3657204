package clients

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
)

// observedClients returns a partial record for each client of this node with would-be denials that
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
			p := c.partFor(d.client)
			p.State = stateOK
			c.recordActivity(p, d.namespace, stateOK)
			p.Denials = append(p.Denials, d.Denial)
			p.Seen = max(p.Seen, d.At)
			p.Agent = cmp.Or(p.Agent, d.Agent)
		}
	}
	return slices.Collect(maps.Values(c.parts))
}

// sendingAddresses returns the addresses that have more than persistent instances, which send no
// requests.
func sendingAddresses(parts []*Client) map[string]bool {
	sending := map[string]bool{}
	for _, p := range parts {
		if !p.Hidden && !p.Persistent {
			sending[p.IP] = true
		}
	}
	return sending
}

// attachObserved adds would-be denials to the clients that they belong to, by the rule of
// mergeParts. It returns the records that belong to no client, such as those of scripts. If
// extendScope is set, a would-be denial in the requested namespace counts as a use of that namespace.
func attachObserved(clients, observed []*Client, sending map[string]bool, extendScope bool) (others []*Client) {
	byAddress := map[string][]*Client{}
	for _, c := range clients {
		if sending[c.IP] {
			byAddress[c.IP] = append(byAddress[c.IP], c)
		}
	}
	for _, o := range observed {
		candidates := byAddress[o.IP]
		at := slices.IndexFunc(candidates, func(c *Client) bool { return c.App == o.App })
		if len(candidates) == 1 && (o.App == "" || candidates[0].App == "") {
			at = 0
		}
		if at < 0 {
			others = append(others, o)
			continue
		}
		c := candidates[at]
		c.Denials = append(c.Denials, o.Denials...)
		c.Within = c.Within || (extendScope && o.Within)
	}
	return mergeParts(others)
}

// MissingPermissions returns this node's clients that log in, but would be denied for a missing
// permission.
func (s *Service) MissingPermissions(viewer auth.Viewer) (all []DeniedClient) {
	for _, c := range s.observedClients(&clientsRequest{}, viewer) {
		if i := slices.IndexFunc(c.Denials, func(d Denial) bool { return d.Reason == MissingPermission }); i >= 0 {
			all = append(all, DeniedClient{c.IP, c.App, c.Denials[i].since, &c.Denials[i]})
		}
	}
	return all
}
