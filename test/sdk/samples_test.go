package sdk

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	sampleGroup   = "SHOP"
	sampleConfig  = "billing.yaml"
	sampleService = `bill"ing's$x` // needs quoting in every language
)

// sample is a code sample that the console serves.
type sample struct{ Language, Title, Code string }

// sampleRunner describes how a user runs a sample.
type sampleRunner struct {
	project string // the project that has the SDK; the script finds it in $PROJECT
	file    string // where the user saves the sample
	script  string // "$@" is the project's own command line
	listens bool   // the sample prints changes until it is stopped
}

// sampleRunners returns the runners by sample language.
func sampleRunners() map[string]sampleRunner {
	return map[string]sampleRunner{
		"yaml":       {"spring", "application.yaml", `exec "$@"`, true},
		"bash":       {"", "sample.sh", `exec sh -e sample.sh`, false},
		"java":       {"java2", "Sample.java", `exec java -Xmx256m -cp "$PROJECT/target/lib/*" Sample.java`, true},
		"python":     {"python3", "sample.py", `HOME=$PWD exec "$PROJECT/venv/bin/python" sample.py`, true},
		"javascript": {"node", "sample.js", `HOME=$PWD NODE_PATH=$PROJECT/node_modules exec node sample.js`, true},
		// These flags reuse the SDK packages that were compiled for the project.
		"go": {"go2", "main.go", `cp "$PROJECT"/go.* . && GOFLAGS= CGO_ENABLED=0 go build -trimpath -gcflags=all=-dwarf=false -buildvcs=false -ldflags='-s -w' -o sample . && exec ./sample`, false},
	}
}

// TestConsoleSamples runs the console's code samples as the administrator, so that a write would
// succeed. Each sample must read its config or service, and change nothing.
func TestConsoleSamples(t *testing.T) {
	requireSDKTests(t)
	parallelUnlessTimed(t)
	const uuid = "6f1c2a9e-3b7d-4e58-9a40-d2c7b1e8f053"
	for name, subject := range map[string]sampleSubject{
		"config":       {auth: true, namespace: uuid, dataID: sampleConfig},
		"service":      {auth: true, namespace: uuid, service: sampleService},
		"open config":  {dataID: sampleConfig},
		"open service": {service: sampleService},
	} {
		t.Run(name, func(t *testing.T) {
			if !subject.auth {
				need.Long(t)
			}
			checkSamples(t, subject)
		})
	}
}

// checkSamples runs each sample against its own server. It runs one at a time, so that the SDKs of
// the other suites are not starved of CPU.
func checkSamples(t *testing.T, subject sampleSubject) {
	t.Helper()
	samples := startSampleServer(t, subject).samples()
	served := make([]string, len(samples))
	for i, one := range samples {
		served[i] = one.Language
		t.Run(one.Language, func(t *testing.T) {
			switch runner, ok := sampleRunners()[one.Language]; {
			case ok:
				s := startSampleServer(t, subject)
				s.run(runner, s.samples()[i].Code)
			case one.Language == "csharp":
				checkCSharpCalls(t, one.Code)
			default:
				t.Errorf("the sample %q has no entry in sampleRunners", one.Title)
			}
		})
	}
	if want := []string{"yaml", "bash", "java", "go", "python", "javascript", "csharp"}; !slices.Equal(served, want) {
		t.Errorf("the samples are %v, want %v", served, want)
	}
}

// checkCSharpCalls checks that a C# sample calls only methods that read. The suite has no .NET
// toolchain to run it.
func checkCSharpCalls(t *testing.T, code string) {
	t.Helper()
	for _, call := range regexp.MustCompile(`\w+\(`).FindAllString(code, -1) {
		if !slices.Contains([]string{"AddNacosV2Config(", "AddNacosV2Naming(", "GetConfig(", "SelectInstances("}, call) {
			t.Errorf("unexpected call %s) in:\n%s", call, code)
		}
	}
}

// sampleSubject is the config or the service that samples are requested for.
type sampleSubject struct {
	auth                       bool
	namespace, dataID, service string
}

func (s sampleSubject) scope() string {
	return "&namespaceId=" + s.namespace + "&groupName=" + sampleGroup
}

// sampleServer is a server with one config and one service.
type sampleServer struct {
	*admin
	sampleSubject

	writes int // the number of calls to write
}

func startSampleServer(t *testing.T, subject sampleSubject) *sampleServer {
	t.Helper()
	srv := server.Start(t, server.Options{Settings: map[string]string{
		"nacos.core.auth.enabled":          strconv.FormatBool(subject.auth),
		"nacos.naming.client.expired.time": "1h", // the instances send no heartbeats
	}})
	s := &sampleServer{admin: createAdmin(t, srv), sampleSubject: subject}
	if s.namespace != "" {
		s.post("/v1/console/namespaces", "customNamespaceId", s.namespace, "namespaceName", "prod")
	}
	return s
}

// get decodes the data of a console endpoint's response.
func (s *sampleServer) get(path string, data any) {
	s.t.Helper()
	must(s.t, json.Unmarshal([]byte(s.send(http.MethodGet, "/v3/console/ext"+path)), &struct{ Data any }{data}))
}

