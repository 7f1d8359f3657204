package security_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
)

// Release 9ade551c wrote some passwords to the audit log. After an upgrade, no endpoint shows
// them, and the doctor reports the file until it is deleted.
func TestAuditLogOfEarlierRelease(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	s := server.Start(t, server.Options{
		Binary: server.Release(t, "9ade551c"), Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword},
	})
	password := adminPassword
	send := func(method, path string, form url.Values) string {
		t.Helper()
		status, body := call(t, method, s.URL(path), form, map[string]string{"Authorization": "Bearer " + login(t, s, "nacos", password), "X-Console": "1"})
		if status != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, path, status, body)
		}
		return body
	}
	send(http.MethodPost, "/v1/ns/service", url.Values{"serviceName": {"orders"}})
	send(http.MethodPut, "/v1/ns/cluster", url.Values{
		"serviceName": {"orders"}, "clusterName": {"DEFAULT"}, "checkPort": {"1"}, "useInstancePort4Check": {"false"},
		"healthChecker": {`{"type":"MYSQL","user":"u","pwd":"` + userPassword + `","cmd":"select 1"}`},
	})
	send(http.MethodPut, "/v3/console/ext/me/password", url.Values{"old": {adminPassword}, "new": {newPassword}})
	password = newPassword
	if old := send(http.MethodGet, "/v1/auth/audit", nil); !strings.Contains(old, userPassword) || !strings.Contains(old, newPassword) {
		t.Fatalf("the earlier release did not record the passwords: %s", old)
	}

	s.Change(func(o *server.Options) { o.Binary = "" })
	s.Restart()
	for _, path := range []string{"/v1/auth/audit", "/v3/console/ext/audit"} {
		for _, format := range []string{"json", "csv"} {
			got := send(http.MethodGet, path, url.Values{"format": {format}})
			if strings.Contains(got, "hidden-") || !strings.Contains(got, "/me/password") || !strings.Contains(got, "useInstancePort4Check") {
				t.Errorf("%s as %s: want the records without their passwords, got %s", path, format, got)
			}
		}
		if got := send(http.MethodGet, path, url.Values{"contains": {"hidden-"}}); strings.Contains(got, "/nacos/") {
			t.Errorf("%s: a search matches a hidden value: %s", path, got)
		}
	}
	for name, text := range unzip(t, send(http.MethodGet, "/v3/admin/core/bundle", nil)) {
		if strings.Contains(text, "hidden-") {
			t.Errorf("%s of the support bundle has a password", name)
		}
	}

	const check = "audit_log_has_passwords"
	file := filepath.Join(s.Dir, "audit.log")
	if got := send(http.MethodGet, "/v3/admin/core/doctor", nil); !strings.Contains(got, check) || !strings.Contains(got, file) {
		t.Errorf("the doctor does not report %s: %s", file, got)
	}
	s.Stop()
	st.Must(t, os.Remove(file))
	s.Restart()
	send(http.MethodPut, "/v3/console/ext/me/password", url.Values{"old": {newPassword}, "new": {adminPassword}})
	password = adminPassword
	if got := send(http.MethodGet, "/v3/admin/core/doctor", nil); strings.Contains(got, "audit_log_") {
		t.Errorf("the doctor still reports the audit log: %s", got)
	}
}
