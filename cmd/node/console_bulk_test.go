package node

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/base/audit"
)

// planResponse is a bulk plan as the console receives it.
type planResponse struct {
	PlanID, State, Undoes       string
	Done, Of, Undoable, Refused int
	Effects, Outcomes           map[string]int
	Items                       []planItem
}

type planItem struct {
	Target struct {
		NamespaceID, DataID, GroupName, ServiceName, IP string
	}
	Effect, Outcome, Error string
	Before, After          *struct {
		MD5, Type       string
		Size, Instances int
		Enabled         bool
		Weight          float64
	}
	Warnings []struct {
		Key    string
		Params map[string]string
	}
	Allowed bool
}

// summary returns the item's name, effect, warnings and outcome on one line.
func (i *planItem) summary() string {
	words := []string{i.Target.DataID + i.Target.ServiceName, i.Effect}
	for _, w := range i.Warnings {
		words = append(words, w.Key+w.Params["n"])
	}
	if !i.Allowed {
		words = append(words, "refused")
	}
	return strings.Join(append(words, i.Outcome), " ")
}

func (p *planResponse) summary() (out []string) {
	for i := range p.Items {
		out = append(out, p.Items[i].summary())
	}
	return out
}

// callBulk calls a bulk plan endpoint and returns the plan, status and error key. An empty user
// sends no credentials.
func (tn testNode) callBulk(t *testing.T, caller, method, path string, more url.Values) (p planResponse, status int, key string) {
	t.Helper()
	w := tn.callAs(caller, method, "/v3/console/ext/bulk"+path, more)
	var e struct {
		Data  json.RawMessage
		Error struct{ Key string }
	}
	if err := json.Unmarshal([]byte(w.Body), &e); err != nil {
		t.Fatal(w)
	}
	if w.Code == http.StatusOK {
		if err := json.Unmarshal(e.Data, &p); err != nil {
			t.Fatal(err, w)
		}
	}
	return p, w.Code, e.Error.Key
}

// mustBulk posts to a bulk plan endpoint and fails the test unless the request succeeds.
func (tn testNode) mustBulk(t *testing.T, caller, path string, more url.Values) planResponse {
	t.Helper()
	p, status, key := tn.callBulk(t, caller, http.MethodPost, path, more)
	if status != http.StatusOK {
		t.Fatal(path, status, key)
	}
	return p
}

func (tn testNode) publish(t *testing.T, ns, dataID, content string, more ...string) {
	t.Helper()
	all := append([]string{"namespaceId", ns, "groupName", "G", "dataId", dataID, "content", content, "expect", "any"}, more...)
	if w := tn.callAs("admin", http.MethodPost, "/v3/console/ext/config/publish", form(all...)); w.Code != http.StatusOK {
		t.Fatal(w)
	}
}

// configDetail is a config's content and metadata. Content is empty if the config does not exist.
type configDetail struct{ Content, Type, Desc, AppName, ConfigTags string }

func (tn testNode) getConfig(t *testing.T, ns, dataID string) configDetail {
	t.Helper()
	var e struct{ Data configDetail }
	w := tn.callAs("admin", http.MethodGet, "/v3/console/ext/config", form("namespaceId", ns, "groupName", "G", "dataId", dataID))
	if w.Code == http.StatusNotFound {
		return configDetail{}
	}
	if err := json.Unmarshal([]byte(w.Body), &e); err != nil {
		t.Fatal(w)
	}
	return e.Data
}

func configSelection(names ...string) string {
	all := []map[string]string{}
	for _, n := range names {
		all = append(all, map[string]string{"groupName": "G", "dataId": n})
	}
	b, _ := json.Marshal(all)
	return string(b)
}