func (s *sampleServer) samples() []sample {
	s.t.Helper()
	var all []sample
	s.get("/samples?dataId="+s.dataID+"&serviceName="+url.QueryEscape(s.service)+s.scope(), &all)
	return all
}

// write publishes a new address in the config, registers it in the service, and returns it.
func (s *sampleServer) write() string {
	s.t.Helper()
	s.writes++
	ip := fmt.Sprintf("127.7.%d.1", s.writes)
	s.post("/v1/cs/configs", "tenant", s.namespace, "group", sampleGroup, "dataId", sampleConfig, "type", "yaml", "content", "host: "+ip)
	s.post("/v1/ns/instance", "namespaceId", s.namespace, "groupName", sampleGroup, "serviceName", sampleService, "ip", ip, "port", "80",
		"metadata", `{"preserved.heart.beat.timeout":"3600000","preserved.ip.delete.timeout":"3600000"}`)
	return ip
}

// records counts the data in all namespaces. The histories also reveal changes that were reverted,
// such as an instance that was removed when its process exited.
type records struct{ configs, services, instances, configVersions, instanceEvents int }

func (s *sampleServer) countRecords() records {
	s.t.Helper()
	count := func(path string) int {
		var list struct {
			TotalCount int
			Items      []any // the service activity is not paged
		}
		s.get(path, &list)
		return list.TotalCount + len(list.Items)
	}
	return records{
		configs: count("/configs?all=true"), services: count("/services?all=true"), instances: count("/instances?all=true"),
		configVersions: count("/config/versions?dataId=" + sampleConfig + s.scope()),
		instanceEvents: count("/services/activity?serviceName=" + url.QueryEscape(sampleService) + s.scope()),
	}
}

// run runs a sample, and checks its output and the server's records.
func (s *sampleServer) run(r sampleRunner, code string) {
	t := s.t
	t.Helper()
	ip := s.write()
	checkRecords := func(when string) {
		t.Helper()
		want := records{configs: 1, services: 1, instances: s.writes, configVersions: s.writes, instanceEvents: s.writes}
		if got := s.countRecords(); got != want {
			t.Fatalf("%s, the server has %+v, want %+v", when, got, want)
		}
	}
	p := r.start(t, strings.NewReplacer("your application", "nacos", "your password", password).Replace(code), s.service)
	p.awaitOutput(t, ip)
	if r.listens {
		p.awaitOutput(t, s.write())
		checkRecords("while the sample runs")
		p.kill()
	}
	wait.Receive(t, "the exit of the sample", p.exited)
	if !r.listens {
		must(t, p.err)
	}
	checkRecords("after the sample has exited")
}

// sampleProcess is a running sample.
type sampleProcess struct {
	log    string
	kill   func()
	exited chan struct{}
	err    error // set before exited is closed
}

func (r sampleRunner) start(t *testing.T, code, service string) *sampleProcess {
	t.Helper()
	dir, project, args := t.TempDir(), "", []string{"-c", r.script, "sh"}
	if i := slices.IndexFunc(languages(), func(l language) bool { return l.name == r.project }); i >= 0 {
		project = languages()[i].ensureBuilt(t)
		args = append(args, languages()[i].command(project)...)
	} else {
		need.Program(t, "curl")
	}
	must(t, os.WriteFile(filepath.Join(dir, r.file), []byte(code), 0o600))
	log, err := os.Create(filepath.Join(logDir(t), strings.ReplaceAll(t.Name(), "/", "-")+".log"))
	must(t, err)
	defer func() { _ = log.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), programTimeout)
	p := &sampleProcess{log: log.Name(), kill: cancel, exited: make(chan struct{})}
	cmd := exec.CommandContext(ctx, need.Program(t, "sh"), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	// On a busy machine, a JVM's first call can exceed the SDK's default timeout of 3 s.
	const grpc = " -Dnacos.remote.client.grpc."
	cmd.Env = append(cmd.Environ(), "PROJECT="+project, "SAMPLE_SERVICE="+service, "NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1",
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Duser.home="+dir+" -Djava.io.tmpdir="+dir+
			grpc+"timeout=100000"+grpc+"server.check.timeout=100000"+grpc+"channel.capability.negotiation.timeout=100000")
	server.InGroup(cmd)
	must(t, cmd.Start())
	go func() {
		p.err = cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() {
		<-p.exited
		if t.Failed() {
			t.Logf("the sample:\n%s\nthe end of %s:\n%s", code, p.log, tail(p.log))
		}
	})
	return p
}

// awaitOutput waits until the sample prints text, and fails if the sample exits or times out first.
func (p *sampleProcess) awaitOutput(t *testing.T, text string) {
	t.Helper()
	printed := func() bool {
		output, err := os.ReadFile(p.log)
		must(t, err)
		return strings.Contains(string(output), text)
	}
	for tick := time.Tick(50 * time.Millisecond); !printed(); {
		select {
		case <-tick:
		case <-p.exited:
			if !printed() {
				t.Fatalf("the sample exited without printing %s: %v", text, p.err)
			}
		}
	}
}
