//go:build linux

package cluster

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/oneserver"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const adminPassword = "A-long-pass-42"

// needIdleMachine skips a test that depends on the server's short time limits, except under make usual. For
// example, a write waits only half a second for the other nodes.
func needIdleMachine(t *testing.T) {
	t.Helper()
	if os.Getenv("PHAROS_TEST_IDLE") == "" {
		need.Target(t, "usual")
	}
}

// TestRoutineBehindNginx checks that clients behind a bare nginx notice no routine operation.
func TestRoutineBehindNginx(t *testing.T) {
	needIdleMachine(t)
	for name, kind := range map[string]database.Kind{"embedded": "", "MySQL": database.MySQL} {
		t.Run(name, func(t *testing.T) {
			s := startNginxSite(t, kind)
			s.perform("a first start with a late node", func() { s.startEmpty(2) })
			s.perform("a rolling restart", s.restartEach)
			s.perform("the replacement of a node", func() {
				s.nodes[1].StopPatiently()
				noError(t, os.RemoveAll(s.nodes[1].Dir))
				s.startEmpty(1)
			})
			s.perform("kill -9", s.killAndRestart)
			s.perform("growth to five nodes", s.grow)
		})
	}
}

// Only long polls reach nginx, so no short request shows it that a restarted node works again.
func TestIdleListenersBehindNginx(t *testing.T) {
	needIdleMachine(t)
	t.Parallel()
	c := server.StartCluster(t, siteSize, server.ClusterOptions{Start: server.StartWithoutCapabilities})
	x := startNginx(t, c.Nodes)
	ctx, cancel := context.WithCancel(t.Context())
	var listeners sync.WaitGroup
	defer listeners.Wait()
	defer cancel()
	for i := range 9 {
		listeners.Go(func() { longPollForever(ctx, x.base+"/nacos", fmt.Sprint("idle-", i)) })
	}
	for range 2 {
		for _, n := range c.Nodes {
			n.StopPatiently()
			n.Restart()
		}
	}
	log, err := os.ReadFile(filepath.Join(x.dir, "access.log"))
	noError(t, err)
	if failed, answered := strings.Count(string(log), " 502\n"), strings.Count(string(log), " 200\n"); failed > 0 || answered == 0 {
		t.Errorf("%d long polls failed, and %d were answered", failed, answered)
	}
}

// nginxSite is a cluster behind nginx, with a checker as its client.
type nginxSite struct {
	t        *testing.T
	nodes    []*server.Server
	settings map[string]string
	nginx    *nginx
	checker  *oneserver.Checker
	killed   time.Time // requests that began earlier may have been in flight

	readsMayFail bool // in evaluate
}

// startNginxSite starts two of three nodes.
func startNginxSite(t *testing.T, kind database.Kind) *nginxSite {
	t.Helper()
	settings := map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword}
	if kind != "" {
		db := kind.Start(t)
		maps.Copy(settings, db.Settings(db.Create(databaseName)))
		settings["pharos.cluster.secret"] = ""
	}
	c := server.NewCluster(t, siteSize, server.ClusterOptions{Settings: settings, Start: server.StartWithoutCapabilities})
	s := &nginxSite{t: t, nodes: c.Nodes, settings: c.Settings}
	if kind == "" { // with embedded storage, a new cluster waits for all listed members
		c.LaunchWithoutRest(2)
	} else {
		s.nodes[0].Launch()
		s.nodes[1].Launch()
	}
	for _, n := range s.nodes[:2] {
		n.WaitReady(wait.Limit)
	}
	s.startClients()
	return s
}

func (s *nginxSite) startClients() {
	s.nginx = startNginx(s.t, s.nodes)
	var err error
	s.checker, err = oneserver.Start(s.t.Context(), s.nginx.base+"/nacos", "nacos", adminPassword)
	noError(s.t, err)
	s.t.Cleanup(s.checker.Stop)
}

