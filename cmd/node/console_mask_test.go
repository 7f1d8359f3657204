package node

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// newMaskingNode returns a node with secret masking enabled and a config whose versions and canary
// all contain a secret. The user "reader" can read the config, "revealer" can also reveal it, and
// "blind" has only the reveal permission.
func newMaskingNode(t *testing.T) testNode {
	t.Helper()
	set := settings.Default()
	set.Data.Dir, set.Cluster.Standalone = t.TempDir(), true
	set.Auth.Enabled, set.Auth.TokenSecret = settings.Yes, testSecret
	set.Console.Mask = true
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	g := testNode{Node: n, tokens: map[string]string{}}
	ctx := context.Background()
	if _, err := n.auth.service.CreateAdmin(ctx, testPassword); err != nil {
		t.Fatal(err)
	}
	g.login(t, "admin", "nacos")
	for name, grants := range map[string][]string{"reader": {":*:*"}, "revealer": {":*:config/*", ":G:reveal/a.yaml"}, "blind": {":*:reveal/*"}} {
		steps := []error{n.auth.service.CreateUser(ctx, name, testPassword), n.auth.service.AddRole(ctx, "role of "+name, name)}
		for _, resource := range grants {
			steps = append(steps, n.auth.service.AddPermission(ctx, "role of "+name, resource, "rw"))
		}
		for _, err := range steps {
			if err != nil {
				t.Fatal(err)
			}
		}
		g.login(t, name, name)
	}
	post := func(path string, form url.Values) {
		if w := g.callAs("admin", http.MethodPost, path, form); w.Code != http.StatusOK {
			t.Fatal(path, w.Code, w.Body)
		}
	}
	post("/v1/console/namespaces", form("customNamespaceId", "dev", "namespaceName", "dev"))
	for _, content := range []string{"db:\n  password: oldHunter\n", secretContent} {
		post("/v3/console/cs/config", configForm("content", content, "type", "yaml"))
	}
	post("/v3/console/ext/config/publish", configForm("content", "db:\n  password: grayHunter\n", "betaIps", "192.0.2.7", "expect", "absent"))
	return g
}

const secretContent = "db:\n  password: newHunter\n  user: app\n"

// response is the status and body of an HTTP response.
type response struct {
	Code int
	Body string
}

func (tn testNode) callAs(caller, method, path string, form url.Values) response {
	w := tn.call(method, "/nacos"+path+"?"+form.Encode(), asConsole(func(r *http.Request) {
		if token := tn.tokens[caller]; token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
	}))
	return response{w.Code, w.Body.String()}
}

// unzipResponse replaces a ZIP response body with the concatenated content of its files.
func unzipResponse(t *testing.T, a response) response {
	t.Helper()
	z, err := zip.NewReader(strings.NewReader(a.Body), int64(len(a.Body)))
	if err != nil {
		t.Fatal(err, a)
	}
	a.Body = ""
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		a.Body += string(b)
	}
	return a
}

