package approvals

import "testing"

func TestDirectoryTranscripts(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"strays", "checkouts", "mirror-strays"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newWorkspace(t).runTranscript(readRepoFile(t, "test/approvals/testdata/"+name+".txt"))
		})
	}
}

// A large backlog is batched into a few commits that contain every version, and is not committed
// twice.
func TestMirrorBatchesBacklog(t *testing.T) {
	t.Parallel()
	newWorkspace(t).runTranscript(`$ git init -q --bare r.git; mkdir -p t/G; for v in 1 2; do for i in {1..260}; do echo v$v >t/G/$i; done; pharos config apply t --yes --timeout 5m >/dev/null; done
Applied.
Applied.
$ pharos config mirror r.git --once 2>&1 | tail -2; pharos config mirror r.git --once
Pushing 520 config changes.
Pushed …; new config changes: 520.
$ test $(git -C r.git rev-list --count main) -lt 20 && git -C r.git log -p | grep -c '^+v'
520`)
}
