package auth

import (
	"slices"
	"strings"
	"testing"
)

func TestPermissionWarning(t *testing.T) {
	t.Parallel()
	var requests []Resource
	for _, fixed := range append([]string{"console/users"}, grantableResources...) {
		requests = append(requests, Resource{Fixed: fixed})
	}
	for _, namespace := range []string{"", "shop"} {
		requests = append(requests, Resource{Namespace: namespace, Kind: Owner})
		for _, kind := range []string{Config, Naming, Discovery, Reveal} {
			requests = append(requests, Resource{Namespace: namespace, Group: "G", Kind: kind, Name: "app.yaml"})
		}
	}
	requests = append(requests, Resource{Kind: Lock, Name: "job"})

	for permission, want := range map[string]string{
		"*=r": "", "shop*=r": "", "shop:*=r": "", ":*=r": "", "*:*:*=w": "", ":G:*=r": "", "public:*:config/app.*=r": "", "shop:*:con*=r": "",
		"shop:*:*/app.yaml=r": "", "shop:*:*.yaml=r": "", "shop:.*:.*=rw": "", "shop:*:discovery/*=w": "", "shop:*:reveal/*=r": "",
		"shop:*:owner/*=rw": "", "*:*:lock/*=w": "", "nacos/admin=r": "", "/v1/*=w": "", "naming/*=w": "",

		"shop:*:cofnig/*=r":      "unknown kind",
		"shop:*:Config/*=r":      "unknown kind",
		"shop:*:app.yaml=r":      "unknown kind",
		"shop:*:disc*=r":         "unknown kind",
		"shop:*:=r":              "unknown kind",
		"shop:*:config=r":        "name is missing",
		"shop::config/*=r":       "group is empty",
		" shop:*:*=r":            "space",
		"(shop|pay):*:*=r":       "regular expressions",
		`shop:*:config/app\.*=r`: "regular expressions",
		"shop:G:owner/*=rw":      "ownership",
		"shop:*:owner/*=r":       "ownership",
		"shop:*:lock/*=w":        "public namespace",
		"shop=r":                 "namespace:group:kind/name",
		"config/*=r":             "namespace:group:kind/name",
		"public:*=r":             "namespace:group:kind/name",
		"console/users=rw":       "administrators",
		"shop:*:*=x":             "action",
	} {
		resource, action, _ := strings.Cut(permission, "=")
		got := Permission{resource, action}.Warning()
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: warning %q, want %q", permission, got, want)
		}
		// The warning must agree with the authorization decision.
		u := &account{rules: [][]rule{{newRule("role", resource, action)}}}
		if matches := slices.ContainsFunc(requests, func(r Resource) bool { return u.actions(r) != "" }); matches != (got == "") {
			t.Errorf("%s: matches a request: %t, but the warning is %q", permission, matches, got)
		}
	}
}