// evaluate begins a period in which only writes may fail. The returned function ends it, and logs the counts.
func (s *nginxSite) evaluate(name string) (end func()) {
	requests, before := s.checker.Requests(), s.checker.Checks()
	return func() {
		counts, failedReads := map[oneserver.Kind]int{}, 0
		for _, a := range s.checker.TakeAnomalies() {
			counts[a.Kind]++
			if a.Kind == oneserver.Error && !a.IsWrite {
				failedReads++
			}
			if a.Kind != oneserver.Error || (!a.IsWrite && !s.readsMayFail) {
				s.t.Errorf("%s: %s", name, a)
			} else if counts[a.Kind] <= 20 { // every write fails during an outage
				s.t.Logf("%s: %s", name, a)
			}
		}
		after := s.checker.Checks()
		s.t.Logf("%s: %d requests, %d stale reads (%d config reads checked), %d of %d revocations accepted, %d short lists, %d failed reads, %d failed writes",
			name, s.checker.Requests()-requests, counts[oneserver.Stale], after.Reads-before.Reads,
			counts[oneserver.Revoked], after.Revocations-before.Revocations, counts[oneserver.Short], failedReads, counts[oneserver.Error]-failedReads)
	}
}

// expectNoStaleResponses fails the test if a node has counted a stale response since its start.
func (s *nginxSite) expectNoStaleResponses(name string) {
	for _, n := range s.nodes {
		r := direct(n).callPatiently(s.t.Context(), http.MethodGet, "/actuator/prometheus", nil)
		for _, protocol := range []string{"http", "grpc", "dns"} {
			_, rest, _ := strings.Cut(r.body, `pharos_stale_responses_total{protocol="`+protocol+`"} `)
			if count, _, _ := strings.Cut(rest, "\n"); count != "0" {
				s.t.Errorf("%s: %s counts %q stale %s responses, want 0", name, n.Addr(), count, protocol)
			}
		}
	}
}

// direct returns a client that bypasses nginx.
func direct(n *server.Server) *node { return &node{Server: n, client: http.DefaultClient} }

// perform runs an operation, and checks the clients until nginx uses every node again.
func (s *nginxSite) perform(name string, operation func()) {
	before := s.checker.Requests()
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
	operation()
	s.nginx.awaitUse(s.nodes)
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
	inFlight := 0
	for _, a := range s.checker.TakeAnomalies() {
		if a.Kind == oneserver.Error && a.Began.Before(s.killed) {
			inFlight++
		} else {
			s.t.Errorf("%s: %s", name, a)
		}
	}
	s.expectNoStaleResponses(name)
	s.t.Logf("%s: %d requests, of which %d failed in flight", name, s.checker.Requests()-before, inFlight)
}

// startEmpty starts a node that has no data. nginx is reloaded as soon as the port is open, because it would
// otherwise skip the node during its whole startup.
func (s *nginxSite) startEmpty(i int) {
	n := s.nodes[i]
	n.Launch()
	wait.True(s.t, "the node is listening", func() bool {
		return direct(n).call(s.t.Context(), http.MethodGet, "/v1/console/health/liveness", nil).ok()
	})
	s.nginx.reload(s.nodes)
	n.WaitReady(wait.Limit)
}

// restartEach waits only for readiness.
func (s *nginxSite) restartEach() {
	for _, n := range s.nodes {
		n.StopPatiently()
		n.Restart()
	}
}

func (s *nginxSite) killAndRestart() {
	s.nodes[0].Kill()
	s.killed = time.Now()
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
	s.nodes[0].Restart()
}

func (s *nginxSite) grow() {
	for range 2 {
		settings := maps.Clone(s.settings)
		settings["pharos.cluster.join"] = s.nodes[0].Addr()
		delete(settings, "nacos.member.list")
		s.nodes = append(s.nodes, server.New(s.t, server.Options{Settings: settings}))
		s.startEmpty(len(s.nodes) - 1)
	}
	s.t.Cleanup(s.checker.Stop) // the clients must stop before the new nodes
}

