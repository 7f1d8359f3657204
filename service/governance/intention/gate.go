package intention

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxDenials limits the denied callers that are recorded and reported for one service.
const maxDenials = 100

// Denial describes a caller that a policy denies, or would deny if it were enforced.
type Denial struct {
	naming.Caller

	Lookups    int64 `json:"lookups"` // the number of denied lookups
	Subscribed bool  `json:"subscribed"`
	Last       int64 `json:"lastSeen"` // when the caller was last seen, in Unix milliseconds
}

// Gate enforces the intention policies for all protocols. A nil Gate admits every caller.
type Gate struct {
	policies tables.Table[Policy]

	mu       sync.Mutex // guards the following fields
	denied   map[naming.Key]*denials
	enforced map[naming.Key][]string // names of services with enforced policies, by namespace and group; reset to nil when any policy changes
}

type denials struct {
	callers   []Denial // most recent last
	truncated bool     // some callers were evicted
}

// NewGate loads the policies. The Gate calls onChange, which must not block, for each service whose
// visibility to subscribers may have changed.
//
// A policy outlives its service, because a deleted service could otherwise reappear without
// protection.
func NewGate(ctx context.Context, store records.Store, onChange func(naming.Key)) (g *Gate, err error) {
	g = &Gate{denied: map[naming.Key]*denials{}}
	g.policies, err = records.Open(ctx, store, records.Kind{
		Name: "intentions", Plural: "services with intentions", Of: records.OfService, Limit: 2000, Total: 20_000, History: 20, Portable: true,
	}, records.Hooks[Policy]{Changed: func(k records.Key, p *Policy) {
		g.mu.Lock()
		g.enforced = nil
		g.mu.Unlock()
		g.syncDenials(naming.KeyOf(k), p)
		onChange(naming.KeyOf(k))
	}})
	return g, err
}

// Reload reloads the policies from the database.
func (g *Gate) Reload(ctx context.Context) error { return g.policies.Reload(ctx) }

func (g *Gate) policyOf(k naming.Key) *Policy {
	if !g.Any() {
		return nil
	}
	return g.policies.Read(k.Record()).Value
}

// Any reports whether any service has a policy. If none has, a hot path can skip building the
// service key.
func (g *Gate) Any() bool { return g != nil && g.policies.Len() > 0 }

// Covers reports whether a service has a policy. If it has none, a hot path can skip identifying
// the caller.
func (g *Gate) Covers(k naming.Key) bool { return g.policyOf(k) != nil }

// Hides reports whether a service must be omitted from the lists and pushes sent to a caller.
func (g *Gate) Hides(k naming.Key, c naming.Caller) bool {
	p := g.policyOf(k)
	return p != nil && p.Mode == Enforce && p.denies(c)
}

// Hidden returns the names of the services in a group that are hidden from a caller.
func (g *Gate) Hidden(namespace, group string, c naming.Caller) map[string]bool {
	if !g.Any() {
		return nil
	}
	names := map[string]bool{}
	for _, name := range g.enforcedServices(namespace, group) {
		if g.Hides(naming.Key{Namespace: namespace, Group: group, Service: name}, c) {
			names[name] = true
		}
	}
	return names
}

// enforcedServices returns the names of the services in a group that have an enforced policy. It
// rebuilds g.enforced if necessary.
func (g *Gate) enforcedServices(namespace, group string) []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.enforced == nil {
		g.enforced = map[naming.Key][]string{}
		for k, r := range g.policies.Records {
			if in := (naming.Key{Namespace: k.Namespace, Group: k.Group}); r.Value != nil && r.Value.Mode == Enforce {
				g.enforced[in] = append(g.enforced[in], k.Name)
			}
		}
	}
	return g.enforced[naming.Key{Namespace: namespace, Group: group}]
}

// Admit returns an error if an enforced policy denies a lookup by c. If a policy in observe mode
// would deny the lookup, Admit returns nil. In both cases it records the denial.
func (g *Gate) Admit(k naming.Key, c naming.Caller) error {
	p := g.policyOf(k)
	if p == nil || !p.denies(c) {
		return nil
	}
	c = truncateAppName(c)
	g.recordDenial(k, c)
	if p.Mode != Enforce {
		return nil
	}
	return service.Errorf(service.Forbidden, "the intentions of service %s deny this caller (app %s, user %s, address %s); ask the service owner for access",
		k.Grouped(), cmp.Or(c.App, "-"), cmp.Or(c.User, "-"), c.Address)
}

