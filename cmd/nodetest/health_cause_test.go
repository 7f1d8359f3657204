package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// All nodes show why an instance is unhealthy or unchecked, although only one node probes it or
// receives its heartbeats.
func TestHealthCauseOnAnyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		for _, m := range l.Nodes {
			m.Tune(func(s *settings.Settings) { s.Outbound.Deny = []string{"127.0.0.9"} })
			m.Start()
		}
		l.Ready()
		silent := instanceForm("192.0.2.1", "metadata", "preserved.ip.delete.timeout=600000")
		if _, body := l.Nodes[0].Call(http.MethodPost, "/v1/ns/instance", silent); body != "ok" {
			t.Fatal(body)
		}
		elsewhere := instanceForm("127.0.0.9", "ephemeral", "false", "serviceName", "lasting")
		if _, body := l.Nodes[1].Call(http.MethodPost, "/v1/ns/instance", elsewhere); body != "ok" {
			t.Fatal(body)
		}
		for _, m := range l.Nodes {
			for service, want := range map[string]string{"x": "no heartbeat for ", "lasting": "not checked: 127.0.0.9 is in a network that is denied"} {
				l.Until(time.Minute, func() string {
					if got := healthCause(m, service); !strings.HasPrefix(got, want) {
						return m.Addr() + " says of " + service + ": " + got
					}
					return ""
				})
			}
		}
	})
}

// healthCause returns the health explanation that the console shows for a service's only instance.
func healthCause(m *nodetest.Member, service string) string {
	_, body := m.Get("/v3/console/ext/instances", url.Values{"serviceName": {service}})
	var page struct {
		Data struct{ PageItems []struct{ Cause string } }
	}
	if err := json.Unmarshal([]byte(body), &page); err != nil || len(page.Data.PageItems) != 1 {
		return body
	}
	return page.Data.PageItems[0].Cause
}
