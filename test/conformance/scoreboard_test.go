package conformance_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/pharos-registry/pharos/test/conformance"
)

// row is a line of the summary table.
type row struct {
	suite                 string
	steps, agreed, listed int
	unlisted              int
	took                  time.Duration
}

// scoreboard collects the results of suites that run in parallel.
type scoreboard struct {
	mu      sync.Mutex // guards the following fields
	known   *conformance.Differences
	cluster *conformance.Differences // the standalone differences plus those of a cluster
	rows    map[string]row
}

func (b *scoreboard) count(cluster bool, results []conformance.Result) (agreed, listed int, unlisted []conformance.Result) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cluster {
		return b.cluster.Count(results)
	}
	return b.known.Count(results)
}

func (b *scoreboard) add(r row) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rows[r.suite] = r
}

func (b *scoreboard) table() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(w, "suite\tsteps\tagreed\tlisted\tunlisted\ttook\t")
	for _, name := range slices.Sorted(maps.Keys(b.rows)) {
		r := b.rows[name]
		_, _ = fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%s\t\n", r.suite, r.steps, r.agreed, r.listed, r.unlisted, r.took.Round(time.Second))
	}
	_ = w.Flush()
	return out.String()
}
