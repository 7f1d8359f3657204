package clients

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Denial is an access that was denied to a client, or would have been. User, Resource and Reason are
// empty if the viewer cannot read the resource.
type Denial struct {
	User     string `json:"user"`     // empty if authentication failed
	Resource string `json:"resource"` // as written in a permission
	Action   string `json:"action"`
	At       int64  `json:"at"` // time of the latest denial, in Unix ms

	Reason   Reason `json:"reason,omitempty"`
	Observed bool   `json:"observed,omitempty"` // the request was allowed, because it needed no login
	Agent    string `json:"agent,omitempty"`    // tells apart the senders at one address

	// These fields are set if the client sent a namespace's display name instead of its ID.
	NamespaceName string `json:"namespaceName,omitempty"`
	NamespaceID   string `json:"namespaceId,omitempty"`

	since int64 // when this node first denied the request, in Unix ms
}

// Describe returns what the client lacks, as a short English phrase.
func (d *Denial) Describe() string {
	switch d.Reason {
	case NoCredentials:
		return "no credentials"
	case RejectedToken:
		return "rejected token"
	case RejectedPassword:
		return "rejected password"
	case PublicPassword:
		return "public password"
	default:
	}
	switch {
	case d.Resource == "":
		return "hidden from you"
	case d.User == "": // the previous release sends no reason
		return "not authenticated"
	}
	return d.User + " lacks " + d.Resource + "=" + d.Action
}

// minDenialWindow is how long a denial that does not repeat is reported as a problem.
const minDenialWindow = time.Minute

// isOngoing reports whether d is still reported as a problem. After its last occurrence, a denial
// is reported for as long as it had been repeating, and at least for minDenialWindow.
func (d *Denial) isOngoing() bool {
	return time.Since(time.UnixMilli(d.At)) < max(minDenialWindow, time.Duration(d.At-d.since)*time.Millisecond)
}

// separateDenials prevents a denial from being attributed to the persistent instances at the same
// address, which send no requests. If the viewer can see a denial or other nonpersistent activity
// at a denied address, separateDenials drops the records of the persistent instances there.
// Otherwise it drops the record of the hidden denial. It then clears all Persistent flags.
func separateDenials(parts []*Client) []*Client {
	denied, active := map[string]bool{}, sendingAddresses(parts)
	for _, p := range parts {
		if p.Denial != nil {
			denied[p.IP] = true
		}
	}
	parts = slices.DeleteFunc(parts, func(p *Client) bool {
		return (p.Persistent && denied[p.IP] && active[p.IP]) || (p.Hidden && !active[p.IP])
	})
	for _, p := range parts {
		p.Persistent = false
	}
	return parts
}

// mergeDenial retains the latest denial, but prefers one whose resource the viewer can see.
func (c *Client) mergeDenial(d *Denial) {
	switch old := c.Denial; {
	case d == nil: // nothing to merge
	case old == nil, old.Resource == "" && d.Resource != "": // d is the first denial, or the first visible one
		c.Denial = d
	case old.Resource != "" && d.Resource == "": // a hidden denial never replaces a visible one
	case d.At > old.At, d.At == old.At && d.Resource < old.Resource: // the resource breaks a tie
		c.Denial = d
	}
}

// namespaceIDs maps display names to namespace IDs, except for names that are also an ID.
// The result only improves the description of denials, so it is empty after an error.
func (s *Service) namespaceIDs(ctx context.Context, viewer auth.Viewer) map[string]string {
	if s.o.Denials == nil || s.o.Namespaces == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, _ := s.o.Namespaces.Named(ctx)
	ids := map[string]string{}
	for i := range all {
		if viewer.Knows(all[i].ID) {
			ids[all[i].Name] = service.NamespaceID(all[i].ID)
		}
	}
	for i := range all {
		delete(ids, service.NamespaceID(all[i].ID))
	}
	delete(ids, "")
	return ids
}

// compareDenials sorts real denials first, and then by the missing permission.
func compareDenials(a, b Denial) int {
	if a.Observed != b.Observed {
		if a.Observed {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Resource, b.Resource),
		cmp.Compare(a.Action, b.Action), cmp.Compare(a.Agent, b.Agent))
}

