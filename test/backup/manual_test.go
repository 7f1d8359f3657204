package backup

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

const errorTranscript = `
$ pharos backup save monday.zip; echo $?
pharos: monday.zip already exists
4
$ pharos backup save x.zip --from ../pharos.db; ls -A | grep 'x.zip\|part'
pharos: backup name must end with .zip …
exit status 1
$ pharos backup show --from gone.zip; echo $?
pharos: backup gone.zip not found …
3
$ pharos backup show --at 9999h
pharos: history is retained for only 30 days…
exit status 1
$ pharos backup restore --at 1h --prune --dry-run >/dev/null; echo $?
To apply, run the command without --dry-run.
7
$ cp monday.zip "$DATA/backups" && pharos backup restore --from monday.zip
Nothing to restore in namespace public.
$ pharos backup restore --from monday.zip -n other --prune --yes
pharos: nothing is known of the namespace other at that time
exit status 3
$ grep -q '"backup":""' "$DATA/audit.log" && echo audited
audited`

func TestManual(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	s := server.Start(t, server.Options{Settings: settingMap{"nacos.functionMode": "config"}, DefaultAuth: true})
	manual.NewShell(t, s).Run("$ pharos backup save anonymous.zip\n…\nexit status 5")
	sh := manual.AfterQuickStart(t, s)
	sh.Env = append(sh.Env, "DATA="+s.Dir)
	sh.Run(manual.Code(t, "storage.md", "console") + errorTranscript)
}
