package sdk

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// stateSize is the number of instances, of subscriptions and of configs that each program has.
const stateSize = 20

// TestRestartUnderRateLimit checks that SDKs build and restore a state that is far larger than the
// burst.
func TestRestartUnderRateLimit(t *testing.T) {
	need.Long(t)
	runSuite(t, suite{
		name: "limited", grpcChecks: []string{"start", "complete after restart"}, onlyLanguages: []string{"java2", "go2", "python3"},
		options: server.Options{Settings: map[string]string{"pharos.rate-limit.requests": "1", "pharos.rate-limit.burst": "5"}},
		setup: func(t *testing.T, s *server.Server, _ suite) []string {
			t.Helper()
			writeState(t, s, 1)
			return []string{fmt.Sprint("STATE_SIZE=", stateSize)}
		},
	})
}

// writeState publishes the version in every config, and adds an instance to every subscribed service.
func writeState(t *testing.T, s *server.Server, version int) {
	t.Helper()
	for i := range stateSize {
		callUnlimited(t, s, http.MethodPost, fmt.Sprintf("/v1/cs/configs?group=SDK_GROUP&dataId=config-%d&content=%d", i, version))
		callUnlimited(t, s, http.MethodPost, fmt.Sprintf("/v1/ns/instance?serviceName=peer-%d&ip=127.0.0.1&port=%d", i, version))
	}
}

// restartAndChange restarts the server, waits until a new connection has all the program's
// instances and subscriptions, and then writes version 2.
func restartAndChange(t *testing.T, s *server.Server) {
	t.Helper()
	s.Kill()
	killed, connectedAt := strconv.FormatInt(time.Now().UnixMilli(), 10), regexp.MustCompile(`"clientId":"(\d+)_`)
	s.Restart()
	for i := range stateSize {
		for _, list := range []string{"publisher/list?serviceName=own-", "subscriber/list?serviceName=peer-"} {
			wait.Eventually(t, func() error {
				body := callUnlimited(t, s, http.MethodGet, fmt.Sprint("/v3/admin/ns/client/service/", list, i))
				if !slices.ContainsFunc(connectedAt.FindAllStringSubmatch(body, -1), func(m []string) bool { return m[1] > killed }) {
					return fmt.Errorf("%s%d has no new connection: %s", list, i, body)
				}
				return nil
			})
		}
	}
	writeState(t, s, 2)
}

// callUnlimited sends a request as a new client, which has its own rate limit.
func callUnlimited(t *testing.T, s *server.Server, method, target string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL(target), http.NoBody)
	must(t, err)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, rand.N[byte](255), rand.N[byte](255))}}
	transport := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	res, err := (&http.Client{Transport: transport, Timeout: wait.Limit}).Do(req)
	must(t, err)
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %s, %v", target, res.Status, body, err)
	}
	return string(body)
}
