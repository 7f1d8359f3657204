package readme_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/internal/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// The commands must work before and after the first login. test/usual runs the README's settings.
func TestReadmeCurlCommands(t *testing.T) {
	need.Program(t, "curl")
	script := strings.ReplaceAll(manual.Blocks(t, "../README.md", "sh")[1], "curl ", `curl -sS -w '\n' `)
	const want = "ok\n" + `{…"ip":"127.0.0.1","port":9090,…}` + "\ntrue\na: 1"
	for name, sh := range map[string]*manual.Shell{
		"without an administrator": manual.NewShell(t, server.Start(t, server.Options{})),
		"with an administrator":    manual.AfterQuickStart(t, server.Start(t, server.Options{})),
	} {
		if got := sh.Output(script); !manual.Matches(want, got) {
			t.Errorf("%s, the commands print\n%s\nwant\n%s", name, got, want)
		}
	}
}

func TestReadmeLoginCommands(t *testing.T) {
	need.Program(t, "curl")
	need.Program(t, "jq")
	blocks := manual.Blocks(t, "../README.md", "sh")
	setAPI, _, _ := strings.Cut(blocks[1], "\n")
	srv := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": "your-console-password"}})
	if got := manual.NewShell(t, srv).Output(setAPI + "\n" + strings.ReplaceAll(blocks[2], "curl ", "curl -sS ")); got != "true" {
		t.Errorf("the commands print %q, want true", got)
	}
}
