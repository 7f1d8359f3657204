package conformance

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Differences lists the steps whose responses intentionally differ from Nacos, and tracks which of
// them differed in a replay.
type Differences struct {
	reason   map[string]string // by step ID
	differed map[string]bool   // listed steps that differed
	matched  map[string]bool   // listed steps that matched
}

// LoadDifferences reads and merges lists of differences. Each line has the form "[scenario] METHOD
// url # reason". Lines that do not begin with "[" are comments.
func LoadDifferences(paths ...string) (*Differences, error) {
	var all []io.Reader
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read differences: %w", err)
		}
		defer func() { _ = f.Close() }()
		all = append(all, f)
	}
	return ReadDifferences(io.MultiReader(all...))
}

// ReadDifferences is like LoadDifferences, but reads from r. Every entry needs a reason, and may
// appear only once.
func ReadDifferences(r io.Reader) (*Differences, error) {
	d := &Differences{reason: map[string]string{}, differed: map[string]bool{}, matched: map[string]bool{}}
	lines := bufio.NewScanner(r)
	for n := 1; lines.Scan(); n++ {
		line := lines.Text()
		if !strings.HasPrefix(line, "[") {
			continue
		}
		id, reason, _ := strings.Cut(line, " # ")
		id = strings.TrimSpace(id)
		if strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("differences, line %d: no reason given (\" # reason\")", n)
		}
		if _, twice := d.reason[id]; twice {
			return nil, fmt.Errorf("differences, line %d: %s is listed twice", n, id)
		}
		d.reason[id] = reason
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read differences: %w", err)
	}
	return d, nil
}

// has reports whether a step is listed. A nil d lists nothing.
func (d *Differences) has(s *Step) bool { return d != nil && d.reason[s.ID()] != "" }

var eventCountPattern = regexp.MustCompile(`\(hears (\d+)\)$`)

// expectedEvents returns N if the reason for a gRPC turn ends with "(hears N)". That suffix
// overrides the recorded number of events.
func (d *Differences) expectedEvents(s *Step) (n int, noted bool) {
	if !d.has(s) {
		return 0, false
	}
	m := eventCountPattern.FindStringSubmatch(d.reason[s.ID()])
	if m == nil {
		return 0, false
	}
	n, err := strconv.Atoi(m[1])
	return n, err == nil
}

// Count records the results of one replay. It returns how many steps matched, how many differed as
// listed, and the results that differ without being listed.
func (d *Differences) Count(results []Result) (agreed, listed int, unlisted []Result) {
	for _, r := range results {
		id := r.Step.ID()
		_, known := d.reason[id]
		switch {
		case r.Unheard:
			unlisted = append(unlisted, r)
		case len(r.Diffs) == 0:
			agreed++
			if known {
				d.matched[id] = true
			}
		case known:
			listed++
			d.differed[id] = true
		default:
			unlisted = append(unlisted, r)
		}
	}
	return agreed, listed, unlisted
}

// Stale returns the listed steps that were replayed, but did not differ in any counted replay.
func (d *Differences) Stale() []string {
	var out []string
	for id := range d.matched {
		if !d.differed[id] {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// Unknown returns the listed steps that appear in none of the recordings.
func (d *Differences) Unknown(recordings ...[]Scenario) []string {
	known := map[string]bool{}
	for _, scenarios := range recordings {
		for _, sc := range scenarios {
			for i := range sc.Steps {
				known[sc.Steps[i].ID()] = true
			}
		}
	}
	var out []string
	for id := range d.reason {
		if !known[id] {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}
