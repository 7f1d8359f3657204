package packages

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

// bootDebian starts systemd in a clean Debian system with access to the release files, and returns
// a root shell in that system.
func bootDebian(t *testing.T, last, next release) shell {
	t.Helper()
	need.Program(t, "bwrap")
	outside := hostShell(t).withEnv("T="+t.TempDir(), "DEBIAN="+preparedPath("debian"), "LAST="+last.dir, "NEXT="+next.dir)
	outside = outside.withEnv("CGROUP=" + outside.run(`mktemp -d "$(findmnt -fnt cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/pharos-test.XXXXXX"`))
	cmd := exec.CommandContext(t.Context(), "testdata/boot")
	cmd.Env, cmd.SysProcAttr = outside.env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the test context has killed the process
		outside.await(`find "$CGROUP" -depth -type d -delete`)
	})
	// Wait until the process runs systemd. Before that, it may still use the host's root file
	// system.
	const pid = `jq '."child-pid"' "$T/info"`
	outside.await(`grep -x systemd "/proc/$(` + pid + `)/comm"`)
	sh := shell{
		t: t, dir: "/", enter: []string{"nsenter", "--all", "--root", "--target", outside.run(pid)},
		env: []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"},
	}
	sh.await("systemctl is-active multi-user.target")
	return sh
}

func testArchive(t *testing.T, last, next release) {
	t.Helper()
	page, machine := manualTranscripts(t, "Install from an archive", 2), bootDebian(t, last, next)
	for i, r := range []release{last, next} {
		sh := machine.forRelease(r)
		sh.runTranscript(page[0])
		if i == 0 {
			sh.writeTestData()
		}
		sh.checkTestData()
		sh.checkVersion("$(cat ~/pharos-data/pharos.lock)", r)
		sh.runTranscript(page[1])
	}
	machine.checkFails(curl, "connect")
	machine.checkOutput("rm -r ~/pharos; find / -xdev -path /tmp -prune -o -name '*pharos*' -print -prune | sort", "/root/pharos-data\n/root/pharos.log")
}

// The package formats are numbered in the order of their commands in the manual.
const (
	deb = iota
	rpm
)

func testService(t *testing.T, format int, last, next release) {
	t.Helper()
	const pid = "$(systemctl show -P MainPID pharos)"
	page, sh := manualTranscripts(t, "Install a deb or rpm package", 5), bootDebian(t, last, next).forRelease(next)
	install, start, remove := page[format], page[2], page[3+format]
	defer func() {
		if t.Failed() {
			t.Log(sh.run("journalctl -n 40"))
		}
	}()
	if format == rpm { // the RPM database does not list Debian's packages
		sh.run(`cd /root; printf '%s\n' 'Name: base' 'Version: 1' 'Release: 1' 'Summary: base' 'License: none' \
			'Provides: /bin/sh /usr/sbin/useradd /usr/sbin/groupadd' %description %files >base.spec
			rpmbuild -bb base.spec; rpm -i rpmbuild/RPMS/*/base*.rpm`)
	}
	sh.forRelease(last).runTranscript(install)
	sh.checkFails("systemctl is-active pharos", "inactive")
	sh.checkOutput("systemd-analyze verify pharos.service 2>&1", "")
	sh.runTranscript(start)
	sh.writeTestData()
	sh.checkVersion(pid, last)

	const settings = " /etc/pharos/application.properties"
	running := sh.run("echo " + pid)
	sh.run("sed -i 's/^nacos.core.auth.enabled/#&/'" + settings)
	sh.checkFails(strings.TrimPrefix(install, "$ "), "pharos.auth.mode=observe")
	sh.checkOutput("echo "+pid, running)
	sh.run("sed -i 's/^#nacos.core.auth.enabled/nacos.core.auth.enabled/'" + settings)

	// checkTestData sends a request without credentials, which the doctor would report.
	sh.run("printf '%s\\n' PHAROS_DNS_PORT=53 PHAROS_DOCTOR_SKIP=access_denied >/etc/pharos/environment")
	sh.runTranscript(install)
	sh.checkTestData()
	sh.checkVersion(pid, next)
	sh.run(`systemctl is-enabled pharos; grep "$PHAROS_PASSWORD" /etc/pharos/application.properties; : </dev/tcp/127.0.0.1/53`)
	sh.checkOutput("stat -c '%U:%G %a' /proc/"+pid+" /etc/pharos /var/lib/pharos", "pharos:pharos 555\nroot:pharos 750\npharos:pharos 700")
	sh.checkFails("nsenter -m -t "+pid+" touch /var/probe", "Read-only")
	sh.run("pharos doctor --user nacos")

	sh.run("rm /etc/pharos/environment; kill -9 " + pid)
	sh.checkTestData()

	sh.runTranscript(remove)
	sh.checkFails(curl, "connect")
	sh.checkOutput("find /usr /etc/systemd -name '*pharos*'", "")
	sh.run("test ! -e /etc/pharos/application.properties")

	sh.runTranscript(install)
	sh.run("systemctl start pharos")
	sh.checkTestData()
}
