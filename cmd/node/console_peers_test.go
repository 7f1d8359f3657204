package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
)

// noopListener is a config listener that ignores notifications.
type noopListener struct{ viewer config.Viewer }

func (*noopListener) Changed(*config.Key)     {}
func (l *noopListener) Viewer() config.Viewer { return l.viewer }
func (l *noopListener) Client() *config.Client {
	return &config.Client{Address: l.viewer.IP + ":1", IP: l.viewer.IP}
}

// When a peer queries this node on behalf of a console user, the response contains only data that
// the user can read.
func TestPeerQueriesAreFilteredByUser(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	admin := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["admin"]) }
	for _, path := range []string{
		"/nacos/v1/ns/instance?serviceName=hidden&ip=192.0.2.77&port=1", "/nacos/v3/console/cs/config?groupName=G&dataId=hidden&content=hidden",
	} {
		if w := g.call(http.MethodPost, path, admin); w.Code != http.StatusOK {
			t.Fatal(w.Code, w.Body)
		}
	}
	var w config.Waiter
	g.config.service.Cache().WatchAny(&w, config.Key{Group: "G", DataID: "hidden"}, &noopListener{config.Viewer{IP: "192.0.2.77"}})
	for _, kind := range []string{`"clients"`, `"client","id":"192.0.2.77:1#true"`, `"lists"`} {
		for caller, sees := range map[string]bool{`"user":"wrong namespace",`: false, `"user":"no role",`: false, `"user":"",`: false, `"user":"read only",`: true, `"user":"nacos",`: true, "": true} {
			resp, err := g.cluster.allNodes.AnswerUnion([]byte(`{` + caller + `"rows":10,"kind":` + kind + `}`))
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Contains(string(resp), "192.0.2.77"); got != sees {
				t.Errorf("%s by %q receives %s", kind, caller, resp)
			}
		}
	}
	for _, bad := range []string{`{"kind":"what"}`, `{`, ``} {
		if resp, err := g.cluster.allNodes.AnswerUnion([]byte(bad)); err == nil {
			t.Errorf("%q is answered %s", bad, resp)
		}
	}
}
