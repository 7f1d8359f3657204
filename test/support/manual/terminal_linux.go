package manual

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"unsafe"

	"github.com/pharos-registry/pharos/test/support/need"
)

// OpenTerminal returns the two ends of a new pseudo-terminal.
func OpenTerminal(t *testing.T) (screen, device *os.File) {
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
