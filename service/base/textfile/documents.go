package textfile

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Limits on a YAML or JSON text. The value count and depth are measured with all aliases expanded.
const (
	maxBytes        = 16 << 20
	maxValues       = 2_000_000
	maxDepth        = 100
	maxKeys         = 10_000    // the maximum number of keys in one mapping
	maxReparseBytes = 256 << 10 // largest text, in bytes, that is reparsed to locate an error's line
)

// Documents returns the root node of each non-empty document in text. A text that starts like JSON
// is parsed as JSON, with comments and trailing commas allowed, and any other text as YAML. name is
// the file name in errors. If name is not empty, flow-style YAML that only starts like JSON is also
// accepted.
func Documents(ctx context.Context, name, text string) (docs []*yaml.Node, err error) {
	if len(text) > maxBytes {
		return nil, Fault{File: name, Cause: fmt.Sprintf("the content is larger than %d MiB; split it into smaller parts", maxBytes>>20)}
	}
	text = strings.TrimPrefix(text, bomUTF8)
	if IsJSON(text) {
		if docs, err = parseJSON(ctx, name, text); err != nil && name != "" {
			if flow, yamlErr := parseYAML(ctx, text); yamlErr == nil && len(flow) == 1 && isPlainFlow(flow[0]) {
				docs, err = flow, nil
			}
		}
	} else if docs, err = parseYAML(ctx, text); err != nil {
		err = yamlFault(ctx, name, text, err)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, err
	}
	b := limitChecker{file: name}
	for _, n := range docs {
		if err := b.check(n, 0, false); err != nil {
			return nil, err
		}
	}
	return docs, nil
}

// Document parses text as JSON or YAML and returns the root node of its only document. It returns a
// Fault if the text is invalid, is empty or has several documents.
func Document(ctx context.Context, name, text string) (*yaml.Node, error) {
	switch docs, err := Documents(ctx, name, text); {
	case err != nil:
		return nil, err
	case len(docs) == 0:
		return nil, Fault{File: name, Cause: "the file is empty"}
	case len(docs) > 1:
		return nil, Fault{name, docs[1].Line, "expected one YAML document, but a second document starts here; merge the documents"}
	default:
		return docs[0], nil
	}
}

// isPlainFlow reports whether n is intentional flow-style YAML, and not JSON with a typo or a
// comment: every unquoted scalar is one word, and every key has a value.
func isPlainFlow(n *yaml.Node) bool {
	if n.Kind == yaml.ScalarNode && n.Style == 0 {
		return n.Value != "" && !strings.ContainsAny(n.Value, " \n\"'*") && !strings.HasPrefix(n.Value, "//")
	}
	return !slices.ContainsFunc(n.Content, func(c *yaml.Node) bool { return !isPlainFlow(c) })
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// contextReader returns a reader of text that fails after ctx is canceled, which stops the parser.
func contextReader(ctx context.Context, text string) io.Reader {
	const step = 64 << 10
	r := strings.NewReader(text)
	return readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Read(p[:min(len(p), step)])
	})
}

func parseJSON(ctx context.Context, name, text string) ([]*yaml.Node, error) {
	n, err := JSONTree(ctx, name, text)
	return []*yaml.Node{n}, err
}

// parseYAML returns the root node of each non-empty document.
func parseYAML(ctx context.Context, text string) (roots []*yaml.Node, _ error) {
	docs, err := readYAML(text, func(s string) io.Reader { return contextReader(ctx, s) })
	if err != nil {
		return nil, err
	}
	for _, doc := range docs {
		if len(doc.Content) > 0 && !isNull(doc.Content[0]) {
			roots = append(roots, doc.Content[0])
		}
	}
	return roots, nil
}

const indentationHint = "check the indentation, and quote any string that contains \": \""

// yamlHints maps substrings of the YAML parser's errors to plain-language advice.
//
//nolint:gochecknoglobals // a constant table
var yamlHints = [][2]string{
	{"tab character", "indent with spaces, not tabs"},
	{"cannot start any token", "indent with spaces, not tabs, and quote any string that starts with @, % or `"},
	{"mapping values are not allowed", indentationHint},
	{"expected key", indentationHint},
	{"expected '-' indicator", indentationHint},
	{"block sequence entries", indentationHint},
	{"expected ':'", "a key must be followed by a colon and a space"},
	{"expected ',' or ']'", "a comma or the closing ] is missing"},
	{"expected ',' or '}'", "a comma or the closing } is missing"},
	{"expected node content", "a value or a closing bracket is missing"},
	{"unexpected end of stream", "a closing quote is missing"},
	{"unknown escape", `inside double quotes, write a backslash as \\`},
	{"expected hexdecimal", `inside double quotes, write a backslash as \\`},
	{"alphabetic or numeric", "quote any string that starts with * or &"},
	{"unknown anchor", "an alias has no anchor; define the anchor earlier with &, or quote any string that starts with *"},
	{"max depth", "the content is nested too deeply"},
}

// YAMLFault explains an error that the YAML parser returned for a text, and finds the faulty line. The
// result quotes nothing from the text, which may have secrets.
func YAMLFault(text string, err error) Fault {
	return explainYAML("", text, err, plainReader)
}

func yamlFault(ctx context.Context, name, text string, err error) error {
	return explainYAML(name, text, err, func(s string) io.Reader { return contextReader(ctx, s) })
}

