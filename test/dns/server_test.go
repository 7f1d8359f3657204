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

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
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
	resolves(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.3 10.0.0.6")
	c, err := dns.Dial("udp", n.dns)
	must(t, err)
	defer func() { _ = c.Close() }()
	first, q := map[string]float64{}, question("orders.nacos")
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
		if t.Logf("weight %g: %.2f %%", w, first[ip]); math.Abs(first[ip]-10*w) > tolerance {
			t.Errorf("want %g %%", 10*w)
		}
	}
}

func TestAnswersFollowTheRegistry(t *testing.T) {
	t.Parallel()
	n := start(t, freeAddress(t), "pharos.dns.log.every=2")
	for i := range 4 {
		n.register("orders", fmt.Sprint("10.0.0.", i+1))
	}
	resolves(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4")
	n.call("PUT", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.0.4&enabled=false")
	resolvesNow(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2 10.0.0.3")
	n.call("DELETE", "/v1/ns/instance?serviceName=orders&port=80&ip=10.0.0.3")
	resolvesNow(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2")
	n.register("orders", "10.0.0.2", "healthy=false")
	resolvesNow(t, n.dns, "orders.nacos", "10.0.0.1")
	contains(t, n.call("GET", "/v1/ns/api/allDomNames"), `"doms":{"public":["orders"]}`)
	contains(t, n.call("GET", "/v1/ns/api/srvIPXT?dom=orders"), `"dom":"orders"`, `"10.0.0.1","port":80,"valid":true`, `"10.0.0.2","port":80,"valid":false`)
	n.call("PUT", "/v1/ns/service?serviceName=orders&protectThreshold=0.6")
	resolvesNow(t, n.dns, "orders.nacos", "10.0.0.1 10.0.0.2")

	contains(t, n.call("GET", "/v3/admin/dns/names?serviceName=orders"), `["orders.nacos","orders.default-group.nacos","orders.default-group.public.nacos","orders--`)
	contains(t, n.call("GET", "/actuator/prometheus"), `nacos_dns_query_duration_seconds_count{rcode="NOERROR",type="A"}`)
	wait.True(t, "a question is logged", func() bool { return strings.Contains(n.Log(), "DNS query") })
}

func TestManagedZone(t *testing.T) {
	t.Parallel()
	n := start(t, freeAddress(t))
	port := strconv.Itoa(server.FreePort(t))
	db, err := net.Listen("tcp", "127.0.0.3:"+port)
	must(t, err)
	n.call("POST", zoneAPI)
	n.call("POST", recordAPI+"name=db&type=A&value=127.0.0.3&check=tcp:"+port)
	n.call("POST", recordAPI+"name=db&type=A&value=127.0.0.4&check=tcp:"+port)
	var made struct{ Data struct{ ID string } }
	must(t, json.Unmarshal([]byte(n.call("POST", recordAPI+"name=db&type=A&value=10.0.0.9&networks=127.9.0.0/16")), &made))
	contains(t, n.call("PUT", recordAPI+"ttl=7&id="+made.Data.ID), `"value":"10.0.0.9","ttl":7,"weight":1,"networks":["127.9.0.0/16"]`)
	n.Kill()
	n.Restart()
	equal(t, "in the view", summary(exchange("udp", "127.9.0.1", n.dns, question("db.corp.example"))), "10.0.0.9")
	contains(t, n.call("GET", "/v3/admin/dns/lookup?name=db.corp.example&client=127.9.0.1"), `"ttl":7,"value":"10.0.0.9"`)
	resolves(t, n.dns, "db.corp.example", "127.0.0.3")
	contains(t, n.call("GET", zoneAPI), "connection refused")
	must(t, db.Close())
	resolves(t, n.dns, "db.corp.example", "127.0.0.3 127.0.0.4")
	for _, wrong := range []string{"ttl=soon", "ttl=-1", "weight=NaN", "networks=here", "check=ping", "serial=x", "serial=1"} {
		if status, body := n.try("PUT", recordAPI+wrong+"&id="+made.Data.ID); status/100 != 4 {
			t.Errorf("%s: %d %s", wrong, status, body)
		}
	}
	n.call("DELETE", recordAPI+"id="+made.Data.ID)
	contains(t, n.call("GET", "/v3/admin/dns/zone/list"), `"recordCount":2`)
	n.call("DELETE", zoneAPI)
	resolvesNow(t, n.dns, "db.corp.example", "REFUSED")
}

const password = "a-long-password-1"

// login creates the administrator and returns an access token as a query parameter.
func (n *node) login() string {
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
	resolves(t, n.dns, "orders.nacos", "10.0.0.1")
	resolvesNow(t, n.dns, "orders.default-group.secret.nacos", "NXDOMAIN")
	resolvesNow(t, n.dns, "2.0.0.10.in-addr.arpa", "REFUSED")
	for _, target := range []string{zoneAPI, "/v1/ns/api/srvIPXT?dom=orders", "/v1/ns/api/allDomNames"} {
		status, _ := n.try("GET", target)
		equal(t, target, status, http.StatusForbidden)
	}
	n.call("POST", zoneAPI+"&"+token)
	n.call("POST", recordAPI+token+"&name=@&type=SERVICE&value="+url.QueryEscape("secret##orders"))
	resolvesNow(t, n.dns, "corp.example", "10.0.0.2")
}

func TestForwarding(t *testing.T) {
	t.Parallel()
	const on, to = "nacos.naming.dns.forward-enabled=true", "nacos.naming.dns.forward-servers="
	own, other, dead := freeAddress(t), freeAddress(t), freeAddress(t)
	up := start(t, other, "nacos.naming.dns.domain-suffix=far", "nacos.naming.dns.ttl=1", on, to+"loop="+own)
	n := start(t, own, on, to+"far="+dead+",far="+other+",corp.example="+other+",loop="+other, "pharos.dns.forward.allow=127.0.0.0/24")
	for i := range large {
		up.register("large", fmt.Sprint("10.1.0.", i))
	}
	up.register("db", "10.0.0.1")
	n.register("named", "db.far")
	resolves(t, own, "named.nacos", "10.0.0.1")
	resolves(t, own, "none.far", "NXDOMAIN")
	resolvesNow(t, own, "no.rule", "REFUSED")
	wait.Equal(t, "all of a truncated answer", large, func() int { return len(strings.Fields(summary(exchange("tcp", "", own, question("large.far"))))) })
	equal(t, "for a client without forwarding", summary(exchange("udp", "127.9.0.1", own, question("db.far"))), "REFUSED")

	up.call("POST", zoneAPI+"&ttl=3600")
	up.call("POST", recordAPI+"name=@&type=A&value=10.0.0.2")
	resolves(t, own, "corp.example", "10.0.0.2")
	up.call("POST", recordAPI+"name=@&type=A&value=10.0.0.3")
	resolvesNow(t, own, "CORP.example", "10.0.0.2") // from the cache

	resolvesNow(t, own, "a.loop", "SERVFAIL")
	wait.Equal(t, "rounds of the loop", "\nnacos_dns_forward_queries_total 1", func() string {
		return regexp.MustCompile(`\nnacos_dns_forward_queries_total .*`).FindString(up.call("GET", "/actuator/prometheus"))
	})
	up.Kill()
	resolvesNow(t, own, "db.far", "10.0.0.1") // served stale: the TTL expired during the loop
	resolvesNow(t, own, "new.far", "SERVFAIL")

	itself := withDNS(t, server.New(t, server.Options{}), dead, on, to+dead)
	wait.Equal(t, "a server that forwards to itself runs", false, itself.Running)
	contains(t, itself.Log(), "is this DNS server's own address")
}

// A reverse lookup prefers the PTR record of the upstream server.
func TestReverseNameThatIsForwarded(t *testing.T) {
	t.Parallel()
	up := start(t, freeAddress(t))
	up.call("POST", "/v3/admin/dns/zone?zone=10.in-addr.arpa")
	up.call("POST", "/v3/admin/dns/record?zone=10.in-addr.arpa&name=1.0.0&type=PTR&value=box.example")
	n := start(t, freeAddress(t), "nacos.naming.dns.forward-enabled=true", "nacos.naming.dns.forward-servers="+up.dns)
	n.register("lamps", "10.0.0.1")
	n.register("lamps", "10.0.0.2")
	reverse := func(name string) string {
		return summary(exchange("udp", "", n.dns, new(dns.Msg).SetQuestion(name+".in-addr.arpa.", dns.TypePTR)))
	}
	wait.Equal(t, "an address without a name", "10-0-0-2.lamps.nacos.", func() string { return reverse("2.0.0.10") })
	equal(t, "an address with one", reverse("1.0.0.10"), "box.example.")
}

func TestCommandTakesTheFullName(t *testing.T) {
	t.Parallel()
	n := start(t, freeAddress(t))
	run := func(words, want string) {
		t.Helper()
		line := "XDG_CONFIG_HOME=. PHAROS_SERVER=" + n.URL("") + " " + server.Binary(t) + " dns " + words
		equal(t, words, shell(t, t.TempDir(), line), want)
	}
	run("create corp.example", `zone "corp.example" created`)
	run("set corp.example db A 10.0.0.1", `record "db" created in zone "corp.example"`)
	run("set corp.example db.corp.example A 10.0.0.2", `record "db.corp.example" updated in zone "corp.example"`)
	run("set corp.example db.corp.example.corp.example A 10.0.0.3", `record "db.corp.example.corp.example" created in zone "corp.example"`)
	resolves(t, n.dns, "db.corp.example.corp.example", "10.0.0.3")
	run("delete corp.example db.corp.example.corp.example", `1 record deleted from zone "corp.example"`)
	resolves(t, n.dns, "db.corp.example.corp.example", "NXDOMAIN")
	resolvesNow(t, n.dns, "db.corp.example", "10.0.0.2")
}

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	var nodes []*node
	for _, s := range server.NewCluster(t, 3, server.ClusterOptions{}).Nodes {
		nodes = append(nodes, withDNS(t, s, freeAddress(t)))
	}
	for _, n := range nodes {
		n.WaitReady(wait.Limit)
		n.WaitMembers(3)
	}
	// Retry writes whose outcome is unknown because of a leader change.
	create := func(n *node, target string) {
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
	same := func(ask func(t *testing.T, at, name, want string), some ...*node) {
		for _, n := range some {
			ask(t, n.dns, "orders.nacos", "10.0.0.0 10.0.0.1 10.0.0.2")
			ask(t, n.dns, "db.corp.example", "10.0.0.0 10.0.0.1 10.0.0.2")
		}
	}
	for i, n := range nodes {
		same(resolves, nodes...)
		n.Kill()
		for range 30 { // answers must not change while the other nodes detect the failure
			same(resolvesNow, nodes[(i+1)%3], nodes[(i+2)%3])
			time.Sleep(100 * time.Millisecond)
		}
		create(nodes[(i+1)%3], fmt.Sprint(recordAPI, "type=A&value=10.0.0.9&name=missed", i))
		n.Restart()
		resolves(t, n.dns, fmt.Sprint("missed", i, ".corp.example"), "10.0.0.9")
	}
}
