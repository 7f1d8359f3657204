package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Package server logs one of these messages when a test starts a server with the proxy enabled.
const (
	proxyUsed     = "proxy: used\n"
	proxyOptedOut = "proxy: opted out: "
)

// proxyReport counts the tests that ran through the proxy, and those that opted out.
type proxyReport map[string]proxyCounts // by package

type proxyCounts struct{ used, optedOut int }

func (p proxyReport) add(pkg, output string) {
	counts := p[pkg]
	switch {
	case strings.Contains(output, proxyOptedOut):
		counts.optedOut++
	case strings.Contains(output, proxyUsed):
		counts.used++
	default:
		return
	}
	p[pkg] = counts
}

// format returns the totals and a line for each package, or "" if the proxy was not enabled.
func (p proxyReport) format() string {
	if len(p) == 0 {
		return ""
	}
	var total proxyCounts
	var lines strings.Builder
	for _, pkg := range slices.Sorted(maps.Keys(p)) {
		total.used += p[pkg].used
		total.optedOut += p[pkg].optedOut
		_, _ = fmt.Fprintf(&lines, "%5d in %s, %d opted out\n", p[pkg].used, pkg, p[pkg].optedOut)
	}
	return fmt.Sprintf("\nProxy: %d tests ran through it, %d opted out\n%s", total.used, total.optedOut, &lines)
}