// TestBulkDeleteConfigs checks that a plan previews its effects, is applied only once, skips
// configs that changed after planning, and can be undone.
func TestBulkDeleteConfigs(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.publish(t, "public", "a.yaml", "a: 1", "type", "yaml", "desc", "why", "appName", "shop", "tags", "x,y")
	g.publish(t, "public", "b.json", "{}", "type", "json")
	g.publish(t, "public", "c.txt", "first")
	g.publish(t, "public", "c.txt", "some", "betaIps", "192.0.2.7")
	g.publish(t, "public", "other.txt", "stays")
	before := g.getConfig(t, "public", "a.yaml")
	p := g.mustBulk(t, "", "/plan", form("action", "config.delete", "selection", configSelection("a.yaml", "b.json", "c.txt", "none")))
	want := []string{"a.yaml delete waiting", "b.json delete waiting", "c.txt delete gray1 waiting", "none none missing waiting"}
	if d := cmp.Diff(want, p.summary()); d != "" || p.State != "planned" || p.Items[0].Before.Size != 4 || p.Items[0].Before.Type != "yaml" || p.Items[0].After != nil {
		t.Fatalf("%+v %s", p, d)
	}
	if g.getConfig(t, "public", "a.yaml") != before {
		t.Fatal("a plan has changed something")
	}
	if _, status, _ := g.callBulk(t, "", http.MethodPost, "/"+p.PlanID+"/undo-plan", nil); status != http.StatusConflict {
		t.Errorf("what was not done is undone: %d", status)
	}
	g.publish(t, "public", "b.json", `{"somebody":"else"}`)
	for range 2 { // the second apply is a no-op
		p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
		want = []string{"a.yaml delete done", "b.json delete conflict", "c.txt delete gray1 done", "none none missing skipped"}
		if d := cmp.Diff(want, p.summary()); d != "" || p.State != "applied" || p.Done != 4 || p.Undoable != 2 || p.Items[1].Error == "" {
			t.Fatalf("%+v %s", p, d)
		}
		g.publish(t, "public", "c.txt", "again") // must not be deleted again
	}
	if g.getConfig(t, "public", "a.yaml").Content != "" || g.getConfig(t, "public", "b.json").Content == "" || g.getConfig(t, "public", "c.txt").Content != "again" {
		t.Error("something else was done than planned")
	}
	u := g.mustBulk(t, "", "/"+p.PlanID+"/undo-plan", nil)
	want = []string{"c.txt create changed waiting", "a.yaml create waiting"}
	if d := cmp.Diff(want, u.summary()); d != "" || u.Undoes != p.PlanID {
		t.Fatalf("%+v %s", u, d)
	}
	u = g.mustBulk(t, "", "/"+u.PlanID+"/apply", nil)
	if d := cmp.Diff([]string{"c.txt create changed conflict", "a.yaml create done"}, u.summary()); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(before, g.getConfig(t, "public", "a.yaml")); d != "" || g.getConfig(t, "public", "c.txt").Content != "again" {
		t.Errorf("it is not what it was: %s", d)
	}
	if again, _, _ := g.callBulk(t, "", http.MethodGet, "/"+u.PlanID, nil); cmp.Diff(u, again) != "" {
		t.Errorf("read: %+v", again)
	}
	redo := g.mustBulk(t, "", "/"+g.mustBulk(t, "", "/"+u.PlanID+"/undo-plan", nil).PlanID+"/apply", nil)
	if redo.Outcomes["done"] != 1 || g.getConfig(t, "public", "a.yaml").Content != "" {
		t.Errorf("an undo is not undone: %+v", redo)
	}
	checkBulkAuditRecords(t, g)
}

