//go:build linux

package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	fleetSize   = 200
	appsPerHost = 5
	jobName     = "nightly-report"
)

// fleetSite is a cluster behind nginx, with an operator and applications that keep sending requests.
type fleetSite struct {
	t      *testing.T
	nodes  []*server.Server
	nginx  *nginx
	shell  *manual.Shell
	apps   []*fleetApp
	rounds atomic.Int64
}

func startFleetSite(t *testing.T, settings map[string]string) *fleetSite {
	t.Helper()
	settings["pharos.auth.mode"], settings["pharos.auth.admin.password"] = "observe", adminPassword
	s := &fleetSite{t: t, nodes: server.StartCluster(t, siteSize, server.ClusterOptions{Settings: settings}).Nodes}
	s.nginx = startNginxWithGRPC(t, s.nodes)
	s.shell = manual.NewShell(t, nil, "PHAROS_SERVER="+s.nginx.base+"/nacos", "PHAROS_USER=nacos", "PHAROS_PASSWORD="+adminPassword)
	return s
}

// run runs a script, which must succeed, and returns its output.
func (s *fleetSite) run(script string) string {
	s.t.Helper()
	out := s.shell.Output(script)
	if strings.Contains(out, "exit status") || strings.Contains(out, "signal:") {
		s.t.Fatalf("$ %s\n%s", script, out)
	}
	return out
}

func (s *fleetSite) read(name string) string {
	content, err := os.ReadFile(filepath.Join(s.shell.Home, name))
	noError(s.t, err)
	return string(content)
}

// startApps starts the applications. Each combination of protocol and reported name occurs on every host.
func (s *fleetSite) startApps() {
	for i := range fleetSize {
		s.apps = append(s.apps, newFleetApp(s, i))
	}
	s.run(fmt.Sprintf(`mkdir -p configs/DEFAULT_GROUP; for n in $(seq -f svc-%%03g 0 %d) shared %s; do echo a=b > configs/DEFAULT_GROUP/$n; done; pharos config apply configs -y >/dev/null`,
		fleetSize-1, jobName))
	ctx, cancel := context.WithCancel(s.t.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for ; ctx.Err() == nil && !s.t.Failed(); sleep(200 * time.Millisecond) {
			s.eachApp(func(a *fleetApp) { a.work(ctx) })
			s.rounds.Add(1)
		}
		s.eachApp((*fleetApp).disconnect)
	})
	s.t.Cleanup(func() {
		cancel()
		loop.Wait()
	})
}

// eachApp calls fn for all applications, with one goroutine for each host.
func (s *fleetSite) eachApp(fn func(*fleetApp)) {
	var hosts sync.WaitGroup
	for first := 0; first < fleetSize; first += appsPerHost {
		hosts.Go(func() {
			for _, a := range s.apps[first : first+appsPerHost] {
				a.mu.Lock()
				fn(a)
				a.mu.Unlock()
			}
		})
	}
	hosts.Wait()
}

// awaitRound waits until every application has completed a round that began after the call.
func (s *fleetSite) awaitRound() {
	want := s.rounds.Load() + 2
	wait.True(s.t, "the applications complete a round", func() bool { return s.rounds.Load() >= want || s.t.Failed() })
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// runJob runs a script once, on a host that applications share.
func (s *fleetSite) runJob(password string) {
	job := newFleetApp(s, 0)
	job.name, job.agent, job.reportsName, job.password = jobName, "curl/8.14.1", false, password
	job.logIn(s.t.Context())
	job.mustSend(s.t.Context(), http.MethodGet, "/v1/cs/configs", "group", "DEFAULT_GROUP", "dataId", jobName)
}

func (s *fleetSite) restartEach(changes map[string]string) {
	for _, n := range s.nodes {
		n.Stop()
		changeSettings(n, changes)
		n.Restart()
		for _, other := range s.nodes {
			other.WaitMembers(siteSize)
		}
	}
	s.awaitRound()
}

// The manual's commands take a fleet from no credentials to least privilege, without a denied request.
func TestFleetGetsLeastPrivilege(t *testing.T) {
	commands := regexp.MustCompile(`(?m)^pharos app .*`).FindAllString(manual.Text(t, "secure.md#Turn on authentication"), -1)
	if len(commands) != 4 {
		t.Fatalf("the manual has these commands, instead of four: %q", commands)
	}
	s := startFleetSite(t, map[string]string{})
	s.startApps()
	s.awaitRound()
	s.runJob("")

	s.run(commands[0])
	if file := s.read("applications.yaml"); !regexp.MustCompile(`# - 127.0.1.1, "curl/8.14.1".*config/` + jobName).MatchString(file) {
		t.Fatalf("the file does not list the job:\n%s", file)
	}
	s.run("echo '  " + jobName + ":' >> applications.yaml")
	if out := s.run("echo y | " + commands[1]); !strings.Contains(out, fmt.Sprintf("Plan: %d to create,", fleetSize+1)) {
		t.Fatalf("the first apply:\n%s", out)
	}
	passwords := map[string]string{}
	for line := range strings.Lines(s.read("passwords.txt")) {
		name, password, _ := strings.Cut(strings.TrimSpace(line), "=")
		passwords[name] = password
	}
	s.eachApp(func(a *fleetApp) { a.deploy(passwords[a.name]) })
	s.runJob(passwords[jobName])
	s.awaitRound()
	s.restartEach(nil)

	s.run(commands[2])
	const permissionsPerApp = 4 // its own config and service, the shared config, and the service that it calls
	if out := s.run("echo y | " + commands[3]); !strings.Contains(out, fmt.Sprintf("0 to create, %d to update, 0 unchanged; %d permissions", fleetSize+1, fleetSize*permissionsPerApp+1)) {
		t.Fatalf("the second apply:\n%s\nof:\n%s", out, s.read("applications.yaml"))
	}
	s.restartEach(map[string]string{"pharos.auth.mode": "enforce"})
	s.runJob(passwords[jobName])
	s.eachApp(func(a *fleetApp) {
		if !a.isDenied(t.Context(), a.neighbor) {
			t.Errorf("%s can read the config of %s", a.name, a.neighbor)
		}
	})
}

func TestLargeApplicationFileOnMySQL(t *testing.T) {
	db := database.MySQL.Start(t)
	s := startFleetSite(t, db.Settings(db.Create(databaseName)))
	var file strings.Builder
	file.WriteString("applications:\n")
	for i := range fleetSize {
		fmt.Fprintf(&file, "  app-%d:\n    permissions:\n", i)
		for j := range 10 {
			fmt.Fprintf(&file, "      - ':*:config/%d-%d=r'\n", i, j)
		}
	}
	noError(t, os.WriteFile(filepath.Join(s.shell.Home, "applications.yaml"), []byte(file.String()), 0o600))
	started := time.Now()
	s.run("pharos app apply applications.yaml -y")
	t.Logf("applied in %v", time.Since(started))
	for _, n := range s.nodes {
		s.run("pharos app apply applications.yaml --dry-run --server " + n.URL(""))
	}
}