// normalizeDenials sorts c.Denials, and retains only the latest of equal denials.
func (c *Client) normalizeDenials() {
	slices.SortFunc(c.Denials, func(a, b Denial) int { return cmp.Or(compareDenials(a, b), cmp.Compare(b.At, a.At)) })
	c.Denials = slices.CompactFunc(c.Denials, func(a, b Denial) bool { return compareDenials(a, b) == 0 })
}

// describedDenial is a recorded denial as a viewer sees it.
type describedDenial struct {
	Denial

	client    clientIdentity
	namespace string // the ID of the namespace that the client intends to use
	agent     string // of the gRPC connection
}

// describeDenials returns either the would-be denials or the real ones. It omits those whose
// permission has since been granted, or whose gRPC connection has closed.
func (c *collector) describeDenials(observed bool, namespaceIDs map[string]string) (out []describedDenial) {
	all := c.Denials.recent(observed)
	for i := range all {
		e := &all[i]
		id, agent, ok := c.identifySender(e)
		if !ok || !c.includesIP(id.ip) || c.isResolved(e) {
			continue
		}
		d := Denial{Action: string(e.Action), At: e.lastDenied.UnixMilli(), Observed: observed, since: e.firstDenied.UnixMilli()}
		target := e.Resource // the resource that the viewer must be able to see
		if target.Kind == auth.Discovery {
			target.Kind = auth.Naming
		}
		intended, misnamed := namespaceIDs[target.Namespace] // the client may have sent a display name as the ID
		if misnamed {
			target.Namespace = intended
		}
		if c.viewer.Sees(target) {
			d.User, d.Resource, d.Reason, d.Agent = e.user, PermissionName(e.Resource), e.reason, cmp.Or(agent, e.Agent)
			if misnamed {
				d.NamespaceName, d.NamespaceID = e.Resource.Namespace, intended
			}
		}
		out = append(out, describedDenial{d, id, service.NamespaceID(target.Namespace), agent})
	}
	return out
}

// isResolved reports whether the account of a denial now has the permission. The would-be denial of
// an HTTP request is also resolved if its account was deleted, because it can no longer recur.
func (c *collector) isResolved(e *deniedAttempt) bool {
	if e.user == "" {
		return false
	}
	return c.Auth.Authorize(e.user, e.Resource, e.Action) == nil || (e.Observed && e.Connection == "" && !c.Auth.Exists(e.user))
}

// PermissionName returns r as Denial.Resource spells it.
func PermissionName(r auth.Resource) string {
	name := r.String()
	if strings.HasPrefix(name, ":") {
		return service.PublicNamespace + name
	}
	return name
}

// addDenials adds the clients whose requests were denied.
func (c *collector) addDenials(namespaceIDs map[string]string) {
	all := c.describeDenials(false, namespaceIDs)
	for i := range all {
		d := &all[i]
		known := c.parts[d.client] != nil
		p := c.partFor(d.client)
		if d.Resource != "" {
			c.recordActivity(p, d.namespace, stateDenied)
			p.Denials = append(p.Denials, d.Denial)
		} else {
			p.Hidden = p.Hidden || !known // a record that exists only for this denial is hidden too
			p.escalateState(stateDenied)
		}
		p.mergeDenial(&d.Denial)
		p.Seen = max(p.Seen, d.At)
		p.Agent = cmp.Or(p.Agent, d.agent)
	}
}

// DenialsAt returns the denials and would-be denials of the clients at an IP address, on all nodes.
func (s *Service) DenialsAt(ctx context.Context, ip string, viewer auth.Viewer) (all []Denial, _ peers.Statuses) {
	found := s.collectClients(ctx, clientsRequest{Only: ip, Denied: true}, 0, viewer)
	for _, c := range found.Clients {
		all = append(all, c.Denials...)
	}
	return all, found.Nodes
}

// identifySender identifies the client that made an attempt. It reports false if the client's
// connection has closed.
func (c *collector) identifySender(a *deniedAttempt) (id clientIdentity, agent string, ok bool) {
	if a.Connection == "" {
		if _, err := netip.ParseAddr(a.IP); err != nil {
			return newClientIdentity(a.Host, a.App), "", true
		}
		return newClientIdentity(a.IP, a.App), "", true
	}
	conn := c.conns[a.Connection]
	if conn == nil || a.lastDenied.Before(conn.Created) { // a new connection can reuse the port
		return clientIdentity{}, "", false
	}
	return newClientIdentity(conn.IP, conn.App), conn.Version, true
}
