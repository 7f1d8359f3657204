package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// The Python SDK 3 registers again up to 30 s after it has reconnected.
func TestPythonSDKGetsLongerGracePeriod(t *testing.T) {
	for name, x := range map[string]struct {
		nodes   int
		restart bool
	}{"standalone restart": {1, true}, "node restart": {3, true}, "node shutdown": {3, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := nodetest.New(t, x.nodes)
				for _, m := range l.Nodes {
					m.Tune(func(s *settings.Settings) { s.Cluster.Standalone = x.nodes == 1 })
					m.Start()
				}
				faketime.Pass(time.Minute)
				home, observer := l.Nodes[0], l.Nodes[x.nodes-1]
				python, _ := dialAs(t, l, home, "naming", `"clientVersion":"Nacos-Python-Client:v3.2.0","abilityTable":{}`)
				defer python.close()
				java := dial(t, l, home, "naming")
				defer java.close()
				python.register("python", "10.2.0.1")
				java.register("java", "10.2.0.2")
				faketime.Pass(time.Second)
				home.Stop()
				if x.restart {
					home.Start()
				}
				faketime.Pass(36 * time.Second)
				if p, j := countHosts(t, observer, "python"), countHosts(t, observer, "java"); p != 1 || j != 0 {
					t.Errorf("%d Python and %d Java instances are listed, want 1 and 0", p, j)
				}
				l.Eventually(15*time.Second, func() bool { return countHosts(t, observer, "python") == 0 })
			})
		})
	}
}
