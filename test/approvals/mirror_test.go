package approvals

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestManual(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.console.mask": "true"}, DefaultAuth: true})
	d := workspaceOf(t, manual.AfterQuickStart(t, s))
	d.runTranscript(manual.Code(t, "configs.md", "console") + manual.Code(t, "change-control.md", "console"))
	d.runTranscript(readRepoFile(t, "test/approvals/testdata/drafts.txt"))
}

func TestAPipelineWithAToken(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t)
	d.expect("POST /v3/auth/user/admin?password="+password, "^200")
	d.runTranscript(readRepoFile(t, "test/approvals/testdata/tokens.txt"))
}

func TestMirrorEdgeCases(t *testing.T) {
	t.Parallel()
	newWorkspace(t).runTranscript(readRepoFile(t, "test/approvals/testdata/mirror.txt"))
}

// Each publish must become exactly one commit with its own content, even with more than one page of
// history, two concurrent mirrors and a server restart.
func TestMirrorMissesNothing(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	d := newWorkspace(t)
	var want []string
	publish := func(n int) {
		for range n {
			d.expect(fmt.Sprintf("POST /v1/cs/configs?group=G&dataId=c%d&content=v%d", len(want)%3, len(want)), "^200")
			want = append(want, fmt.Sprint("+v", len(want)))
		}
	}
	caughtUp := func() {
		wait.Equal(t, "the commits", strconv.Itoa(len(want)), func() string { return d.shell.Output("git -C r.git rev-list --count main") })
	}
	start := func() *server.Program {
		return server.Spawn(t, d.home, "env", slices.Concat([]string{"-i"}, d.shell.Environ(), strings.Fields("pharos config mirror r.git --two-way"))...)
	}
	d.runTranscript("$ git init -q --bare r.git")
	publish(210)
	first := start()
	wait.Equal(t, "the first round", true, func() bool { return strings.Contains(first.Output(), "Pushed") })
	d.s.Kill()
	d.s.Restart()
	publish(5)
	caughtUp()
	second := start()
	publish(30)
	caughtUp()
	second.End(os.Interrupt)
	if code := first.End(os.Interrupt); code != 0 {
		t.Errorf("status %d after Ctrl-C", code)
	}
	d.runTranscript("$ pharos config mirror r.git --once\n$ git -C r.git log --reverse -p | grep '^+v'\n" + strings.Join(want, "\n"))
}

func TestMirrorStopsOnDataLoss(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t)
	d.runTranscript(`$ git init -q --bare r.git; for c in a b; do echo 1 | pharos config set $c - -g G; done; pharos config mirror r.git --once
config "a" published
config "b" published
Pushed …; new config changes: 2.`)
	d.shell.Server = startWithMasking(t)
	// The mirror identifies a publish by its history ID and timestamp, so use up the IDs that the
	// first server assigned.
	d.runTranscript(`$ pharos namespace create other >/dev/null 2>&1; for c in a b; do echo 1 | pharos config set $c - -n other; done
config "a" published
config "b" published
$ pharos config mirror r.git --once --two-way
pharos: mirroring stopped because the server seems to have lost data: 2 of the branch's files…
exit status 1
$ echo 2 | pharos config set a - -g G; pharos config mirror r.git --once --accept-loss 0000000; git -C r.git show main:G/b
config "a" published
pharos: mirroring stopped because the server seems to have lost data: 1 … such as G/b…
1
$ pharos config mirror r.git --once --accept-loss $(git -C r.git rev-parse main); git -C r.git ls-tree --name-only main:G
Pushed …; new config changes: 1.
a`)
}

func TestMirrorNamesTheSecretsInItsHistory(t *testing.T) {
	t.Parallel()
	newWorkspace(t).runTranscript(`$ git init -q --bare r.git; printf hunter2 | pharos config set db.password - -g G
config "db.password" published
$ printf 'map: Zq8xKv3LmW7pRt2YbN5cJh9D\nallow-credentials: true\n' | pharos config set a.yml - -g G
config "a.yml" published
$ pharos config mirror r.git --once --secrets
Pushed …; new config changes: 2.
$ pharos config mirror r.git --once --two-way
Warning: these values are now masked, but earlier commits contain them, so rotate them:
  G/a.yml: map
  G/db.password: db.password
Pushed …; new config changes: 0.
$ pharos config mirror r.git --once --two-way; git -C r.git show main:G/a.yml main:G/db.password; echo; git -C r.git log -1 | grep -c G/
map: ___MASKED___
allow-credentials: true
___MASKED___
2
$ pharos config export conf --masked
Masked in namespace public only because the values look like secrets:
  G/a.yml: map
configs exported to "conf"
$ pharos config apply conf -y >/dev/null 2>&1; pharos config get G/db.password
hunter2`)
}
