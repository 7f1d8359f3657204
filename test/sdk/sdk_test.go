package sdk

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A suite is a list of checks that the program for each language performs.
type suite struct {
	name          string
	timeout       time.Duration // kills a hung program; 0 means programTimeout
	checks        []string      // checks for 1.x SDKs, in table order
	grpcChecks    []string      // checks for 2.x SDKs; if empty, those SDKs are skipped
	tokenSeconds  int           // token lifetime in seconds
	options       server.Options
	setup         func(*testing.T, *server.Server, suite) []string // returns extra environment variables
	nodes         int                                              // cluster size; 0 means a standalone server
	skipLanguage  string                                           // a language to skip
	onlyLanguages []string                                         // the languages to run; empty means all
}

// programTimeout is the default time after which a hung program is killed. The slowest program
// takes slightly over a minute.
const programTimeout = 3 * wait.Limit

// TestMain raises the test parallelism regardless of the CPU count, because the programs mostly
// wait.
func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", "12"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// requireSDKTests skips the test unless PHAROS_SDK is set.
func requireSDKTests(t *testing.T) {
	t.Helper()
	if os.Getenv("PHAROS_SDK") == "" {
		need.Target(t, "e2e")
	}
}

// TestPrepare downloads and builds the client programs, so that the suites need no network.
func TestPrepare(t *testing.T) {
	requireSDKTests(t)
	for _, l := range languages() {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			l.ensureBuilt(t)
		})
	}
}

func TestNaming(t *testing.T) {
	runSuite(t, suite{
		name:  "naming",
		setup: disablePolling,
		checks: []string{
			"register", "list", "subscribe", "told: new", "told: changed", "told: deregistered",
			"told: many at once", "list services", "namespace", "told: beats stopped, unhealthy",
			"select healthy", "told: beats stopped, lost", "healthy for 60 s", "deregister",
		},
		grpcChecks: []string{
			"register", "list", "subscribe", "told: new", "told: changed", "told: deregistered", "told: many at once",
			"told: process killed", "list services", "namespace", "server restart", "deregister",
		},
	})
}

func TestConfig(t *testing.T) {
	runSuite(t, suite{
		name: "config",
		// The suite exceeds this timeout if its dozen changes are each noticed only when a 30 s
		// long poll expires.
		timeout: 2 * wait.Limit,
		checks: []string{
			"publish", "get: absent", "cas", "namespace", "told: changed", "unicode", "100 KB",
			"beta", "remove", "server restart",
		},
		grpcChecks: []string{
			"publish", "get: absent", "cas", "namespace", "told: changed", "unicode", "100 KB",
			"beta", "remove", "server restart",
		},
	})
}

func TestLargeConfig(t *testing.T) {
	checks := []string{"10 MB"}
	runSuite(t, suite{name: "large", checks: checks, grpcChecks: checks, onlyLanguages: []string{"java2"}})
}

func TestAuth(t *testing.T) {
	runSuite(t, suite{
		name: "auth",
		checks: []string{
			"right password", "wrong password", "no password", "read permission only",
			"no permission", "token expires", "login again while running",
		},
		grpcChecks: []string{
			"right password", "wrong password", "no password", "read permission only",
			"no permission", "token expires", "login again while running",
		},
		tokenSeconds: tokenSeconds,
		options:      server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true"}},
		setup:        createUsers,
	})
}

// TestCluster gives each client three node addresses, and kills and restarts each node in turn.
func TestCluster(t *testing.T) {
	runSuite(t, suite{
		name:  "cluster",
		nodes: 3, skipLanguage: "python", // the Python SDK uses only one node
		checks: []string{
			"register", "publish", "node 1 lost", "node 1 back", "node 2 lost", "node 2 back", "node 3 lost", "node 3 back",
			"listener told", "never an empty list", "deregister",
		},
	})
}

// TestClusterConnected is like TestCluster, but for gRPC clients, whose instances belong to their
// connection to one node.
func TestClusterConnected(t *testing.T) {
	runSuite(t, suite{
		name:  "cluster",
		nodes: 3,
		grpcChecks: []string{
			"register", "publish", "node 1 lost", "node 1 back", "node 2 lost", "node 2 back", "node 3 lost", "node 3 back",
			"listener told", "never an empty list", "deregister",
		},
	})
}

