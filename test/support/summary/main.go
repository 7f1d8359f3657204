// Command summary reads the output of "go test -json". It prints a line for each finished package,
// the output of failed tests, and finally the skipped tests with their reasons. With
// PHAROS_TEST_PROXY, it also counts the tests that used the proxy. It fails if any test failed, or
// if none passed.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	module = "github.com/pharos-registry/pharos/"
	// skipPrefix starts the skip reasons of package need.
	skipPrefix = "left out: "
)

// event is a line of the input: see "go doc cmd/test2json".
type event struct{ Action, Package, Test, Output string }

type report struct {
	out     io.Writer
	output  map[string]map[string][]string // by package and test, until the test ends
	skipped map[string][]string            // the package of each skipped test, by reason
	counts  map[string]int                 // number of tests by result
	failed  []string                       // packages that failed
	stuck   []string                       // tests that did not finish, and the goroutines that may explain why
	proxy   proxyReport
}

func main() {
	if !summarize(os.Stdin, os.Stdout) {
		os.Exit(1)
	}
}

func summarize(in io.Reader, out io.Writer) (ok bool) {
	r := report{out: out, output: map[string]map[string][]string{}, skipped: map[string][]string{}, counts: map[string]int{}, proxy: proxyReport{}}
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadString('\n')
		if e := (event{}); json.Unmarshal([]byte(line), &e) == nil {
			e.Package = strings.TrimPrefix(e.Package, module)
			r.handleEvent(e)
		} else {
			r.printf("%s", line)
		}
		if err != nil {
			break
		}
	}
	r.close()
	return len(r.failed) == 0 && r.counts["pass"] > 0
}

func (r *report) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(r.out, format, args...) // there is nowhere to report the error
}

func (r *report) handleEvent(e event) {
	switch e.Action {
	case "build-output":
		r.printf("%s", e.Output)
	case "output":
		if r.output[e.Package] == nil {
			r.output[e.Package] = map[string][]string{}
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			r.output[e.Package][e.Test] = append(r.output[e.Package][e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
	}
}

func (r *report) endTest(e event) {
	output := strings.Join(r.output[e.Package][e.Test], "")
	delete(r.output[e.Package], e.Test)
	r.counts[e.Action]++
	if e.Action != "skip" {
		r.proxy.add(e.Package, output)
	}
	switch e.Action {
	case "fail":
		r.printf("--- in %s:\n%s", e.Package, output)
	case "skip":
		if _, reason, found := strings.Cut(output, skipPrefix); found {
			reason, _, _ = strings.Cut(reason, "\n")
			r.skipped[reason] = append(r.skipped[reason], e.Package)
		}
	}
}

func (r *report) endPackage(e event) {
	outputs := r.output[e.Package]
	delete(r.output, e.Package)
	switch own := outputs[""]; {
	case e.Action == "fail":
		r.failed = append(r.failed, e.Package)
		// The output of unfinished tests contains the panic or timeout. The package's own output
		// comes last.
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(outputs))) {
			output := strings.Join(outputs[test], "")
			r.printf("%s", output)
			if strings.Contains(output, "\ngoroutine ") {
				r.stuck = append(r.stuck, "Did not finish: "+e.Package+" "+test)
				r.stuck = append(r.stuck, activeGoroutines(output)...)
			}
		}
	case e.Action == "pass" && len(own) > 0:
		r.printf("%s", strings.Replace(own[len(own)-1], module, "", 1))
	}
}

func (r *report) close() {
	for name := range r.output { // the run was interrupted
		r.endPackage(event{Action: "fail", Package: name})
	}
	if len(r.skipped) > 0 {
		r.printf("\nLeft out:\n")
	}
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		n := len(r.skipped[reason])
		slices.Sort(r.skipped[reason])
		packages := slices.Compact(r.skipped[reason])
		where := strings.Join(packages, ", ")
		if len(packages) > 3 {
			where = fmt.Sprint(len(packages), " packages")
		}
		r.printf("%5d in %s: %s\n", n, where, reason)
	}
	r.printf("%s", r.proxy.format())
	if len(r.failed) > 0 {
		r.printf("\nFAIL: %s\n", strings.Join(r.failed, " "))
		for _, line := range r.stuck {
			r.printf("%s\n", line)
		}
	}
	r.printf("\n%d passed, %d failed, %d skipped\n", r.counts["pass"], r.counts["fail"], r.counts["skip"])
}

// activeGoroutines condenses a stack dump to one line for each goroutine that is running, sleeping
// or waiting for a lock or I/O. Such goroutines keep a synctest clock from advancing. The lines are
// printed last, because CI systems often show only the end of a log.
func activeGoroutines(dump string) (lines []string) {
	const maxLines, maxFrames = 10, 5
	header := regexp.MustCompile(`^goroutine \d+ [^[]*\[(runn|sleep|syscall|IO wait|sync\.(RW)?Mutex)[^,\]]*`)
	frame := regexp.MustCompile(`(?m)^\t` + module + `(\S+)`)
	for stack := range strings.SplitSeq(dump, "\n\n") {
		_, state, active := strings.Cut(header.FindString(stack), "[")
		var places []string
		for _, m := range frame.FindAllStringSubmatch(stack, maxFrames) {
			places = append(places, m[1])
		}
		if line := "  " + state + ": " + strings.Join(places, " < "); active && places != nil && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines[:min(len(lines), maxLines)]
}
