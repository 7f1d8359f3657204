package start

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// openTerminal returns the two ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (screen, device *os.File) {
	t.Helper()
	fd, err := syscall.Open("/dev/ptmx", syscall.O_RDWR|syscall.O_NOCTTY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		need.Missing(t, "a pseudo-terminal: "+err.Error())
	}
	screen = os.NewFile(uintptr(fd), "terminal")
	t.Cleanup(func() { _ = screen.Close() })
	var locked, number uint32
	for request, value := range map[uintptr]*uint32{syscall.TIOCSPTLCK: &locked, syscall.TIOCGPTN: &number} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(value))); errno != 0 {
			t.Fatal(errno)
		}
	}
	if device, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	return screen, device
}

func TestGreetingOnATerminal(t *testing.T) {
	t.Parallel()
	port, dir := strconv.Itoa(server.FreePort(t)), t.TempDir()
	cmd := exec.CommandContext(t.Context(), server.Binary(t), "--bind", "127.0.0.1", "--port", port, "--data", dir, "--set", "nacos.console.port=0")
	screen, device := openTerminal(t)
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
	s := server.Start(t, server.Options{})
	s.Stop()
	for line := range strings.Lines(s.Log()) {
		if !strings.HasPrefix(line, `{"time":`) {
			t.Errorf("a line of the log is not JSON: %q", line)
		}
	}
}
