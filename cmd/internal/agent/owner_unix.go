//go:build unix

package agent

import (
	"os"
	"syscall"
)

// preserveOwner gives a file the owner and group of old, if this user is permitted to.
func preserveOwner(path string, old os.FileInfo) {
	if s, ok := old.Sys().(*syscall.Stat_t); ok {
		_ = os.Lchown(path, -1, int(s.Gid))
		_ = os.Lchown(path, int(s.Uid), -1)
	}
}
