//go:build linux

package cluster

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

const (
	mb = 1 << 20
	// minSamples is the smallest number of samples that has a middle and an end.
	minSamples = 3
)

// reading holds one sample of a node's measurements, by name.
type reading map[string]float64

// gauge is a measurement that the soak test evaluates. It is compared with its bound if it has one,
// and otherwise with its value in the middle of the run.
type gauge struct {
	name  string
	bound float64 // upper limit for every sample; 0 if there is none
	slack float64 // how far the end may exceed the middle
	// perName and perEntry allow for data that is retained longer than a soak lasts. They are the
	// permitted growth per new service name (availability, dependencies, alarms) and per log entry
	// (history).
	perName, perEntry float64
	process           bool // a restart resets the measurement
}

func allGauges() []gauge {
	return []gauge{
		{name: "heap MB", slack: 2, perName: 8192. / mb, process: true},
		{name: "RSS MB", slack: 16, perName: 8192. / mb, process: true}, // garbage and SQLite's caches vary
		{name: "goroutines", slack: 25, process: true},                  // a leader has more
		{name: "open files", slack: 15, process: true},
		{name: "database MB", slack: 0.5, perEntry: 512. / mb},
		{name: "other files MB", slack: 0.1},
		{name: "database log MB", bound: 64},
		{name: "Raft log MB", bound: 64 + 32},
		{name: "entries after the snapshot", bound: 2 * 8192},
		{name: "snapshots", bound: 3},    // two, plus one being written
		{name: "audit MB", bound: 4},     // changes and denials, each with one rotated file
		{name: "timeline MB", bound: 32}, // compacted at twice the size of its content
		{name: "notes MB", bound: 8},     // four files, each with under 1 MB of content
	}
}

// gauges samples the nodes of a soak.
type gauges struct {
	w       *workload
	churn   *churn
	dir     string      // directory for the heap profiles
	samples [][]reading // indexed by time, then node
}

// sample measures all nodes while the churn is paused.
func (g *gauges) sample() {
	l := g.w.l
	g.w.gate.shut(l.t)
	defer g.w.gate.open()
	var all []reading
	for _, n := range l.all() {
		r := g.read(n)
		all = append(all, r)
		var line []string
		for _, x := range allGauges() {
			line = append(line, fmt.Sprintf("%s %.5g", x.name, rounded(r[x.name])))
		}
		l.logf("node %d: %s; CPU %.0f s", n.number, strings.Join(line, ", "), n.CPU().Seconds())
	}
	g.samples = append(g.samples, all)
}

func rounded(v float64) float64 { return float64(int(v*10+0.5)) / 10 }

func (g *gauges) read(n *node) reading {
	l := g.w.l
	n.client.CloseIdleConnections()
	var heap reply
	for range 2 { // each profile forces a GC; the second empties the pools of large compressors
		heap = n.callPatiently(g.w.ctx, http.MethodGet, "/v3/admin/core/profile", values("kind", "heap"), l.bearer()...)
	}
	page := n.callPatiently(g.w.ctx, http.MethodGet, "/actuator/prometheus", nil, l.bearer()...)
	if !heap.ok() || !page.ok() {
		l.t.Fatalf("node %d: profile %s; metrics %s", n.number, heap, page)
	}
	if n == g.w.neverRestarted {
		if err := os.WriteFile(filepath.Join(g.dir, fmt.Sprintf("heap-%03d", len(g.samples))), []byte(heap.body), 0o600); err != nil {
			l.t.Fatal(err)
		}
	}
	metric := func(name string) float64 {
		_, after, _ := strings.Cut(page.body, "\n"+name+" ")
		text, _, _ := strings.Cut(after, "\n")
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			l.t.Fatalf("node %d, %s: %v", n.number, name, err)
		}
		return v
	}
	r := diskUsage(n.Dir)
	r["heap MB"], r["RSS MB"] = metric("go_gc_heap_live_bytes")/mb, float64(n.RSS())/mb
	r["goroutines"], r["open files"] = metric("go_goroutines"), metric("process_open_fds")
	r["names"], r["entries"] = float64(g.churn.serviceCount()), metric("pharos_raft_commit_index")
	r["entries after the snapshot"] = max(0, r["entries"]-metric("pharos_raft_snapshot_index"))
	return r
}

// diskUsage sums the file sizes in a data directory by store.
func diskUsage(dir string) reading {
	r := reading{}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		switch {
		case err != nil: // the file was replaced during the walk
		case filepath.Dir(path) == "raft/snapshots":
			r["snapshots"]++
			if e.IsDir() {
				return fs.SkipDir
			}
		case !e.IsDir():
			r[storeOf(path)] += float64(info.Size()) / mb
		}
		return nil //nolint:nilerr // files may disappear during the walk
	})
	return r
}

func storeOf(path string) string {
	switch {
	case path == "pharos.db":
		return "database MB"
	case strings.HasPrefix(path, "pharos.db-"):
		return "database log MB"
	case strings.HasPrefix(path, "raft/"):
		return "Raft log MB"
	case strings.HasPrefix(path, "audit"):
		return "audit MB"
	case path == "timeline.bin":
		return "timeline MB"
	case strings.HasSuffix(path, ".bin"):
		return "notes MB"
	default:
		return "other files MB"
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
	if x.bound > 0 {
		return x.bound, slices.Max(g.during(node, x.name, 0, 5))
	}
	base := g.middle(node, x.name)
	if x.process { // a freshly restarted node may grow to the level of the never restarted one
		base = max(base, g.middle(g.w.neverRestarted.number, x.name))
	}
	more := func(name string) float64 { return g.last(node, name) - g.middle(node, name) }
	return base + x.slack + x.perName*more("names") + x.perEntry*more("entries"), g.last(node, x.name)
}

// evaluate logs a table of the measurements, and fails the test for each that exceeds its limit.
func (g *gauges) evaluate() {
	t := g.w.l.t
	if len(g.samples) < minSamples {
		return // the test has failed already
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "\tnode\tmiddle\tend\thighest\tlimit\t\t")
	for _, x := range allGauges() {
		for node := range g.samples[0] {
			limit, value := g.limit(node, x)
			verdict := "flat"
			if x.bound > 0 {
				verdict = "bounded"
			}
			if value > limit {
				verdict = "GROWS"
				t.Errorf("node %d, %s: %.1f, more than %.1f", node, x.name, value, limit)
			}
			_, _ = fmt.Fprintf(table, "%s\t%d\t%.1f\t%.1f\t%.1f\t%.1f\t%s\t\n",
				x.name, node, g.middle(node, x.name), g.last(node, x.name), slices.Max(g.during(node, x.name, 0, 5)), limit, verdict)
		}
	}
	_ = table.Flush() // writes to a Builder cannot fail
	t.Logf("%d samples; node %d was never restarted\n%s", len(g.samples), g.w.neverRestarted.number, &text)
	if t.Failed() {
		g.saveProfiles()
	}
}

// saveProfiles copies the heap profiles of the never restarted node, one per sample, to a directory
// that outlives the test.
func (g *gauges) saveProfiles() {
	dir, err := os.MkdirTemp("", "pharos-soak-")
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(g.dir))
	}
	if err != nil {
		g.w.l.t.Error(err)
		return
	}
	g.w.l.t.Logf("compare the heap profiles in %s by go tool pprof -top -diff_base EARLIER LATER", dir)
}
