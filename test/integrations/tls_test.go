package integrations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// tlsTrial is the cluster that a reader has after following production.md and the TLS steps of secure.md.
type tlsTrial struct {
	password string   // of the application orders
	dir      string   // the directory of the trial
	env      []string // for the pharos command, which is logged in as the administrator
	address  string   // NACOS_ADDR, as exported by the manual's commands
	options  string   // JAVA_TOOL_OPTIONS, as exported by the manual's commands
	nodes    []int
}

// tlsStep returns the commands of a numbered step in the TLS section of secure.md.
func tlsStep(t *testing.T, number int) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/secure.md")
	st.Must(t, err)
	_, step, _ := strings.Cut(string(text), "\n## TLS\n")
	_, step, _ = strings.Cut(step, fmt.Sprintf("\n### %d. ", number))
	step, _, _ = strings.Cut(step, "\n##")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(step, -1)
	if len(blocks) != 1 {
		t.Fatalf("TLS step %d of docs/secure.md has %d sh blocks, want 1", number, len(blocks))
	}
	return blocks[0][1]
}

// startTLSTrial runs the manual's commands in one shell, on free ports. With proxied, nginx
// terminates TLS instead of the nodes.
func startTLSTrial(t *testing.T, proxied bool) *tlsTrial {
	t.Helper()
	need.Program(t, "openssl")
	need.Program(t, "keytool")
	home := t.TempDir()
	st.Must(t, os.Symlink(server.Binary(t), filepath.Join(home, "pharos")))
	trial := &tlsTrial{dir: filepath.Join(home, "trial"), nodes: []int{server.FreePort(t), server.FreePort(t), server.FreePort(t)}}
	// A busy machine must not cause an election, because no command is retried.
	trial.env = append(server.Environ(), "PATH="+home+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+t.TempDir(),
		"PHAROS_BIND=127.0.0.1", "NACOS_CONSOLE_PORT=0", "PHAROS_DOCTOR_MIN_FREE_DISK=0", "NACOS_CORE_PROTOCOL_RAFT_DATA_ELECTION_TIMEOUT_MS=2000")
	steps := func(page string, headings ...string) string {
		var code strings.Builder
		for _, heading := range headings {
			code.WriteString(codeBlocks(t, page, heading, "sh"))
		}
		return code.String()
	}
	// Without step 3, the nodes use embedded storage.
	script := steps("production.md", "2.", "4.", "5.", "6.") + steps("connect.md", "Create an account and a config") + tlsStep(t, 1)
	proxyPort := server.FreePort(t)
	if proxied {
		script += strings.ReplaceAll(tlsStep(t, 3), "8848", "PROXY_PORT")
	} else {
		script += tlsStep(t, 2) + tlsStep(t, 3) + tlsStep(t, 4)
	}
	script = strings.NewReplacer("8848", strconv.Itoa(trial.nodes[0]), "8858", strconv.Itoa(trial.nodes[1]), "8868", strconv.Itoa(trial.nodes[2]),
		"PROXY_PORT", strconv.Itoa(proxyPort)).Replace(script)
	results := strings.SplitN(runShell(t, home, trial.env, script, `$NACOS_ADDR $NACOS_PASSWORD $JAVA_TOOL_OPTIONS`), " ", 3)
	trial.address, trial.password, trial.options = results[0], results[1], results[2]
	trial.env = append(trial.env, "NACOS_PASSWORD="+trial.password)
	if proxied {
		startNginx(t, proxyPort, trial.nodes, filepath.Join(trial.dir, "tls"))
	}
	return trial
}

// runShell runs a script and returns the expansion of result at its end. The script's background
// processes run until the test ends.
func runShell(t *testing.T, dir string, env []string, script, result string) string {
	t.Helper()
	log, err := os.Create(filepath.Join(dir, "output"))
	st.Must(t, err)
	const succeeded, failed = "script succeeded: ", "script failed"
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", "trap 'echo "+failed+"; wait' EXIT\n"+script+"echo "+succeeded+result+"; wait")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, log, log
	server.InGroup(cmd)
	st.Must(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = cmd.Wait(), log.Close() // the end of the test has killed the script
		if !t.Failed() {
			return
		}
		files, _ := filepath.Glob(dir + "/*/*.log") // the pattern is valid
		for _, file := range append(files, log.Name()) {
			text, err := os.ReadFile(file)
			t.Logf("%s (%v):\n%s", file, err, tail(text))
		}
	})
	var output string
	wait.True(t, "the script has ended", func() bool {
		text, err := os.ReadFile(log.Name())
		st.Must(t, err)
		output = string(text)
		return strings.HasSuffix(output, "\n") && (strings.Contains(output, succeeded) || strings.Contains(output, failed))
	})
	_, value, ok := strings.Cut(output, succeeded)
	if !ok {
		t.Fatal(failed)
	}
	return strings.TrimSpace(value)
}

