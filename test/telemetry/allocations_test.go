package telemetry_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// meteredServer is an authenticating server whose allocations a test counts.
type meteredServer struct {
	*server.Server
	t     *testing.T
	token string
}

func startMetered(t *testing.T) *meteredServer {
	t.Helper()
	const password = "Allocations-1"
	s := &meteredServer{t: t, Server: server.Start(t, server.Options{
		Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": password},
		Env:      []string{"GOMAXPROCS=2"}, // each processor fills its own pools
	})}
	var login struct{ AccessToken string }
	if err := json.Unmarshal([]byte(s.send(http.DefaultClient, http.MethodPost, "/v1/auth/login?username=nacos&password="+password)), &login); err != nil {
		t.Fatal(err)
	}
	s.token = login.AccessToken
	return s
}

// send makes a request with the headers of the Java SDK 1.4.
func (s *meteredServer) send(c *http.Client, method, target string) string {
	s.t.Helper()
	r, err := http.NewRequest(method, s.URL(target+"&accessToken="+s.token), http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header = http.Header{
		"Content-Type": {"application/x-www-form-urlencoded;charset=UTF-8"}, "Accept-Charset": {"UTF-8"}, "Accept": {"*/*"},
		"User-Agent": {"Nacos-Java-Client:v1.4.1"}, "Client-Version": {"1.4.1"}, "Request-Module": {"Naming"},
		"RequestId": {"00000000-0000-4000-8000-000000000000"}, "Connection": {"keep-alive"},
	}
	response, err := c.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s %s %v", target, response.Status, body, err)
	}
	return string(body)
}

func (s *meteredServer) metric(name string) (value float64) {
	s.t.Helper()
	_, rest, _ := strings.Cut(s.send(http.DefaultClient, http.MethodGet, "/actuator/prometheus?"), "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		s.t.Fatalf("%s: %v", name, err)
	}
	return value
}

// roundSize is the number of requests in a round.
const roundSize = 700

// checkBudget limits the allocations per request. A change that raises a budget must say why.
//
// A scrape makes about 14,000 allocations, and reads the counter at any point among them. It
// therefore adds about 2 to the result, and at most 4.
func (s *meteredServer) checkBudget(budget float64, round func()) {
	s.t.Helper()
	const rounds, counter = 10, "go_memstats_mallocs_total"
	round() // opens connections, and fills caches and pools
	before := s.metric(counter)
	for range rounds {
		round()
	}
	each := (s.metric(counter) - before) / (rounds * roundSize)
	s.t.Logf("%.1f allocations per request", each)
	if each > budget {
		s.t.Errorf("want at most %v allocations per request", budget)
	}
}

// As in a real fleet, there are two heartbeats per five lists, and connections are idle in between.
func TestLegacyRequestAllocationBudget(t *testing.T) {
	need.Linux(t, "to hold idle connections without goroutines")
	t.Parallel()
	server.OneNode(t, "measures the allocations of the process")
	s := startMetered(t)
	const service = "?app=unknown&namespaceId=public&serviceName=DEFAULT_GROUP%40%40orders"
	instance := func(i int) string {
		return fmt.Sprintf("%s&clusterName=DEFAULT&ip=127.0.0.1&port=%d", service, 8000+i%10)
	}
	clients := make([]http.Client, roundSize)
	for i := range clients {
		clients[i].Transport = &http.Transport{}
		t.Cleanup(clients[i].CloseIdleConnections)
	}
	for i := range 10 {
		s.send(&clients[i], http.MethodPost, "/v1/ns/instance"+instance(i))
	}
	pace := time.Tick(300 * time.Millisecond) // a busy connection would need fewer allocations
	s.checkBudget(59, func() {
		<-pace
		for i := range clients {
			if i%7 < 2 {
				s.send(&clients[i], http.MethodPut, "/v1/ns/instance/beat"+instance(i))
			} else {
				s.send(&clients[i], http.MethodGet, "/v1/ns/instance/list"+service+"&clusters=&healthyOnly=false")
			}
		}
	})
	wait.True(t, "idle connections stay open without goroutines", func() bool {
		return s.metric("go_goroutines") < roundSize && s.metric("pharos_http_connections") > roundSize
	})
}

func TestRegistrationAllocationBudget(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "measures the allocations of the process")
	s := startMetered(t)
	port := 8000
	s.checkBudget(58, func() {
		port++
		c, _ := grpcclient.Connect(t, fmt.Sprint("127.0.0.1:", s.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
		for i := range roundSize {
			body := fmt.Sprintf(`{"namespace":"public","groupName":"g","serviceName":"s%d","type":"registerInstance","instance":{"ip":"127.0.0.1",`+
				`"port":%d,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"metadata":{"side":"provider","version":"1.%[1]d"}}}`, i, port)
			response, err := c.Call(t.Context(), "InstanceRequest", body, map[string]string{"accessToken": s.token})
			if err != nil || !strings.Contains(string(response.Body), `"resultCode":200`) {
				t.Fatalf("%s: %v", response.Body, err)
			}
		}
	})
}
