package packages

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const password = "a first password"

var fullRun = os.Getenv("PHAROS_PACKAGES") == "full"

func TestPackages(t *testing.T) {
	if os.Getenv("PHAROS_PACKAGES") == "" {
		need.Target(t, "packages-check")
	}
	if os.Geteuid() != 0 || runtime.GOARCH != "amd64" || hostShell(t).run("ip route show default") != "" {
		need.Missing(t, "root's rights on amd64, and the network of scripts/alone")
	}
	t.Setenv("PATH", preparedPath("short/bin")+":"+os.Getenv("PATH")+":"+preparedPath("full/bin"))
	t.Setenv("TOOLCHAIN", "local") // the tests have no network
	next := buildRelease(t, "1.0.0-rc.10", server.Static(t))
	last := next
	if fullRun {
		releases := server.Releases()
		last = buildRelease(t, "1.0.0-rc.9", server.Release(t, releases[len(releases)-1]))
	}
	net := newNetwork(t)
	t.Run("files", func(t *testing.T) { testFiles(t, next) })
	t.Run("dockerfile", func(t *testing.T) { testDockerfile(t, next) })
	t.Run("compose", func(t *testing.T) { testDocker(t, net, "compose.yaml", last, next) })
	t.Run("values", func(t *testing.T) { testValues(t, next) })
	t.Run("effects", func(t *testing.T) { testValueEffects(t, next) })
	if !fullRun {
		return
	}
	t.Run("versions", testVersions)
	t.Run("archive", func(t *testing.T) { testArchive(t, last, next) })
	t.Run("deb", func(t *testing.T) { testService(t, deb, last, next) })
	t.Run("rpm", func(t *testing.T) { testService(t, rpm, last, next) })
	t.Run("image", func(t *testing.T) { testDocker(t, net, "", last, next) })
	t.Run("compose-cluster", func(t *testing.T) { testDocker(t, net, "compose.cluster.yaml", last, next) })
	t.Run("platforms", func(t *testing.T) { testPlatforms(t, buildRelease(t, next.version, "")) })
}

func preparedPath(name string) string { return filepath.Join(server.Root(), ".bin/packages", name) }

// release is the output of one run of scripts/package.
type release struct {
	version, dir  string
	binaryVersion string // the version that the binary reports
	image         image
}

// buildRelease packages binary for linux/amd64. If binary is empty, it builds and packages all
// platforms.
func buildRelease(t *testing.T, version, binary string) release {
	t.Helper()
	r := release{version: version, dir: t.TempDir(), binaryVersion: version}
	sh := hostShell(t).withEnv("VERSION="+version, "OUT="+r.dir, "BINARY="+binary, "LEVEL=1")
	if binary == "" {
		sh.run("scripts/package")
	} else {
		sh.run("scripts/package linux/amd64")
		r.binaryVersion = strings.Fields(sh.run(`"$BINARY" version`))[1]
	}
	r.image = unpack(t, r)
	return r
}

// shell runs bash command lines in a fixed directory and environment.
type shell struct {
	t      *testing.T
	dir    string
	env    []string
	enter  []string                      // command prefix that enters another root file system
	docker func(sh shell, args []string) // replaces the docker command in runTranscript
}

func hostShell(t *testing.T) shell {
	t.Helper()
	return shell{t: t, dir: server.Root(), env: server.Environ()}
}

func (s shell) withEnv(env ...string) shell {
	s.env = slices.Concat(s.env, env)
	return s
}

// forRelease returns a shell in the release's directory, with the variables that the manual uses.
func (s shell) forRelease(r release) shell {
	s.dir = r.dir
	return s.withEnv("VERSION="+r.version, "PHAROS_PASSWORD="+password, "REGISTRY=registry.test", "LINUX=pharos_"+r.version+"_linux_amd64")
}

