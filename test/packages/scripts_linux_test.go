package packages

import (
	"os"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

// installer runs dpkg or rpm with the packages' real scripts, in a copy-on-write view of this machine.
type installer struct {
	shell

	install string // command that installs the package whose version is in V
}

// scriptsOf080 is the commit of the last release whose postinst ignores its arguments.
const scriptsOf080 = "2113016b"

const (
	settingsFile = "/etc/pharos/application.properties"
	choices      = "grep -hE '^(nacos.core.auth.enabled|pharos.auth.mode)' " + settingsFile + " | xargs"
)

// newInstallers builds version 1 with the scripts of 0.8.0, and versions 2 and 3 with the current ones. It
// returns a function for each format that creates a clean machine.
func newInstallers(t *testing.T) map[string]func(*testing.T) installer {
	t.Helper()
	if os.Getenv("PHAROS_PACKAGES") == "" {
		need.Target(t, "packages-check")
	}
	need.Program(t, "rpmbuild")
	sh := hostShell(t).withEnv("OUT=" + t.TempDir())
	if _, err := sh.try("git cat-file -e " + scriptsOf080 + "; unshare --mount true"); err != nil {
		need.Missing(t, "root's rights, and a clone with the commit "+scriptsOf080)
	}
	sh.run("test/packages/testdata/stub-packages " + scriptsOf080)
	all := map[string]func(*testing.T) installer{}
	for format, install := range map[string]string{"deb": `dpkg -i "$OUT/$V.deb"`, "rpm": `rpm -U --nodeps "$OUT/$V.rpm"`} {
		all[format] = func(t *testing.T) installer {
			t.Helper()
			machine := sh
			machine.t, machine.enter = t, []string{"unshare", "--mount", "testdata/overlay", t.TempDir()}
			return installer{machine, install}
		}
	}
	return all
}

func TestPackageScriptsAndTheAuthChoice(t *testing.T) {
	for format, newMachine := range newInstallers(t) {
		t.Run(format+" first installation", func(t *testing.T) {
			m := newMachine(t)
			m.run("V=2; " + m.install)
			m.checkOutput(choices, "nacos.core.auth.enabled=true")
			m.run("sed -i s/enabled=true/enabled=false/ " + settingsFile + "; V=3; " + m.install)
			m.checkOutput(choices, "nacos.core.auth.enabled=false")
		})
		for name, choose := range map[string]string{
			"settings file":    "echo 'pharos.auth.mode = observe' >>" + settingsFile,
			"environment file": `echo 'PHAROS_AUTH_MODE="observe"' >/etc/pharos/environment`,
			"drop-in file":     "cd /etc/systemd/system; mkdir pharos.service.d; echo Environment=NACOS_AUTH_ENABLE=false >pharos.service.d/a.conf",
		} {
			t.Run(format+" upgrade with a choice in the "+name, func(t *testing.T) {
				m := newMachine(t)
				m.run("V=1; " + m.install + "; rm /etc/restarts; printf '#NACOS_AUTH_ENABLE=true\nPHAROS_AUTH_MODE=\n' >/etc/pharos/environment")
				for _, line := range []string{"nacos.core.auth.enabled=true", "pharos.auth.mode=observe"} {
					m.checkFails("V=2; "+m.install, line)
				}
				m.checkOutput("test ! -e /etc/restarts; cat /usr/bin/pharos", "1")

				m.run(choose + "; V=2; " + m.install)
				m.checkOutput("cat /usr/bin/pharos /etc/restarts", "2\ntry-restart pharos.service")
				m.run("! grep ^nacos.core.auth.enabled " + settingsFile)
			})
		}
	}
}
