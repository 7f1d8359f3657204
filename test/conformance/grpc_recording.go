package conformance

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Talk is a self-contained recorded gRPC conversation.
type Talk struct {
	Title string
	Turns []Turn
}

// Turn is one client action, with all events that followed until the next action.
type Turn struct {
	Do    Line
	Waits float64 // seconds to listen without acting
	Heard []Line  // stream events and the client's acknowledgments, in order
	step  Step    // identifies the turn in lists of differences
}

// Line is one line of a recorded conversation: a client action (Do), an event from the server
// (Got), or the client's acknowledgment of a push (Auto).
type Line struct {
	Scenario   string            `json:"scenario"`
	Start      bool              `json:"start"` // starts a scenario
	Do         string            `json:"do"`
	Got        string            `json:"got"` // push, end or closed
	Auto       bool              `json:"auto"`
	Conn       string            `json:"conn"`
	ClientIP   string            `json:"clientIp"`
	Stream     int               `json:"stream"` // 0 and 1 both mean the connection's first stream
	Type       string            `json:"type"`
	AnswerType string            `json:"answerType"`
	Headers    map[string]string `json:"headers"`
	JSON       json.RawMessage   `json:"json"`
	Text       string            `json:"text"`
	Seconds    float64           `json:"seconds"`
	Method     string            `json:"method"`
	URL        string            `json:"url"`
	Save       map[string]string `json:"save"`
	Status     string            `json:"status"` // gRPC status of an ended stream
	T          float64           `json:"t"`      // seconds since the client's last action
	Vary       []string          `json:"vary"`
	Unordered  []string          `json:"unordered"`
	Answer     *Said             `json:"answer"`
}

// Said is the recorded response to a unary call or an HTTP request. GRPC is the status of a unary
// call.
type Said struct {
	GRPC   string          `json:"grpc"`
	Type   string          `json:"type"`
	Status int             `json:"status"`
	JSON   json.RawMessage `json:"json"`
	Text   string          `json:"text"`
}

// kind returns the type of an event line: push, end, closed or auto.
func (l *Line) kind() string {
	if l.Auto {
		return "auto"
	}
	return l.Got
}

// LoadTalks reads a recording of conversations from a file.
func LoadTalks(path string) ([]Talk, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read recording: %w", err)
	}
	defer func() { _ = f.Close() }()
	talks, err := ReadTalks(f)
	if err != nil {
		return nil, fmt.Errorf("recording %s: %w", path, err)
	}
	return talks, nil
}

// ReadTalks reads a recording of conversations, with one JSON object per line. The first line may
// hold Vary and Unordered paths that apply to all lines.
func ReadTalks(r io.Reader) ([]Talk, error) {
	var all []Talk
	var head Line
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 0, 64<<10), maxLine)
	for n := 1; lines.Scan(); n++ {
		var l Line
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if n == 1 && l.Scenario == "" {
			head = l
			continue
		}
		l.Vary = append(l.Vary, head.Vary...)
		l.Unordered = append(l.Unordered, head.Unordered...)
		if l.Start {
			all = append(all, Talk{Title: l.Scenario})
			continue
		}
		if len(all) == 0 || all[len(all)-1].Title != l.Scenario {
			return nil, fmt.Errorf("line %d: scenario %q has not been started", n, l.Scenario)
		}
		if err := all[len(all)-1].add(l); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read lines: %w", err)
	}
	return all, nil
}

func (t *Talk) add(l Line) error {
	last := len(t.Turns) - 1
	switch l.Do {
	case "":
		if last < 0 {
			return fmt.Errorf("%s before anything was done", l.kind())
		}
		u := &t.Turns[t.causingTurn(&l)]
		u.Heard = append(u.Heard, l)
	case "wait":
		if last < 0 {
			return errors.New("a wait before anything was done")
		}
		t.Turns[last].Waits += l.Seconds
	default:
		what := strings.Join(slices.DeleteFunc([]string{l.Do, l.Conn, l.Type, l.Method, l.URL},
			func(s string) bool { return s == "" }), " ")
		t.Turns = append(t.Turns, Turn{Do: l, step: Step{Scenario: t.Title, Method: strconv.Itoa(last + 2), URL: what}})
	}
	return nil
}

// causingTurn returns the index of the turn that caused an event, which is normally the last turn.
// A fuzzy watch batch belongs to the turn that requested its pattern, because Nacos sends it a
// second later, when the client may have moved on.
func (t *Talk) causingTurn(l *Line) int {
	same := func(o Line, member string) bool {
		return o.Conn == l.Conn && valueAt(o.JSON, member) == valueAt(l.JSON, member)
	}
	batch := func(o Line) bool { return strings.HasSuffix(o.Type, "FuzzyWatchSyncRequest") }
	answered := func(o Line) bool { return batch(o) && same(o, "requestId") }
	for i, u := range slices.Backward(t.Turns) {
		if (batch(*l) && same(u.Do, "groupKeyPattern")) || (l.Auto && slices.ContainsFunc(u.Heard, answered)) {
			return i
		}
	}
	return len(t.Turns) - 1
}

// AsSDK changes the SDK version that the conversation's clients report. The recorder's clients
// always report 2.5.1.
func (t *Talk) AsSDK(version string) {
	const java = "Nacos-Java-Client:v"
	for i := range t.Turns {
		if l := &t.Turns[i].Do; l.Type == "ConnectionSetupRequest" {
			l.JSON = bytes.Replace(l.JSON, []byte(java+"2.5.1"), []byte(java+version), 1)
		}
	}
}

// Steps returns the turns as differences.txt names them: "[scenario] number action".
func (t *Talk) Steps() []Step {
	var out []Step
	for i := range t.Turns {
		out = append(out, t.Turns[i].step)
	}
	return out
}
