package backup

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/server"
)

// codeBlocks returns the concatenated code blocks of docs/storage.md that are in language and start
// with prefix.
func codeBlocks(t *testing.T, language, prefix string) string {
	t.Helper()
	page, err := os.ReadFile(server.Root() + "/docs/storage.md")
	st.Must(t, err)
	var all strings.Builder
	for _, block := range regexp.MustCompile("(?s)```"+language+"(\n"+regexp.QuoteMeta(prefix)+".*?)\n```").FindAllSubmatch(page, -1) {
		all.Write(block[1])
	}
	if all.Len() == 0 {
		t.Fatalf("docs/storage.md has no %s block that starts with %q", language, prefix)
	}
	return all.String()
}

const errorTranscript = `
$ pharos backup save monday.zip; echo $?
pharos: monday.zip already exists
4
$ pharos backup save x.zip --from ../pharos.db; ls -A | grep 'x.zip\|part'
pharos: backup name must end with .zip …
$ pharos backup show --from gone.zip; echo $?
pharos: backup gone.zip not found …
3
$ pharos backup show --at 9999h
pharos: history is retained for only 30 days…
$ pharos backup restore --at 1h --prune --dry-run >/dev/null; echo $?
7
$ cp monday.zip "$DATA/backups" && pharos backup restore --from monday.zip
Nothing to restore.
$ pharos backup restore --from monday.zip -n other --prune --yes
pharos: nothing is known of the namespace other at that time
$ grep -q '"backup":""' "$DATA/audit.log" && echo audited
audited`

func TestManual(t *testing.T) {
	t.Parallel()
	s, home := server.Start(t, server.Options{Settings: settingMap{"nacos.functionMode": "config"}}), t.TempDir()
	st.Must(t, os.Symlink(server.Binary(t), home+"/pharos"))
	play := func(transcript string) {
		for _, step := range strings.Split(transcript, "\n$ ")[1:] {
			line, want, _ := strings.Cut(step, "\n")
			cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
			cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "PATH=" + home + ":" + os.Getenv("PATH"), "DATA=" + s.Dir, server.CoverEnv()}
			out, _ := cmd.CombinedOutput()
			if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "\n?$").Match(out) {
				t.Errorf("$ %s\n%s\nwant\n%s", line, out, want)
			}
		}
	}
	play("\n$ pharos backup save anonymous.zip --server " + s.URL("") + "; echo $?\n…\n5")
	(&adminSession{Server: s, t: t}).do("POST /v3/auth/user/admin?password=" + password)
	play("\n$ echo '" + password + "' | pharos login local --user nacos --server " + s.URL("") + "\n…" + codeBlocks(t, "console", "") + errorTranscript)
}
