package start

import (
	"bufio"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestGreetingOnATerminal(t *testing.T) {
	t.Parallel()
	port, dir := strconv.Itoa(server.FreePort(t)), t.TempDir()
	cmd := exec.CommandContext(t.Context(), server.Binary(t), "--bind", "127.0.0.1", "--port", port, "--data", dir, "--set", "nacos.console.port=0")
	screen, device := manual.OpenTerminal(t)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, server.Environ(), device
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	_ = device.Close()
	_ = screen.SetReadDeadline(time.Now().Add(wait.Limit))
	var shown strings.Builder
	for lines := bufio.NewScanner(screen); !strings.Contains(shown.String(), "Ctrl-C") && lines.Scan(); {
		shown.WriteString(lines.Text() + "\n")
	}
	for _, want := range []string{" is running.\n", "  Console   http://127.0.0.1:" + port + "/nacos/\n", "  Data      " + dir + "\n", "There is no administrator yet."} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("%q is not on the terminal:\n%s", want, &shown)
		}
	}
}

func TestNoGreetingInALog(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	s := server.Start(t, server.Options{})
	s.Stop()
	for line := range strings.Lines(s.Log()) {
		if !strings.HasPrefix(line, `{"time":`) {
			t.Errorf("a line of the log is not JSON: %q", line)
		}
	}
}