// checkBulkAuditRecords checks that each applied item has its own audit record.
func checkBulkAuditRecords(t *testing.T, g testNode) {
	t.Helper()
	found, err := g.auth.audit.Find(audit.Query{Contains: "/apply", Limit: 100}, func(*audit.Record) {})
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for _, r := range found {
		got[r.Params["dataId"]+" "+r.Outcome]++
		if r.Params["dataId"] != "" && r.Resource != "config" {
			t.Errorf("%+v", r)
		}
	}
	want := map[string]int{"a.yaml done": 3, "b.json failed": 1, "c.txt done": 1, "c.txt failed": 1, " done": 4}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

// TestBulkCloneConfigs checks both conflict policies, and that an undo reverts created and
// overwritten configs.
func TestBulkCloneConfigs(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.seedTwoNamespaces(t, map[string]string{"new.yaml": "n: 1", "same.yaml": "s: 1", "old.yaml": "o: 2"}, map[string]string{"same.yaml": "s: 1", "old.yaml": "o: 1"})
	original := g.getConfig(t, "dev", "old.yaml")
	chosen := configSelection("new.yaml", "same.yaml", "old.yaml")
	for _, c := range []struct {
		policy string
		want   []string
	}{
		{"SKIP", []string{"new.yaml create waiting", "same.yaml none same waiting", "old.yaml none exists waiting"}},
		{"OVERWRITE", []string{"new.yaml create waiting", "same.yaml none same waiting", "old.yaml update waiting"}},
	} {
		p := g.mustBulk(t, "", "/plan", form("action", "config.clone", "targetNamespaceId", "dev", "policy", c.policy, "selection", chosen))
		if d := cmp.Diff(c.want, p.summary()); d != "" {
			t.Fatal(d)
		}
		if c.policy == "SKIP" {
			continue
		}
		p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
		if p.Outcomes["done"] != 2 || p.Outcomes["skipped"] != 1 || g.getConfig(t, "dev", "old.yaml").Content != "o: 2" || g.getConfig(t, "dev", "new.yaml").Type != "yaml" {
			t.Errorf("%+v", p)
		}
		u := g.mustBulk(t, "", "/"+p.PlanID+"/undo-plan", nil)
		if d := cmp.Diff([]string{"old.yaml update waiting", "new.yaml delete waiting"}, u.summary()); d != "" {
			t.Error(d)
		}
		g.mustBulk(t, "", "/"+u.PlanID+"/apply", nil)
		if g.getConfig(t, "dev", "old.yaml") != original || g.getConfig(t, "dev", "new.yaml").Content != "" {
			t.Error("it is not what it was")
		}
	}
	p := g.mustBulk(t, "", "/plan", form("action", "config.clone", "targetNamespaceId", "public", "selection", `[{"groupName":"G","dataId":"new.yaml","asDataId":"renamed.yaml"}]`))
	g.publish(t, "public", "new.yaml", "n: 2") // the source changes after planning
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	if p.Outcomes["conflict"] != 1 || g.getConfig(t, "public", "renamed.yaml").Content != "" {
		t.Errorf("%+v", p)
	}
}

// TestBulkUpdateInstances disables a host's instances across services and checks that an undo
// restores the exact previous overrides.
func TestBulkUpdateInstances(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	register(t, g, "order", "192.0.2.1", "&weight=3")
	register(t, g, "pay", "192.0.2.1", "&enabled=false")
	register(t, g, "stock", "192.0.2.1", "")
	register(t, g, "stock", "192.0.2.11", "")
	if w := g.call(http.MethodPut, "/nacos/v1/ns/instance?serviceName=stock&ip=192.0.2.1&port=8080&weight=7&metadata=by%3Doperator", nil); w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}
	before := [][]instanceRow{}
	for _, s := range []string{"order", "pay", "stock"} {
		before = append(before, g.instances(t, "serviceName", s))
	}
	p := g.mustBulk(t, "", "/plan", form("action", "instance.disable", "query", "true", "host", "192.0.2.1"))
	if d := cmp.Diff([]string{"order update last waiting", "pay none same waiting", "stock update waiting"}, p.summary()); d != "" || !p.Items[0].Before.Enabled || p.Items[0].After.Enabled || p.Items[0].After.Weight != 3 {
		t.Fatalf("%+v %s", p, d)
	}
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	off := 0
	for _, in := range g.instances(t, "enabled", "false") {
		if in.IP == "192.0.2.1" {
			off++
		}
	}
	if p.Outcomes["done"] != 2 || off != 3 || len(g.instances(t, "enabled", "true")) != 1 {
		t.Errorf("%+v, off %d", p, off)
	}
	g.mustBulk(t, "", "/"+g.mustBulk(t, "", "/"+p.PlanID+"/undo-plan", nil).PlanID+"/apply", nil)
	for i, s := range []string{"order", "pay", "stock"} {
		if d := cmp.Diff(before[i], g.instances(t, "serviceName", s), cmp.FilterPath(func(p cmp.Path) bool { return p.Last().String() == ".LastBeat" }, cmp.Ignore())); d != "" {
			t.Errorf("%s is not as it was: %s", s, d)
		}
	}
	weight := func(value string) planResponse {
		return g.mustBulk(t, "", "/plan", form("action", "instance.weight", "value", value, "query", "true", "serviceName", "stock"))
	}
	p, q := weight("5"), weight("6")
	g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	q = g.mustBulk(t, "", "/"+q.PlanID+"/apply", nil)
	if q.Outcomes["conflict"] != 2 {
		t.Errorf("what changed meanwhile is changed: %+v", q)
	}
	p = g.mustBulk(t, "", "/plan", form("action", "instance.reset", "query", "true", "serviceName", "stock"))
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	if got := g.instances(t, "serviceName", "stock"); p.Outcomes["done"] != 2 || got[0].Weight != 1 || got[0].Operator.Weight || got[0].Metadata["by"] != "" {
		t.Errorf("%+v %+v", p, got)
	}
	p = g.mustBulk(t, "", "/plan", form("action", "instance.deregister", "selection", `[{"serviceName":"stock","ip":"192.0.2.11","port":8080,"ephemeral":true}]`))
	if d := cmp.Diff([]string{"stock delete no_undo comes_back waiting"}, p.summary()); d != "" {
		t.Error(d)
	}
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	if _, status, _ := g.callBulk(t, "", http.MethodPost, "/"+p.PlanID+"/undo-plan", nil); status != http.StatusNotFound || len(g.instances(t, "serviceName", "stock")) != 1 {
		t.Errorf("%d %+v", status, p)
	}
}

