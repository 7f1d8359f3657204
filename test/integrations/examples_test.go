package integrations

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	examplePrefix = "example-"
	springExample = examplePrefix + "spring"
	dubboExample  = examplePrefix + "dubbo"
	goExample     = examplePrefix + "go"

	// No test is in the group "none", so Maven only downloads the test runner.
	buildSpringExample = "./build spring package -Dgroups=none"

	// On a busy machine, a JVM's first call can exceed the SDK's default timeout of 3 s.
	grpcOption        = " -Dnacos.remote.client.grpc."
	exampleJVMOptions = `-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m -Duser.home="$WORK" -Djava.io.tmpdir="$WORK"` +
		grpcOption + "timeout=100000" + grpcOption + "server.check.timeout=100000" + grpcOption + "channel.capability.negotiation.timeout=100000"
)

// examples returns the example programs of docs/connect.md and docs/sdks.md. They are built like products, but do
// not use the driver protocol.
func examples() []*product {
	const java = `cd "$WORK"; exec java ` + exampleJVMOptions
	return []*product{
		{ID: springExample, dir: "java/examples", CI: true, Prepare: buildSpringExample, Run: java + ` -jar "$OUT/spring/target/orders-1.jar"`},
		{
			ID: dubboExample, dir: "java/examples", CI: true, Prepare: "./build dubbo compile dependency:copy-dependencies",
			Run: java + ` -cp "$OUT/dubbo/target/classes:$OUT/dubbo/target/dependency/*" example.Orders`,
		},
		{
			ID: goExample, dir: "go/sdk", CI: true, Run: `cd "$WORK"; exec "$OUT/orders"`,
			Prepare: `CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags='-s -w' -o "$OUT/" ./orders`,
		},
		{ID: examplePrefix + "python", dir: "python", Prepare: "./install sdk3", Run: "exec ./run sdk3 orders.py"},
		{ID: examplePrefix + "node", dir: "node", CI: true, Prepare: "./install", Run: "NODE_PATH=$OUT/node_modules exec node orders.js"},
	}
}

func (p *product) isExample() bool { return strings.HasPrefix(p.ID, examplePrefix) }

// readDocsPage returns the concatenated text of pages under docs.
func readDocsPage(t *testing.T, names ...string) string {
	t.Helper()
	var all []byte
	for _, name := range names {
		text, err := os.ReadFile("../../docs/" + name)
		st.Must(t, err)
		all = append(all, text...)
	}
	return string(all)
}

// Each code block on the page must follow a link to its source file and be identical to that file.
func TestExamplesMatchPage(t *testing.T) {
	checkPageShows(t, examples(), "connect.md", "sdks.md")
	checkPageShows(t, appTests(), "testing.md")
}

func checkPageShows(t *testing.T, programs []*product, pages ...string) {
	t.Helper()
	blocks := regexp.MustCompile("(?s)(?:\\(\\.\\./test/integrations/([^)]+)\\):\n\n)?```(\\w+)\n(.*?)```").FindAllStringSubmatch(readDocsPage(t, pages...), -1)
	var shown []string
	for _, m := range blocks {
		file, language, code := m[1], m[2], m[3]
		if language == "sh" || language == "text" {
			continue
		}
		shown = append(shown, file)
		if text, err := os.ReadFile(file); err != nil || string(text) != code {
			t.Errorf("a block in %v differs from the file %q (%v):\n%s", pages, file, err, code)
		}
	}
	for _, p := range programs {
		if !slices.ContainsFunc(shown, func(file string) bool { return strings.HasPrefix(file, p.dir) }) {
			t.Errorf("%v do not show %s", pages, p.ID)
		}
	}
}

// Each example of docs/connect.md runs against three nodes, with only the account and permissions
// that the page creates.
func TestExamples(t *testing.T) {
	for _, p := range slices.DeleteFunc(selectedProducts(t), func(p *product) bool { return !p.isExample() }) {
		t.Run(p.ID, func(t *testing.T) {
			t.Parallel()
			if strings.HasPrefix(p.ID, appTestPrefix) {
				runAppTest(t, p)
				return
			}
			runExample(t, p)
		})
	}
}

