//go:build linux

package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A node whose peers have no DNS records passes its readiness probe, so that an OrderedReady
// StatefulSet creates them. With parallel startup, the node stays unready until it can serve.
func TestReadinessWithoutPeerRecords(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		env  []string
		want int
	}{
		{"default", nil, http.StatusOK},
		{"parallel", []string{"PHAROS_CLUSTER_PARALLEL_START=true"}, http.StatusInternalServerError},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			port := server.FreePort(t)
			// A label is limited to 63 bytes, so the resolver reports "no such host" without a query.
			missing := strings.Repeat("a", 64)
			n := newDiscoveryNode(t, server.Options{Port: port, Env: tt.env}, map[string]string{
				"nacos.member.list": fmt.Sprintf("127.0.0.1:%d,%s1:8848,%[2]s2:8848", port, missing),
				"nacos.core.protocol.raft.data.rpc_request_timeout_ms": "500",
			})
			n.Launch()
			// The node looks up its peers between two attempts to reach a leader.
			wait.True(t, "a second attempt", func() bool { return strings.Count(n.Log(), "waiting for a reachable Raft leader") >= 2 })
			if r := n.call(t.Context(), http.MethodGet, "/v1/console/health/readiness", nil); r.status != tt.want {
				t.Errorf("readiness probe: got %s, want status %d", r, tt.want)
			}
		})
	}
}

// With embedded storage, a new cluster needs its third pod, which OrderedReady creates only after a
// quorum of pods has passed the probe.
func TestSecondPodDoesNotBlockTheThird(t *testing.T) {
	t.Parallel()
	ports := []int{server.FreePort(t), server.FreePort(t)}
	var pods []*node
	for _, port := range ports {
		n := newDiscoveryNode(t, server.Options{Port: port}, map[string]string{
			"nacos.member.list": fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,%s:8848", ports[0], ports[1], strings.Repeat("a", 64)),
			"nacos.core.protocol.raft.data.rpc_request_timeout_ms": "500",
		})
		n.Launch()
		pods = append(pods, n)
	}
	for _, n := range pods {
		wait.True(t, "the pod waits for the third", func() bool { return strings.Contains(n.Log(), "waiting for all listed members") })
		wait.True(t, "the probe passes", func() bool { return n.call(t.Context(), http.MethodGet, "/v1/console/health/readiness", nil).ok() })
		if r := n.call(t.Context(), http.MethodGet, "/v1/cs/configs?dataId=a&group=G", nil); r.status != http.StatusServiceUnavailable {
			t.Errorf("config: got %s, want status 503", r)
		}
	}
}
