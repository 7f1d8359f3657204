package node

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestOverview checks the overview's verdict, counts, problems and namespace filter.
func TestOverview(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	register(t, g, "well", "192.0.2.1", "")
	register(t, g, "sick", "192.0.2.1", "&healthy=false")
	g.callConsole(t, http.MethodPost, "/config/publish", configForm("content", "a: 1", "expect", "absent"), nil)
	var o struct {
		Verdict struct {
			Level   string
			Reasons []struct{ Key string }
		}
		Tiles struct {
			Nodes               struct{ Up, Total int }
			Services, Instances struct{ Total, Unhealthy, Healthy int }
			Configs             struct{ Total int }
			Namespaces, Clients int
		}
		Problems []struct {
			Kind, Severity string
			Target         struct{ Name string }
		}
		Changes []struct{ Kind, DataID string }
	}
	if status, key := g.callConsole(t, http.MethodGet, "/overview", nil, &o); status != 200 {
		t.Fatal(status, key)
	}
	if o.Verdict.Level != "bad" || o.Tiles.Nodes.Up != 1 || o.Tiles.Services.Total != 2 || o.Tiles.Services.Unhealthy != 1 || o.Tiles.Instances.Healthy != 1 ||
		o.Tiles.Configs.Total != 1 || o.Tiles.Namespaces != 1 || len(o.Changes) != 1 || o.Changes[0].Kind != "create" {
		t.Errorf("%+v", o)
	}
	if len(o.Problems) < 2 || o.Problems[0].Kind != "no_healthy_instance" || o.Problems[0].Target.Name != "sick" {
		t.Errorf("%+v", o.Problems)
	}
	g.callConsole(t, http.MethodGet, "/overview", form("namespaceId", "dev"), &o)
	if o.Tiles.Services.Total != 0 || o.Tiles.Configs.Total != 0 {
		t.Errorf("of another namespace: %+v", o.Tiles)
	}
}

// The console's lists omit resources that the user cannot read.
func TestConsoleListsAreFilteredByPermission(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	admin := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["admin"]) }
	for _, path := range []string{
		"/nacos/v1/ns/instance?serviceName=hidden&ip=192.0.2.77&port=1", "/nacos/v3/console/cs/config?groupName=G&dataId=hidden&content=hidden",
	} {
		if w := g.call(http.MethodPost, path, admin); w.Code != 200 {
			t.Fatal(w.Code, w.Body)
		}
	}
	for _, path := range []string{
		"/configs", "/services", "/instances", "/clients", "/releases", "/recycle", "/listeners", "/overview",
		"/search?q=hidden&kinds=config,content,service,instance,user", "/topology", "/client?clientId=192.0.2.77:1%23true",
	} {
		for _, caller := range []string{"wrong namespace", "no role", "admin"} {
			w := g.call(http.MethodGet, consoleAPI+path, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens[caller]) })
			body := strings.ReplaceAll(w.Body.String(), `"hidden"`, "hidden")
			shown := strings.Contains(body, "hidden") || strings.Contains(body, "192.0.2.77")
			if (shown && caller != "admin") || (w.Code != http.StatusOK && w.Code != http.StatusNotFound) {
				t.Errorf("%s is shown to %s: %d %s", path, caller, w.Code, w.Body)
			}
			if empty := path == "/recycle" || path == "/listeners" || path == "/overview"; caller == "admin" && !shown && !empty {
				t.Errorf("%s is not shown to the administrator: %d %s", path, w.Code, w.Body)
			}
		}
		if w := g.call(http.MethodGet, consoleAPI+path, nil); w.Code != http.StatusUnauthorized {
			t.Errorf("%s without a login: %d %s", path, w.Code, w.Body)
		}
	}
}