// TestBulkDeleteServices checks that only empty services are deleted and that an undo recreates
// them.
func TestBulkDeleteServices(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	for _, name := range []string{"empty", "filled", "soon"} {
		if w := g.call(http.MethodPost, "/nacos/v1/ns/service?protectThreshold=0.5&metadata=a%3Db&serviceName="+name, nil); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
	}
	register(t, g, "filled", "192.0.2.1", "&ephemeral=false")
	p := g.mustBulk(t, "", "/plan", form("action", "service.delete", "query", "true", "state", "empty"))
	if d := cmp.Diff([]string{"empty delete waiting", "soon delete waiting"}, p.summary()); d != "" {
		t.Fatal(d)
	}
	all := g.mustBulk(t, "", "/plan", form("action", "service.delete", "selection", `[{"serviceName":"filled"},{"serviceName":"none"}]`))
	if d := cmp.Diff([]string{"filled none not_empty1 waiting", "none none missing waiting"}, all.summary()); d != "" {
		t.Error(d)
	}
	register(t, g, "soon", "192.0.2.2", "&ephemeral=false")
	p = g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
	if d := cmp.Diff([]string{"empty delete done", "soon delete conflict"}, p.summary()); d != "" {
		t.Error(d)
	}
	get := func() string {
		return g.call(http.MethodGet, "/nacos/v1/ns/service?serviceName=empty", nil).Body.String()
	}
	if strings.Contains(get(), `"protectThreshold"`) {
		t.Errorf("it is there: %s", get())
	}
	g.mustBulk(t, "", "/"+g.mustBulk(t, "", "/"+p.PlanID+"/undo-plan", nil).PlanID+"/apply", nil)
	if s := get(); !strings.Contains(s, `"protectThreshold":0.5`) || !strings.Contains(s, `"a":"b"`) {
		t.Errorf("it is not what it was: %s", s)
	}
}