// try runs line and returns its standard output. The error includes the standard error.
func (s shell) try(line string) (string, error) {
	args := append(slices.Clip(s.enter), "bash", "-eo", "pipefail", "-c", `cd "$0"; `+line, s.dir)
	cmd := exec.CommandContext(context.WithoutCancel(s.t.Context()), args[0], args[1:]...) // cleanup functions also run commands
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = s.env, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("$ %s: %w\n%s%s", line, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	must(s.t, err)
	return out
}

func (s shell) checkOutput(line, want string) {
	s.t.Helper()
	if got := s.run(line); got != want {
		s.t.Fatalf("$ %s\n%s\nwant\n%s", line, got, want)
	}
}

func (s shell) checkFails(line, reason string) {
	s.t.Helper()
	if out, err := s.try("exec 2>&1; " + line); err == nil || !strings.Contains(out, reason) {
		s.t.Fatalf("$ %s\n%s\nwant a failure with %q", line, out, reason)
	}
}

func (s shell) await(line string) {
	s.t.Helper()
	wait.Eventually(s.t, func() error { _, err := s.try(line); return err })
}

// decode runs line and decodes its JSON or YAML output.
func (s shell) decode(line string, into any) {
	s.t.Helper()
	must(s.t, yaml.Unmarshal([]byte(s.run(line)), into))
}

// runTranscript runs the commands of a transcript and checks any output that the transcript shows.
// It returns a shell with the variables that the commands exported.
func (s shell) runTranscript(transcript string) shell {
	s.t.Helper()
	for _, command := range strings.Split("\n"+strings.ReplaceAll(transcript, "\\\n", ""), "\n$ ")[1:] {
		line, want, _ := strings.Cut(strings.TrimSpace(command), "\n")
		if args, ok := strings.CutPrefix(line, "docker "); ok {
			s.docker(s, strings.Split(s.run(`printf '%s\n' `+args), "\n"))
		} else if assignment, ok := strings.CutPrefix(line, "export "); ok {
			name, _, _ := strings.Cut(assignment, "=")
			s = s.withEnv(name + "=" + s.run(line+"; printenv "+name))
		} else if out := s.run(line); want != "" && out != want {
			s.t.Fatalf("$ %s\n%s\nwant\n%s", line, out, want)
		}
	}
	return s
}

// manualTranscripts returns the transcripts in a section of docs/install.md. It checks their count,
// so that a new transcript cannot go untested.
func manualTranscripts(t *testing.T, heading string, count int) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs/install.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) != count {
		t.Fatalf("%s has %d transcripts, want %d", heading, len(blocks), count)
	}
	return blocks
}

const (
	curl     = "curl -fsS -m 120 127.0.0.1:8848/nacos"
	instance = `/v1/ns/instance --oauth2-bearer "$TOKEN" -d 'serviceName=orders&ip=127.0.0.1&port=8848&ephemeral=false'`
)

// logIn returns a shell with the administrator's token in TOKEN.
func (s shell) logIn() shell {
	s.t.Helper()
	return s.runTranscript(manualTranscripts(s.t, "Verify the installation", 3)[0])
}

// writeTestData stores a config and a persistent instance.
func (s shell) writeTestData() {
	s.t.Helper()
	s = s.logIn().runTranscript(manualTranscripts(s.t, "Verify the installation", 3)[1])
	s.await(curl + instance)
}

// checkTestData checks that the data from writeTestData exists, that the administrator can log in,
// that other callers are denied, and that the console is served.
func (s shell) checkTestData() {
	s.t.Helper()
	s = s.logIn().runTranscript(manualTranscripts(s.t, "Verify the installation", 3)[2])
	s.checkFails(curl+"/v1/cs/configs -G -d 'dataId=app&group=DEFAULT_GROUP'", "403")
	s.await(curl + instance + " -G | grep orders")
	s.await(curl + `/v1/auth/login -d username=nacos --data-urlencode "password=$PHAROS_PASSWORD" | grep accessToken`)
	s.run(curl + "/ | grep '<script'")
}

// checkVersion checks that the process pid runs the binary of release r.
func (s shell) checkVersion(pid any, r release) {
	s.t.Helper()
	s.checkOutput(fmt.Sprintf("/proc/%v/exe version | cut -d' ' -f2", pid), r.binaryVersion)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
