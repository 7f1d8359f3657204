package operate

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
)

// getAs sends a request as a script at the address ip.
func getAs(t *testing.T, s *server.Server, ip, token, path string) int {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, s.URL(path), http.NoBody)
	st.Must(t, err)
	r.Header = http.Header{"X-Forwarded-For": {ip}, "Accesstoken": {token}, "User-Agent": {"script/1"}}
	response, err := http.DefaultClient.Do(r)
	st.Must(t, err)
	_, err = io.Copy(io.Discard, response.Body)
	st.Must(t, err)
	st.Must(t, response.Body.Close())
	return response.StatusCode
}

func startWithToken(t *testing.T, enabled string) (s *server.Server, admin *shell, token string) {
	t.Helper()
	settings := withAdmin(map[string]string{})
	settings["nacos.core.auth.enabled"] = enabled
	s = server.Start(t, server.Options{Settings: settings})
	admin = &shell{t, []string{"PHAROS_SERVER=" + s.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + lostPassword}}
	admin.run("a: 1", "config", "set", "orders.yml", "-")
	admin.run("a: 2", "config", "set", "shared.yml", "-")
	var created struct{ Secret string }
	out := admin.run("", "token", "create", "orders", ":*:config/orders*=r", ":*:discovery/*=r", "-o", "json")
	st.Must(t, json.NewDecoder(strings.NewReader(out[strings.Index(out, "{"):])).Decode(&created))
	return s, admin, created.Secret
}

func wantAll(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("want %q in:\n%s", text, out)
		}
	}
}

const readConfig = "/v1/cs/configs?group=DEFAULT_GROUP&dataId="

func TestClientListShowsWhoWouldBeDenied(t *testing.T) {
	t.Parallel()
	s, admin, token := startWithToken(t, "false")
	const management = "/v1/ns/catalog/services?pageNo=1&pageSize=1"
	st.Equal(t, "management", getAs(t, s, "10.9.0.1", "", management), http.StatusOK)
	for _, name := range []string{"orders.yml", "shared.yml", "other.yml"} {
		getAs(t, s, "10.9.0.2", token, readConfig+name)
	}
	getAs(t, s, "10.9.0.3", token, readConfig+"orders.yml")
	getAs(t, s, "10.9.0.2", "", readConfig+"legacy.yml") // a second application at that address
	out := admin.run("", "client", "list", "--denied")
	wantAll(t, out, "10.9.0.1 - - script/1 would be denied", "no credentials", "covers only the last",
		"nacos (token orders) lacks public:DEFAULT_GROUP:config/other.yml=r, public:DEFAULT_GROUP:config/shared.yml=r")
	st.Equal(t, "listed clients", strings.Count(out, "would be denied"), 3)
	report, _ := admin.try("", "doctor") // the exit status depends on the machine
	wantAll(t, report, "NOTE permission_missing", "10.9.0.2 (nacos (token orders) lacks")
	wantAll(t, admin.run("", "client", "list"), "10.9.0.3")
	wantAll(t, admin.run("", "explain", "config", "shared.yml", "--client", "10.9.0.2"), "The client gets", "would be denied if authentication were enforced")
	st.Equal(t, "outdated clients", admin.run("", "client", "list", "--outdated", "-o", "name"), "")

	const many = 600 // more than a page, all behind one proxy
	for i := range many {
		getAs(t, s, fmt.Sprintf("10.8.%d.%d", i/200, i%200), "", readConfig+"orders.yml")
	}
	st.Equal(t, "clients behind a proxy", strings.Count(admin.run("", "client", "list", "10.8.", "--denied", "-o", "name"), "10.8."), many)
}

func TestDiagnosisUsesRecordedDenials(t *testing.T) {
	t.Parallel()
	s, admin, token := startWithToken(t, "true")
	st.Equal(t, "status", getAs(t, s, "10.9.0.2", token, readConfig+"shared.yml"), http.StatusForbidden)
	const lacks = "nacos (token orders) lacks public:DEFAULT_GROUP:config/shared.yml=r"
	for _, c := range []struct {
		args, want string
		succeeds   bool
	}{
		{"client list --denied", lacks, true},
		{"doctor", "10.9.0.2 (" + lacks, false},
		{"explain config shared.yml --client 10.9.0.2", "The client is denied access. no permission a recent request from this address was denied", false},
		{"explain config orders.yml --client 10.9.0.2", "The client gets", true},
		{"explain config orders.yml --as orders", "nacos (token orders) has read permission", true},
		{"explain config shared.yml --as orders", "nacos (token orders) has no read permission", false},
		{"explain instance pay --as orders", "nacos (token orders) has read permission", false}, // pay has no instances
	} {
		out, err := admin.try("", strings.Fields(c.args)...)
		st.Equal(t, c.args+" succeeds", err == nil, c.succeeds)
		wantAll(t, out, c.want)
	}
	admin.run(chosenPassword, "user", "create", "orders")
	out, _ := admin.try("", "explain", "config", "orders.yml", "--as", "orders")
	wantAll(t, out, `for the token of that name, specify "nacos (token orders)"`)
}