// nginx is a running nginx with an upstream block, proxy_pass, and a log of the servers that it has tried.
type nginx struct {
	t       *testing.T
	dir     string
	port    int
	base    string
	process *os.Process

	withGRPC bool // also balances gRPC and forwards the client's address, as the manual's full configuration does
}

func startNginx(t *testing.T, nodes []*server.Server) *nginx {
	t.Helper()
	return (&nginx{t: t}).start(nodes)
}

func startNginxWithGRPC(t *testing.T, nodes []*server.Server) *nginx {
	t.Helper()
	return (&nginx{t: t, withGRPC: true}).start(nodes)
}

func (x *nginx) start(nodes []*server.Server) *nginx {
	t := x.t
	x.dir, x.port = t.TempDir(), server.FreePort(t)
	x.base = fmt.Sprint("http://127.0.0.1:", x.port)
	x.configure(nodes)
	cmd := exec.Command(need.Program(t, "nginx"), "-p", x.dir, "-e", "error.log", "-c", "nginx.conf")
	noError(t, cmd.Start())
	x.process = cmd.Process
	t.Cleanup(func() {
		_ = x.process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	wait.True(t, "nginx is listening", func() bool {
		_, err := os.Stat(filepath.Join(x.dir, "nginx.pid"))
		return err == nil
	})
	return x
}

func (x *nginx) configure(nodes []*server.Server) {
	var servers, grpcServers, paths strings.Builder
	var options, head, headers string
	if x.withGRPC {
		options = " max_fails=0" // restarts follow each other faster than nginx retries a failed node
	}
	for _, n := range nodes {
		fmt.Fprintf(&servers, "server %s%s; ", n.Addr(), options)
		fmt.Fprintf(&grpcServers, "server 127.0.0.1:%d%s; ", n.Port+1000, options)
	}
	events := "events {}"
	if x.withGRPC {
		module := filepath.Join(need.Program(x.t, "nginx"), "../../lib/nginx/modules/ngx_stream_module.so")
		head = "load_module " + module + "; worker_rlimit_nofile 4096;"
		// Under root, the workers cannot write temporary files to the test's directory.
		headers = "proxy_set_header X-Forwarded-For $remote_addr; proxy_buffering off; client_body_buffer_size 1m;"
		events = fmt.Sprintf("events { worker_connections 2048; } stream { upstream grpc { %s } server { listen 127.0.0.1:%d; proxy_pass grpc; } }", &grpcServers, x.port+1000)
	}
	for _, name := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&paths, "%s_temp_path tmp; ", name)
	}
	conf := fmt.Sprintf(`%s daemon off; pid nginx.pid; %s
		http {
			%s log_format tried '$upstream_addr $status'; access_log access.log tried;
			upstream pharos { %s }
			server { listen 127.0.0.1:%d; location / { proxy_pass http://pharos; %s } }
		}`, head, events, &paths, &servers, x.port, headers)
	noError(x.t, os.WriteFile(filepath.Join(x.dir, "nginx.conf"), []byte(conf), 0o600))
}

func (x *nginx) reload(nodes []*server.Server) {
	x.configure(nodes)
	noError(x.t, x.process.Signal(syscall.SIGHUP))
}

// awaitUse waits until each node has served another request.
func (x *nginx) awaitUse(nodes []*server.Server) {
	read := func() string {
		log, _ := os.ReadFile(filepath.Join(x.dir, "access.log")) // a missing log is empty
		return string(log)
	}
	offset := len(read())
	wait.True(x.t, "nginx uses every node", func() bool {
		added := read()[offset:]
		return !slices.ContainsFunc(nodes, func(n *server.Server) bool { return !strings.Contains(added, n.Addr()+" 200") })
	})
}
