package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// statusField returns a number in a status file under /proc, or 0 if it is unavailable.
func statusField(file, name string) float64 {
	text, _ := os.ReadFile(file) // the process or thread may have exited
	_, rest, _ := strings.Cut(string(text), "\n"+name+":")
	var n float64
	_, _ = fmt.Sscan(rest, &n)
	return n
}

// private returns the server's resident memory in MB without mapped files, or 0 if it is unavailable. Mapped
// files such as the binary do not count, because the kernel can share or evict their pages.
func (t *target) private() float64 {
	return statusField(fmt.Sprintf("/proc/%d/status", t.pid), "RssAnon") / 1024
}

func (c *deployment) private() (sum float64) {
	for _, t := range c.nodes {
		sum += t.private()
	}
	return sum
}

// wakeups returns how often the threads of the nodes have gone to sleep, which is how often they woke.
func (c *deployment) wakeups() (sum float64) {
	for _, t := range c.nodes {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", t.pid)) // the pattern is valid
		for _, file := range threads {
			sum += statusField(file, "voluntary_ctxt_switches")
		}
	}
	return sum
}

// listenOverflows returns how many connection attempts the kernel has dropped in this network namespace
// because an accept queue was full. A client repeats such an attempt after one second.
func listenOverflows() float64 {
	text, _ := os.ReadFile("/proc/net/netstat") // exists only on Linux
	lines := strings.Split(string(text), "\n")
	for i := 1; i < len(lines); i += 2 {
		names, values := strings.Fields(lines[i-1]), strings.Fields(lines[i])
		if at := slices.Index(names, "ListenOverflows"); at >= 0 && at < len(values) {
			n, _ := strconv.ParseFloat(values[at], 64)
			return n
		}
	}
	return math.NaN()
}
