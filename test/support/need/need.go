// Package need is the only place that skips tests. It words the reasons so that test/support/summary can
// collect them. If PHAROS_TEST_STRICT is set, as in .ci/run, a missing program, privilege or commit
// fails the test instead.
package need

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
)

// scope returns "check" under make check, "quick" under make test without FULL, "long" under make
// test-long, and "" otherwise.
func scope() string { return os.Getenv("PHAROS_TESTS") }

// Process marks a test that starts a process. Such tests are skipped under make check and -short.
func Process(tb testing.TB) {
	tb.Helper()
	if scope() == "check" || testing.Short() {
		Target(tb, "test")
	}
}

// Quick reports whether the tests run under make test without FULL.
func Quick() bool { return scope() == "quick" }

// Full skips an expensive test under make test, unless FULL is set as in CI. Starting a database
// server, an earlier release or, by default, a cluster of processes implies it.
func Full(tb testing.TB) {
	tb.Helper()
	if Quick() {
		Target(tb, "test FULL=1")
	}
}

// Long skips the test except under make test-long. Use it for tests that only repeat what other
// tests cover.
func Long(tb testing.TB) {
	tb.Helper()
	if scope() != "long" {
		Target(tb, "test-long")
	}
}

// Size returns long under make test-long, and usual otherwise. Use it for numbers of rounds, seeds
// or items.
func Size[T any](usual, long T) T {
	if scope() == "long" {
		return long
	}
	return usual
}

// Target skips a test that belongs to another make target.
func Target(tb testing.TB, target string) {
	tb.Helper()
	tb.Skipf("left out: make %s runs it", target)
}

// Missing skips a test that lacks a prerequisite, or fails it if PHAROS_TEST_STRICT is set. The
// argument completes the sentence "it needs …", and should explain how to get the prerequisite.
func Missing(tb testing.TB, what string) {
	tb.Helper()
	if os.Getenv("PHAROS_TEST_STRICT") != "" {
		tb.Fatalf("PHAROS_TEST_STRICT requires this test, and it needs %s", what)
	}
	tb.Skipf("left out: it needs %s", what)
}

// Linux calls Missing on other systems. The purpose completes the sentence "it needs Linux, …".
func Linux(tb testing.TB, purpose string) {
	tb.Helper()
	if runtime.GOOS != "linux" {
		Missing(tb, "Linux, "+purpose)
	}
}

// Unix calls Missing on Windows. The purpose completes the sentence "it needs a Unix system, …".
func Unix(tb testing.TB, purpose string) {
	tb.Helper()
	if runtime.GOOS == "windows" {
		Missing(tb, "a Unix system, "+purpose)
	}
}

// Program returns the path of a program that the test runs, or calls Missing if it is not
// installed. It implies Process.
func Program(tb testing.TB, name string) string {
	tb.Helper()
	Process(tb)
	for _, candidate := range []string{name, "/usr/sbin/" + name} { // Debian installs servers outside a user's PATH
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	Missing(tb, name+" ("+installCommand(name)+")")
	return ""
}

// installCommand returns the command that installs a program.
func installCommand(program string) string {
	if program == "coredns" || program == "h2spec" {
		return "make " + program
	}
	if slices.Contains([]string{"java", "mvn", "node", "npm", "python3"}, program) { // Debian's versions are too old
		return "install the version listed in docs/CONTRIBUTING.md"
	}
	debian, differs := map[string]string{
		"bwrap": "bubblewrap", "dig": "bind9-dnsutils", "dnsmasq": "dnsmasq-base", "getent": "libc-bin", "ip": "iproute2",
		"mariadb-install-db": "mariadb-server", "mariadbd": "mariadb-server",
		"named-compilezone": "bind9-utils", "nginx": "nginx-light libnginx-mod-stream",
		"mariadb": "mariadb-client", "mariadb-dump": "mariadb-client", "pg_dump": "postgresql-client", "psql": "postgresql-client",
		"nft": "nftables", "promtool": "prometheus", "slapadd": "slapd", "unshare": "util-linux",
	}[program]
	if !differs {
		debian = program
	}
	return "apt-get install " + debian
}
