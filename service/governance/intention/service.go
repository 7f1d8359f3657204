package intention

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/naming"
)

// Service reads and changes the policies of a Gate.
type Service struct {
	gate    *Gate
	naming  *naming.Service
	rules   *rules.Service
	denials *peers.Query[naming.Key, Report]
}

// New returns a Service. The ruleService argument is nil if config management is disabled. Call New
// before the node serves requests.
func New(g *Gate, n *naming.Service, ruleService *rules.Service, peerNodes *peers.Nodes) *Service {
	s := &Service{gate: g, naming: n, rules: ruleService}
	s.denials = peers.NewQuery(peerNodes, rpcDenied, s.localDenials)
	if ruleService != nil {
		ruleService.Configs().Finish(extraKind, config.Finisher{Before: s.checkUnchanged, After: s.storePolicy, Locks: policyLocks})
	}
	return s
}

// Entry is a service with its policy, if it has one.
type Entry struct {
	*Policy

	Group    string       `json:"groupName"`
	Service  string       `json:"serviceName"`
	Revision int64        `json:"revision"`
	Modified int64        `json:"modified,omitempty"`
	Author   string       `json:"author,omitempty"`
	Rules    []ClientRule `json:"rules,omitempty"`
}

// ClientRule identifies a config that holds rules generated from a policy.
type ClientRule struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	InSync bool   `json:"inSync"` // false if the config differs from the policy or cannot be checked; saving the policy rewrites a differing config
}

func (s *Service) entry(k naming.Key) Entry {
	d := s.gate.policies.Read(k.Record())
	return Entry{d.Value, k.Group, k.Service, d.Revision, d.Modified, d.Author, nil}
}

// List returns the policies of a namespace that the viewer may see, without their Rules.
func (s *Service) List(namespace string, viewer auth.Viewer) []Entry {
	all := []Entry{}
	for key := range s.gate.policies.Records {
		if k := naming.KeyOf(key); k.Namespace == namespace && viewer.Sees(k.Resource()) {
			all = append(all, s.entry(k))
		}
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Service, b.Service)) })
	return all
}

// Get returns the policy of a service, with the status of each generated rule config that the
// viewer may read.
func (s *Service) Get(ctx context.Context, k naming.Key, viewer auth.Viewer) Entry {
	e := s.entry(k)
	generated := e.generatedRules(tenantOf(k))
	for _, c := range sortedKeys(generated) {
		if s.rules != nil && viewer.Sees(config.Resource(c)) {
			// PrepareAccess returns no commit if the config already has these rules. Nothing is written here.
			commit, err := s.rules.PrepareAccess(ctx, c, generated[c], generated[c])
			e.Rules = append(e.Rules, ClientRule{c.Group, c.DataID, err == nil && commit == nil})
		}
	}
	return e
}

func tenantOf(k naming.Key) string { return config.Namespace(k.Namespace) }

func sortedKeys(m map[config.Key]rules.Access) []config.Key {
	return slices.SortedFunc(maps.Keys(m), func(a, b config.Key) int { return cmp.Compare(a.DataID, b.DataID) })
}

// Ref identifies the policy to change and the author of the change.
type Ref struct {
	Key      naming.Key
	Revision *int64 // the expected revision; a mismatch fails with Conflict, and nil accepts any
	By       config.Author
	Permit   config.Permit // authorizes each rule config of the old and the new policy
}

// Save changes a policy and returns its revision. The service need not exist.
func (s *Service) Save(ctx context.Context, ref Ref, c Change) (int64, error) {
	return s.replacePolicy(ctx, ref, c.applyTo)
}

// Remove deletes a policy and the rules that were generated from it.
func (s *Service) Remove(ctx context.Context, ref Ref) error {
	_, err := s.replacePolicy(ctx, ref, func(old *Policy) (_ *Policy, err error) {
		if old == nil {
			err = service.Errorf(service.NotFound, "service %s has no intentions", ref.Key.Grouped()).Because("missing")
		}
		return nil, err
	})
	return err
}

// replacePolicy changes a policy. If its generated rules also change, the policy and the rules are
// written as one change set.
func (s *Service) replacePolicy(ctx context.Context, ref Ref, edit func(*Policy) (*Policy, error)) (int64, error) {
	var set *config.Set
	revision, err := s.gate.policies.Change(ctx, records.Ref{Key: ref.Key.Record(), Revision: ref.Revision, Author: ref.By.User}, func(old records.Record[Policy]) (*Policy, error) {
		next, err := edit(old.Value)
		if err == nil {
			set, err = s.buildChangeSet(ctx, ref, old, next)
		}
		if plan := service.PlanOf(ctx); plan.IsPreview() && err == nil {
			previewPolicy(plan, ref.Key, old.Value, next)
		}
		if set != nil || service.PlanOf(ctx).IsDryRun() {
			// Returning the old value makes Change write nothing. The set, if any, stores the policy instead.
			return old.Value, err
		}
		return next, err
	})
	if err != nil || set == nil {
		return revision, err
	}
	out, err := set.Apply(ctx)
	if err == nil && len(out.Skipped) > 0 {
		err = service.Errorf(service.Conflict, "%s; try again", strings.Join(out.Skipped, "; ")).Because("changed")
	}
	return s.gate.policies.Read(ref.Key.Record()).Revision, err
}

const extraKind = "intentions"

