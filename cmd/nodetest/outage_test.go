package nodetest_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func waitForText(l *nodetest.Lab, m *nodetest.Member, within time.Duration, path string, want bool, text string) {
	l.Until(within, func() string {
		path, query, _ := strings.Cut(path, "?")
		values, _ := url.ParseQuery(query)
		if _, body := m.Get(path, values); strings.Contains(body, text) != want {
			return fmt.Sprintf("%s at %s: has %s is not %t: %.600s", path, m.Addr(), text, want, body)
		}
		return ""
	})
}

func send(t *testing.T, m *nodetest.Member, lines ...string) {
	t.Helper()
	for _, line := range lines {
		method, target, _ := strings.Cut(line, " ")
		path, query, _ := strings.Cut(target, "?")
		values, err := url.ParseQuery(query)
		st.Must(t, err)
		if status, body := m.Call(method, path, values); status != http.StatusOK {
			t.Fatalf("%s: %d %s", line, status, body)
		}
	}
}

func TestChangeHistoryWithoutQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		const changeHistory, lamp = "/v3/console/ext/timeline", "/v1/ns/instance?serviceName=lamp&ip=127.0.0.7&port=80&ephemeral=false"
		send(t, l.Nodes[0], "POST "+lamp, "PUT "+lamp+"&weight=7")
		waitForText(l, l.Nodes[1], 0, changeHistory, true, `"weight":7`)
		time.Sleep(5 * time.Second)
		l.Nodes[0].Crash()
		l.Nodes[1].Crash()
		time.Sleep(10 * time.Second)
		send(t, l.Nodes[2], "PUT /v1/ns/operator/log?logName=naming-main&logLevel=WARN")
		waitForText(l, l.Nodes[2], 0, changeHistory, true, `"weight":7`)
		st.Must(t, os.Remove(filepath.Join(l.Nodes[0].Dir(), "timeline.bin")))
		l.Nodes[0].Start()
		waitForText(l, l.Nodes[0], time.Minute, changeHistory, true, `"logLevel":"WARN"`)
		waitForText(l, l.Nodes[0], 0, changeHistory, true, `"weight":7`)
	})
}

func TestAnOutageIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m, other := l.Nodes[0], l.Nodes[2]
		const fraud, services = "/v1/ns/instance?serviceName=fraud&ip=127.0.0.7&port=80", "/v3/console/ext/services?namespaceId=public"
		send(t, m, "POST "+fraud, "GET /v1/ns/instance/list?serviceName=fraud&app=web")
		time.Sleep(10 * time.Second)
		waitForText(l, other, 0, services, true, `"serving":1,"usual":1,"expected":1,"state":"up"`)
		send(t, m, "DELETE "+fraud)
		views := map[string]string{
			"/v3/admin/governance/alarm/list":   `"condition":"service_down"`,
			"/v3/console/ext/overview":          `"summary":"public/fraud has no serving instance"`,
			"/v3/admin/core/doctor":             `"text":"public/fraud has no serving instance."`,
			"/v3/admin/core/doctor?language=zh": "public/fraud 没有可用实例",
			"/actuator/prometheus":              `pharos_alarms_firing{condition="service_down",node="",severity="error"} 1`,
		}
		time.Sleep(4 * time.Minute) // after which the registry has dropped the service
		waitForText(l, other, 0, "/v1/ns/service/list?pageNo=1&pageSize=9", false, "fraud")
		waitForText(l, other, 0, services, true, `"serving":0,"usual":1,"expected":1,"state":"down"`)
		for path, text := range views {
			waitForText(l, other, 0, path, true, text)
		}

		send(t, m, "POST /v1/ns/service?serviceName=fraud", "DELETE /v1/ns/service?serviceName=fraud")
		time.Sleep(15 * time.Second)
		waitForText(l, other, 0, services, false, "fraud")
		for path, text := range views {
			waitForText(l, other, 0, path, false, text)
		}
	})
}
