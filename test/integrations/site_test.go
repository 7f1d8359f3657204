package integrations

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

const (
	administrator = "nacos"
	application   = "app"
	password      = "Integrations-2026"
)

// service identifies a service in the default namespace.
type service struct{ group, name string }

// peer is an instance on 127.0.0.1 that the harness registers.
type peer struct {
	service

	port int
}

func (p peer) form(more ...string) []string {
	return append([]string{"groupName", p.group, "serviceName", p.group + "@@" + p.name, "ip", "127.0.0.1", "port", strconv.Itoa(p.port)}, more...)
}

// deployment is the set of servers under test, together with the harness's HTTP client state.
type site struct {
	nodes []*server.Server
	front string // a single address that reaches all nodes
	ports []int  // peer ports, in ascending order
	token string // the administrator's access token

	mu      sync.Mutex // guards the following fields
	living  []*server.Server
	beating map[peer]bool
}

// startDeployment starts n nodes with authentication, and creates an administrator and an
// application user.
func startSite(t *testing.T, n int) *site {
	t.Helper()
	s, settings := &site{beating: map[peer]bool{}}, map[string]string{
		"nacos.core.auth.enabled":          "true",
		"nacos.prometheus.metrics.enabled": "true",
		"nacos.inetutils.ip-address":       "127.0.0.1",
	}
	if n == 1 {
		s.nodes = []*server.Server{server.Start(t, server.Options{Settings: settings})}
		s.front = s.nodes[0].Addr()
	} else {
		s.nodes = server.StartCluster(t, n, server.ClusterOptions{Settings: settings}).Nodes
		s.front = startBalancer(t, s.nodes)
	}
	s.living = s.nodes
	for range changes + 2 {
		s.ports = append(s.ports, server.FreePort(t))
	}
	slices.Sort(s.ports)
	s.makeUsers(t)
	var wg sync.WaitGroup
	wg.Go(func() { s.beat(t.Context()) })
	t.Cleanup(wg.Wait)
	return s
}

func (s *site) makeUsers(t *testing.T) {
	t.Helper()
	post := func(path string, form ...string) []byte {
		body, err := s.call(t.Context(), s.nodes[0], http.MethodPost, path, form...)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
	login := func(user string) string {
		var answer struct{ AccessToken string }
		if err := json.Unmarshal(post("/v1/auth/users/login", "username", user, "password", password), &answer); err != nil {
			t.Fatal(err)
		}
		return answer.AccessToken
	}
	post("/v1/auth/users/admin", "password", password)
	s.token = login(administrator)
	post("/v1/auth/users", "username", application, "password", password)
	post("/v1/auth/roles", "role", application, "username", application)
	post("/v1/auth/permissions", "role", application, "resource", ":*:*", "action", "rw")
	asApplication := &site{token: login(application)}
	for _, node := range s.nodes {
		wait.Equal(t, "the permission has reached "+node.Addr(), nil, func() error {
			_, err := asApplication.call(t.Context(), node, http.MethodGet, "/v1/ns/instance/list", "serviceName", "none")
			return err
		})
	}
}

// addresses returns the value of NACOS_ADDR for a product.
func (s *site) addresses(p *product, random *rand.Rand) string {
	if p.Single {
		return s.front
	}
	var all []string
	for _, i := range random.Perm(len(s.nodes)) {
		all = append(all, s.nodes[i].Addr())
	}
	return strings.Join(all, ",")
}

func (s *site) alive() []*server.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.living
}

// killRandomNode kills a random node. It restarts the node only if it is a standalone server.
func (s *site) fault(t *testing.T, random *rand.Rand) {
	t.Helper()
	i := random.IntN(len(s.nodes))
	t.Logf("kill -9 of %s", s.nodes[i].Addr())
	s.nodes[i].Kill()
	if len(s.nodes) == 1 {
		s.nodes[i].Restart()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.living = slices.Concat(s.nodes[:i], s.nodes[i+1:])
}

// call sends a request and returns the response body. form holds alternating names and values.
func (s *site) call(ctx context.Context, node *server.Server, method, path string, form ...string) ([]byte, error) {
	query := url.Values{}
	for pair := range slices.Chunk(form, 2) {
		query.Set(pair[0], pair[1])
	}
	ctx, cancel := context.WithTimeout(ctx, wait.Limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, node.URL(path)+"?"+query.Encode(), http.NoBody)
	if err != nil {
		return nil, err
	}
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %s", method, path, resp.StatusCode, body)
	}
	return body, err
}

// write retries a request until it succeeds, because a leader election may be in progress.
func (s *site) write(ctx context.Context, method, path string, form ...string) error {
	return wait.Poll(ctx, func() error {
		_, err := s.call(ctx, s.alive()[0], method, path, form...)
		return err
	})
}

func (s *site) register(ctx context.Context, p peer, metadata string) error {
	defer s.keepAlive(p, true)
	return s.write(ctx, http.MethodPost, "/v1/ns/instance", p.form("metadata", metadata)...)
}

func (s *site) deregister(ctx context.Context, p peer) error {
	s.keepAlive(p, false)
	return s.write(ctx, http.MethodDelete, "/v1/ns/instance", p.form()...)
}

func (s *site) keepAlive(p peer, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beating[p] = on
}

// sendHeartbeats sends heartbeats for the peers until ctx is canceled.
func (s *site) beat(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		s.mu.Lock()
		peers := maps.Clone(s.beating)
		s.mu.Unlock()
		for p, on := range peers {
			if on {
				_, _ = s.call(ctx, s.alive()[0], http.MethodPut, "/v1/ns/instance/beat", p.form()...) // the next heartbeat is the retry
			}
		}
	}
}

// countInstances returns the total and healthy instance counts of a service. It uses the catalog
// API, because the protection threshold can make unhealthy instances look healthy in the client
// API.
func (s *site) count(ctx context.Context, node *server.Server, of service) (all, healthy int, err error) {
	body, err := s.call(ctx, node, http.MethodGet, "/v1/ns/catalog/services", "withInstances", "false", "pageNo", "1", "pageSize", "500")
	if err != nil {
		return 0, 0, err
	}
	var page struct {
		ServiceList []struct {
			Name, GroupName               string
			IPCount, HealthyInstanceCount int
		}
	}
	err = json.Unmarshal(body, &page)
	for _, e := range page.ServiceList {
		if e.GroupName == of.group && e.Name == of.name {
			all, healthy = e.IPCount, e.HealthyInstanceCount
		}
	}
	return all, healthy, err
}
