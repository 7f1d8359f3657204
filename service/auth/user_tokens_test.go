package auth

import "testing"

// TestEffectiveScopeGainsNothing tries all pairs of a scope permission and a creator permission.
func TestEffectiveScopeGainsNothing(t *testing.T) {
	var permissions []Permission
	for _, resource := range []string{
		"*", "shop*", "*:*:*", "shop:*:*", "shop:G:*", "shop:*:config/*", "shop:*:config/a*", "*:*:config/*.yml", "shop:*:*.yml", "shop:*:*.yml/*",
		"shop:*:naming/*", "shop:*:discovery/*", "shop:*:propose/*", "shop:*:reveal/*", "shop:*:owner/*",
	} {
		permissions = append(permissions, Permission{resource, "r"}, Permission{resource, "w"}, Permission{resource, ReadWrite})
	}
	var resources []Resource
	for _, kind := range []string{Config, Naming, Discovery, Reveal, Owner} {
		resources = append(resources, Resource{Namespace: "shop", Kind: kind}, Resource{Namespace: "shop", Group: "G", Kind: kind, Name: "a.yml"},
			Resource{Namespace: "shop", Group: "H", Kind: kind, Name: "b"}, Resource{Namespace: "hall", Group: "G", Kind: kind, Name: "a.yml"})
	}
	holder := func(p ...Permission) *account { return &account{rules: [][]rule{compileScope(p)}} }
	for _, scope := range permissions {
		for _, granted := range permissions {
			before := holder(scope)
			before.creator = holder(granted)
			after := holder(effectiveScope([]Permission{scope}, before.creator)...)
			for _, r := range resources {
				for _, action := range []Action{Read, Write, Propose} {
					if after.decide(r, action).Allowed && !before.decide(r, action).Allowed {
						t.Errorf("scope %v of a creator with %v gains %c on %s", scope, granted, action, r)
					}
				}
			}
		}
	}
}
