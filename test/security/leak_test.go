package security_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// markerPattern matches every marker. A marker is also the Base64 form of a 32-byte key.
var markerPattern = regexp.MustCompile(`Leak\d{4}`)

// leakTest sends markers to a server and searches its output for them.
type leakTest struct {
	t       *testing.T
	s       *server.Server
	admin   map[string]string // the administrator's request headers
	origins []string          // where each marker was sent, by its number
	sink    *httptest.Server  // receives traces, metrics and alarms

	mu     sync.Mutex // guards output
	output map[string][]byte
}

// marker returns a new secret value. A failure names its origin.
func (l *leakTest) marker(origin string) string {
	l.origins = append(l.origins, origin)
	return fmt.Sprintf("Leak%04dabcdefghijklmnopqrstuvwxyzABCDEFGHA=", len(l.origins)-1)
}

func (l *leakTest) collect(place, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.output[place] = append(append(l.output[place], text...), '\n')
}

func (l *leakTest) collected(place string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.output[place])
}

// TestNoSecretLeaks sends a unique marker through every secret setting, every parameter that its
// route does not declare safe, and the password in a config. No marker may appear in anything
// that the server reports.
func TestNoSecretLeaks(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server and reads its data directory")
	l := &leakTest{t: t, output: map[string][]byte{}}
	l.sink = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		place, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1")[1:], "/")
		l.collect(place, string(body))
	}))
	t.Cleanup(l.sink.Close)

	l.startServer()
	l.sendParams()
	l.collectReports()

	for place, text := range l.output {
		reported := map[string]bool{}
		for _, at := range markerPattern.FindAllIndex(text, -1) {
			var n int
			_, _ = fmt.Sscanf(string(text[at[0]:at[1]]), "Leak%d", &n)
			if origin := l.origins[n]; !reported[origin] {
				reported[origin] = true
				t.Errorf("%s is in %s: %q", origin, place, text[max(0, at[0]-100):at[1]])
			}
		}
	}
}

// startServer starts a server that logs as much as it can. Its LDAP server and object store are
// down, so their credentials are in use when errors are reported.
func (l *leakTest) startServer() {
	down := fmt.Sprintf("127.0.0.1:%d", server.FreePort(l.t))
	set := map[string]string{
		"nacos.core.auth.enabled": "true", "nacos.core.auth.server.identity.key": "X-Test-Identity",
		"nacos.core.auth.system.type": "ldap", "nacos.core.auth.ldap.url": "ldap://" + down,
		"pharos.backup.target": "s3://bucket", "pharos.backup.s3.endpoint": "http://" + down, "pharos.backup.interval": "1",
		"pharos.log.level": "debug", "pharos.log.access": "true", "pharos.log.slow": "1", "pharos.console.mask": "true",
		"nacos.prometheus.metrics.enabled": "true",
	}
	defaults, err := settings.Load(nil, nil)
	st.Must(l.t, err)
	defaults.Each(func(s settings.Shown) {
		if s.Secret {
			set[s.Key] = l.marker("the setting " + s.Key)
		}
	})
	for _, key := range []string{"pharos.alarm.proxy", "pharos.naming.cmdb.url", "pharos.naming.check.hook"} {
		set[key] = "http://user:" + l.marker("the password in "+key) + "@" + down
	}
	l.s = server.Start(l.t, server.Options{Settings: set, Env: []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + l.sink.URL, "OTEL_EXPORTER_OTLP_HEADERS=key=" + l.marker("the OTLP header"),
	}})
	l.admin = map[string]string{"Authorization": "Bearer " + login(l.t, l.s, "nacos", set["pharos.auth.admin.password"]), "X-Console": "1"}
	l.must(http.MethodPut, "/v3/admin/governance/alarm/receiver", url.Values{
		"name": {"sink"}, "type": {"webhook"}, "secretUrl": {l.sink.URL + "/alarms/" + l.marker("the URL of a receiver")}, "secret": {l.marker("the secret of a receiver")},
	})
	l.must(http.MethodPost, "/v1/auth/users", url.Values{"username": {"sample"}, "password": {l.marker("the password of a user")}})
	l.must(http.MethodPost, "/v1/ns/service", url.Values{"serviceName": {"sample"}})
	l.must(http.MethodPost, "/v1/cs/configs", url.Values{
		"dataId": {"sample.yaml"}, "group": {"DEFAULT_GROUP"}, "type": {"yaml"}, "content": {"password: " + l.marker("the password in a config")},
	})

	// A failed startup reports the database URL.
	_, out := server.Run(l.t, nil, "preflight", "--data", l.t.TempDir(), "--set", "spring.sql.init.platform=mysql", "--set", "db.user.0=u",
		"--set", "db.url.0=jdbc:mysql://"+down+"/db?password="+l.marker("the password in db.url.0"), "--set", "db.password.0="+l.marker("db.password.0"))
	l.collect("the output of preflight", out)
}

