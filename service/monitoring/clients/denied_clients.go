package clients

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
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
	Endpoint string `json:"endpoint,omitempty"` // the path of a management call
	Login    string `json:"login,omitempty"`    // the existing account whose password was rejected; only for administrators

	// These fields are set if the client sent a namespace's display name instead of its ID.
	NamespaceName string `json:"namespaceName,omitempty"`
	NamespaceID   string `json:"namespaceId,omitempty"`

	since   int64 // when this node first denied the request, in Unix ms
	ongoing bool  // see deniedAttempt.isOngoing
}

// Describe returns what the client lacks, as a short English phrase.
func (d *Denial) Describe() string {
	text := d.describeCredentials()
	switch {
	case d.Login != "":
		text += " as " + d.Login
	case d.Endpoint != "" && d.User == "":
		text += " for " + d.Endpoint
	}
	return text
}

func (d *Denial) describeCredentials() string {
	switch d.Reason {
	case FailedLogin:
		return "failed login"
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
	if d.Resource == "" {
		return "hidden from you"
	}
	return d.User + " lacks " + d.Resource + "=" + d.Action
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
		cmp.Compare(a.Action, b.Action), cmp.Compare(a.Agent, b.Agent), cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Login, b.Login))
}

// normalizeDenials sorts c.Denials, and retains only the latest of equal denials.
func (c *Client) normalizeDenials() {
	slices.SortFunc(c.Denials, func(a, b Denial) int { return cmp.Or(compareDenials(a, b), cmp.Compare(b.At, a.At)) })
	c.Denials = slices.CompactFunc(c.Denials, func(a, b Denial) bool { return compareDenials(a, b) == 0 })
}

// describedDenial is a recorded denial as a viewer sees it.
type describedDenial struct {
	Denial

	client    inventory.Identity
	sender    string // see Client.Sender
	namespace string // the ID of the namespace that the client intends to use; "" if the resource has none
}

// describeDenials returns either the would-be denials or the real ones. It omits those whose
// permission has since been granted, or whose gRPC connection has closed.
func (c *collector) describeDenials(observed bool, namespaceIDs map[string]string) (out []describedDenial) {
	all := c.Denials.recent(observed)
	for i := range all {
		e := &all[i]
		if id, ok := c.identifySender(e); ok && c.includesIP(id.IP) && !c.isResolved(e) && !c.wasRepeatedWithLogin(e, id) {
			out = append(out, c.describeDenial(e, id, namespaceIDs))
		}
	}
	return out
}

func (c *collector) describeDenial(e *deniedAttempt, id inventory.Identity, namespaceIDs map[string]string) describedDenial {
	const nsPerMs = int64(time.Millisecond)
	d := describedDenial{client: id, Action: string(e.Action), At: e.Last / nsPerMs, Observed: e.Observed, since: e.First / nsPerMs, ongoing: e.isOngoing()}
	target := e.Resource // the resource that the viewer must be able to see
	if target.Kind == auth.Discovery {
		target.Kind = auth.Naming
	}
	intended, misnamed := namespaceIDs[target.Namespace] // the client may have sent a display name as the ID
	if misnamed {
		target.Namespace = intended
	}
	if target.Fixed == "" {
		d.namespace = service.NamespaceID(target.Namespace)
	}
	isAdmin := c.viewer.Admin() // others must not learn from a login which accounts exist
	if isAdmin || (!e.isLogin() && c.viewer.Sees(target)) {
		d.User, d.Resource, d.Reason, d.Agent, d.Endpoint = e.User, PermissionName(e.Resource), e.Reason, e.Agent, e.Endpoint
		if misnamed {
			d.NamespaceName, d.NamespaceID = e.Resource.Namespace, intended
		}
	}
	if isAdmin {
		d.Login = e.Login
	}
	if id.Account == "" {
		d.sender = strconv.FormatUint(inventory.ID(e.Agent, d.Login), 36)
	}
	return d
}

// isResolved reports whether the account of a denial now has the permission. The would-be denial of
// an HTTP request is also resolved if its account was deleted, because it can no longer recur.
func (c *collector) isResolved(e *deniedAttempt) bool {
	if e.User == "" {
		return false
	}
	return c.Auth.Authorize(e.User, e.Resource, e.Action) == nil || (e.Observed && e.Connection == "" && !c.Auth.Exists(e.User))
}

// wasRepeatedWithLogin reports whether the sender of a single request without credentials has since sent it
// to some node with a password. Only the node that gets such a request removes its own entry.
func (c *collector) wasRepeatedWithLogin(e *deniedAttempt, id inventory.Identity) bool {
	if e.User != "" || e.Connection != "" || e.StandsIn || !e.lastsADay() {
		return false
	}
	if c.loggedIn == nil {
		c.loggedIn = c.Auth.LoggedInRequests()
	}
	return c.loggedIn.Include(auth.Source{Address: id.IP, Client: e.Agent}, id.App, e.Resource, e.Action, time.Unix(0, e.Last))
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
		known := c.parts[partKey{d.client, d.sender}] != nil
		p := c.partOfSender(d.client, d.sender)
		if d.Resource != "" {
			c.recordDenial(p, d, inventory.Denied)
		} else {
			p.Hidden = p.Hidden || !known // a record that exists only for this denial is hidden too
			p.escalateState(inventory.Denied)
		}
		p.mergeDenial(&d.Denial)
		p.Seen = max(p.Seen, d.At)
		p.Agent = cmp.Or(p.Agent, d.Agent)
	}
}

// recordDenial adds a visible denial to p. A denial outside the namespaces, such as a failed login, is
// listed in each of them.
func (c *collector) recordDenial(p *Client, d *describedDenial, state string) {
	c.recordActivity(p, cmp.Or(d.namespace, c.namespace), state)
	p.Denials = append(p.Denials, d.Denial)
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
func (c *collector) identifySender(e *deniedAttempt) (id inventory.Identity, ok bool) {
	if e.Connection == "" {
		if _, err := netip.ParseAddr(e.IP); err != nil {
			return inventory.Identify(e.Host, e.App, e.User), true
		}
		return inventory.Identify(e.IP, e.App, e.User), true
	}
	conn := c.conns[e.Connection]
	if conn == nil || e.Last < conn.Created.UnixNano() { // a new connection can reuse the port
		return id, false
	}
	id = conn.Identity
	id.Account = cmp.Or(e.User, id.Account)
	return id, true
}
