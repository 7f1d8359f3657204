package rules

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// Access is an allow list or a deny list of applications. If Callers is empty, it generates no
// rule.
type Access struct {
	Allow     bool // true for an allow list, false for a deny list
	Callers   []string
	Resources []string // the Sentinel resources that the list applies to
}

// SentinelAccess returns the key of the config that holds an application's Sentinel authority
// rules.
func SentinelAccess(tenant, app string) config.Key {
	return config.Key{Tenant: tenant, Group: "SENTINEL_GROUP", DataID: app + "-authority-rules"}
}

// DubboAccess returns the key of the config that holds the Dubbo condition rule for target, which
// is an application or interface:version:group.
func DubboAccess(tenant, target string) config.Key {
	return config.Key{Tenant: tenant, Group: "dubbo", DataID: target + ".condition-router"}
}

// Commit publishes a prepared change. It fails if the config has changed since the change was
// prepared.
type Commit func(context.Context, config.Author) error

// PrepareAccess returns a Commit that replaces the rules generated from old with the rules for next
// in the config k, which must be a key from SentinelAccess or DubboAccess. The config's other rules
// are preserved. The Commit is nil if the config needs no change.
func (s *Service) PrepareAccess(ctx context.Context, k config.Key, old, next Access) (commit Commit, err error) {
	r, err := s.Get(ctx, Ref{Key: k})
	if err != nil {
		return nil, err
	}
	if r.Unreadable != "" {
		return nil, service.Errorf(service.BadParam, "config %s cannot be parsed as rules; fix or delete it first", k.DataID).
			Because("rules_invalid", "name", k.DataID)
	}
	var before, after []any
	c := Change{Key: k, Value: r.Value, Expect: r.MD5}
	switch rule := members(r.Value); {
	case rule == nil: // Sentinel's rules are a list, whereas a Dubbo rule is an object
		before = items(r.Value)
		after, err = updateAuthorityRules(before, k, old, next)
		c.Value = after
	case memberString(rule, "enabled") == "false" && len(next.Callers) > 0:
		err = service.Errorf(service.BadParam, "rule %s is disabled; enable or delete it first", k.DataID).Because("rules_disabled", "name", k.DataID)
	default:
		before = items(rule["conditions"])
		after = updateBlockConditions(rule, r.kind.target(k.DataID), old, next)
		rule["conditions"] = after
		if len(after) == 0 && len(before) > 0 { // delete the config, because Dubbo ignores an empty list
			return func(ctx context.Context, author config.Author) error { return s.Remove(ctx, c.Ref, c.Expect, author) }, nil
		}
	}
	if err != nil {
		return nil, err
	}
	// A config that already has the rule is rewritten if it has problems, such as a comment that
	// prevents clients from loading it.
	unchanged := reflect.DeepEqual(before, after)
	if unchanged && (len(r.Problems) == 0 || len(next.Callers) == 0) {
		return nil, nil
	}
	return s.prepareCommit(ctx, c, unchanged)
}

// prepareCommit validates a change and returns a Commit that publishes it. If the resulting rule is
// invalid, prepareCommit fails, or returns a nil Commit if optional is set.
func (s *Service) prepareCommit(ctx context.Context, c Change, optional bool) (Commit, error) {
	dropZeroWeights(c.Value)
	switch d, err := s.Preview(ctx, c); {
	case err == nil && len(d.Problems) == 0: // the rule is valid
	case optional:
		return nil, ctx.Err()
	default: // the cause may quote a secret
		return nil, service.Wrap(service.BadParam, err, c.Key.DataID+" contains invalid rules; fix it on the console's Rules page first").
			Because("rules_invalid", "name", c.Key.DataID)
	}
	return func(ctx context.Context, author config.Author) error {
		_, err := s.Publish(ctx, c, author)
		return err
	}, nil
}

func (a Access) covers(resource string) bool {
	return len(a.Callers) > 0 && slices.Contains(a.Resources, resource)
}