// zipConfig returns a ZIP archive that contains the single config G/a.yaml.
func zipConfig(t *testing.T, content string) []byte {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	f, err := z.Create("G/a.yaml")
	if err == nil {
		_, err = io.WriteString(f, content)
	}
	if err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Every console endpoint that returns content masks secrets for users without the reveal
// permission. The client APIs never mask.
func TestSecretsAreMasked(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	var versions struct {
		Data struct{ PageItems []struct{ NID, Kind string } }
	}
	if err := json.Unmarshal([]byte(g.callAs("admin", http.MethodGet, "/v3/console/ext/config/versions", configForm("pageNo", "1", "pageSize", "9")).Body), &versions); err != nil {
		t.Fatal(err)
	}
	published := versions.Data.PageItems[1].NID // item 0 is the canary
	for name, c := range map[string]struct {
		method, path string
		more         url.Values
		zip          bool
	}{
		"one config":          {path: "/v3/console/ext/config"},
		"several configs":     {path: "/v3/console/ext/config/contents", more: form("names", `[["G","a.yaml"]]`)},
		"as Nacos has it":     {path: "/v3/console/cs/config"},
		"its gray copy":       {path: "/v3/console/cs/config/beta"},
		"a version":           {path: "/v3/console/ext/config/version", more: form("nid", published)},
		"a row of history":    {path: "/v3/console/cs/history", more: form("nid", published)},
		"the one before":      {path: "/v3/console/cs/history/previous", more: form("id", strconv.FormatInt(g.config.service.Cache().Get(config.Key{Group: "G", DataID: "a.yaml"}).Formal.About.ID, 10))},
		"an archive":          {path: "/v3/console/ext/config/export", zip: true},
		"an archive of Nacos": {path: "/v3/console/cs/config/export2", zip: true},
		"a lost race":         {method: http.MethodPost, path: "/v3/console/ext/config/publish", more: form("content", "x: 1", "expect", strings.Repeat("0", 32))},
	} {
		for caller, sees := range map[string]bool{"reader": false, "revealer": true, "admin": true} {
			f := configForm()
			maps.Copy(f, c.more)
			if c.method == "" {
				c.method = http.MethodGet
			}
			a := g.callAs(caller, c.method, c.path, f)
			if c.zip {
				a = unzipResponse(t, a)
			}
			if strings.Contains(a.Body, "Hunter") != sees || strings.Contains(a.Body, mask.Token) == sees || !strings.Contains(a.Body, "password") {
				t.Errorf("%s: %s is shown %d %s", name, caller, a.Code, a.Body)
			}
			if sees && !c.zip && c.method == http.MethodGet {
				f.Set("masked", "true")
				if a := g.callAs(caller, c.method, c.path, f); strings.Contains(a.Body, "Hunter") {
					t.Errorf("%s: %s did not want to see %s", name, caller, a.Body)
				}
			}
		}
	}
	for _, path := range []string{"/v1/cs/configs", "/v2/cs/config"} {
		if a := g.callAs("reader", http.MethodGet, path, configForm("group", "G", "tenant", "")); !strings.Contains(a.Body, "newHunter") {
			t.Errorf("%s: a client gets %s", path, a.Body)
		}
	}
}

// A user without the reveal permission cannot find a secret, or confirm a guess, by searching.
func TestSecretsAreNotSearchable(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	for caller, sees := range map[string]bool{"reader": false, "revealer": true, "admin": true} {
		for _, c := range []struct {
			text  string
			found bool
		}{{"newHunter", sees}, {"user: app", true}} {
			a := g.callAs(caller, http.MethodGet, "/v3/console/ext/configs", form("namespaceId", "public", "content", c.text, "pageNo", "1", "pageSize", "9"))
			if strings.Contains(a.Body, "a.yaml") != c.found {
				t.Errorf("%s looks for %q and receives %s", caller, c.text, a.Body)
			}
		}
		a := g.callAs(caller, http.MethodGet, "/v3/console/ext/search", form("q", "password", "kinds", "content"))
		if !strings.Contains(a.Body, mask.Token) || strings.Contains(a.Body, "Hunter") {
			t.Errorf("%s finds %s", caller, a.Body)
		}
	}
	detail := form("namespaceId", "public", "configDetail", "*newHunter*", "pageNo", "1", "pageSize", "9")
	if a := g.callAs("reader", http.MethodGet, "/v3/console/cs/config/searchDetail", detail); a.Code != http.StatusForbidden {
		t.Errorf("the search of Nacos: %+v", a)
	}
	if a := g.callAs("admin", http.MethodGet, "/v3/console/cs/config/searchDetail", detail); a.Code != http.StatusOK || !strings.Contains(a.Body, "a.yaml") {
		t.Errorf("the search of Nacos: %+v", a)
	}
}

func TestURLPasswordIsMaskedInSearches(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	const content = "uri: mongodb://shop:urlHunter@db/shop\n"
	masked := strings.Replace(content, "urlHunter", mask.Token, 1)
	if a := g.callAs("admin", http.MethodPost, "/v3/console/cs/config", configForm("content", content)); a.Code != http.StatusOK {
		t.Fatalf("publish: %+v", a)
	}
	for _, a := range []response{
		g.callAs("reader", http.MethodGet, "/v3/console/ext/config", configForm()),
		g.callAs("admin", http.MethodGet, "/v3/console/ext/search", form("q", "mongodb", "kinds", "content")),
		g.callAs("admin", http.MethodPost, "/v3/console/ext/keys/find", form("namespaceId", "public", "key", "uri")),
	} {
		if !strings.Contains(a.Body, strings.TrimSpace(masked)) || strings.Contains(a.Body, "urlHunter") {
			t.Errorf("got %+v, want a response with %q", a, masked)
		}
	}
	if a := g.callAs("admin", http.MethodPost, "/v3/console/cs/config", configForm("content", masked)); a.Code != http.StatusBadRequest {
		t.Errorf("publishing the masked URL: %+v", a)
	}
}

// TestReveal checks which users may reveal which secret, and the resulting audit records.
func TestReveal(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	const path = "/v3/console/ext/config/reveal"
	for name, c := range map[string]struct {
		caller string
		form   url.Values
		status int
		want   string
	}{
		"by its path":             {"revealer", configForm("path", "db.password"), 200, `{"line":2,"path":"db.password","value":"newHunter"}`},
		"by its line":             {"admin", configForm("line", "2"), 200, `"value":"newHunter"`},
		"all":                     {"admin", configForm(), 200, `"values":[{`},
		"of a gray copy":          {"revealer", configForm("name", "beta"), 200, `"value":"grayHunter"`},
		"without the right":       {"reader", configForm("path", "db.password"), 403, `"params":{"action":"r","missingAction":"r","missingResource":"public:G:reveal/a.yaml","resource":":G:reveal/a.yaml"}`},
		"without reading":         {"blind", configForm("path", "db.password"), 403, `"key":"forbidden"`},
		"nobody":                  {"", configForm("path", "db.password"), 401, `"key":"login"`},
		"another one":             {"revealer", configForm("path", "db.password", "dataId", "b.yaml"), 403, `:G:reveal/b.yaml`},
		"what is not there":       {"admin", configForm("path", "db.user"), 404, `"key":"not_found"`},
		"in a line without":       {"admin", configForm("line", "1"), 404, `"key":"not_found"`},
		"of no config":            {"admin", configForm("dataId", "none"), 404, `"key":"not_found"`},
		"of what has been before": {"admin", configForm("md5", strings.Repeat("0", 32)), 409, `"key":"conflict"`},
		"a line that is none":     {"admin", configForm("line", "x"), 400, `"key":"invalid"`},
	} {
		a := g.callAs(c.caller, http.MethodPost, path, c.form)
		if a.Code != c.status || !strings.Contains(a.Body, c.want) || (c.status != 200 && c.status != 409 && strings.Contains(a.Body, "Hunter")) {
			t.Errorf("%s: %d %s, want %d %s", name, a.Code, a.Body, c.status, c.want)
		}
	}
	g.callAs("revealer", http.MethodPost, path, configForm("line", "2"))
	r := g.lastAuditRecord(t, path)
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	if r.User != "revealer" || r.Outcome != audit.Done || r.Params["dataId"] != "a.yaml" || r.Params["groupName"] != "G" || r.Params["shown"] != "db.password" || strings.Contains(string(b), "Hunter") {
		t.Errorf("written down as %s", b)
	}
	g.callAs("reader", http.MethodPost, path, configForm("line", "2"))
	if r := g.lastAuditRecord(t, path); r.User != "reader" || r.Outcome != audit.Denied {
		t.Errorf("a refusal is written down as %+v", r)
	}
	open := newNode(t, withoutAuth)
	if status, key := open.callConsole(t, http.MethodPost, "/config/reveal", configForm(), nil); status != http.StatusNotImplemented || key != "unsupported" {
		t.Errorf("where nothing is hidden: %d %s", status, key)
	}
}

// A user who reads masked content can neither publish the placeholders nor clone the config to get
// at its secrets.
func TestMaskedContentIsRejected(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	masked := strings.ReplaceAll(secretContent, "newHunter", mask.Token)
	for path, content := range map[string]string{
		"/v3/console/ext/config/publish": "newPassword: " + mask.Token, // this endpoint fills a mask that has a stored value
		"/v3/console/cs/config":          masked,
	} {
		a := g.callAs("admin", http.MethodPost, path, configForm("content", content, "expect", "any"))
		if a.Code != http.StatusBadRequest || !strings.Contains(a.Body, `"key":"masked"`) {
			t.Errorf("%s: %+v", path, a)
		}
	}
	archive := zipConfig(t, masked)
	for _, path := range []string{"/v3/console/ext/config/import", "/v3/console/cs/config/import"} {
		var body bytes.Buffer
		m := multipart.NewWriter(&body)
		part, err := m.CreateFormFile("file", "configs.zip")
		if err == nil {
			_, err = part.Write(archive)
		}
		if err != nil || m.Close() != nil {
			t.Fatal(err)
		}
		w := g.send(t, "admin", http.MethodPost, path+"?namespaceId=dev&policy=OVERWRITE", m.FormDataContentType(), body.Bytes())
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), mask.Token) {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	if a := g.callAs("admin", http.MethodGet, "/v1/cs/configs", form("dataId", "a.yaml", "group", "G")); a.Body != secretContent {
		t.Errorf("the config is %s", a.Body)
	}
	if a := g.callAs("reader", http.MethodPost, "/v3/console/ext/config/publish", configForm("content", "db:\n  password: replaced\n", "expect", "any")); a.Code != http.StatusOK {
		t.Errorf("with a value in its place: %+v", a)
	}
	id := g.config.service.Cache().Get(config.Key{Group: "G", DataID: "a.yaml"}).Formal.About.ID
	for caller, status := range map[string]int{"reader": http.StatusForbidden, "revealer": http.StatusOK} {
		body, err := json.Marshal([]map[string]any{{"cfgId": id, "dataId": "copy-of-" + caller, "group": "G"}})
		if err != nil {
			t.Fatal(err)
		}
		if w := g.send(t, caller, http.MethodPost, "/v3/console/cs/config/clone?targetNamespaceId=&policy=ABORT", "application/json", body); w.Code != status {
			t.Errorf("a copy by %s: %d %s", caller, w.Code, w.Body)
		}
	}
}
