package node

import (
	"archive/zip"
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A label plan changes the metadata of configs but not their content. It skips configs that changed
// after planning, and it can be undone.
func TestBulkLabelConfigs(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.publish(t, "public", "a.yaml", "a: 1", "type", "yaml", "desc", "why", "appName", "shop", "tags", "x,y")
	g.publish(t, "public", "b.txt", "b", "type", "text", "appName", "till", "tags", "y,new")
	g.publish(t, "public", "c.txt", "c", "type", "text")
	g.publish(t, "public", "full", "f", "type", "text", "tags", "1,2,3,4,5")
	before := []configDetail{g.getConfig(t, "public", "a.yaml"), g.getConfig(t, "public", "b.txt")}
	params := form("action", "config.label", "setAppName", " store ", "setDesc", "", "addTags", "new, z", "removeTags", "x,none", "selection", configSelection("a.yaml", "b.txt", "c.txt", "full", "gone"))
	p := g.mustBulk(t, "", "/plan", params)
	want := []string{"a.yaml update waiting", "b.txt update waiting", "c.txt update waiting", "full none tags_full waiting", "gone none missing waiting"}
	if d := cmp.Diff(want, p.summary()); d != "" {
		t.Fatal(d)
	}
	if now := g.getConfig(t, "public", "a.yaml"); now != before[0] {
		t.Fatalf("a plan has changed something: %+v", now)
	}
	g.publish(t, "public", "c.txt", "c", "type", "text", "desc", "of somebody else") // changes only the metadata
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	want = []string{"a.yaml update done", "b.txt update done", "c.txt update conflict", "full none tags_full skipped", "gone none missing skipped"}
	if d := cmp.Diff(want, p.summary()); d != "" {
		t.Fatal(d)
	}
	got := []configDetail{g.getConfig(t, "public", "a.yaml"), g.getConfig(t, "public", "b.txt")}
	if d := cmp.Diff([]configDetail{{"a: 1", "yaml", "", "store", "y,new,z"}, {"b", "text", "", "store", "y,new,z"}}, got); d != "" {
		t.Error(d)
	}
	if c := g.getConfig(t, "public", "c.txt"); c.Desc != "of somebody else" || c.AppName != "" {
		t.Errorf("%+v", c)
	}
	again := g.mustBulk(t, "", "/plan", params)
	if again.Items[0].summary() != "a.yaml none same waiting" {
		t.Errorf("%+v", again.Items[0])
	}
	u := g.mustBulk(t, "", "/"+p.PlanID+"/undo-plan", nil)
	if d := cmp.Diff([]string{"b.txt update waiting", "a.yaml update waiting"}, u.summary()); d != "" {
		t.Error(d)
	}
	u = g.mustBulk(t, "", "/"+u.PlanID+"/apply", nil)
	if d := cmp.Diff(before, []configDetail{g.getConfig(t, "public", "a.yaml"), g.getConfig(t, "public", "b.txt")}); d != "" || u.Outcomes["done"] != 2 {
		t.Errorf("%+v %s", u, d)
	}
}

// Filter parameters, such as tags, must not be confused with the values to set, such as setTags.
func TestBulkLabelByFilter(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.publish(t, "public", "a", "a: 1", "type", "text", "tags", "x")
	g.publish(t, "public", "b", "b: 1", "type", "text", "tags", "x,y")
	g.publish(t, "public", "c", "c: 1", "type", "text", "tags", "y")
	p := g.mustBulk(t, "", "/plan", form("action", "config.label", "query", "true", "tags", "x", "type", "text", "setType", "yaml", "setTags", "only"))
	if d := cmp.Diff([]string{"a update waiting", "b update waiting"}, p.summary()); d != "" || p.Items[0].Before.Type != "text" || p.Items[0].After.Type != "yaml" {
		t.Fatalf("%+v %s", p.Items, d)
	}
	g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	for name, want := range map[string]configDetail{"a": {"a: 1", "yaml", "", "", "only"}, "b": {"b: 1", "yaml", "", "", "only"}, "c": {"c: 1", "text", "", "", "y"}} {
		if d := cmp.Diff(want, g.getConfig(t, "public", name)); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
	for name, more := range map[string][]string{
		"nothing to set": {"desc", "looked for"}, "no type": {"setType", "cobol"}, "too many tags": {"setTags", "1,2,3,4,5,6"}, "a long description": {"setDesc", strings.Repeat("d", 129)},
		"a long application": {"setAppName", strings.Repeat("a", 129)}, "very long": {"setDesc", strings.Repeat("d", 2000)},
	} {
		if _, status, _ := g.callBulk(t, "", http.MethodPost, "/plan", form(append([]string{"action", "config.label", "selection", configSelection("a")}, more...)...)); status != http.StatusBadRequest {
			t.Errorf("%s: %d", name, status)
		}
	}
}

// A user without write permission changes nothing through a label plan, and the plan shows only
// configs that the user can read.
func TestBulkLabelPermissions(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	g.publish(t, "public", "plain.txt", "plain")
	for _, step := range []error{
		g.auth.service.CreateUser(t.Context(), "looker", testPassword), g.auth.service.AddRole(t.Context(), "role of looker", "looker"),
		g.auth.service.AddPermission(t.Context(), "role of looker", ":*:*", "r"),
	} {
		if step != nil {
			t.Fatal(step)
		}
	}
	g.login(t, "looker", "looker")
	for caller, sees := range map[string]bool{"looker": true, "blind": false} {
		p := g.mustBulk(t, caller, "/plan", form("action", "config.label", "setDesc", "mine", "selection", configSelection("plain.txt")))
		if (p.Items[0].Before != nil || p.Items[0].After != nil) != sees {
			t.Errorf("%s sees %+v", caller, p.Items[0])
		}
		_, status, _ := g.callBulk(t, caller, http.MethodPost, "/"+p.PlanID+"/apply", nil)
		p, _, _ = g.callBulk(t, caller, http.MethodGet, "/"+p.PlanID, nil)
		if (status == http.StatusOK && p.Outcomes["denied"] != 1) || p.Refused != 1 || g.getConfig(t, "public", "plain.txt").Desc != "" {
			t.Errorf("%s: %d %+v", caller, status, p)
		}
	}
}

// Like content changes, label changes need a confirmation and a note if the namespace policy
// requires them.
func TestBulkLabelObeysNamespacePolicy(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.publish(t, "public", "a", "a: 1")
	g.setPolicy(t, "public", "protected", "true", "noteRequired", "true")
	p := g.mustBulk(t, "", "/plan", form("action", "config.label", "setDesc", "new", "selection", configSelection("a")))
	for key, params := range map[string][]string{"unconfirmed": {"note", "because"}, "note_required": {"confirm", "public"}} {
		if _, status, got := g.callBulk(t, "", http.MethodPost, "/"+p.PlanID+"/apply", form(params...)); status != http.StatusBadRequest || got != key {
			t.Errorf("%s: %d %s", key, status, got)
		}
	}
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", form("confirm", "public", "note", "because"))
	if p.Outcomes["done"] != 1 || g.getConfig(t, "public", "a").Desc != "new" {
		t.Errorf("%+v", p)
	}
}

// An exported archive contains the configs that the list shows for the same filter. Secrets are
// masked unless the caller may reveal them.
func TestExportByFilter(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	g.publish(t, "public", "plain.txt", "plain words")
	g.publish(t, "public", "other.txt", "other words")
	export := func(caller string, more ...string) (names []string, text string) {
		t.Helper()
		w := g.callAs(caller, http.MethodGet, "/v3/console/ext/config/export", form(append([]string{"query", "true", "namespaceId", "public"}, more...)...))
		if w.Code != http.StatusOK {
			return []string{http.StatusText(w.Code)}, ""
		}
		z, err := zip.NewReader(bytes.NewReader([]byte(w.Body)), int64(len(w.Body)))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range z.File {
			r, err := f.Open()
			if err != nil {
				t.Fatal(err)
			}
			var b bytes.Buffer
			if _, err := b.ReadFrom(r); err != nil {
				t.Fatal(err)
			}
			names, text = append(names, f.Name), text+b.String()
		}
		return names, text
	}
	names, _ := export("admin", "content", "words")
	if d := cmp.Diff([]string{"G/plain.txt", "G/other.txt", ".metadata.yml"}, names); d != "" {
		t.Error(d)
	}
	names, _ = export("admin", "q", "plain", "content", "words")
	if cmp.Diff([]string{"G/plain.txt", ".metadata.yml"}, names) != "" {
		t.Error(names)
	}
	names, _ = export("admin", "q", "none at all")
	if cmp.Diff([]string{"Not Found"}, names) != "" {
		t.Error(names)
	}
	names, _ = export("blind")
	if cmp.Diff([]string{"Not Found"}, names) != "" {
		t.Error(names)
	}
	_, all := export("admin", "q", "a.yaml")
	_, hidden := export("reader", "q", "a.yaml")
	if all == hidden || !strings.Contains(hidden, "MASKED") || strings.Contains(all, "MASKED") {
		t.Errorf("who may not see secrets exports %q, who may %q", hidden, all)
	}
}
