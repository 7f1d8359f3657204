package node

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// Any user can create a bulk plan, which marks the items that the user may not change. Permissions
// are checked again when the plan is applied. Only its creator can see a plan.
func TestBulkPlanPermissions(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	g.publish(t, "public", "plain.txt", "plain")
	if err := g.auth.service.AddPermission(t.Context(), "role of reader", "dev:*:*", "rw"); err != nil {
		t.Fatal(err)
	}
	clone := func(name string) url.Values {
		return form("action", "config.clone", "targetNamespaceId", "dev", "selection", configSelection(name))
	}
	for _, c := range []struct {
		caller string
		ask    url.Values
		want   string
		sees   bool
	}{
		{"reader", form("action", "config.delete", "selection", configSelection("a.yaml")), "a.yaml delete gray1", true},
		{"revealer", clone("a.yaml"), "a.yaml create refused", true}, // cannot write to dev
		{"reader", clone("a.yaml"), "a.yaml create refused", true},   // cannot reveal the config's secrets
		{"reader", clone("plain.txt"), "plain.txt create", true},
		{"admin", clone("a.yaml"), "a.yaml create", true},
		{"blind", form("action", "config.delete", "selection", configSelection("plain.txt")), "plain.txt delete refused", false},
		{"blind", form("action", "instance.disable", "selection", `[{"serviceName":"s","ip":"192.0.2.1","port":1}]`), "s none missing refused", false},
	} {
		p := g.mustBulk(t, c.caller, "/plan", c.ask)
		it := p.Items[0]
		if got := strings.TrimSuffix(it.summary(), " waiting"); got != c.want || (it.Before != nil || it.After != nil) != c.sees {
			t.Errorf("%s %v: %s %+v", c.caller, c.ask, got, it)
		}
		for _, other := range []string{"blind", "admin"} {
			if other == c.caller {
				continue
			}
			for method, path := range map[string]string{http.MethodGet: "", http.MethodPost: "/apply"} {
				if _, status, key := g.callBulk(t, other, method, "/"+p.PlanID+path, nil); status != http.StatusNotFound || key != "not_found" {
					t.Errorf("%s of another: %d %s", path, status, key)
				}
			}
		}
		if strings.Contains(c.want, "refused") {
			p = g.mustBulk(t, c.caller, "/"+p.PlanID+"/apply", nil)
			if it.Effect != "none" && (p.Outcomes["denied"] != 1 || p.Items[0].Error == "") {
				t.Errorf("%s %v: %+v", c.caller, c.ask, p)
			}
		}
	}
	if g.getConfig(t, "dev", "a.yaml").Content != "" || g.getConfig(t, "public", "plain.txt").Content != "plain" {
		t.Error("what was refused is done")
	}
	p := g.mustBulk(t, "reader", "/plan", form("action", "config.delete", "selection", configSelection("plain.txt")))
	if err := g.auth.service.RemovePermission(t.Context(), "role of reader", ":*:*", "rw"); err != nil {
		t.Fatal(err)
	}
	p = g.mustBulk(t, "reader", "/"+p.PlanID+"/apply", nil)
	if p.Outcomes["denied"] != 1 || g.getConfig(t, "public", "plain.txt").Content != "plain" {
		t.Errorf("a right that is gone still counts: %+v", p)
	}
	if _, status, _ := g.callBulk(t, "nobody", http.MethodPost, "/plan", form("action", "config.delete", "selection", configSelection("a.yaml"))); status != http.StatusForbidden && status != http.StatusUnauthorized {
		t.Errorf("an anonymous caller plans: %d", status)
	}
}

func TestInvalidBulkPlans(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	many := func(n int) string {
		names := []string{}
		for i := range n {
			names = append(names, fmt.Sprint("c", i))
		}
		return configSelection(names...)
	}
	for name, c := range map[string]struct {
		ask    url.Values
		status int
		key    string
	}{
		"no action":       {form("selection", configSelection("a")), 400, "missing"},
		"unknown action":  {form("action", "config.explode", "selection", configSelection("a")), 400, "invalid"},
		"no selection":    {form("action", "config.delete"), 400, "missing"},
		"no list":         {form("action", "config.delete", "selection", "{}"), 400, "invalid"},
		"nothing":         {form("action", "config.delete", "selection", "[]"), 400, "invalid"},
		"too many":        {form("action", "config.delete", "selection", many(1001)), 413, "too_large"},
		"twice":           {form("action", "config.delete", "selection", configSelection("a", "a")), 400, "invalid"},
		"no name":         {form("action", "config.delete", "selection", `[{"groupName":"G"}]`), 400, ""},
		"nothing is so":   {form("action", "config.delete", "query", "true", "q", "none"), 400, "invalid"},
		"onto itself":     {form("action", "config.clone", "targetNamespaceId", "public", "selection", configSelection("a")), 400, "invalid"},
		"no target":       {form("action", "config.clone", "selection", configSelection("a")), 400, "missing"},
		"unknown target":  {form("action", "config.clone", "targetNamespaceId", "nowhere", "selection", configSelection("a")), 404, "not_found"},
		"unknown policy":  {form("action", "config.clone", "targetNamespaceId", "public", "policy", "ABORT", "selection", configSelection("a")), 400, "invalid"},
		"no weight":       {form("action", "instance.weight", "value", "heavy", "selection", `[{"serviceName":"s"}]`), 400, "invalid"},
		"no number":       {form("action", "instance.weight", "value", "NaN", "selection", `[{"serviceName":"s"}]`), 400, "invalid"},
		"a long name":     {form("action", "service.delete", "selection", `[{"serviceName":"`+strings.Repeat("s", 3000)+`"}]`), 400, "invalid"},
		"an odd filter":   {form("action", "instance.enable", "query", "true", "health", "so-so"), 400, "invalid"},
		"an odd service":  {form("action", "service.delete", "query", "true", "state", "odd"), 400, "invalid"},
		"a selected twin": {form("action", "instance.enable", "selection", `[{"serviceName":"s","ip":"1","port":1},{"serviceName":"s","groupName":"DEFAULT_GROUP","ip":"1","port":1}]`), 400, "invalid"},
	} {
		if p, status, key := g.callBulk(t, "", http.MethodPost, "/plan", c.ask); status != c.status || (c.key != "" && key != c.key) {
			t.Errorf("%s: %d %s %+v", name, status, key, p)
		}
	}
	if p := g.mustBulk(t, "", "/plan", form("action", "config.delete", "selection", many(1000))); p.Of != 1000 || p.Effects["none"] != 1000 {
		t.Errorf("%d of 1000", p.Of)
	}
	for _, path := range []string{"/plan/apply", "/0/apply", "/0/undo-plan"} {
		if _, status, key := g.callBulk(t, "", http.MethodPost, path, nil); status != http.StatusNotFound || key != "not_found" {
			t.Errorf("%s: %d %s", path, status, key)
		}
	}
	w := g.call(http.MethodPost, "/nacos/v3/console/ext/bulk/plan?"+form("action", "config.delete", "selection", configSelection("a")).Encode(), nil)
	if w.Code != http.StatusForbidden {
		t.Errorf("another page makes a plan: %d %s", w.Code, w.Body)
	}
}
