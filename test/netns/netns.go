// Package netns gives a test a network of its own, with loopback alone, whose settings it may change.
package netns

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/need"
)

// outside is the variable that names the network of the process that has called Enter.
const outside = "PHAROS_TEST_OUTSIDE"

func current() string {
	name, _ := os.Readlink("/proc/self/ns/net")
	return name
}

func inside() bool {
	left, now := os.Getenv(outside), current()
	return left != "" && now != "" && now != left
}

// Enter runs a top-level test again, in a process with a new network and the further
// environment, and returns true there. Where it returns false the test is over.
func Enter(t *testing.T, env ...string) bool {
	t.Helper()
	ip, unshare := need.Program(t, "ip"), need.Program(t, "unshare")
	if inside() {
		if out, err := exec.CommandContext(t.Context(), ip, "link", "set", "lo", "up").CombinedOutput(); err != nil {
			t.Fatalf("ip: %v: %s", err, out)
		}
		return true
	}
	for _, flags := range []string{"-n", "-rn"} {
		if current() == "" || exec.CommandContext(t.Context(), unshare, flags, "test", "-w", "/proc/sys/net/ipv4/ping_group_range").Run() != nil {
			continue
		}
		cmd := exec.CommandContext(t.Context(), unshare, flags, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(append(os.Environ(), env...), outside+"="+current())
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Fatalf("in its own network: %v\n%s", err, out)
		}
		return false
	}
	need.Missing(t, "the right to make a network namespace and to change its settings (root, or user namespaces; a writable /proc/sys)")
	return false
}

// Set changes a setting such as net.ipv4.ping_group_range, and never that of the machine.
func Set(t *testing.T, name, value string) {
	t.Helper()
	if !inside() || !strings.HasPrefix(name, "net.") {
		t.Fatalf("%s is not a setting of the test's own network: call Enter first", name)
	}
	if err := os.WriteFile("/proc/sys/"+strings.ReplaceAll(name, ".", "/"), []byte(value), 0o600); err != nil {
		t.Fatal(err)
	}
}

// AllowPing lets this process and its children send echo requests, which a new network forbids.
func AllowPing(t *testing.T) {
	t.Helper()
	group := strconv.Itoa(os.Getegid())
	Set(t, "net.ipv4.ping_group_range", group+" "+group)
}
