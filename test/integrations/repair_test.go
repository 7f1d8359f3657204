package integrations

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The contents of the config, as the driver prints them.
const (
	validPool    = "pool.size=20"
	invalidPool  = "pool.size=20x"
	repairedPool = validPool + `\n`
)

// connectFrom returns an address that forwards requests to port from the source address ip, which the
// 1.x SDK cannot choose. It adds no headers.
//
// It delays a config read until all nodes return the same content. If the SDK reads the old content from
// a lagging node first, it calls Spring's listener again, and Spring recovers without a repair.
func connectFrom(t *testing.T, ip string, port int, nodes []*server.Server) string {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	transport := &http.Transport{DialContext: dialer.DialContext, DisableCompression: true}
	s := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			if strings.HasSuffix(r.In.URL.Path, "/cs/configs") {
				// The wait fails only after the SDK has given up on the request.
				_ = wait.Poll(r.In.Context(), func() error { return compareResponses(transport, r.In, nodes) })
			}
			r.SetURL(&url.URL{Scheme: "http", Host: loopback(port)})
		},
		Transport: transport,
	})
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// compareResponses sends a copy of a GET request to each node, and returns an error if the bodies differ.
func compareResponses(transport http.RoundTripper, r *http.Request, nodes []*server.Server) error {
	var bodies []string
	for _, node := range nodes {
		request := r.Clone(r.Context())
		request.URL.Scheme = "http"
		request.URL.Host = node.Addr()
		resp, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			return err
		}
		bodies = append(bodies, string(body))
	}
	if distinct := slices.Compact(bodies); len(distinct) > 1 {
		return fmt.Errorf("the nodes return %q", distinct)
	}
	return nil
}

// health returns the status of an instance's own health endpoint.
func (f *springFleet) health(i int) int {
	f.t.Helper()
	resp, err := (&http.Client{Timeout: wait.Limit}).Get(fmt.Sprint("http://", springAddress(i), ":", f.port+1, "/actuator/health"))
	st.Must(f.t, err)
	st.Must(f.t, resp.Body.Close())
	return resp.StatusCode
}

// awaitContent waits until Spring has processed content, and then checks the instances' health.
func (f *springFleet) awaitContent(content string, health int, instances ...int) {
	f.t.Helper()
	for _, i := range instances {
		wait.Equal(f.t, "content at "+springAddress(i), content, func() string { return f.instances[i].last("content") })
		st.Equal(f.t, "health of "+springAddress(i)+" with "+content, f.health(i), health)
	}
}

// rollOutAutomatically sets no health port, so the guard must find it in Spring's metadata.
func (f *springFleet) rollOutAutomatically(content string) {
	f.t.Helper()
	f.call(http.MethodPost, "publish", "content", content, "betaIps", "count:auto", "seconds", "30", "healthPath", "/actuator/health")
}

func (f *springFleet) awaitOutcome(want string) {
	f.t.Helper()
	wait.Eventually(f.t, func() error {
		var status struct {
			Data struct {
				Progress struct{ State string }
				Recovery *struct{}
			}
		}
		body := f.call(http.MethodGet, "rollout")
		st.Must(f.t, json.Unmarshal(body, &status))
		if status.Data.Progress.State != want || status.Data.Recovery != nil {
			return fmt.Errorf("want the outcome %s without a pending recovery, got %s", want, body)
		}
		return nil
	})
}

func (f *springFleet) checkRepairAfterRollback() {
	started := time.Now()
	f.rollOutAutomatically(invalidPool)
	f.awaitContent(invalidPool, http.StatusServiceUnavailable, 0)
	f.awaitContent(repairedPool, http.StatusOK, 0)
	took := time.Since(started).Round(100 * time.Millisecond)
	f.t.Logf("the canary was healthy again %v after the rollout started", took)
	if os.Getenv("TIMED") != "" && took > 45*time.Second {
		f.t.Error("the recovery took more than 45 seconds")
	}
	f.awaitContent(validPool, http.StatusOK, 0)
	f.awaitOutcome("rolledBack")
	st.Equal(f.t, "changes at the canary", slices.Compact(f.instances[0].lines("content")), []string{invalidPool, validPool, repairedPool, validPool})
	st.Equal(f.t, "changes at the other instance", strings.Join(f.instances[1].lines("content"), ", "), "")
}

func (f *springFleet) checkRepairAfterRestore() {
	f.call(http.MethodPost, "publish", "content", invalidPool)
	f.awaitContent(invalidPool, http.StatusServiceUnavailable, 0, 1)
	sh := manual.NewShell(f.t, f.servers.nodes[2], "PHAROS_USER="+administrator, "PHAROS_PASSWORD="+password)
	f.t.Log(sh.Output("pharos config restore -y " + f.name + ".properties"))
	f.awaitContent(validPool, http.StatusServiceUnavailable, 0, 1) // the SDK has skipped Spring's listener
	f.t.Logf("%s", f.call(http.MethodPost, "repair"))
	f.awaitContent(repairedPool, http.StatusOK, 0, 1)
	f.awaitContent(validPool, http.StatusOK, 0, 1)
}

// After a value has failed binding, Spring recovers only through a repair. No instance is restarted.
func TestSpringRepair(t *testing.T) {
	servers, nginx := startGuardServers(t), server.FreePort(t)
	startNginx(t, nginx, []int{servers.nodes[0].Port, servers.nodes[1].Port, servers.nodes[2].Port}, "")
	for sdk, module := range map[string]string{"1": "actuator1", "3": "actuator"} {
		t.Run("SDK "+sdk, func(t *testing.T) {
			t.Parallel()
			f := newSpringFleet(t, servers, "pool"+sdk)
			f.product.Run = "exec ./run " + module + " ActuatorBinding"
			if sdk == "1" {
				f.serverAddr = func(i int) string { return connectFrom(t, springAddress(i), nginx, servers.nodes) }
			}
			f.call(http.MethodPost, "publish", "content", validPool)
			for i := range 2 {
				f.start(i, "20")
				st.Equal(t, "health at startup", f.health(i), http.StatusOK)
			}
			version := f.instances[0].last("version")
			t.Log(version)
			if !strings.Contains(version, "nacos-client "+sdk+".") {
				t.Fatal("the application uses another SDK")
			}
			f.await("none", 2)
			f.checkRepairAfterRollback()
			f.checkRepairAfterRestore()

			f.rollOutAutomatically("pool.size=30")
			f.awaitOutcome("promoted")
			f.awaitValue(0, "30")
			f.awaitValue(1, "30")
		})
	}
}
