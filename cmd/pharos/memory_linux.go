package main

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// releaseStartupPages drops the resident code and constant pages, most of which only startup
// needed. They are half of the resident memory at that point. They stay in the page cache, so
// reusing one costs a single fault of about a microsecond. Only read-only mappings without
// anonymous pages are dropped, so no data can be lost.
func releaseStartupPages() {
	self, err := os.Executable()
	if err != nil {
		return
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	var mapping []string // address range, permissions, offset, device, inode, path
	for line := range strings.Lines(string(maps)) {
		fields := strings.Fields(line)
		if len(fields) > 0 && !strings.HasSuffix(fields[0], ":") {
			mapping = fields
		}
		unwritten := slices.Equal(fields, []string{"Anonymous:", "0", "kB"})
		if !unwritten || len(mapping) < 6 || !strings.HasPrefix(mapping[1], "r-") || mapping[5] != self {
			continue
		}
		from, to, _ := strings.Cut(mapping[0], "-")
		start, err1 := strconv.ParseUint(from, 16, 64)
		end, err2 := strconv.ParseUint(to, 16, 64)
		if err1 != nil || err2 != nil {
			continue
		}
		// On failure, the pages simply stay resident.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, uintptr(start), uintptr(end-start), syscall.MADV_DONTNEED)
	}
}
