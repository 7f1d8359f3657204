package traffic

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// visibilityByAPI reports, for each discovery API, whether it reveals the service orders to the
// caller.
func visibilityByAPI(n caller, s *subscriber) map[string]bool {
	seen := map[string]bool{}
	for _, path := range []string{
		"/v1/ns/instance", "/v1/ns/instance/list", "/v1/ns/service", "/v1/ns/service/list", "/v1/ns/service/names", "/v1/ns/api/allDomNames", "/v1/ns/api/srvIPXT",
		"/v2/ns/instance", "/v2/ns/instance/list", "/v2/ns/service", "/v2/ns/service/list", "/v3/client/ns/instance/list", "/prometheus",
	} {
		params := "?namespaceId=public&serviceName=orders&dom=orders&pageNo=1&pageSize=9&app=batch"
		if strings.HasSuffix(path, "/instance") {
			params += "&ip=10.0.0.7&port=80"
		}
		response := n.call("GET", path+params)
		seen[path] = !strings.HasPrefix(response, "403") && (strings.Contains(response, "orders") || strings.Contains(response, "10.0.0.7"))
	}
	seen["query"] = strings.Contains(s.request("ServiceQueryRequest", orders), "10.0.0.7")
	seen["list"] = strings.Contains(s.request("ServiceListRequest", orders+`,"pageNo":1,"pageSize":9`), "orders")
	for _, on := range []string{"true", "false"} {
		seen["subscribe "+on] = strings.Contains(s.request("SubscribeServiceRequest", orders+`,"subscribe":`+on), "10.0.0.7")
	}
	const watch = `"groupKeyPattern":"public>>DEFAULT_GROUP>>*","initializing":true,"watchType":`
	from := len(s.all())
	s.request("NamingFuzzyWatchRequest", watch+`"WATCH"`)
	awaitMatch(n.t, "FINISH", func() string { s.acknowledge(); return s.all()[from:] })
	seen["fuzzy watch"] = strings.Contains(s.all()[from:], `"serviceKey"`)
	s.request("NamingFuzzyWatchRequest", watch+`"CANCEL_WATCH"`)
	return seen
}

func TestIntentionsOverAllProtocols(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	port := strconv.Itoa(server.FreePort(t))
	admin := caller{t: t, Server: server.Start(t, server.Options{Settings: map[string]string{
		"nacos.core.auth.enabled": "true", "nacos.prometheus.metrics.enabled": "true", "pharos.dns.port": port, "nacos.naming.dns.bind-address": "127.0.0.2",
	}})}
	const policy = governance + "/intention?serviceName=orders&"
	admin.awaitOK("POST", "/v1/auth/users/admin?password="+password)
	admin = logIn(t, admin.Server, "nacos")
	admin.awaitOK("POST", "/v1/auth/users?username=ann&password="+password)
	admin.awaitOK("POST", "/v1/auth/roles?username=ann&role=team")
	admin.awaitOK("POST", "/v1/auth/permissions?role=team&resource=public:*:naming/*&action=rw")
	admin.register("ip=10.0.0.7")
	ann := logIn(t, admin.Server, "ann")
	querier, stream, allowed := ann.subscribeGRPC("batch"), ann.subscribeGRPC("batch"), admin.subscribeGRPC("web")
	datagrams, poll := ann.subscribeUDP("batch")

	for _, c := range []struct {
		change         string
		sees, resolves bool
	}{
		{"allow=app:web,address:10.1.0.1", true, true}, // all callers claim this address
		{"mode=enforce", false, false},
		{"allow=app:web,user:ann", true, false},
		{"default=allow&deny=app:batch", false, true},
		{"default=deny&deny=&allow=address:127.0.0.0/8", true, true},
		{"deny=user:ann", false, true},
	} {
		poll()
		admin.awaitOK("PUT", policy+c.change)
		hosts := map[bool]string{true: "10.0.0.7", false: `"hosts":\[\]`}[c.sees]
		awaitMatch(t, hosts, func() string { poll(); datagrams.acknowledge(); return datagrams.last() })
		awaitMatch(t, hosts, stream.last)
		admin.await("GET", "/v3/admin/ns/explain?serviceName=orders&clientIp=127.0.0.1&clientUser=ann", fmt.Sprintf(`"gets":%t`, c.sees))
		for way, sees := range visibilityByAPI(ann, querier) {
			if sees != c.sees {
				t.Errorf("after %s, %s shows the service: %t", c.change, way, sees)
			}
		}
		for name, kind := range map[string]uint16{"orders.nacos.": dns.TypeA, "7.0.0.10.in-addr.arpa.": dns.TypePTR} {
			wait.Equal(t, name+" after "+c.change, fmt.Sprint(c.resolves, nil), func() string {
				m, err := dns.Exchange(new(dns.Msg).SetQuestion(name, kind), "127.0.0.2:"+port)
				return fmt.Sprint(err == nil && len(m.Answer) > 0, err)
			})
		}
	}
	awaitMatch(t, "10.0.0.7", allowed.last)
	if strings.Contains(allowed.all(), `"hosts":[]`) {
		t.Error("an allowed subscriber was sent an empty list")
	}
	admin.await("GET", governance+"/intention/denied?serviceName=orders", `"address":"127.0.0.1","user":"ann","app":"batch","lookups":\d+,"subscribed":true`)
	ann.await("PUT", policy+"allow=app:web&dubbo=orders", "^403") // ann has no permission to write configs

	admin.Kill()
	admin.Restart()
	logIn(t, admin.Server, "ann").await("GET", "/v1/ns/instance/list?serviceName=orders", "^403.*intentions")
}