// runExample runs an example with the account that the page creates.
func runExample(t *testing.T, p *product) {
	t.Helper()
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: map[string]string{
		"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": password,
		"nacos.core.protocol.raft.data.election_timeout_ms": "2000", // the page's commands are not retried
	}})
	work, port := t.TempDir(), server.FreePort(t)
	st.Must(t, os.Symlink(server.Binary(t), filepath.Join(work, "pharos")))
	env := []string{
		"NACOS_ADDR=" + strings.ReplaceAll(strings.Join(c.Bases(), ","), "http://", ""),
		"WORK=" + work, "HOME=" + work, fmt.Sprint("SERVER_PORT=", port),
	}
	admin := append([]string{
		"PATH=" + work + ":" + os.Getenv("PATH"), "PHAROS_SERVER=" + c.Nodes[0].URL(""), "PHAROS_USER=" + administrator, "PHAROS_PASSWORD=" + password,
	}, env...)
	run := func(script string) (string, error) {
		out, err := p.command(t.Context(), script, admin...).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%s: %w\n%s", script, err, out)
		}
		return string(out), err
	}
	follow := func(heading string) {
		t.Helper()
		_, err := run(commandsUnder(t, heading))
		st.Must(t, err)
	}
	wait.Eventually(t, func() error { _, err := run("pharos user list"); return err })
	_, err := run(commandsUnder(t, "Create an account and a config") + `printf %s "$NACOS_PASSWORD" >"$WORK/password"`)
	st.Must(t, err)
	generated, err := os.ReadFile(filepath.Join(work, "password"))
	st.Must(t, err)
	env = append(env, "NACOS_PASSWORD="+string(generated))
	if p.ID == dubboExample {
		follow("Dubbo")
	}

	awaitOutput := startExample(t, p, env, port)
	registered := func() error {
		out, err := run("pharos instance list orders -o json")
		if err == nil && !strings.Contains(out, `"healthy": true`) {
			err = fmt.Errorf("no healthy instance: %s", out)
		}
		return err
	}
	if wait.Poll(t.Context(), registered) != nil { // JVM startup is CPU-bound, so it gets a second time limit
		wait.Eventually(t, registered)
	}
	if p.ID == dubboExample {
		awaitOutput("hello, world")
		denied, err := run("pharos client list --denied")
		if err != nil || strings.Contains(denied, "config/") {
			t.Errorf("the page lacks a permission (%v):\n%s", err, denied)
		}
		return
	}
	awaitOutput("instances: 1")
	awaitOutput("config: greeting=hello")
	follow("Change the config")
	awaitOutput("config: greeting=welcome")
}

// commandsUnder returns the first shell block under a heading of docs/connect.md or docs/sdks.md.
func commandsUnder(t *testing.T, heading string) string {
	t.Helper()
	m := regexp.MustCompile("(?s)\n## " + heading + "\n.*?```sh\n(.*?)```").FindStringSubmatch(readDocsPage(t, "connect.md", "sdks.md"))
	if m == nil {
		t.Fatalf("the pages have no commands below %q", heading)
	}
	return m[1]
}

// startExample runs an example until the test ends. The returned function waits until the example
// outputs the given text.
func startExample(t *testing.T, p *product, env []string, port int) (awaitOutput func(text string)) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	st.Must(t, err)
	output := func() []byte {
		b, _ := os.ReadFile(log.Name()) // the file was created above
		return b
	}
	cmd := p.command(t.Context(), p.Run, env...)
	cmd.Stdout, cmd.Stderr = log, log
	st.Must(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = cmd.Wait(), log.Close() // the test context has killed the process
		if t.Failed() {
			t.Logf("the end of its output:\n%s", tail(output()))
		}
	})
	return func(text string) {
		t.Helper()
		wait.True(t, "it shows "+text, func() bool {
			if p.ID == springExample {
				return strings.Contains(homePage(t, port), text)
			}
			return strings.Contains(string(output()), text)
		})
	}
}

// homePage returns the home page of a web application, or "" while the application is starting.
func homePage(t *testing.T, port int) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("http://127.0.0.1:", port), http.NoBody)
	st.Must(t, err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body) // the caller retries
	return string(body)
}