// HidesFrom reports whether a service is hidden from a DNS client, which is identified only by its
// address. If lookup is set and the policy denies the client, HidesFrom also records the denial,
// even in observe mode.
func (g *Gate) HidesFrom(k naming.Key, client netip.Addr, lookup bool) bool {
	if !g.Covers(k) {
		return false
	}
	c := naming.Caller{Address: client.String()}
	if lookup {
		return g.Admit(k, c) != nil
	}
	return g.Hides(k, c)
}

// truncateAppName returns c with its application name cut to maxNameBytes, because the caller
// supplies that name.
func truncateAppName(c naming.Caller) naming.Caller {
	c.App = strings.ToValidUTF8(c.App[:min(len(c.App), maxNameBytes)], "")
	return c
}

func (g *Gate) recordDenial(k naming.Key, c naming.Caller) {
	g.mu.Lock()
	defer g.mu.Unlock()
	history := g.denied[k]
	if history == nil { // the policy was removed in the meantime
		return
	}
	var d Denial
	if i := slices.IndexFunc(history.callers, func(d Denial) bool { return d.Caller == c }); i >= 0 {
		d = history.callers[i]
		history.callers = slices.Delete(history.callers, i, i+1)
	} else { // clone the strings, which share memory with the request
		d.Caller = naming.Caller{Address: strings.Clone(c.Address), User: strings.Clone(c.User), App: strings.Clone(c.App)}
	}
	if len(history.callers) == maxDenials {
		history.callers, history.truncated = slices.Delete(history.callers, 0, 1), true
	}
	d.Lookups, d.Last = d.Lookups+1, time.Now().UnixMilli()
	history.callers = append(history.callers, d)
}

// syncDenials updates a service's recorded denials for its new policy p. It starts the record for a
// new policy, drops the callers that p allows, and deletes the record if p is nil.
func (g *Gate) syncDenials(k naming.Key, p *Policy) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch history := g.denied[k]; {
	case p == nil:
		delete(g.denied, k)
	case history == nil:
		g.denied[k] = &denials{}
	default:
		history.callers = slices.DeleteFunc(history.callers, func(d Denial) bool { return !p.denies(d.Caller) })
		history.truncated = history.truncated && len(history.callers) > 0
	}
}

func (g *Gate) recordedDenials(k naming.Key) (r Report) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if history := g.denied[k]; history != nil {
		r.Callers, r.Lossy = slices.Clone(history.callers), history.truncated
	}
	return r
}

// Limited returns the services of a namespace that have a policy.
func (g *Gate) Limited(namespace string) (all []naming.Key) {
	if !g.Any() {
		return nil
	}
	for key := range g.policies.Records {
		if k := naming.KeyOf(key); k.Namespace == namespace {
			all = append(all, k)
		}
	}
	return all
}

// Denies reports whether a service's policy denies a caller, or would deny it if it were enforced.
func (g *Gate) Denies(k naming.Key, c naming.Caller) bool {
	p := g.policyOf(k)
	return p != nil && p.denies(c)
}

// Predict is like Denies for a caller whose user is unknown. certain is false if the result
// depends on the user.
func (g *Gate) Predict(k naming.Key, address, app string) (denied, certain bool) {
	p := g.policyOf(k)
	if p == nil {
		return false, true
	}
	c := naming.Caller{Address: address, App: app}
	if !p.denies(c) {
		return false, len(p.Deny.users) == 0
	}
	onlyDenyList := Policy{Default: Allow, Deny: p.Deny}
	return true, len(p.Allow.users) == 0 || onlyDenyList.denies(c)
}

// Modified returns the time of the last change to a service's policy in Unix ms, or 0 if it has no
// policy.
func (g *Gate) Modified(k naming.Key) int64 {
	if !g.Covers(k) {
		return 0
	}
	return g.policies.Read(k.Record()).Modified
}

// Mode returns the mode of a service's policy, or "" if it has none.
func (g *Gate) Mode(k naming.Key) string {
	if p := g.policyOf(k); p != nil {
		return p.Mode
	}
	return ""
}

// Lookups returns the callers whose lookups this node has denied, or would have denied if the
// policy were enforced.
func (g *Gate) Lookups(k naming.Key) Report {
	if !g.Covers(k) {
		return Report{}
	}
	return g.recordedDenials(k)
}
