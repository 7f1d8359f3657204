//go:build unix

package agent

import (
	"errors"
	"os"
	"syscall"
)

// tryLock tries to lock f exclusively without blocking. It returns false only if another open file
// has the lock.
func tryLock(f *os.File) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