func TestSearch(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	register(t, g, "order", "192.0.2.33", "")
	g.callConsole(t, http.MethodPost, "/config/publish", configForm("content", "a: 1\nhost: redis.internal\n", "expect", "absent", "desc", "of orders"), nil)
	for query, want := range map[string][]string{
		"q=order":               {"config a.yaml", "service order"},
		"q=ORDER&kinds=service": {"service order"},
		"q=2.33":                {"instance order"},
		"q=redis":               {},
		"q=redis&kinds=content": {"content a.yaml"},
		"q=publ":                {"namespace public"},
		"q=order&namespaceId=x": {},
	} {
		v, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		var found struct {
			Items []struct {
				Kind, Name, Snippet string
				Line                int
			}
		}
		g.callConsole(t, http.MethodGet, "/search", v, &found)
		got := []string{}
		for _, h := range found.Items {
			got = append(got, h.Kind+" "+h.Name)
			if h.Kind == "content" && (h.Line != 2 || h.Snippet != "host: redis.internal") {
				t.Errorf("%+v", h)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s finds %v, want %v", query, got, want)
		}
	}
	for _, bad := range []string{"", "q=" + strings.Repeat("x", 200), "q=a&limit=0"} {
		v, _ := url.ParseQuery(bad)
		if status, _ := g.callConsole(t, http.MethodGet, "/search", v, nil); status != 400 {
			t.Errorf("%q: %d", bad, status)
		}
	}
}

func TestConsoleMetrics(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	g := testNode{Node: c.Node}
	ctx := c.startMonitor()
	var m struct {
		Step   int
		T      []int64
		Series map[string][]*float64
	}
	ticks := c.openEvents(ctx, "", nil)
	for seen := 0; seen < 2; {
		if name, _ := ticks.next(t); name == "tick" {
			g.callConsole(t, http.MethodGet, "/metrics", form("range", "15m"), &m) // counted at the next tick
			seen++
		}
	}
	if len(m.T) < 2 {
		t.Fatalf("%+v", m)
	}
	for _, name := range []string{"http.rate", "http.errors", "push.rate", "services", "instances", "instances.unhealthy", "instances.serving", "configs", "listeners", "cpu", "memory", "goroutines"} {
		if v := m.Series[name]; len(v) != len(m.T) || v[len(v)-1] == nil {
			t.Errorf("%s: %v", name, v)
		}
	}
	if v := m.Series["http.rate"]; *v[len(v)-1] <= 0 {
		t.Error("requests are not counted")
	}
	if status, key := g.callConsole(t, http.MethodGet, "/metrics", form("range", "7d"), nil); status != 400 || key != "invalid" {
		t.Errorf("%d %s", status, key)
	}
}

// TestConsoleAdminEndpoints covers the cluster, audit log, permission explanation, switch, code
// sample and settings endpoints.
func TestConsoleAdminEndpoints(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	var cl struct {
		Mode  string
		Nodes []struct {
			Self  bool
			State string
			Load  struct{ Goroutines int }
			Raft  *struct{}
		}
		Answered struct{ Of, OK int }
	}
	g.callConsole(t, http.MethodGet, "/cluster", nil, &cl)
	if cl.Mode != "standalone" || len(cl.Nodes) != 1 || !cl.Nodes[0].Self || cl.Nodes[0].State != "UP" || cl.Nodes[0].Load.Goroutines == 0 ||
		cl.Nodes[0].Raft != nil || cl.Answered.OK != 1 {
		t.Errorf("%+v", cl)
	}
	for i := range 5 {
		g.callConsole(t, http.MethodPost, "/config/publish", form("groupName", "G", "dataId", "d"+itoa(uint64(i)), "content", "x", "expect", "absent"), nil)
	}
	type page struct {
		Items []struct{ Path, Outcome string }
		Next  string
	}
	var seen int
	for cursor := ""; ; {
		var p page
		if status, key := g.callConsole(t, http.MethodGet, "/audit", form("limit", "2", "cursor", cursor), &p); status != 200 {
			t.Fatal(status, key)
		}
		seen += len(p.Items)
		cursor = p.Next
		if cursor == "" {
			break
		}
	}
	if seen != 5 {
		t.Errorf("%d records of 5 writes", seen)
	}
	var ex struct {
		Allowed bool
		Reason  string
	}
	if status, _ := g.callConsole(t, http.MethodGet, "/rights/explain", form("username", "nobody", "action", "r", "resource", "console/users"), &ex); status != 200 || ex.Allowed || ex.Reason == "" {
		t.Errorf("%d %+v", status, ex)
	}
	var sw []struct {
		Name  string
		Value any
	}
	g.callConsole(t, http.MethodGet, "/switches", nil, &sw)
	if len(sw) < 20 {
		t.Errorf("%v", sw)
	}
	if status, _ := g.callConsole(t, http.MethodPut, "/switches", form("name", "pushEnabled", "value", "false"), nil); status != 200 || g.naming.service.Switches().Push {
		t.Errorf("the switch is not turned: %d", status)
	}
	for _, query := range [][]string{{"dataId", `a"b$c`, "groupName", "G"}, {"serviceName", "or\u2028d\ner"}} {
		var all []struct{ Language, Code string }
		g.callConsole(t, http.MethodGet, "/samples", form(query...), &all)
		if len(all) < 6 {
			t.Errorf("%v", all)
		}
		for _, s := range all {
			if regexp.MustCompile(`\{\w+\}|"a"b|\x{2028}|d\ner|your password`).MatchString(s.Code) {
				t.Errorf("%s: %s", s.Language, s.Code)
			}
		}
	}
	if status, key := g.callConsole(t, http.MethodGet, "/settings", nil, nil); status != 501 || key != "unsupported" {
		t.Errorf("%d %s", status, key)
	}
}

func TestSamplesOnTheConsolePortNameTheAPIPort(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	r := g.callConsolePort(t, "", http.MethodGet, "http://registry.test:8080/v3/console/ext/samples?dataId=a", "")
	if want := "registry.test:" + strconv.Itoa(g.env.settings.Server.Port); !strings.Contains(r.Body, want) || strings.Contains(r.Body, ":8080") {
		t.Errorf("want samples with %s, got %s", want, r.Body)
	}
}
