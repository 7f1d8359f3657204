//go:build unix

package agent

import (
	"errors"
	"os"
	"syscall"
)

// tryLock locks a file, and returns false if another open file has the lock.
func tryLock(f *os.File) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