// explainYAML converts a parser error to a Fault with plain-language advice. It reparses a small
// text through newReader to find the faulty line.
func explainYAML(name, text string, err error, newReader func(string) io.Reader) Fault {
	if at := strings.IndexFunc(text, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n\u0085", r) }); at >= 0 {
		return Fault{name, textutil.LineAt(text, at), "invalid YAML: found a control character; save the file as plain UTF-8 text"}
	}
	f := Fault{File: name, Cause: strings.TrimPrefix(err.Error(), "yaml: ")}
	if _, scanErr := fmt.Sscanf(f.Cause, "line %d:", &f.Line); scanErr == nil {
		_, f.Cause, _ = strings.Cut(f.Cause, ": ")
	}
	if len(text) <= maxReparseBytes {
		f.Line = findErrorLine(text, newReader)
	}
	for _, a := range yamlHints {
		if strings.Contains(f.Cause, a[0]) {
			f.Cause = a[1]
			break
		}
	}
	if f.Cause == indentationHint && len(text) <= maxReparseBytes {
		f.Line = misindentedLine(text, f.Line)
	}
	if strings.ContainsAny(text, "\u00a0\u3000") {
		f.Cause += "; also check for non-breaking or full-width spaces"
	}
	f.Cause = "invalid YAML: " + f.Cause
	return f
}

// findErrorLine returns the first line at which a prefix of text fails with the same error as the
// whole text. The parser itself reports the start of the enclosing block, or often the line before
// it.
func findErrorLine(text string, newReader func(string) io.Reader) int {
	prefixError := func(end int) string {
		_, err := readYAML("\n"+text[:end], newReader) // the parser ignores the position of a block on the first line
		return fmt.Sprint(err)
	}
	var ends []int // the offset after each line
	for i := range len(text) {
		if text[i] == '\n' || (text[i] == '\r' && !strings.HasPrefix(text[i:], "\r\n")) || i == len(text)-1 {
			ends = append(ends, i+1)
		}
	}
	whole := prefixError(len(text))
	return 1 + sort.Search(len(ends)-1, func(i int) bool { return prefixError(ends[i]) == whole })
}

// misindentedLine returns the line to fix when parsing fails at the given line. If the first entry
// of a block lacks a space, parsing fails only at the second entry. Of those two lines, the line
// whose indentation is rarer in the text is wrong.
func misindentedLine(text string, failedLine int) int {
	// An entry is a line that is neither blank nor a comment. key is the offset of its text after any list dashes.
	type entry struct{ line, indent, key int }
	var entries []entry    // up to the line that failed
	count := map[int]int{} // the number of entries with each indentation
	for i, line := range strings.Split(text, "\n") {
		if rest := strings.TrimLeft(line, " "); strings.TrimSpace(rest) != "" && rest[0] != '#' {
			e := entry{i + 1, len(line) - len(rest), len(line) - len(strings.TrimLeft(rest, "- "))}
			count[e.indent]++
			if e.line <= failedLine {
				entries = append(entries, e)
			}
		}
	}
	// The only candidate is the closest earlier entry that is indented less than the failed entry.
	for _, e := range slices.Backward(entries) {
		last := entries[len(entries)-1]
		if e.indent >= last.indent {
			continue
		}
		// In a tie, an odd indentation counts as the rarer one.
		rarer := count[e.indent] < count[last.indent] || (count[e.indent] == count[last.indent] && e.indent%2 == 1)
		lacksOneSpace := e.indent == last.indent-1 || e.key == last.indent-1
		if rarer && lacksOneSpace {
			return e.line
		}
		break
	}
	return failedLine
}

// jsonComment matches a JSON comment that YAML has parsed as a string. It does not match a path
// such as /**/a.
var jsonComment = regexp.MustCompile(`(^|\s)(/\*[^/*][^/]*\*/|//\s)|^//\S*\s`)

// limitChecker enforces the size limits on a tree with its aliases expanded. Aliases can be
// repeated or cyclic.
type limitChecker struct {
	file          string
	values, bytes int
}

func (l *limitChecker) check(n *yaml.Node, depth int, inBrackets bool) error {
	l.values++
	l.bytes += len(n.Value)
	switch {
	case depth > maxDepth:
		return Fault{l.file, n.Line, fmt.Sprintf("the value refers to itself or is nested more than %d levels deep", maxDepth)}
	case l.values > maxValues || l.bytes > 2*maxBytes:
		return Fault{l.file, n.Line, fmt.Sprintf("the content exceeds %d values or %d MiB when aliases are expanded; split it into smaller parts", maxValues, 2*maxBytes>>20)}
	case n.Kind == yaml.MappingNode && len(n.Content) > 2*maxKeys:
		return Fault{l.file, n.Line, fmt.Sprintf("the mapping has more than %d keys", maxKeys)}
	case inBrackets && n.Style == 0 && strings.Contains(n.Value, "/") && jsonComment.MatchString(n.Value):
		return Fault{l.file, n.Line, "this looks like a JSON comment, but YAML comments start with #; if the content is meant to be JSON, put all keys in double quotes"}
	case n.Alias != nil:
		return l.check(n.Alias, depth+1, false)
	}
	for _, c := range n.Content {
		if err := l.check(c, depth+1, n.Style&yaml.FlowStyle != 0); err != nil {
			return err
		}
	}
	return nil
}

// Line returns the line of the value at a path of keys and indexes under n. If the value is
// missing, it returns the line of the closest existing ancestor.
func Line(n *yaml.Node, path ...string) int {
	line := n.Line
	for _, name := range path {
		var next *yaml.Node
		n = resolveNode(n)
		if i, err := strconv.Atoi(name); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			next, line = n.Content[i], n.Content[i].Line
		}
		for _, m := range new(decoder).members(n) {
			if m.key.Value == name {
				next, line = m.value, m.key.Line
			}
		}
		n = next
		if n == nil {
			break
		}
	}
	return line
}
