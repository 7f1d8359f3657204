//go:build unix

package datadir

import (
	"errors"
	"os"
	"syscall"
)

// TryLock takes an exclusive lock on f, or returns ErrLocked if another process holds it. It
// succeeds on file systems that do not support locks, such as some network file systems.
func TryLock(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return ErrLocked
	case errors.Is(err, syscall.ENOLCK), errors.Is(err, syscall.ENOTSUP), errors.Is(err, syscall.ENOSYS):
		return nil
	default:
		return err
	}
}

// OwnerOf returns the owner of a file.
func OwnerOf(info os.FileInfo) Owner {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Owner{}
	}
	return Owner{UID: int(s.Uid), GID: int(s.Gid), hardLinked: !info.IsDir() && s.Nlink > 1}
}