func (l *leakTest) must(method, path string, form url.Values) string {
	l.t.Helper()
	status, body := call(l.t, method, l.s.URL(path), form, l.admin)
	if status != http.StatusOK {
		l.t.Fatalf("%s %s: %d %s", method, path, status, body)
	}
	return body
}

// sendParams calls every endpoint without a login, which is audited as denied. It then sends the
// unlogged parameters that endpoints read, also as an administrator so that the handlers run.
func (l *leakTest) sendParams() {
	var doc struct{ Paths map[string]map[string]any }
	st.Must(l.t, json.Unmarshal([]byte(l.must(http.MethodGet, "/openapi.json", nil)), &doc))
	for path, operations := range doc.Paths {
		for method := range operations {
			method = strings.ToUpper(method)
			form := url.Values{"undeclared": {l.marker("an unknown parameter")}, `{"password":"` + l.marker("a JSON body sent as a form") + `"}`: {""}}
			l.send(method, strings.NewReplacer("{", "", "}", "").Replace(path), form, nil)
		}
	}

	var handlers openapi.Handlers
	st.Must(l.t, json.Unmarshal(l.read(filepath.Join(server.Root(), "controller/openapi/handlers.json")), &handlers))
	table := strings.Split(strings.TrimSpace(string(l.read(filepath.Join(server.Root(), "cmd/node/testdata/unlogged.txt")))), "\n")
	for _, row := range table[1:] {
		cells := strings.Fields(row)
		path, method, names := cells[0], cells[1], cells[2:]
		for _, c := range []struct {
			shape  shape
			header map[string]string
		}{{plain, nil}, {plain, l.admin}, {wellFormed, l.admin}, {malformed, l.admin}} {
			form := sampleParams(path, handlers.Of(method, path))
			if strings.HasSuffix(path, "/config/merge") { // for any other version, it returns the current content
				form.Set("expect", config.Digest(l.must(http.MethodGet, "/v1/cs/configs?dataId=sample.yaml&group=DEFAULT_GROUP", nil)))
			}
			for _, name := range names {
				form.Set(name, l.shaped(path, name, c.shape, l.marker(name+" of "+method+" "+path)))
			}
			l.send(strings.Replace(method, "ANY", http.MethodGet, 1), path, form, c.header)
		}
	}
}

// send sends the parameters in the query, where the access log sees them, and collects the
// response if it reports an error.
func (l *leakTest) send(method, path string, form url.Values, header map[string]string) {
	status, body := call(l.t, method, l.s.URL(path+"?"+form.Encode()), nil, header)
	var envelope struct {
		Code    int
		Message string
	}
	if status != http.StatusOK || (json.Unmarshal([]byte(body), &envelope) == nil && envelope.Code != 0 && envelope.Code != http.StatusOK) {
		l.collect("an error response", body)
	}
}

