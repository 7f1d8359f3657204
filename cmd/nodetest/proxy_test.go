package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRolloutPreviewNamesTheMissingForwardingHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		cases := []struct {
			dataID    string
			forwarded []string // the header of each listener
			warns     bool
		}{
			{"bare", []string{"", "", ""}, true},
			{"single", []string{""}, false},
			{"forwarded", []string{"10.9.0.1", "10.9.0.2"}, false},
			{"one-host", []string{"10.9.0.1", "10.9.0.1"}, false},
		}
		for _, c := range cases {
			publishOne(t, l.Nodes[0], c.dataID)
			for i, ip := range c.forwarded {
				startLongPoll(t, l.Nodes[i], ip, c.dataID, md5OfOne)
			}
			_, body := l.Nodes[0].Call("POST", "/v3/console/ext/config/publish/dry-run",
				query("groupName", "G", "dataId", c.dataID, "expect", "any", "content", "2", "betaIps", "count:1"), "X-Console", "1")
			expectPhrases(t, body, fmt.Sprintf(`"total":%d}`, len(c.forwarded)))
			st.Equal(t, c.dataID+": names the header", strings.Contains(body, "X-Forwarded-For"), c.warns)
		}
		_, body := l.Nodes[0].Call("POST", "/v3/console/ext/config/publish/dry-run",
			query("groupName", "G", "dataId", "bare", "expect", "any", "content", "2", "betaIps", "count:2"), "X-Console", "1")
		expectPhrases(t, body, "target_too_few_listeners", "X-Forwarded-For")
	})
}

func TestSamplesNameTheAddressOfThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := nodetest.Cluster(t, 1).Nodes[0]
		for _, c := range []struct{ scheme, page, want string }{
			{"http", "registry.test:8000", "registry.test:8000"},
			{"http", "registry.test", "registry.test:80"},
			{"https", "registry.test", "registry.test:443"},
			{"http", "[2001:db8::1]:8000", "[2001:db8::1]:8000"},
		} {
			_, body := m.Get("/v3/console/ext/samples", query("dataId", "a"), "X-Console", "1", "X-Forwarded-Host", c.page, "X-Forwarded-Proto", c.scheme)
			expectPhrases(t, body, `server-addr: \"`+c.want+`\"`, c.scheme+"://"+c.want+"/nacos/v1/cs/configs")
			_, byOrigin := m.Get("/v3/console/ext/samples", query("dataId", "a", "origin", c.scheme+"://"+c.page), "X-Console", "1")
			expectPhrases(t, byOrigin, c.scheme+"://"+c.want+"/nacos/v1/cs/configs")
		}
	})
}

// A long poll waits in its handler if its connection cannot be parked, as with TLS and in this test.
func TestLongPollIsCountedWithoutBeingParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := nodetest.Cluster(t, 1).Nodes[0]
		expect := func(count string) {
			t.Helper()
			series := `nacos_monitor{module="config",name="longPolling"} ` + count + "\n"
			if _, body := m.Get("/actuator/prometheus", nil); !strings.Contains(body, series) {
				t.Errorf("the metrics lack %s", series)
			}
		}
		startLongPoll(t, m, "10.2.0.1", "a", "")
		expect("1")
		publish(t, m, "a", "1")
		synctest.Wait()
		expect("0")
	})
}
