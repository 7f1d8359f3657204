package nodetest_test

import (
	"archive/zip"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// startEnforcingNodes starts a cluster with authentication, and returns an administrator's token.
func startEnforcingNodes(t *testing.T, n int) (l *nodetest.Lab, token string) {
	t.Helper()
	l = nodetest.New(t, n)
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
	}
	l.Ready()
	return l, login(t, l.Nodes[0], "nacos", "the-first-one")
}

// When a node queries a peer on behalf of a console user, the response contains only data that the
// user can read.
func TestPeerQueriesAreFilteredByUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startEnforcingNodes(t, 2)
		holder, other := l.Nodes[0], l.Nodes[1]
		tokens := map[string]string{"nacos": admin}
		for user, resource := range map[string]string{"reader": "public:*:*", "outsider": "elsewhere:*:*"} {
			post(t, holder, "/v1/auth/users", admin, query("username", user, "password", "password-of-"+user))
			post(t, holder, "/v1/auth/roles", admin, query("username", user, "role", user))
			post(t, holder, "/v1/auth/permissions", admin, query("role", user, "resource", resource, "action", "r"))
			tokens[user] = login(t, holder, user, "password-of-"+user)
		}
		subscriber, listener := dial(t, l, holder, "naming"), dial(t, l, holder, "config")
		defer subscriber.close()
		defer listener.close()
		subscriber.header = map[string]string{"accessToken": admin}
		listener.header = subscriber.header
		subscriber.mustRequest("SubscribeServiceRequest", serviceRequest("hidden", `"subscribe":true,"clusters":""`))
		listener.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"hidden","group":"G","md5":""}]}`)
		faketime.Pass(5 * time.Second)

		_, body := other.Get(consolePath+"/clients", query("accessToken", admin))
		_, rest, _ := strings.Cut(body, `"clientId":"`)
		id, _, _ := strings.Cut(rest, `"`)
		for path, secret := range map[string]string{"/clients": id, "/client": "hidden", "/listeners": "hidden"} {
			for user, token := range tokens {
				_, body := other.Get(consolePath+path, query("accessToken", token, "clientId", id))
				if strings.Contains(body, secret) != (user != "outsider") {
					t.Errorf("%s by %s returns %s", path, user, body)
				}
			}
		}
	})
}

func TestSupportBundleNamesANodeThatIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startEnforcingNodes(t, 3)
		l.Nodes[2].Crash()
		faketime.Pass(30 * time.Second)
		status, body := l.Nodes[0].Get("/v3/admin/core/bundle", query("accessToken", admin))
		st.Equal(t, "status", status, http.StatusOK)
		bundle, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
		st.Must(t, err)
		for _, name := range []string{"10.0.0.1_8848/version.txt", "10.0.0.2_8848/version.txt", "10.0.0.3_8848/error.txt"} {
			st.Equal(t, name, slices.ContainsFunc(bundle.File, func(f *zip.File) bool { return f.Name == name }), true)
		}
	})
}