// TestRestart kills and restarts a standalone server, or all nodes of a cluster together. A
// consumer that looks up its provider every 50 ms must always find it, and a provider that dies
// during the outage must be removed within its timeout. PHAROS_RESTARTS sets the number of
// restarts; the default is 2.
func TestRestart(t *testing.T) {
	parallelUnlessTimed(t)
	checks, all := []string{"register", "restarts", "dead provider gone", "never without the other one"}, []string{"java", "java2", "go2"}
	for name, s := range map[string]suite{
		"alone":         {onlyLanguages: need.Size([]string{"java", "go2"}, all)},
		"three at once": {onlyLanguages: need.Size([]string{"java2", "go2"}, all), nodes: 3},
	} {
		s.name, s.checks, s.grpcChecks = "restart", checks, checks
		t.Run(name, func(t *testing.T) { runSuite(t, s) })
	}
}

// parallelUnlessTimed marks the test as parallel unless TIMED enables the latency checks.
func parallelUnlessTimed(t *testing.T) {
	t.Helper()
	if os.Getenv("TIMED") == "" {
		t.Parallel()
	}
}

// runSuite runs the programs of all languages in parallel, each against its own server, and prints
// a table of the results.
func runSuite(t *testing.T, s suite) {
	t.Helper()
	requireSDKTests(t)
	parallelUnlessTimed(t)
	result := newTable(s)
	t.Run("clients", func(t *testing.T) {
		for _, l := range languages() {
			own := s
			if l.usesGRPC {
				own.checks, own.tokenSeconds = s.grpcChecks, grpcTokenSeconds
			}
			if l.name == s.skipLanguage || len(own.checks) == 0 || ((l.onlyByName || len(s.onlyLanguages) > 0) && !slices.Contains(s.onlyLanguages, l.name)) {
				continue
			}
			t.Run(l.name, func(t *testing.T) {
				t.Parallel()
				result.add(l.name, runProgram(t, own, l.name, l.command(l.ensureBuilt(t))))
			})
		}
	})
	fmt.Println(result)
}

func runProgram(t *testing.T, s suite, name string, command []string) []checkResult {
	t.Helper()
	servers := startServers(t, s)
	var addresses []string
	actions := map[string]func(){"restart": func() { servers[0].Kill(); servers[0].Restart() }}
	for i, srv := range servers {
		addresses = append(addresses, srv.Addr())
		actions[fmt.Sprintf("kill %d", i+1)] = srv.Kill
		actions[fmt.Sprintf("start %d", i+1)] = srv.Restart
	}
	actions["restart and change"] = func() { restartAndChange(t, servers[0]) }
	actions["kill all"] = func() {
		for _, srv := range servers {
			srv.Kill()
		}
	}
	actions["start all"] = func() {
		for _, srv := range servers {
			srv.Launch()
		}
		for _, srv := range servers {
			srv.WaitReady(wait.Limit)
		}
	}
	env := append(os.Environ(), "NACOS_SERVER="+strings.Join(addresses, ","), "SDK_WORK="+t.TempDir(),
		"NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1", "PYTHONDONTWRITEBYTECODE=1",
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC") // the C2 compiler does not pay off in a short run
	if s.setup != nil {
		env = append(env, s.setup(t, servers[0], s)...)
	}
	s.timeout = cmp.Or(s.timeout, programTimeout)
	ctx, cancel := context.WithTimeout(t.Context(), s.timeout)
	defer cancel()
	p := &program{suite: s, language: name, env: env, actions: actions}
	found, err := p.run(ctx, t, append(command, s.name))
	for _, f := range s.findProblems(found) {
		t.Error(f)
	}
	if err != nil {
		t.Error(err)
	}
	return found
}

func startServers(t *testing.T, s suite) []*server.Server {
	t.Helper()
	if s.nodes > 0 {
		return server.StartCluster(t, s.nodes, server.ClusterOptions{}).Nodes
	}
	return []*server.Server{server.Start(t, s.options)}
}
