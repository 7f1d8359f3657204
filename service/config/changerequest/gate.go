// Package changerequest implements change requests, which hold config changes until a second user
// approves them. A Gate denies direct writes to the namespaces that require approval. A Service stores
// change requests, and applies the approved ones.
package changerequest

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/dubbo"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

const (
	policyKind            = "reviewed namespace"
	deletionBlockedReason = "require approval; remove the approval requirement before deleting the namespace"
	maxEntries            = 50  // the maximum length of Policy.Approvers and of Policy.Exempt
	maxEntryBytes         = 400 // the maximum size of one entry in those lists
	exemptDubbo           = "dubbo"
	exemptMCP             = "mcp"
)

// Policy requires approval for the config changes in a namespace.
type Policy struct {
	Namespace string   `json:"namespaceId"`
	Approvers []string `json:"approvers,omitempty"` // users, GROUP_name or team:name; if empty, any user who may write the configs
	Exempt    []string `json:"exempt,omitempty"`    // configs that need no approval, as GROUP/NAME patterns, "dubbo" or "mcp"
}

func (p *Policy) validate() error {
	long := func(s string) bool { return len(s) > maxEntryBytes }
	if max(len(p.Approvers), len(p.Exempt)) > maxEntries || slices.ContainsFunc(slices.Concat(p.Approvers, p.Exempt), long) {
		return service.Errorf(service.BadParam, "approvers and exempt are each limited to %d entries of at most %d bytes", maxEntries, maxEntryBytes).
			Because("list_too_large", "limit", maxEntries, "bytes", maxEntryBytes)
	}
	for _, pattern := range p.Exempt {
		if pattern != exemptDubbo && pattern != exemptMCP && strings.Count(pattern, "/") != 1 {
			return service.Errorf(service.BadParam, "invalid exempt entry %q; use GROUP/NAME (with * as a wildcard) or the keyword dubbo or mcp", pattern).
				Because("exemption", "name", pattern).At("exempt")
		}
	}
	return nil
}

func (p *Policy) exempts(k config.Key) bool {
	return slices.ContainsFunc(p.Exempt, func(pattern string) bool {
		return service.NewPattern(pattern).Match(k.Group+"/"+k.DataID) ||
			(pattern == exemptDubbo && dubbo.IsMetadata(k.Group, k.DataID)) || (pattern == exemptMCP && config.SelfPublisher(k) == exemptMCP)
	})
}

// Gate enforces the approval policies, which it holds in memory.
type Gate struct {
	policies tables.Table[Policy]
	foldCase bool
	db       *persistence.DB
}

// NewGate loads the policies. Set foldCase if the database may compare namespace IDs
// case-insensitively, so that PROD and prod are the same namespace.
func NewGate(ctx context.Context, store records.Store, foldCase bool) (*Gate, error) {
	policies, err := records.Open(ctx, store, records.Kind{
		Name: policyKind, Plural: "approval policies", Of: records.OfNamespace, Total: 1000, History: 20,
		Keeps: deletionBlockedReason, Topic: liveTopic,
	}, records.Hooks[Policy]{})
	return &Gate{policies, foldCase, store.DB}, err
}

// LocalChangeWarning returns a warning if policies do not reach the other servers of the database, or "".
func (g *Gate) LocalChangeWarning() string { return g.db.Standing().LocalChangeWarning() }

func (g *Gate) policyOf(tenant string) *Policy {
	id := service.NamespaceID(config.Namespace(tenant))
	if p := g.policies.Get(id); p != nil || !g.foldCase {
		return p
	}
	for k, r := range g.policies.Records {
		if strings.EqualFold(k.Namespace, id) {
			return r.Value
		}
	}
	return nil
}

// Policies returns all policies.
func (g *Gate) Policies() []*Policy { return g.policies.All() }

// Require sets the approval policy of a namespace. A nil list in p keeps the stored list, and an empty
// list clears it. A new policy with nil Approvers names the actor, because an empty list also lets the
// accounts of applications approve.
func (g *Gate) Require(ctx context.Context, actor Actor, p Policy) error {
	if err := cmp.Or(actor.requireLogin(), p.validate()); err != nil {
		return err
	}
	p.Approvers = actor.qualifyTeams(p.Approvers)
	return g.policies.Update(ctx, p.Namespace, func(old *Policy) (*Policy, error) {
		next := p
		if p.Approvers == nil {
			next.Approvers = cmp.Or(old, &Policy{Approvers: []string{auth.Person(actor.name())}}).Approvers
		}
		if old != nil && p.Exempt == nil {
			next.Exempt = old.Exempt
		}
		return &next, nil
	})
}

// Lift removes the approval policy of a namespace, which allows direct writes again.
func (g *Gate) Lift(ctx context.Context, id string) error {
	return g.policies.Remove(ctx, id)
}

// Admit authorizes a direct write. It returns an error if a write to the config requires approval.
func (g *Gate) Admit(k config.Key) error {
	p := g.policyOf(k.Tenant)
	if p == nil || p.exempts(k) {
		return nil
	}
	return service.Errorf(service.Forbidden, "changes in the namespace %s require approval; create a change request by submitting %s/%s as a draft", p.Namespace, k.Group, k.DataID).
		Keyed("review_required", "namespaceId", p.Namespace)
}

// DirectWrites is the [config.Gate] of a server. It also rejects a change if this node's policies may be wrong.
type DirectWrites struct {
	Node *readiness.Tracker
	Gate *Gate
}

// Admit implements [config.Gate].
func (d DirectWrites) Admit(k config.Key) error {
	return cmp.Or(config.CheckWritable(d.Node), d.Gate.Admit(k))
}
