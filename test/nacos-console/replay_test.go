package nacosconsole

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// consoleSession simulates a Nacos console with a logged-in administrator.
type consoleSession struct {
	t             *testing.T
	s             *server.Server
	base          string // ends with a slash
	password      string // the administrator's password
	token         string
	loginResponse string // the full login response, which old consoles send as a header

	configID, otherID, nid, md5 string // IDs of app.yaml and b.json; history ID and MD5 of app.yaml
}

const password = "Front-end-1"

// missingDataID names a config that the console looks up to verify that it does not exist yet.
const missingDataID = "new.yaml"

func newConsoleSession(t *testing.T) *consoleSession {
	t.Helper()
	s := server.Start(t, server.Options{Settings: map[string]string{
		"nacos.core.auth.enabled": "true", "nacos.console.port": "0", "pharos.auth.admin.password": password,
		"nacos.core.auth.server.identity.key": "front-end", "nacos.core.auth.server.identity.value": "front-end-value",
	}})
	f := &consoleSession{t: t, s: s, base: s.URL("/"), password: password}
	f.logIn()
	return f
}

// logIn logs in as the administrator and stores the token.
func (f *consoleSession) logIn() {
	f.t.Helper()
	status, body := f.send(http.MethodPost, "v1/auth/users/login", "username=nacos&password="+f.password, nil)
	var a struct {
		Token string `json:"accessToken"`
	}
	if err := json.Unmarshal(body, &a); err != nil || status != http.StatusOK || strings.Count(a.Token, ".") != 2 {
		f.t.Fatalf("login: %d %s", status, body)
	}
	f.token, f.loginResponse = a.Token, string(body)
}

// send sends a request and returns the status and body. The body is a form unless header sets
// another content type.
func (f *consoleSession) send(method, path, body string, header http.Header) (int, []byte) {
	f.t.Helper()
	r, err := http.NewRequestWithContext(f.t.Context(), method, f.base+path, strings.NewReader(body))
	if err != nil {
		f.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if f.token != "" {
		r.Header.Set("Accesstoken", f.token)
	}
	maps.Copy(r.Header, header)
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		f.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		f.t.Fatal(err)
	}
	return res.StatusCode, b
}

func (f *consoleSession) mustSend(method, path, body string) []byte {
	f.t.Helper()
	status, b := f.send(method, path, body, nil)
	if status != http.StatusOK {
		f.t.Fatalf("%s %s: %d %s", method, path, status, b)
	}
	return b
}

// resetFixtures recreates the data that existed when the requests were recorded.
func (f *consoleSession) resetFixtures() {
	f.t.Helper()
	const app, beta = "v1/cs/configs?dataId=app.yaml&group=DEFAULT_GROUP", "&beta=true"
	type row struct{ ID, MD5 string }
	show := func(q string) (r row) {
		_ = json.Unmarshal(f.mustSend(http.MethodGet, "v1/cs/configs?show=all&group=DEFAULT_GROUP&dataId="+q, ""), &r) // an empty body means that the config is missing
		return r
	}
	if show("app.yaml").ID == "" {
		f.mustSend(http.MethodPost, "v1/cs/configs", "dataId=app.yaml&group=DEFAULT_GROUP&content=redis:+0&type=yaml&appName=demo&config_tags=t1&desc=d")
		f.mustSend(http.MethodPost, "v1/cs/configs", "dataId=app.yaml&group=DEFAULT_GROUP&content=redis:+1&type=yaml&appName=demo&config_tags=t1&desc=d")
	}
	if show("b.json").ID == "" {
		f.mustSend(http.MethodPost, "v1/cs/configs", "dataId=b.json&group=DEFAULT_GROUP&content={}&type=json")
	}
	if b := f.mustSend(http.MethodGet, app+beta, ""); strings.Contains(string(b), `"data":null`) {
		status, b := f.send(http.MethodPost, "v1/cs/configs", "dataId=app.yaml&group=DEFAULT_GROUP&content=redis:+2&type=yaml", http.Header{"Betaips": {"10.0.0.9"}})
		if status != http.StatusOK {
			f.t.Fatal(status, string(b))
		}
	}
	f.send(http.MethodDelete, "v1/cs/configs?group=DEFAULT_GROUP&dataId="+missingDataID, "", nil)
	now := show("app.yaml")
	f.configID, f.md5, f.otherID = now.ID, now.MD5, show("b.json").ID
	var past struct {
		PageItems []struct{ ID string }
	}
	if err := json.Unmarshal(f.mustSend(http.MethodGet, "v1/cs/history?search=accurate&dataId=app.yaml&group=DEFAULT_GROUP&pageNo=1&pageSize=10", ""), &past); err != nil || len(past.PageItems) == 0 {
		f.t.Fatalf("no history: %v", err)
	}
	f.nid = past.PageItems[0].ID
	f.send(http.MethodPost, "v1/console/namespaces", "customNamespaceId=dev&namespaceName=dev&namespaceDesc=d", nil)
	f.send(http.MethodDelete, "v1/console/namespaces?namespaceId=qa", "", nil)
	f.mustSend(http.MethodPost, "v1/ns/instance", "serviceName=order&ip=10.0.0.1&port=8080&metadata=v%3D1")
	f.send(http.MethodDelete, "v1/ns/service?serviceName=svc1", "", nil)
	if !strings.Contains(string(f.mustSend(http.MethodGet, "v1/auth/users/search?username=bob", "")), "bob") {
		f.mustSend(http.MethodPost, "v1/auth/users", "username=bob&password=bob-Pw-1")
	}
	f.send(http.MethodDelete, "v1/auth/users?username=amy", "", nil)
	f.send(http.MethodPost, "v1/auth/roles", "role=dev&username=bob", nil)
	f.send(http.MethodPost, "v1/auth/permissions", "role=dev&resource=dev:*:*&action=r", nil)
}

