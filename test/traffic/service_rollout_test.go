package traffic

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const canary = governance + "/split?serviceName=orders"

// registerVersion registers an instance of the service orders. Version 2 instances are disabled and
// have addresses in 10.0.2.0/24.
func (n caller) registerVersion(version, host string) {
	n.t.Helper()
	n.awaitOK("POST", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0."+version+"."+host+"&enabled="+strconv.FormatBool(version != "2")+
		"&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000,version="+version)
}

// weights returns the space-separated weights in an instance list or a push.
func weights(list string) string {
	var all []string
	for _, m := range regexp.MustCompile(`"weight":(\d+)`).FindAllStringSubmatch(list, -1) {
		all = append(all, m[1])
	}
	return strings.Join(all, " ")
}

func (n caller) awaitWeights(want string) {
	n.t.Helper()
	wait.Equal(n.t, "weights", want, func() string { return weights(n.call("GET", "/v1/ns/instance/list?serviceName=orders")) })
}

func TestRolloutOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{})
	a, b, last := caller{c.Nodes[0], t, ""}, caller{c.Nodes[1], t, ""}, caller{c.Nodes[2], t, ""}
	a.registerVersion("1", "1")
	b.registerVersion("2", "1")
	stream := b.subscribeGRPC("web")
	datagrams, poll := last.subscribeUDP("web")
	everywhere := func(want string) {
		t.Helper()
		for _, n := range []caller{a, b, last} {
			n.awaitWeights(want)
		}
		for _, s := range []*subscriber{stream, datagrams} {
			wait.Equal(t, "pushed weights", want, func() string { poll(); s.acknowledge(); return weights(s.last()) })
		}
	}
	a.awaitOK("PUT", canary+"&instances=version=2&share=10&seconds=2")
	everywhere("9 1")
	a.await("GET", canary, `"state":"steady".*"groups":\[\{"app":"web","weights":"unknown","count":2`)
	a.await("GET", "/v3/console/ext/instances?serviceName=orders", `"weight":1.0,"effectiveWeight":9\b`)
	last.await("GET", governance+"/split/list?all=true", `"chosen":\{"name":"version=2","instances":1,"serving":1,"share":10\}`)
	a.Kill()
	a.Launch()
	everywhere("9 1")

	b.awaitOK("PUT", canary+"&share=100")
	everywhere("1")
	a.await("GET", "/v3/admin/ns/explain?serviceName=orders&clientIp=127.0.0.1", "gets 0% of the traffic")
	last.awaitOK("POST", governance+"/split/back?serviceName=orders")
	a.await("GET", "/v1/ns/instance/list?serviceName=orders", `"hosts":\[\{"instanceId":"10.0.1.1[^\]]*\]`)

	b.awaitOK("PUT", canary+"&share=50&guard=back")
	b.awaitOK("POST", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.2.1&healthy=false&metadata=preserved.ip.delete.timeout=3600000,version=2")
	a.await("GET", canary, `"stopped":\{"act":"back","from":50,"reason":"unhealthy"\}`)
	last.await("GET", "/v3/console/ext/timeline?namespaceId=public", `"job":"split guard"`)
}

func TestRolloutOverDNS(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(server.FreePort(t))
	n := caller{t: t, Server: server.Start(t, server.Options{Settings: map[string]string{"pharos.dns.port": port, "nacos.naming.dns.bind-address": "127.0.0.2"}})}
	first := func() string {
		if m, err := dns.Exchange(new(dns.Msg).SetQuestion("orders.nacos.", dns.TypeA), "127.0.0.2:"+port); err == nil && len(m.Answer) > 0 {
			return m.Answer[0].String()
		}
		return ""
	}
	getsATenth := func(weights string) {
		t.Helper()
		n.awaitWeights(weights)
		awaitMatch(t, `10\.0\.2\.`, first)
		count := 0
		for range 5000 {
			if strings.Contains(first(), "10.0.2.") {
				count++
			}
		}
		t.Log(count, "of 5000")
		if count < 400 || count > 600 { // 4.7 standard deviations
			t.Errorf("the new version came first in %d of 5000 answers, want 10 ± 2 %%", count)
		}
	}
	n.registerVersion("1", "1")
	n.registerVersion("1", "2")
	n.registerVersion("2", "1")
	n.awaitOK("PUT", canary+"&instances=version=2&share=10")
	getsATenth("9 9 2")
	n.awaitOK("DELETE", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.2.1")
	n.awaitWeights("1 1")
	n.registerVersion("2", "1")
	n.registerVersion("2", "2")
	getsATenth("9 9 1 1")
}
