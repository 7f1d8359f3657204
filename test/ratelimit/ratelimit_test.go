package ratelimit

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
)

// The tests set a limit of one request per second. A flood is so much larger than the burst that it
// exceeds the limit even on a slow machine.
const (
	burst     = 5
	floodSize = 60

	httpOK        = "200 "
	httpOverLimit = "503 tps over limit :1\r\n"
	grpcOK        = `"resultCode":200`
	grpcOverLimit = `{"resultCode":500,"errorCode":503,"message":"Tps Flow restricted:tps over limit :1"`

	listServices = "/v1/ns/service/list?pageNo=1&pageSize=10"
	orders       = `"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"orders"`
	twoListeners = `"configListenContexts":[{"group":"g","dataId":"a","md5":""},{"group":"g","dataId":"b","md5":""}]`
)

func startLimited(t *testing.T, extra map[string]string) *server.Server {
	t.Helper()
	settings := map[string]string{"pharos.rate-limit.requests": "1", "pharos.rate-limit.burst": strconv.Itoa(burst)}
	maps.Copy(settings, extra)
	return server.Start(t, server.Options{Settings: settings})
}

type loudClient struct {
	Address, Account   string
	Requests, Rejected int
}

// loudest returns the console's list of the loudest clients.
func (c *client) loudest() []loudClient {
	c.t.Helper()
	response := c.call("GET", "/v3/console/ext/fleet/loudest")
	var body struct{ Data struct{ Items []loudClient } }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(response, httpOK)), &body); err != nil {
		c.t.Fatalf("%v: %s", err, response)
	}
	return body.Data.Items
}

// wantLimited checks that the burst succeeded, and that the other responses are rejections. It
// returns the number of rejections.
func wantLimited(t *testing.T, responses []string, success, rejection string) int {
	t.Helper()
	served, rejected := count(responses, success), count(responses, rejection)
	if served < burst || rejected == 0 || served+rejected != len(responses) {
		t.Fatalf("%d requests were served and %d rejected: %q", served, rejected, responses)
	}
	return rejected
}

func TestLoudClientDoesNotStarveAQuietOne(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exceeds the rate limit of one node")
	s := startLimited(t, map[string]string{"pharos.auth.mode": "off"}) // a caller with X-Forwarded-For reads the console's list
	loudHTTP, loudGRPC := newClient(t, s, "127.0.0.2"), newClient(t, s, "127.0.0.4").connectGRPC()
	quiet := newClient(t, s, "127.0.0.3").connectGRPC()
	loudHTTP.header["X-Forwarded-For"] = "127.0.0.3" // ignored, like the address that loudGRPC reports

	rejectedHTTP := wantLimited(t, flood(floodSize, func() string { return loudHTTP.call("GET", listServices) }), httpOK, httpOverLimit)
	rejectedGRPC := wantLimited(t, flood(floodSize, func() string { return loudGRPC.invoke("ServiceQueryRequest", orders) }),
		grpcOK, "QueryServiceResponse "+grpcOverLimit)

	wantAll(t, "quiet HTTP client", httpOK, quiet.call("GET", listServices))
	wantAll(t, "quiet gRPC client", grpcOK, quiet.invoke("ServiceQueryRequest", orders), quiet.invoke("ConfigBatchListenRequest", twoListeners))

	// A listen request counts once, however many configs it names.
	want := []loudClient{{"127.0.0.2", "", floodSize, rejectedHTTP}, {"127.0.0.4", "", floodSize, rejectedGRPC}, {"127.0.0.3", "", 3, 0}}
	if got := loudHTTP.loudest(); !slices.Equal(got, want) {
		t.Errorf("loudest clients: got %v, want %v", got, want)
	}
	wantAll(t, "metrics", fmt.Sprintf("\npharos_rate_limited_total %d\n", rejectedHTTP+rejectedGRPC), loudHTTP.call("GET", "/actuator/prometheus"))
}

// As in Nacos, rejections are delayed, so that a client that retries in a loop slows down.
func TestRejectionsAreDelayed(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exceeds the rate limit of one node")
	s := startLimited(t, nil)
	overHTTP, overGRPC := newClient(t, s, "127.0.0.2"), newClient(t, s, "127.0.0.3").connectGRPC()
	for protocol, send := range map[string]func() string{
		"HTTP": func() string { return overHTTP.call("GET", listServices) },
		"gRPC": func() string { return overGRPC.invoke("ServiceQueryRequest", orders) },
	} {
		responses := flood(floodSize, func() string {
			start := time.Now()
			if !strings.Contains(send(), "tps over limit") {
				return "served"
			}
			return fmt.Sprint("delayed: ", time.Since(start) >= time.Second)
		})
		if count(responses, "delayed: true") == 0 || count(responses, "delayed: false") > 0 {
			t.Errorf("%s: every rejection must take at least a second, got %q", protocol, responses)
		}
	}
}

func TestExemptRequests(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exceeds the rate limit of one node")
	c := newClient(t, startLimited(t, nil), "127.0.0.2").connectGRPC()
	const instance = "?serviceName=DEFAULT_GROUP@@orders&ip=127.0.0.2&port=80"
	for _, request := range []string{
		"PUT /v1/ns/instance/beat" + instance,
		"PUT /v2/ns/instance/beat" + instance,
		"POST /v3/client/ns/instance" + instance + "&heartBeat=true",
		"GET /v1/console/health/readiness",
		"GET /actuator/health",
		"GET /v3/console/ext/fleet",
	} {
		method, target, _ := strings.Cut(request, " ")
		wantAll(t, request, httpOK, flood(floodSize, func() string { return c.call(method, target) })...)
	}
	for _, kind := range []string{"HealthCheckRequest", "ServerCheckRequest"} {
		wantAll(t, kind, grpcOK, flood(floodSize, func() string { return c.invoke(kind, "") })...)
	}
	if got := c.loudest(); len(got) != 0 {
		t.Errorf("exempt requests were counted: %v", got)
	}
	// A registration uses the same endpoint as a v3 heartbeat, but is limited.
	wantLimited(t, flood(floodSize, func() string { return c.call("POST", "/v3/client/ns/instance"+instance) }), httpOK, httpOverLimit)
}

