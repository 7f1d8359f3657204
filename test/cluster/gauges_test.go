//go:build linux

package cluster

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// minSamples is the smallest number of samples that has a middle and an end after the warmup.
const minSamples = 10

// reading holds one sample of a node's measurements, by name.
type reading map[string]float64

// gauge is a measurement of a process. Its last samples are compared with those in the middle.
type gauge struct {
	name  string
	slack float64 // how far the end may exceed the middle
	// perName and perEntry allow for data that is retained longer than a soak lasts. They are the
	// permitted growth per new service name (availability, dependencies, alarms) and per log entry
	// (the log's cache, the change history).
	perName, perEntry float64
}

func allGauges() []gauge {
	return []gauge{
		{name: "heap MB", slack: 2, perName: 8192. / mb, perEntry: 1024. / mb},
		{name: "RSS MB", slack: 16, perName: 8192. / mb, perEntry: 2048. / mb}, // garbage and SQLite's caches vary
		{name: "goroutines", slack: 40},                                        // a leader has more
		{name: "open files", slack: 15},
	}
}

// gauges finds leaks in nodes that keep running.
type gauges struct {
	s       *site
	churn   *churn
	dir     string      // directory for the heap profiles
	samples [][]reading // indexed by time, then ordinal
}

func (g *gauges) sample() {
	var all []reading
	for ordinal := range siteSize {
		all = append(all, g.read(ordinal))
		g.s.l.logf("ordinal %d: %v", ordinal, all[ordinal])
	}
	g.samples = append(g.samples, all)
}

func (g *gauges) read(ordinal int) reading {
	n, heap := g.s.nodes[ordinal], ""
	n.client.CloseIdleConnections()
	for range 2 { // each profile forces a GC; the second empties the pools of large compressors
		heap = g.s.l.must(n, http.MethodGet, "/v3/admin/core/profile", values("kind", "heap"))
	}
	noError(g.s.t, os.WriteFile(g.profilePath(ordinal, len(g.samples)), []byte(heap), 0o600))
	metric := g.s.readMetrics(n)
	return reading{
		"RSS MB": float64(n.RSS()) / mb, "goroutines": metric("go_goroutines"), "open files": metric("process_open_fds"),
		"names": float64(g.churn.serviceCount()), "entries": metric("pharos_raft_commit_index"),
	}
}

func (g *gauges) profilePath(ordinal, sample int) string {
	return filepath.Join(g.dir, fmt.Sprintf("heap-%d-%03d", ordinal, sample))
}

// addHeapSizes adds the total of each heap profile to its sample. The live heap metric is unsuitable:
// writing a large profile starts another collection, which counts the writer's own 5 MB.
func (g *gauges) addHeapSizes() {
	t, total := g.s.t, regexp.MustCompile(` of (\d+)B total`)
	for i, sample := range g.samples {
		for ordinal, r := range sample {
			out, err := exec.CommandContext(t.Context(), "go", "tool", "pprof", "-top", "-unit=B", g.profilePath(ordinal, i)).CombinedOutput()
			match := total.FindSubmatch(out)
			if err != nil || match == nil {
				t.Fatalf("go tool pprof: %v\n%s", err, out)
			}
			size, err := strconv.ParseFloat(string(match[1]), 64)
			noError(t, err)
			r["heap MB"] = size / mb
		}
	}
}

// readMetrics scrapes a node, and returns a function that looks up a metric without labels.
func (s *site) readMetrics(n *node) func(name string) float64 {
	page := s.l.must(n, http.MethodGet, "/actuator/prometheus", nil)
	return func(name string) float64 {
		_, after, _ := strings.Cut(page, "\n"+name+" ")
		text, _, _ := strings.Cut(after, "\n")
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			s.t.Fatalf("node %d, %s: %v", n.number, name, err)
		}
		return v
	}
}

// during returns the sorted values of a node's measurement in a part of the run. from and to count
// fifths of the run.
func (g *gauges) during(node int, name string, from, to int) []float64 {
	var all []float64
	first := len(g.samples) * from / 5
	for _, s := range g.samples[first:max(first+1, len(g.samples)*to/5)] {
		all = append(all, s[node][name])
	}
	slices.Sort(all)
	return all
}

func (g *gauges) middle(node int, name string) float64 { return median(g.during(node, name, 2, 3)) }
func (g *gauges) last(node int, name string) float64   { return median(g.during(node, name, 4, 5)) }

func median(sorted []float64) float64 { return sorted[len(sorted)/2] }

// limit returns the limit for a node's measurement, and the value to compare with it.
func (g *gauges) limit(node int, x gauge) (limit, value float64) {
	more := func(name string) float64 { return g.last(node, name) - g.middle(node, name) }
	return g.middle(node, x.name) + x.slack + x.perName*more("names") + x.perEntry*more("entries"), g.last(node, x.name)
}

// evaluate logs a table of the measurements, and fails the test for each that exceeds its limit.
func (g *gauges) evaluate() {
	t := g.s.t
	if len(g.samples) < minSamples {
		t.Logf("the run is too short to check for leaks: %d of %d samples", len(g.samples), minSamples)
		return
	}
	g.addHeapSizes()
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "\tordinal\tmiddle\tend\thighest\tlimit\t\t")
	for _, x := range allGauges() {
		for node := range g.samples[0] {
			limit, value := g.limit(node, x)
			verdict := "flat"
			if value > limit {
				verdict = "GROWS"
				t.Errorf("ordinal %d, %s: %.1f, more than %.1f", node, x.name, value, limit)
			}
			_, _ = fmt.Fprintf(table, "%s\t%d\t%.1f\t%.1f\t%.1f\t%.1f\t%s\t\n",
				x.name, node, g.middle(node, x.name), g.last(node, x.name), slices.Max(g.during(node, x.name, 0, 5)), limit, verdict)
		}
	}
	_ = table.Flush() // writes to a Builder cannot fail
	t.Logf("%d samples without a restart\n%s", len(g.samples), &text)
	if t.Failed() {
		g.saveProfiles()
	}
}

// saveProfiles copies the heap profiles to a directory that outlives the test.
func (g *gauges) saveProfiles() {
	dir, err := os.MkdirTemp("", "pharos-soak-")
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(g.dir))
	}
	if err != nil {
		g.s.t.Error(err)
		return
	}
	g.s.t.Logf("compare the heap profiles in %s by go tool pprof -top -diff_base EARLIER LATER", dir)
}