// substituteIDs replaces the recorded IDs, digests and credentials in r with the values of this
// server.
func (f *consoleSession) substituteIDs(r *Request) {
	q := maps.Clone(r.Query)
	put := func(name, v string) {
		if _, ok := q[name]; ok {
			q[name] = v
		}
	}
	if q["ids"] != "" {
		put("ids", f.configID+","+f.otherID)
	}
	put("nid", f.nid)
	put("accessToken", f.token)
	if strings.HasSuffix(r.Path, "/previous") {
		put("id", f.configID)
	}
	if (r.Path == "v1/auth/users" && r.Method == http.MethodDelete) || (r.Path == "v3/auth/user" && r.Method == http.MethodDelete) || (strings.HasSuffix(r.Path, "/search") && strings.Contains(r.Path, "auth/user")) {
		put("username", "bob")
	}
	r.Query = q
	r.Body = strings.NewReplacer(
		"username=nacos&password=nacos", "username=nacos&password="+f.password, `"cfgId":"1"`, `"cfgId":"`+f.configID+`"`, `"cfgId":"2"`, `"cfgId":"`+f.otherID+`"`, "md5=m1", "md5="+f.md5,
	).Replace(r.Body)
}

// header returns the headers of r, with the recorded token, login response and digest replaced by
// current values.
func (f *consoleSession) header(r *Request) http.Header {
	h := http.Header{}
	for k, v := range r.Headers {
		v = strings.ReplaceAll(v, "<JWT>", f.token)
		switch k {
		case "casmd5":
			v = f.md5
		case "authorization":
			v = f.loginResponse
		}
		h.Set(k, v)
	}
	return h
}