// previewPolicy adds the change of a policy to a dry run. Either policy can be nil.
func previewPolicy(plan *service.Plan, k naming.Key, old, next *Policy) {
	format := func(p *Policy) *string {
		if p == nil {
			return nil
		}
		b, _ := json.MarshalIndent(p, "", "  ") // a policy always encodes
		return new(string(b))
	}
	e := service.Effect{
		Kind: extraKind, Namespace: k.Namespace, Group: k.Group, Name: k.Service,
		Action: "update", Before: format(old), After: format(next), Type: "json",
	}
	switch {
	case old == nil && next == nil, old != nil && next != nil && *e.Before == *e.After:
		return
	case old == nil:
		e.Action = "create"
	case next == nil:
		e.Action = "delete"
	}
	plan.AddEffect(e)
}

// pendingPolicy is the part of a change set that stores a policy after its rules have been written.
type pendingPolicy struct {
	Key      records.Key
	Revision int64
	Author   string
	Policy   *Policy
}

// buildChangeSet returns the change set that writes the generated rules of the policy next and then
// stores that policy. It returns a nil set if no rule config needs to change.
func (s *Service) buildChangeSet(ctx context.Context, ref Ref, old records.Record[Policy], next *Policy) (set *config.Set, _ error) {
	commits, err := s.prepareRuleCommits(ctx, ref, old.Value, next)
	lock := config.RecordLock(extraKind, ref.Key.Group, ref.Key.Service)
	if err == nil && s.rules != nil { // an interrupted set may have written rules that the stored policy does not reflect
		err = s.rules.Configs().Unlocked(ctx, tenantOf(ref.Key), lock)
	}
	if err == nil && old.Value == nil {
		err = s.gate.policies.Room(ref.Key.Namespace)
	}
	if err != nil || len(commits) == 0 {
		return set, err
	}
	set = s.rules.Configs().NewSet("intentions", tenantOf(ref.Key), ref.By)
	set.Lock = lock
	for _, commit := range commits {
		if err := commit(set.Plan(ctx), ref.By); err != nil {
			return nil, err
		}
	}
	description := "remove the intentions of " + ref.Key.Grouped()
	if text, _ := json.Marshal(next); next != nil {
		description = fmt.Sprintf("set the intentions of %s to %s", ref.Key.Grouped(), text)
	}
	return set, set.Add(extraKind, pendingPolicy{ref.Key.Record(), old.Revision, ref.By.User, next}, description)
}

// policyLocks returns the journal lock for the pendingPolicy encoded in data, or nil if data is
// invalid. The change set holds that lock until the policy is stored.
func policyLocks(data []byte) []string {
	var p pendingPolicy
	if json.Unmarshal(data, &p) != nil { // checkUnchanged then rejects the set before it writes
		return nil
	}
	return []string{config.RecordLock(extraKind, p.Key.Group, p.Key.Name)}
}

// checkUnchanged runs before a change set writes its rules. It fails if the policy has changed
// since the set was planned, unless the stored policy already equals the set's new policy.
func (s *Service) checkUnchanged(ctx context.Context, data []byte, _ *config.Applied) error {
	var p pendingPolicy
	if err := json.Unmarshal(data, &p); err != nil {
		return err
	}
	now, err := s.gate.policies.Latest(ctx, records.Ref{Key: p.Key})
	if err == nil && now.Revision != p.Revision && !p.matches(now.Value) {
		err = service.Errorf(service.Conflict, "the intentions of %s were modified concurrently, so this change was not saved; reload them and try again", naming.KeyOf(p.Key).Grouped()).
			Because("changed")
	}
	return err
}

func (p *pendingPolicy) matches(other *Policy) bool {
	a, _ := json.Marshal(p.Policy)
	b, _ := json.Marshal(other)
	return bytes.Equal(a, b)
}

// storePolicy stores the new policy after a change set has written its rules. It stores nothing if
// a rule write was skipped. The policy is stored last so that a failed change can be retried: the
// retry needs the old policy to identify the generated rules.
func (s *Service) storePolicy(ctx context.Context, data []byte, out *config.Applied) error {
	var p pendingPolicy
	if err := json.Unmarshal(data, &p); err != nil || len(out.Skipped) > 0 {
		return err
	}
	_, err := s.gate.policies.Put(ctx, p.Key, p.Revision, p.Author, p.Policy)
	if errors.Is(err, persistence.ErrConflict) && p.matches(s.gate.policies.Read(p.Key).Value) {
		return nil
	}
	return err
}

// Restore replaces a service's policy and its generated rules with an earlier policy. An empty
// policyJSON removes the policy.
func (s *Service) Restore(ctx context.Context, ref Ref, policyJSON []byte) error {
	_, err := s.replacePolicy(ctx, ref, func(*Policy) (p *Policy, err error) {
		if len(policyJSON) > 0 {
			err = json.Unmarshal(policyJSON, &p)
		}
		return p, err
	})
	return err
}

// prepareRuleCommits authorizes every rule config of the old and the new policy, and returns a
// commit for each that must change.
func (s *Service) prepareRuleCommits(ctx context.Context, ref Ref, old, next *Policy) (commits []rules.Commit, err error) {
	oldRules, newRules := old.generatedRules(tenantOf(ref.Key)), next.generatedRules(tenantOf(ref.Key))
	if s.rules == nil {
		if len(newRules) > 0 {
			err = service.Errorf(service.BadParam, "config management is disabled on this server, so sentinelApp, sentinelResources and dubbo must be empty").
				Because("module_disabled")
		}
		return nil, err
	}
	allRules := maps.Clone(oldRules)
	maps.Copy(allRules, newRules)
	for _, k := range sortedKeys(allRules) {
		if err := ref.Permit(k); err != nil {
			return nil, err
		}
		switch commit, err := s.rules.PrepareAccess(ctx, k, oldRules[k], newRules[k]); {
		case err != nil:
			return nil, err
		case commit != nil:
			commits = append(commits, commit)
		}
	}
	return commits, nil
}