// sampleParams returns valid values for the parameters that name the subject of a request.
func sampleParams(path string, h *openapi.Handler) url.Values {
	form := url.Values{}
	for name, value := range map[string]string{
		"dataId": "sample.yaml", "group": "DEFAULT_GROUP", "groupName": "DEFAULT_GROUP", "serviceName": "sample", "clusterName": "DEFAULT",
		"username": "sample", "name": "sample", "checkPort": "1", "useInstancePort4Check": "false", "pageNo": "1", "pageSize": "10", "search": "blur",
		"betaIps": "127.0.0.9", "type": "yaml", "key": "password", "expect": "*", "zone": "sample.test", "join": "sample", "namespaces": "public",
		"grayName": "g", "grayType": "beta", "grayVersion": "1.0.0", "grayMatchRuleExp": "127.0.0.9",
	} {
		if h.Params[name] != nil {
			form.Set(name, value)
		}
	}
	if strings.HasSuffix(path, "/receiver") || strings.HasSuffix(path, "/team") {
		form.Set("type", "webhook")
	}
	return form
}

// shape is the form in which a marker is sent. Parsers tend to quote what they reject.
type shape int

const (
	plain shape = iota
	wellFormed
	malformed
)

func (l *leakTest) shaped(path, name string, s shape, marker string) string {
	forms, ok := map[string][2]string{
		"content":       {"password: %s\n", "password: \"%s\n  b: [\n"},
		"healthChecker": {`{"type":"MYSQL","user":"u","pwd":"%s","cmd":"select 1"}`, `{"type":"MYSQL","pwd":"%s"`},
		"secretUrl":     {l.sink.URL + "/alarms/%s", "http://user:%s@[bad"},
		"passwords":     {`{"sample":"%s"}`, `{"sample":"%s"`},
	}[name]
	if !ok || s == plain {
		return marker
	}
	value := fmt.Sprintf(forms[s-wellFormed], marker)
	if strings.Contains(path, "/config/apply") {
		return fmt.Sprintf(`[{"groupName":"DEFAULT_GROUP","dataId":"applied.yaml","expect":"*","content":%q}]`, value)
	}
	return value
}

func (l *leakTest) read(path string) []byte {
	l.t.Helper()
	b, err := os.ReadFile(path)
	st.Must(l.t, err)
	return b
}

// collectReports collects what the server reports about itself, and then stops it.
func (l *leakTest) collectReports() {
	wait.True(l.t, "the alarm about the failed backup", func() bool { return strings.Contains(l.collected("alarms"), "backup_failing") })
	for place, path := range map[string]string{
		"the audit API": "/v1/auth/audit?limit=10000", "the audit CSV": "/v3/console/ext/audit?format=csv", "the metrics": "/actuator/prometheus",
		"the change history": "/v3/console/ext/timeline?limit=500", "the alarm list": "/v3/admin/governance/alarm/list",
		"the receiver list": "/v3/admin/governance/alarm/receiver/list", "the settings page": "/v3/console/ext/settings", "the doctor's report": "/v3/admin/core/doctor",
	} {
		l.collect(place, l.must(http.MethodGet, path, nil))
	}
	for name, text := range unzip(l.t, l.must(http.MethodGet, "/v3/admin/core/bundle", nil)) {
		l.collect("the support bundle's "+name, text)
	}
	l.s.Stop() // flushes the access log and the telemetry
	l.collect("the server log", l.s.Log())
	for _, name := range []string{"access.log", "audit.log", "audit.denied.log", "timeline.bin"} {
		l.collect(name, string(l.read(filepath.Join(l.s.Dir, name))))
	}
	for _, place := range []string{"traces", "metrics", "an error response"} {
		if l.collected(place) == "" {
			l.t.Errorf("nothing was collected from %s; got %v", place, slices.Sorted(maps.Keys(l.output)))
		}
	}
}

func unzip(t *testing.T, archive string) map[string]string {
	t.Helper()
	z, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	st.Must(t, err)
	files := map[string]string{}
	for _, f := range z.File {
		r, err := f.Open()
		st.Must(t, err)
		b, err := io.ReadAll(r)
		st.Must(t, err)
		files[f.Name] = string(b)
	}
	return files
}
