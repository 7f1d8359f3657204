package docs_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// The commands run in the README's order, on a server without settings. test/usual runs the README's settings.
func TestReadmeCommands(t *testing.T) {
	need.Program(t, "curl")
	need.Program(t, "jq")
	server.OneNode(t, "starts a server without settings")
	blocks := manual.Blocks(t, "../README.md", "sh")
	sh := manual.NewShell(t, server.Start(t, server.Options{DefaultAuth: true}))
	run := func(script string) string { return sh.Output(strings.ReplaceAll(script, "curl ", `curl -sS -w '\n' `)) }
	const want = "ok\n" + `{…"ip":"127.0.0.1","port":9090,…}` + "\ntrue\na: 1"
	if got := run(blocks[1]); !manual.Matches(want, got) {
		t.Errorf("the first commands print\n%s\nwant\n%s", got, want)
	}

	setAPI, _, _ := strings.Cut(blocks[1], "\n")
	run(setAPI + "\n" + `curl "$API/auth/users/admin" -d password=your-console-password`)
	if got := run(blocks[1]); strings.Count(got, "requires a login") != 4 {
		t.Errorf("with an administrator, the first commands print\n%s\nwant four denials", got)
	}
	if got := run(setAPI + "\n" + blocks[2]); got != "true" {
		t.Errorf("the commands with a token print %q, want true", got)
	}
}