// importForm returns a multipart form that imports one config, and its content type.
func importForm(t *testing.T) (body, kind string) {
	t.Helper()
	var z, form bytes.Buffer
	w := zip.NewWriter(&z)
	for name, text := range map[string]string{
		"DEFAULT_GROUP/imported.yaml": "a: 1",
		".metadata.yml":               "metadata:\n- appName: ''\n  dataId: imported.yaml\n  desc: ''\n  group: DEFAULT_GROUP\n  type: yaml\n",
	} {
		f, err := w.Create(name)
		if err == nil {
			_, err = f.Write([]byte(text))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	m := multipart.NewWriter(&form)
	_ = m.WriteField("policy", "OVERWRITE")
	part, err := m.CreateFormFile("file", "x.zip")
	if err == nil {
		_, err = part.Write(z.Bytes())
	}
	if err != nil || m.Close() != nil {
		t.Fatal(err)
	}
	return form.String(), m.FormDataContentType()
}

// isUnsupported reports whether path is an endpoint that Pharos must report as not supported.
func isUnsupported(path string) bool {
	return (strings.Contains(path, "v3/console/ai/") && !strings.Contains(path, "/mcp")) || path == "v3/console/core/cluster/server/leave"
}

// replay sends a recorded request. It returns a description of the problem with the response, or ""
// if there is none.
func (f *consoleSession) replay(r Request, fields map[string][]string) string {
	f.t.Helper()
	f.substituteIDs(&r)
	q := url.Values{}
	for k, v := range r.Query {
		q.Set(k, v)
	}
	h := f.header(&r)
	if strings.HasPrefix(h.Get("Content-Type"), "multipart/") {
		body, kind := importForm(f.t)
		r.Body = body
		h.Set("Content-Type", kind)
	}
	path := r.Path
	if len(q) > 0 {
		path += "?" + q.Encode()
	}
	status, body := f.send(r.Method, path, r.Body, h)
	var response any
	_ = json.Unmarshal(body, &response) // some responses are plain text
	switch {
	case r.Path == "v3/console/ai/mcp" && strings.Contains(string(body), "MCP server not found"): // the recorded IDs do not exist
		return ""
	case isUnsupported(r.Path):
		if m, ok := response.(map[string]any); !ok || status != http.StatusNotImplemented || m["code"] != 40001.0 || !strings.Contains(string(body), "not supported") {
			return "it is not said that this is not supported: " + http.StatusText(status) + " " + string(body)
		}
		return ""
	case status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status >= http.StatusInternalServerError || status == http.StatusForbidden || status == http.StatusUnauthorized:
		return http.StatusText(status) + " " + string(body)
	case status == http.StatusBadRequest && isExpectedRejection(&r):
		return ""
	case status != http.StatusOK:
		return http.StatusText(status) + " " + string(body)
	case strings.Contains(r.handlerKey(), "xport"):
		if _, err := zip.NewReader(bytes.NewReader(body), int64(len(body))); err != nil {
			return "no archive: " + err.Error()
		}
		return ""
	}
	if r.Query["dataId"] != missingDataID {
		if lacks := Lacks(response, fields[r.handlerKey()]); lacks != "" {
			return "a page reads " + lacks + " of " + string(body)
		}
	}
	return ""
}

// isExpectedRejection reports whether Pharos is right to reject r, given the data that the requests
// were recorded with.
func isExpectedRejection(r *Request) bool {
	switch {
	case r.Method == http.MethodDelete && strings.HasSuffix(r.Path, "ns/service"): // the service has instances
		return true
	case r.Method == http.MethodDelete && r.Query["namespaceId"] == "dev": // the namespace has configs, which Nacos would orphan
		return true
	case strings.Contains(r.Path, "auth/permission") && strings.Contains(r.Body, "ROLE_ADMIN"): // the role already has all permissions
		return true
	}
	return false
}

func replayRecording(t *testing.T, file string, fields map[string][]string) {
	t.Helper()
	all, err := Load(filepath.Join("testdata", file))
	if err != nil || len(all) < 300 {
		t.Fatalf("%d requests, %v", len(all), err)
	}
	f := newConsoleSession(t)
	seen, changed := map[string]bool{}, true
	for i, r := range all {
		if changed || !isReadOnly(&r) {
			f.resetFixtures()
		}
		changed, seen[r.handlerKey()] = !isReadOnly(&r), true
		if wrong := f.replay(r, fields); wrong != "" {
			t.Errorf("request %d (%s): %s %s %v %.200s: %s", i, r.Step, r.Method, r.Path, r.Query, r.Body, wrong)
		}
		if strings.Contains(r.Body, "newPassword=") { // a password change revokes the token
			_, value, _ := strings.Cut(r.Body, "newPassword=")
			if strings.Contains(r.Body, "username=nacos") {
				f.password = value
			}
			f.token = ""
			f.logIn()
		}
	}
	for kind := range fields {
		if !seen[kind] {
			t.Errorf("no request is a %s", kind)
		}
	}
	t.Logf("%d requests of %d kinds", len(all), len(seen))
}

// isReadOnly reports whether r leaves the server's data unchanged.
func isReadOnly(r *Request) bool { return r.Method == http.MethodGet }

func TestReplayNacos251Console(t *testing.T) { replayRecording(t, "2.5.1.json", fieldsReadByNacos2()) }

func TestReplayNacos31Console(t *testing.T) { replayRecording(t, "3.1.json", fieldsReadByNacos3()) }

func TestLacks(t *testing.T) {
	var v any
	if err := json.Unmarshal([]byte(`{"a":[{"b":null}],"c":1}`), &v); err != nil {
		t.Fatal(err)
	}
	for path, exists := range map[string]bool{"a.0.b": true, "c": true, "a.1": false, "a.0.d": false, "c.e": false, "f": false} {
		if got := Lacks(v, []string{path}) == ""; got != exists {
			t.Errorf("%s: %v", path, got)
		}
	}
}