// In both modes, callers at the account's own address send its name with a wrong password.
func TestUnauthenticatedCallersCannotUseAnAccountsLimit(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exceeds the rate limit of one node")
	const password = "A-long-pass-42"
	for _, mode := range []string{"enforce", "observe"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			settings := map[string]string{"pharos.auth.admin.password": password, "pharos.rate-limit.by": "account"}
			if mode == "enforce" {
				settings["nacos.core.auth.enabled"] = "true"
			}
			s := startLimited(t, settings)
			owner, impostor := newClient(t, s, "127.0.0.2").connectGRPC(), newClient(t, s, "127.0.0.2").connectGRPC()
			login := owner.call("POST", "/v1/auth/users/login?username=nacos&password="+password)
			token := regexp.MustCompile(`"accessToken":"([^"]+)`).FindStringSubmatch(login)
			if token == nil {
				t.Fatalf("login failed: %s", login)
			}
			owner.header["accessToken"] = token[1]
			impostor.header["username"], impostor.header["password"] = "nacos", "wrong"

			const attempts = 8 // fewer than the login throttle allows
			responses := slices.Concat(
				flood(attempts, func() string { return impostor.call("GET", listServices) }),
				flood(attempts, func() string { return impostor.invoke("ServiceQueryRequest", orders) }))
			if mode == "enforce" {
				wantAll(t, "denied requests", "403", responses...)
				wantAll(t, "list of clients", "401 ", impostor.call("GET", "/v3/console/ext/fleet/loudest"))
			}
			wantAll(t, "HTTP", httpOK, owner.call("GET", listServices))
			wantAll(t, "gRPC", grpcOK, owner.invoke("ConfigBatchListenRequest", twoListeners))
			got := owner.loudest()
			if len(got) != 2 || got[0].Account != "" || got[0].Requests != 2*attempts || got[1] != (loudClient{"", "nacos", 2, 0}) {
				t.Errorf("loudest clients: %v", got)
			}
		})
	}
}

// No limit is set, as when an operator chooses one.
func TestClusterCountsForwardedRequestsOnce(t *testing.T) {
	t.Parallel()
	const perNode = 12
	var c *client
	for _, node := range server.StartCluster(t, 3, server.ClusterOptions{}).Nodes {
		c = newClient(t, node, "127.0.0.2")
		for port := 1; port <= perNode; port++ { // each instance has one owner, so two nodes forward it
			wantAll(t, "registration", httpOK, c.call("POST", fmt.Sprint("/v1/ns/instance?serviceName=orders&ip=127.0.0.2&port=", port)))
		}
	}
	if got, want := c.loudest(), []loudClient{{"127.0.0.2", "", 3 * perNode, 0}}; !slices.Equal(got, want) {
		t.Errorf("loudest clients: got %v, want %v", got, want)
	}
}

// A neighbor at the same address has used up the burst.
func TestFirstStateRequestsPass(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exceeds the rate limit of one node")
	s := startLimited(t, nil)
	neighbor, app := newClient(t, s, "127.0.0.2").connectGRPC(), newClient(t, s, "127.0.0.2").connectGRPC()
	wantLimited(t, flood(floodSize, func() string { return neighbor.invoke("ServiceQueryRequest", orders) }), grpcOK, grpcOverLimit)
	const instance = `{"ip":"127.0.0.2","port":80}`
	for i := range 2 * burst {
		service, config := fmt.Sprintf(`"groupName":"g","serviceName":"s%d"`, i), fmt.Sprintf(`"group":"g","dataId":"c%d"`, i)
		wantAll(t, "gRPC", grpcOK,
			app.invoke("InstanceRequest", service+`,"type":"registerInstance","instance":`+instance),
			app.invoke("InstanceRequest", service+`,"type":"registerInstance","instance":`+instance), // the Java SDK's redo task
			app.invoke("InstanceRequest", service+`,"type":"deregisterInstance","instance":`+instance),
			app.invoke("BatchInstanceRequest", service+`,"type":"batchRegisterInstance","instances":[`+instance+`]`),
			app.invoke("SubscribeServiceRequest", service+`,"subscribe":true`),
			app.invoke("SubscribeServiceRequest", service+`,"subscribe":true`), // the Java SDK's redo task
			neighbor.invoke("SubscribeServiceRequest", service+`,"subscribe":true`),
			app.invoke("ServiceQueryRequest", service),
			app.invoke("ConfigBatchListenRequest", `"configListenContexts":[{`+config+`}]`))
		sdk := newClient(t, s, "127.0.0.2")
		sdk.header["Client-RequestTS"] = "1"
		wantAll(t, "config reads", "config data not exist",
			app.invoke("ConfigQueryRequest", config),
			app.invoke("ConfigQueryRequest", config), // as the Rust SDK does to add a listener
			app.call("GET", fmt.Sprint("/v1/cs/configs?group=g&dataId=c", i)),
			sdk.call("GET", "/v1/cs/configs?group=g&dataId=c0"))
		wantAll(t, "HTTP list", httpOK, app.call("GET", fmt.Sprint("/v1/ns/instance/list?serviceName=s", i)))
	}
	if count(flood(floodSize, func() string { return app.call("GET", "/v1/cs/configs?group=g&dataId=c0") }), httpOverLimit) == 0 {
		t.Error("a flood of repeated reads was not limited")
	}
}
