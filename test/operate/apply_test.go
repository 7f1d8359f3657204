package operate

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func (d *workspace) spawn(line string) *server.Program {
	return server.Spawn(d.t, d.home, "env", slices.Concat([]string{"-i"}, d.env(), strings.Fields(line))...)
}

func clientOf(t *testing.T, s *server.Server) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{Server: s.URL("")})
	must(t, err)
	return c
}

// killDuringApply starts "pharos config apply" and calls kill as soon as the first config exists.
// All configs must then appear on survivor.
func (d *workspace) killDuringApply(group string, survivor *server.Server, kill func(*server.Program)) {
	const files = 500
	for i := range files {
		d.write(fmt.Sprintf("conf/%s/%03d", group, i), "a")
	}
	count := func() int {
		all, _ := clientOf(d.t, survivor).Configs(d.t.Context(), client.ConfigKey{Group: group})
		return len(all)
	}
	p := d.spawn("pharos config apply conf --yes --timeout 2m -g " + group)
	wait.True(d.t, "the apply has begun", func() bool { return count() > 0 })
	kill(p)
	d.t.Logf("%s: %d of %d after the kill", group, count(), files)
	wait.Equal(d.t, "configs", files, count)
}

// This test kills real processes. The journal tests in service/config simulate a crash at every
// write.
func TestApplySurvivesKill(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	for victim, kill := range map[string]func(*server.Server, *server.Program){
		"command": func(_ *server.Server, p *server.Program) { p.End(os.Kill) },
		"server":  func(s *server.Server, _ *server.Program) { s.Kill(); s.Restart() },
	} {
		s := server.Start(t, server.Options{})
		newWorkspace(t, s).killDuringApply(victim, s, func(p *server.Program) { kill(s, p) })
	}
}

func TestApplyObeysPolicy(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	_, err := client.Do[bool](t.Context(), clientOf(t, d.server), http.MethodPut, "/v3/console/ext/namespace/policy",
		url.Values{"namespaceId": {"public"}, "protected": {"true"}, "noteRequired": {"true"}})
	must(t, err)
	d.write("conf/a", "1")
	d.runTranscript(`
$ ! pharos config apply conf --yes >/dev/null
pharos: … (add --confirm with the namespace ID)
$ ! pharos config apply conf --yes --confirm public >/dev/null
pharos: … (add --note)
$ pharos config apply conf --yes --confirm public --note why >/dev/null
Applied.`)
}

func TestWatchSurvivesRestart(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	d := newWorkspace(t, server.Start(t, server.Options{}))
	prints := func(p *server.Program, text string) {
		t.Helper()
		wait.True(t, text, func() bool { return strings.Contains(p.Output(), text) })
	}
	text, lines := d.spawn("pharos config watch a"), d.spawn("pharos service watch -o json")
	prints(text, "waiting for it")
	prints(lines, "[]\n")
	d.runTranscript("$ echo one | pharos config set a -\nconfig \"a\" published\n$ echo '{ephemeral: false}' | pharos service set orders -\nservice \"orders\" created")
	prints(text, "+one\n")
	prints(lines, `[{"name":"orders"`)
	d.server.Kill()
	prints(text, "retrying")
	d.server.Restart()
	d.runTranscript("$ echo two | pharos config set a -\nconfig \"a\" published")
	prints(text, "-one\n+two\n")
	if code := text.End(os.Interrupt); code != 0 {
		t.Errorf("status %d after Ctrl-C", code)
	}
}