// updateAuthorityRules replaces the Sentinel authority rules generated from oldAccess with those
// for newAccess. A resource can have only one rule, so the function fails rather than replace a
// rule that oldAccess did not generate.
func updateAuthorityRules(authorityRules []any, k config.Key, oldAccess, newAccess Access) ([]any, error) {
	callers := strings.Join(newAccess.Callers, ",")
	strategy := 1.0 // Sentinel uses 1 for a deny list, and 0 for an allow list
	if newAccess.Allow {
		strategy = 0
	}
	authorityRules = slices.DeleteFunc(slices.Clone(authorityRules), func(r any) bool {
		return oldAccess.covers(memberString(r, "resource")) && !newAccess.covers(memberString(r, "resource"))
	})
	for _, resource := range newAccess.Resources {
		rule := record{"resource": resource, "strategy": strategy, "limitApp": callers}
		switch i := slices.IndexFunc(authorityRules, func(r any) bool { return memberString(r, "resource") == resource }); {
		case callers == "": // an empty list generates no rule
		case i < 0:
			authorityRules = append(authorityRules, rule)
		case memberString(authorityRules[i], "limitApp") == callers && numberOr(authorityRules[i], "strategy", 0) == strategy:
			// The existing rule is already correct.
		case oldAccess.covers(resource):
			authorityRules[i] = rule
		default:
			return nil, service.Errorf(service.BadParam, "%s already has a different rule for resource %s; delete that rule first", k.DataID, resource).
				Because("rule_differs", "name", k.DataID, "resource", resource)
		}
	}
	return authorityRules, nil
}

// updateBlockConditions returns the conditions of a Dubbo rule, with the condition generated from
// oldAccess replaced by the one for newAccess.
func updateBlockConditions(rule record, target string, oldAccess, newAccess Access) []any {
	removed, added := oldAccess.blockCondition(rule, target), newAccess.blockCondition(rule, target)
	conditions := slices.DeleteFunc(slices.Clone(items(rule["conditions"])), func(c any) bool { return reflect.DeepEqual(c, removed) && !reflect.DeepEqual(c, added) })
	if added != nil && !slices.ContainsFunc(conditions, func(c any) bool { return reflect.DeepEqual(c, added) }) {
		conditions = append(conditions, added)
	}
	return conditions
}

// blockCondition returns the Dubbo condition that leaves denied consumers without providers, or nil
// if none is needed. An application also applies its rule to its own outgoing calls, so the target
// itself is never denied.
func (a Access) blockCondition(rule record, target string) any {
	callers := slices.DeleteFunc(slices.Clone(a.Callers), func(name string) bool { return name == target })
	operator := "=" // the condition matches the consumers to deny
	if a.Allow && len(a.Callers) > 0 {
		operator = "!="
		if scope, _ := scopeOf(target); scope == "application" {
			callers = append(callers, target)
		}
	}
	switch c := "application" + operator + strings.Join(callers, ",") + " =>"; {
	case len(callers) == 0:
		return nil
	case memberString(rule, "configVersion") == "v3.1":
		return weightedCondition(c)
	default:
		return c
	}
}

// LimitingCallers filters summaries from List, in place, to the rule configs that reject or
// rate-limit specific callers.
func (s *Service) LimitingCallers(ctx context.Context, summaries []Summary) ([]Summary, error) {
	var found []config.Found
	kinds, limiting := map[config.Key]*Kind{}, map[config.Key]bool{}
	for i := range summaries {
		if r := &summaries[i]; slices.Contains([]string{"sentinel-authority", "sentinel-flow", "dubbo-condition"}, r.Kind) {
			found = append(found, r.found)
			kinds[*r.found.Key] = r.kind
		}
	}
	err := s.configs.EachText(ctx, found, func(x config.Found, content []byte) {
		r := Rule{Content: string(content), kind: kinds[*x.Key]}
		r.parse(r.kind.target(x.Key.DataID))
		limiting[*x.Key] = slices.ContainsFunc(items(r.Value), isCallerSpecific) || slices.ContainsFunc(items(member(r.Value, "conditions")), isBlockCondition)
	})
	return slices.DeleteFunc(summaries, func(r Summary) bool { return !limiting[*r.found.Key] }), err
}

// isCallerSpecific reports whether a Sentinel rule applies only to specific callers.
func isCallerSpecific(rule any) bool {
	app := memberString(rule, "limitApp")
	return app != "" && app != "default"
}

// isBlockCondition reports whether a Dubbo condition leaves its consumers without providers.
func isBlockCondition(condition any) bool {
	if text, ok := condition.(string); ok {
		condition = weightedCondition(text)
	}
	return len(items(member(condition, "to"))) == 0
}
