package traffic

import (
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

func TestSwapSurvivesKilledLeader(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{})
	raftPort := caller{c.Nodes[0], t, ""}.await("GET", "/v1/core/cluster/nodes", `"leader":\s*\\*"[0-9.]+:(\d+)`)[1]
	var leader caller
	var others []caller
	for _, s := range c.Nodes {
		if strconv.Itoa(s.Port-1000) == raftPort {
			leader = caller{s, t, ""}
		} else {
			others = append(others, caller{s, t, ""})
		}
	}
	const list, plan = "/v1/ns/instance/list?serviceName=orders", governance + "/plan?serviceName=orders&id=1"
	only := func(host string) string {
		return `"hosts":\[\{"instanceId":"` + host + `[^{]*"weight":1.0,[^{]*\{[^{]*\]`
	}
	leader.register("ip=10.0.0.7")
	leader.register("ip=10.0.0.8&enabled=false")
	for _, n := range others {
		n.awaitOK("GET", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.0.8")
		n.await("GET", list, only("10.0.0.7"))
	}
	stream := others[0].subscribeGRPC("web")
	datagrams, poll := others[1].subscribeUDP("web")
	progress := func(acknowledging ...*subscriber) func() string {
		return func() string {
			poll()
			for _, s := range acknowledging {
				s.acknowledge()
			}
			return others[0].call("GET", plan)
		}
	}

	// The plan cannot finish before the kill, because no subscriber has acknowledged a push yet.
	leader.await("POST", governance+"/plan?serviceName=orders&kind=swap&instances=10.0.0.8:80&seconds=3&timeout=0&grace=0", `"id":1|plan 1 is`)
	t.Log("killed at", awaitMatch(t, `"step":[1-4]`, progress()))
	leader.Kill()
	awaitMatch(t, `"state":"confirming".*"subscribers":2,"pending":2`, progress())
	awaitMatch(t, `"state":"confirming".*"subscribers":2,"pending":1`, progress(datagrams))
	awaitMatch(t, `"ip":"10.0.0.7","port":80,"weight":0.0,`, stream.last)
	awaitMatch(t, `"state":"done".*"pending":0`, progress(datagrams, stream))
	awaitMatch(t, only("10.0.0.8"), stream.last)

	others[0].awaitOK("PUT", governance+"/intention?serviceName=orders&mode=enforce&default=allow&deny=app:batch")
	leader.Launch()
	leader.await("GET", list, only("10.0.0.8"))
	leader.awaitOK("POST", governance+"/plan/undo?serviceName=orders&id=1")
	for _, n := range append(others, leader) {
		n.await("GET", list, only("10.0.0.7"))
		n.await("GET", list+"&app=batch", "^403")
	}
	awaitMatch(t, `"state":"undone"`, progress())
}
