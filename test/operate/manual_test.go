package operate

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// workspace is a user's home directory, with pharos on the PATH.
type workspace struct {
	t      *testing.T
	server *server.Server
	home   string
	shell  *manual.Shell
}

const password = "first password"

func newWorkspace(t *testing.T, s *server.Server) *workspace {
	t.Helper()
	sh := manual.NewShell(t, s, "PASSWORD="+password)
	d := &workspace{t, s, sh.Home, sh}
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

func (d *workspace) env() []string { return d.shell.Environ() }

func (d *workspace) runTranscript(transcript string) {
	d.t.Helper()
	d.shell.Run(transcript)
}

func TestCommandManual(t *testing.T) {
	t.Parallel()
	manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true})).Run(manual.Code(t, "cli.md", "console"))
}

// The first example creates the administrator, so a reader of the quick start skips it.
func TestSecurityPageFirstExample(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "needs a server without an authentication setting, and a cluster requires one")
	manual.NewShell(t, server.Start(t, server.Options{DefaultAuth: true})).Run(manual.Blocks(t, "secure.md", "console")[0])
}

// The TLS steps are run by test/integrations.
func TestSecurityPage(t *testing.T) {
	t.Parallel()
	examples := manual.Blocks(t, "secure.md", "console")
	manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true})).Run(strings.Join(examples[1:], ""))
}

func TestRulePresetExample(t *testing.T) {
	t.Parallel()
	manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true})).Run(manual.Code(t, "reference/traffic-behavior.md", "console"))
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

func TestStatusOfStandaloneServer(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "asks for the role of a standalone server")
	transcript, err := os.ReadFile("testdata/standalone.txt")
	must(t, err)
	newAuthWorkspace(t).runTranscript(string(transcript))
}
