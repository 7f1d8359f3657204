package nodetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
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

// The Python SDK misses the end of its stream, and changes nodes only after code 301. The other SDKs
// would then reconnect twice.
func TestAStoppingNodeSendsOnlyThePythonSDKElsewhere(t *testing.T) {
	for agent, want := range map[string]string{"grpc-python-asyncio/1.76.0": `"errorCode":301`, "grpc-java-netty/1.64.2": `"errorCode":300`} {
		synctest.Test(t, func(t *testing.T) {
			l, _ := startAuthCluster(t)
			m := l.Nodes[0]
			options := grpcclient.Options{Dial: l.Net.Host(clientHost).Dial, UserAgent: agent, NoKeepAlive: true}
			client, stream := grpcclient.Connect(t, grpcAddr(m), options, grpcclient.Setup{Module: "config"})
			done := make(chan struct{})
			go func() {
				defer close(done)
				for range stream.Pushes { // waits for the end of the stream
				}
				time.Sleep(time.Millisecond) // the node marks itself as stopping in another goroutine
				p, err := client.Call(t.Context(), "ConfigQueryRequest", `{"dataId":"a","group":"G"}`, nil)
				if err != nil || !strings.Contains(string(p.Body), want) {
					t.Errorf("%s: got %s, %v; want %s", agent, p.Body, err, want)
				}
			}()
			m.Stop()
			<-done
		})
	}
}
