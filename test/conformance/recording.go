// Package conformance replays requests that were recorded against real Nacos servers, and reports
// every difference in the responses.
//
// A recording (testdata/*.jsonl) is a list of requests, each with the response of Nacos 2.5.1 or
// 3.0.3. Step and Line describe the format, and Compare describes the comparison.
package conformance

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
)

// maxLine is the size limit for a line of a recording. The longest is about 200 KB.
const maxLine = 4 << 20

// Scenario is a self-contained sequence of steps. Values that a step saves are visible only to
// later steps of the same scenario.
type Scenario struct {
	Title string
	Steps []Step
}

// Step is a request with its recorded Nacos response, or a pause.
type Step struct {
	Scenario  string            `json:"scenario"`
	Start     bool              `json:"start"` // starts a scenario; no request is sent
	Sleep     float64           `json:"sleep"` // a pause in seconds; no request is sent
	Method    string            `json:"method"`
	URL       string            `json:"url"` // begins with "/"; {{NAME}} is a saved value, in Headers and Body too
	Headers   map[string]string `json:"headers"`
	Body      *string           `json:"body"`      // nil for no body
	Save      map[string]string `json:"save"`      // variable name to a path in the actual response; "$" is the whole text
	Vary      []string          `json:"vary"`      // paths whose value may differ but not its JSON type; "$" is the whole body
	Unordered []string          `json:"unordered"` // paths of lists whose order does not matter
	Wait      float64           `json:"wait"`      // seconds to retry the step until the response matches
	Answer    Answer            `json:"answer"`
}

// Answer is an HTTP response. The body is in JSON if it is an object or an array, and in Text
// otherwise.
type Answer struct {
	Status  int               `json:"status"`
	Headers map[string]string `json:"headers"` // lower-case names; only those that are compared or of interest
	JSON    json.RawMessage   `json:"json"`
	Text    string            `json:"text"`
}

// ID returns the step's name in lists of differences: "[scenario] METHOD url".
func (s *Step) ID() string { return "[" + s.Scenario + "] " + s.Method + " " + s.URL }

// LoadFile reads a recording from a file.
func LoadFile(path string) ([]Scenario, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read recording: %w", err)
	}
	defer func() { _ = f.Close() }()
	scenarios, err := Load(f)
	if err != nil {
		return nil, fmt.Errorf("recording %s: %w", path, err)
	}
	return scenarios, nil
}

// Load reads a recording with one JSON object per line.
func Load(r io.Reader) ([]Scenario, error) {
	var all []Scenario
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 0, 64<<10), maxLine)
	for n := 1; lines.Scan(); n++ {
		var s Step
		if err := json.Unmarshal(lines.Bytes(), &s); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if s.Start {
			all = append(all, Scenario{Title: s.Scenario})
			continue
		}
		if len(all) == 0 || all[len(all)-1].Title != s.Scenario {
			return nil, fmt.Errorf("line %d: scenario %q has not been started", n, s.Scenario)
		}
		last := &all[len(all)-1]
		last.Steps = append(last.Steps, s)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read lines: %w", err)
	}
	return all, nil
}
