// Package nacosconsole replays requests against Pharos that were recorded in a browser from unmodified
// Nacos consoles.
package nacosconsole

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Request is a recorded console request.
type Request struct {
	Step    string            `json:"step"`
	Method  string            `json:"method"`
	Path    string            `json:"path"` // relative to the context path
	Query   map[string]string `json:"query"`
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

// Load reads the requests from a recording file.
func Load(file string) ([]Request, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var rec struct {
		Requests []Request `json:"requests"`
	}
	if err := json.Unmarshal(b, &rec); err != nil {
		return nil, err
	}
	out := rec.Requests[:0]
	for _, r := range rec.Requests {
		if r.Method != "" { // entries without a method are recorder notes
			out = append(out, r)
		}
	}
	return out, nil
}

// handlerKey identifies the handler of a request. It consists of the method, the path, and the
// parameters that Nacos uses to choose between handlers of the same path.
func (r *Request) handlerKey() string {
	var k strings.Builder
	k.WriteString(r.Method + " " + r.Path)
	for _, p := range []string{"show", "beta", "search", "delType", "export", "exportV2", "import", "clone", "checkNamespaceIdExist", "nid"} {
		if v, ok := r.Query[p]; ok && v != "" && v != "false" {
			k.WriteString(" " + p)
		}
	}
	return k.String()
}

// Lacks describes the first of fields that is missing from a decoded JSON response, or returns ""
// if all are present. A field is a dot-separated path of object keys and array indexes.
func Lacks(response any, fields []string) string {
	for _, f := range fields {
		if err := checkFieldPath(response, f); err != nil {
			return f + ": " + err.Error()
		}
	}
	return ""
}

func checkFieldPath(v any, path string) error {
	for part := range strings.SplitSeq(path, ".") {
		switch x := v.(type) {
		case map[string]any:
			next, ok := x[part]
			if !ok {
				return fmt.Errorf("there is no %s", part)
			}
			v = next
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i >= len(x) {
				return fmt.Errorf("there is no %s in a list of %d", part, len(x))
			}
			v = x[i]
		default:
			return fmt.Errorf("there is nothing in %v", v)
		}
	}
	return nil
}