// run runs commands in the directory of the trial, and returns their output.
func (c *tlsTrial) run(t *testing.T, script string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = c.dir, c.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return string(out), err
}

func (c *tlsTrial) clientEnv(t *testing.T) []string {
	t.Helper()
	work := t.TempDir()
	return []string{"NACOS_ADDR=" + c.address, "JAVA_TOOL_OPTIONS=" + c.options, "NACOS_PASSWORD=" + c.password, "WORK=" + work, "HOME=" + work}
}

// checkSpring checks that the Spring Boot example registers, discovers and follows a config.
func (c *tlsTrial) checkSpring(t *testing.T, p *product, stopFirstNode bool) {
	t.Helper()
	if stopFirstNode { // the node in NACOS_ADDR, so the application needs the full list
		_, err := c.run(t, fmt.Sprintf("kill $(cat data-%[1]d/pharos.lock); flock data-%[1]d/pharos.lock true", c.nodes[0]))
		st.Must(t, err)
		c.env = append(c.env, "PHAROS_SERVER=https://"+loopback(c.nodes[1])+"/nacos", "PHAROS_CA=tls/ca.crt", "PHAROS_USER="+administrator)
	}
	port := server.FreePort(t)
	awaitOutput := startExample(t, p, append(c.clientEnv(t), fmt.Sprint("SERVER_PORT=", port)), port)
	_ = wait.Poll(t.Context(), func() error { // the JVM's startup is CPU-bound, so it gets a second time limit
		if homePage(t, port) == "" {
			return os.ErrDeadlineExceeded
		}
		return nil
	})
	awaitOutput("config: greeting=hello")
	awaitOutput("instances: 1")
	_, err := c.run(t, "export PHAROS_PASSWORD=$(sed -n s/^pharos.auth.admin.password=//p conf/application.properties)\n"+commandsUnder(t, "Change the config"))
	st.Must(t, err)
	awaitOutput("config: greeting=welcome")
}

// checkSDK checks that a Java SDK driver publishes, reads, registers and deregisters.
func (c *tlsTrial) checkSDK(t *testing.T, p *product) {
	t.Helper()
	_, err := c.run(t, `echo "$NACOS_PASSWORD" | pharos user create `+p.ID+`; echo 'roles: [sdk]' | pharos user set `+p.ID+` -; pharos user grant sdk ':*:*' rw`)
	st.Must(t, err)
	cmd := p.command(t.Context(), p.Run, append(c.clientEnv(t), "NACOS_USERNAME="+p.ID, "NAME="+p.ID, "PORT=9090")...)
	cmd.Stdin = strings.NewReader("check\n")
	out, err := cmd.CombinedOutput()
	st.Must(t, err)
	for _, check := range p.Checks {
		if !strings.Contains(string(out), "@ ok "+check+"\n") {
			t.Errorf("check %q did not pass:\n%s", check, tail(out))
		}
	}
}

// TestJavaOverTLS connects Java clients with the TLS settings of secure.md. Neither the nodes nor
// nginx accept plaintext gRPC, so a client that works uses TLS.
func TestJavaOverTLS(t *testing.T) {
	for _, c := range []struct {
		id            string
		proxied, long bool
	}{
		{springExample, false, false},
		{springExample, true, true},
		{"java-3", true, false},
		{"java-3", false, true},
		{"java-2", true, true},
		{"java-2", false, true},
	} {
		all := selectedProducts(t)
		i := slices.IndexFunc(all, func(p *product) bool { return p.ID == c.id })
		if i < 0 {
			continue
		}
		t.Run(fmt.Sprintf("%s/proxied=%v", c.id, c.proxied), func(t *testing.T) {
			if c.long {
				need.Long(t)
			}
			t.Parallel()
			trial := startTLSTrial(t, c.proxied)
			if !c.proxied {
				wait.Eventually(t, func() error { _, err := trial.run(t, "pharos doctor"); return err })
			}
			if c.id == springExample {
				trial.checkSpring(t, all[i], !c.proxied)
			} else {
				trial.checkSDK(t, all[i])
			}
		})
	}
}
