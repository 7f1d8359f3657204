package dns

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const zoneAPI, recordAPI = "/v3/admin/dns/zone?zone=corp.example", "/v3/admin/dns/record?zone=corp.example&"

// The tolerance, one percentage point at 100,000 lookups, is more than six standard deviations.
func TestWeights(t *testing.T) {
	t.Parallel()
	const window = 50
	lookups := need.Size(10_000, 100_000)
	tolerance := math.Sqrt(100_000 / float64(lookups))
	n := start(t, freeAddress(t))
	weights := map[string]float64{"10.0.0.1": 1, "10.0.0.3": 3, "10.0.0.6": 6}
	for ip, w := range weights {
		n.register("orders", ip, fmt.Sprint("weight=", w))
	}
	awaitAnswer(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.3 10.0.0.6")
	c, err := dns.Dial("udp", n.dns)
	must(t, err)
	defer func() { _ = c.Close() }()
	first, q := map[string]float64{}, newQuery("orders.nacos")
	for range lookups / window {
		must(t, c.SetDeadline(time.Now().Add(wait.Limit)))
		for range window {
			must(t, c.WriteMsg(q))
		}
		for range window {
			m, err := c.ReadMsg()
			must(t, err)
			first[dns.Field(m.Answer[0], 1)] += 100 / float64(lookups)
		}
	}
	for ip, w := range weights {
		t.Logf("weight %g: %.2f %%", w, first[ip])
		if math.Abs(first[ip]-10*w) > tolerance {
			t.Errorf("want %g %%", 10*w)
		}
	}
}

func TestAnswersFollowTheRegistry(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the metrics of one node")
	n := start(t, freeAddress(t), "pharos.dns.log.every=2")
	for i := range 4 {
		n.register("orders", fmt.Sprint("10.0.0.", i+1))
	}
	awaitAnswer(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4")
	n.call("PUT", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.0.4&enabled=false")
	checkAnswer(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2 10.0.0.3")
	n.call("DELETE", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.0.3")
	checkAnswer(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2")
	n.register("orders", "10.0.0.2", "healthy=false")
	checkAnswer(t, n.dns, "orders.nacos", "10.0.0.1")
	checkContains(t, n.call("GET", "/v1/ns/api/allDomNames"), `"doms":{"public":["orders"]}`)
	checkContains(t, n.call("GET", "/v1/ns/api/srvIPXT?dom=orders"), `"dom":"orders"`, `"10.0.0.1","port":80,"valid":true`, `"10.0.0.2","port":80,"valid":false`)
	n.call("PUT", "/v1/ns/service?serviceName=orders&protectThreshold=0.6")
	checkAnswer(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2")

	checkContains(t, n.call("GET", "/v3/admin/dns/names?serviceName=orders"), `["orders.nacos","orders.default-group.nacos","orders.default-group.public.nacos","orders--`)
	checkContains(t, n.call("GET", "/actuator/prometheus"), `nacos_dns_query_duration_seconds_count{rcode="NOERROR",type="A"}`)
	wait.True(t, "a question is logged", func() bool { return strings.Contains(n.Log(), "DNS query") })
}

func TestManagedZone(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	n := start(t, freeAddress(t))
	port := strconv.Itoa(server.FreePort(t))
	db, err := net.Listen("tcp", "127.0.0.3:"+port)
	must(t, err)
	n.call("POST", zoneAPI)
	n.call("POST", recordAPI+"name=db&type=A&value=127.0.0.3&check=tcp:"+port)
	n.call("POST", recordAPI+"name=db&type=A&value=127.0.0.4&check=tcp:"+port)
	var created struct{ Data struct{ ID string } }
	must(t, json.Unmarshal([]byte(n.call("POST", recordAPI+"name=db&type=A&value=10.0.0.9&networks=127.9.0.0/16")), &created))
	checkContains(t, n.call("PUT", recordAPI+"ttl=7&id="+created.Data.ID), `"value":"10.0.0.9","ttl":7,"weight":1,"networks":["127.9.0.0/16"]`)
	n.Kill()
	n.Restart()
	checkEqual(t, "in the view", summarize(exchange("udp", "127.9.0.1", n.dns, newQuery("db.corp.example"))), "10.0.0.9")
	checkContains(t, n.call("GET", "/v3/admin/dns/lookup?name=db.corp.example&client=127.9.0.1"), `"ttl":7,"value":"10.0.0.9"`)
	awaitAnswer(t, n.dns, "db.corp.example", "127.0.0.3")
	checkContains(t, n.call("GET", zoneAPI), "connection refused")
	must(t, db.Close())
	awaitAnswer(t, n.dns, "db.corp.example", "127.0.0.3 127.0.0.4")
	for _, wrong := range []string{"ttl=soon", "ttl=-1", "weight=NaN", "networks=here", "check=ping", "serial=x", "serial=1"} {
		if status, body := n.try("PUT", recordAPI+wrong+"&id="+created.Data.ID); status/100 != 4 {
			t.Errorf("%s: %d %s", wrong, status, body)
		}
	}
	n.call("DELETE", recordAPI+"id="+created.Data.ID)
	checkContains(t, n.call("GET", "/v3/admin/dns/zone/list"), `"recordCount":2`)
	n.call("DELETE", zoneAPI)
	checkAnswer(t, n.dns, "db.corp.example", "REFUSED")
}

const password = "a-long-password-1"

// login creates the administrator and returns an access token as a query parameter.
func (n *dnsNode) login() string {
	n.call("POST", "/v3/auth/user/admin?password="+password)
	var s struct{ AccessToken string }
	must(n.t, json.Unmarshal([]byte(n.call("POST", "/v1/auth/login?username=nacos&password="+password)), &s))
	return "accessToken=" + s.AccessToken
}

func TestWithAuthorization(t *testing.T) {
	t.Parallel()
	n := start(t, freeAddress(t), "nacos.core.auth.enabled=true")
	token := n.login()
	n.register("orders", "10.0.0.2", token, "namespaceId=secret")
	n.register("orders", "10.0.0.1", token)
	awaitAnswer(t, n.dns, "orders.nacos", "10.0.0.1")
	checkAnswer(t, n.dns, "orders.default-group.secret.nacos", "NXDOMAIN")
	checkAnswer(t, n.dns, "2.0.0.10.in-addr.arpa", "REFUSED")
	for _, target := range []string{zoneAPI, "/v1/ns/api/srvIPXT?dom=orders", "/v1/ns/api/allDomNames"} {
		status, _ := n.try("GET", target)
		checkEqual(t, target, status, http.StatusForbidden)
	}
	n.call("POST", zoneAPI+"&"+token)
	n.call("POST", recordAPI+token+"&name=@&type=SERVICE&value="+url.QueryEscape("secret##orders"))
	checkAnswer(t, n.dns, "corp.example", "10.0.0.2")
}

func TestForwarding(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	const on, to = "nacos.naming.dns.forward-enabled=true", "nacos.naming.dns.forward-servers="
	own, other, dead := freeAddress(t), freeAddress(t), freeAddress(t)
	up := start(t, other, "nacos.naming.dns.domain-suffix=far", "nacos.naming.dns.ttl=1", on, to+"loop="+own)
	n := start(t, own, on, to+"far="+dead+",far="+other+",corp.example="+other+",loop="+other, "pharos.dns.forward.allow=127.0.0.0/24")
	for i := range largeServiceSize {
		up.register("large", fmt.Sprint("10.1.0.", i))
	}
	up.register("db", "10.0.0.1")
	n.register("named", "db.far")
	awaitAnswer(t, own, "named.nacos", "10.0.0.1")
	awaitAnswer(t, own, "none.far", "NXDOMAIN")
	checkAnswer(t, own, "no.rule", "REFUSED")
	wait.Equal(t, "all of a truncated answer", largeServiceSize, func() int { return len(strings.Fields(summarize(exchange("tcp", "", own, newQuery("large.far"))))) })
	checkEqual(t, "for a client without forwarding", summarize(exchange("udp", "127.9.0.1", own, newQuery("db.far"))), "REFUSED")

	up.call("POST", zoneAPI+"&ttl=3600")
	up.call("POST", recordAPI+"name=@&type=A&value=10.0.0.2")
	awaitAnswer(t, own, "corp.example", "10.0.0.2")
	up.call("POST", recordAPI+"name=@&type=A&value=10.0.0.3")
	checkAnswer(t, own, "CORP.example", "10.0.0.2") // from the cache

	checkAnswer(t, own, "a.loop", "SERVFAIL")
	wait.Equal(t, "rounds of the loop", "\nnacos_dns_forward_queries_total 1", func() string {
		return regexp.MustCompile(`\nnacos_dns_forward_queries_total .*`).FindString(up.call("GET", "/actuator/prometheus"))
	})
	up.Kill()
	checkAnswer(t, own, "db.far", "10.0.0.1") // served stale: the TTL expired during the loop
	checkAnswer(t, own, "new.far", "SERVFAIL")

	itself := launchWithDNS(t, server.New(t, server.Options{}), dead, on, to+dead)
	wait.Equal(t, "a server that forwards to itself runs", false, itself.Running)
	checkContains(t, itself.Log(), "is this DNS server's own address")
}

// A reverse lookup prefers the PTR record of the upstream server.
func TestReverseLookupPrefersUpstream(t *testing.T) {
	t.Parallel()
	up := start(t, freeAddress(t))
	up.call("POST", "/v3/admin/dns/zone?zone=10.in-addr.arpa")
	up.call("POST", "/v3/admin/dns/record?zone=10.in-addr.arpa&name=1.0.0&type=PTR&value=box.example")
	n := start(t, freeAddress(t), "nacos.naming.dns.forward-enabled=true", "nacos.naming.dns.forward-servers="+up.dns)
	n.register("lamps", "10.0.0.1")
	n.register("lamps", "10.0.0.2")
	reverse := func(name string) string {
		return summarize(exchange("udp", "", n.dns, new(dns.Msg).SetQuestion(name+".in-addr.arpa.", dns.TypePTR)))
	}
	wait.Equal(t, "an address without a name", "10-0-0-2.lamps.nacos.", func() string { return reverse("2.0.0.10") })
	checkEqual(t, "an address with one", reverse("1.0.0.10"), "box.example.")
}

func TestDNSCommandAcceptsFullNames(t *testing.T) {
	t.Parallel()
	n := start(t, freeAddress(t))
	run := func(words, want string) {
		t.Helper()
		line := "XDG_CONFIG_HOME=. PHAROS_SERVER=" + n.URL("") + " " + server.Binary(t) + " dns " + words
		checkEqual(t, words, runShell(t, t.TempDir(), line), want)
	}
	run("create corp.example", `zone "corp.example" created`)
	run("set corp.example db A 10.0.0.1", `record "db" created in zone "corp.example"`)
	run("set corp.example db.corp.example A 10.0.0.2", `record "db.corp.example" updated in zone "corp.example"`)
	run("set corp.example db.corp.example.corp.example A 10.0.0.3", `record "db.corp.example.corp.example" created in zone "corp.example"`)
	awaitAnswer(t, n.dns, "db.corp.example.corp.example", "10.0.0.3")
	run("delete corp.example db.corp.example.corp.example", `1 record deleted from zone "corp.example"`)
	awaitAnswer(t, n.dns, "db.corp.example.corp.example", "NXDOMAIN")
	checkAnswer(t, n.dns, "db.corp.example", "10.0.0.2")
}

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	var nodes []*dnsNode
	for _, s := range server.NewCluster(t, 3, server.ClusterOptions{}).Nodes {
		nodes = append(nodes, launchWithDNS(t, s, freeAddress(t)))
	}
	for _, n := range nodes {
		n.WaitReady(wait.Limit)
		n.WaitMembers(3)
	}
	// Retry writes whose outcome is unknown because of a leader change.
	create := func(n *dnsNode, target string) {
		wait.True(t, target, func() bool {
			status, body := n.try("POST", target)
			return status == http.StatusOK || strings.Contains(body, "already")
		})
	}
	create(nodes[0], zoneAPI)
	var writers sync.WaitGroup
	for i, n := range nodes {
		n.register("orders", fmt.Sprint("10.0.0.", i))
		writers.Go(func() { create(n, fmt.Sprint(recordAPI, "name=db&type=A&value=10.0.0.", i)) })
	}
	writers.Wait()
	same := func(check func(t *testing.T, addr, name, want string), some ...*dnsNode) {
		for _, n := range some {
			check(t, n.dns, "orders.nacos", "10.0.0.0 10.0.0.1 10.0.0.2")
			check(t, n.dns, "db.corp.example", "10.0.0.0 10.0.0.1 10.0.0.2")
		}
	}
	for i, n := range nodes {
		same(awaitAnswer, nodes...)
		n.Kill()
		for range 30 { // answers must not change while the other nodes detect the failure
			same(checkAnswer, nodes[(i+1)%3], nodes[(i+2)%3])
			time.Sleep(100 * time.Millisecond)
		}
		create(nodes[(i+1)%3], fmt.Sprint(recordAPI, "type=A&value=10.0.0.9&name=missed", i))
		n.Restart()
		awaitAnswer(t, n.dns, fmt.Sprint("missed", i, ".corp.example"), "10.0.0.9")
	}
}
