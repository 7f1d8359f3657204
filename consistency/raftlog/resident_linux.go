package raftlog

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// releasePages drops the pages of this process's read-only mappings of a file. Otherwise, every
// page ever read would count as resident memory. The pages stay in the OS page cache, so reading
// them again usually costs only a page fault.
func releasePages(path string) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return
	}
	if path, err = filepath.Abs(path); err != nil {
		return
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(maps)) {
		// The fields are address range, permissions, offset, device, inode and path.
		area, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if !strings.HasPrefix(rest, "r--s ") || !strings.HasSuffix(rest, " "+path) {
			continue
		}
		from, to, _ := strings.Cut(area, "-")
		start, err1 := strconv.ParseUint(from, 16, 64)
		end, err2 := strconv.ParseUint(to, 16, 64)
		if err1 != nil || err2 != nil {
			continue
		}
		// The mapping is read-only, so no data is lost. On error, the pages just stay resident.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, uintptr(start), uintptr(end-start), syscall.MADV_DONTNEED)
	}
}
