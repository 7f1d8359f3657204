package reliability

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// An instance stops sending heartbeats. Its alarm keeps firing after the empty service is
// cleaned up, until an operator deletes the service.
func TestDeletingCleanedUpServiceClearsAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startCluster(t)
		reported := func(want bool) {
			t.Helper()
			for _, m := range l.Nodes {
				for _, path := range []string{"/v3/admin/core/doctor", api + "/alarm/list"} {
					st.Equal(t, m.Addr()+path, strings.Contains(call(t, m, http.MethodGet, path, ""), "`pharos explain instance orders -n public`"), want)
				}
			}
		}
		notFound := func(m *nodetest.Member, name string) {
			t.Helper()
			status, body := m.Call(http.MethodDelete, "/v1/ns/service", url.Values{"serviceName": {name}})
			st.Equal(t, "deleting "+name, []any{status, body}, []any{http.StatusBadRequest, "service DEFAULT_GROUP@@" + name + " not found!"})
		}
		call(t, l.Nodes[0], http.MethodPost, "/v1/ns/instance", "ip=127.0.0.1&port=9090&serviceName=orders")
		call(t, l.Nodes[0], http.MethodPut, "/v1/ns/instance/beat", "ip=127.0.0.1&port=9090&serviceName=orders")
		faketime.Pass(3 * time.Minute)
		for _, m := range l.Nodes {
			st.Equal(t, "listed on "+m.Addr(), strings.Contains(call(t, m, http.MethodGet, "/v1/ns/service/list", "pageNo=1&pageSize=9"), "orders"), false)
		}
		reported(true)

		notFound(l.Nodes[2], "never-registered")
		call(t, l.Nodes[2], http.MethodDelete, "/v1/ns/service", "serviceName=orders")
		notFound(l.Nodes[2], "orders")
		faketime.Pass(7 * time.Second)
		reported(false)
		for _, m := range l.Nodes {
			st.Equal(t, "state on "+m.Addr(), reportOf(t, m, "orders").State, sla.Gone)
			notFound(m, "orders")
		}
	})
}
