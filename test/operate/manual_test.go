package operate

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
)

// workspace is a user's home directory, with pharos on the PATH.
type workspace struct {
	t      *testing.T
	server *server.Server
	home   string
}

const password = "first password"

func newWorkspace(t *testing.T, s *server.Server) *workspace {
	t.Helper()
	need.Program(t, "bash")
	d := &workspace{t, s, t.TempDir()}
	must(t, os.Symlink(server.Binary(t), filepath.Join(d.home, "pharos")))
	d.write(".gitconfig", "[user]\nname = Ann\nemail = ann@example.com\n[init]\ndefaultBranch = main\n[maintenance]\nauto = false\n")
	return d
}

// newAuthWorkspace returns a workspace for a new server that requires authentication.
func newAuthWorkspace(t *testing.T) *workspace {
	t.Helper()
	need.Program(t, "git")
	s := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.console.mask": "true"}})
	resp, err := http.PostForm(s.URL("/v3/auth/user/admin"), url.Values{"password": {password}})
	must(t, err)
	must(t, resp.Body.Close())
	return newWorkspace(t, s)
}

func (d *workspace) write(name, text string) {
	name = filepath.Join(d.home, name)
	must(d.t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(d.t, os.WriteFile(name, []byte(text), 0o600))
}

func (d *workspace) env() []string {
	return []string{
		"HOME=" + d.home, "TMPDIR=" + d.home, "PATH=" + d.home + ":" + os.Getenv("PATH"),
		"PASSWORD=" + password, "PHAROS_SERVER=" + d.server.URL(""), server.CoverEnv(),
	}
}

// runTranscript runs the commands of a transcript. Each command must succeed and print the lines
// that follow it, in which … matches any text within a line.
func (d *workspace) runTranscript(transcript string) {
	d.t.Helper()
	transcript = regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(transcript, "")
	commands := strings.Split("\n"+strings.ReplaceAll(transcript, "127.0.0.1:8848", d.server.Addr()), "\n$ ")[1:]
	if len(commands) == 0 {
		d.t.Fatal("there are no commands")
	}
	for _, c := range commands {
		line, want, _ := strings.Cut(strings.TrimSpace(c), "\n")
		cmd := exec.CommandContext(d.t.Context(), "bash", "-c", line)
		cmd.Dir, cmd.Env = d.home, d.env()
		out, err := cmd.CombinedOutput()
		if like := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "\n?$"); err != nil || !like.Match(out) {
			d.t.Errorf("$ %s: %v\n%s\nwant\n%s", line, err, out, want)
		}
	}
}

func TestCommandManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs/cli.md"))
	must(t, err)
	var all strings.Builder
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllSubmatch(page, -1) {
		all.Write(block[1])
	}
	newAuthWorkspace(t).runTranscript(all.String())
}

func TestCommandTasks(t *testing.T) {
	t.Parallel()
	transcript, err := os.ReadFile("testdata/tasks.txt")
	must(t, err)
	newAuthWorkspace(t).runTranscript(string(transcript))
}

func TestCommandEdgeCases(t *testing.T) {
	t.Parallel()
	transcript, err := os.ReadFile("testdata/edges.txt")
	must(t, err)
	newAuthWorkspace(t).runTranscript(string(transcript))
}
