package keypaths

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/properties"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// Fault is a syntax error or warning in a config's content.
type Fault struct {
	Line  int // 1-based; 0 if unknown
	Cause string
}

// Check returns a one-element slice with the first syntax error in a config's content, or nil. It
// parses YAML, JSON, properties, XML and TOML, as selected by kind, the config's type. If kind is
// empty or "text", the extension of name selects the format. Check detects merge conflict markers
// in any format. A cause quotes no key or value, because either can be a secret.
func Check(kind, name, text string) []Fault {
	if losesFirstKey(text) && syntaxOf(kind, name) == "properties" {
		return []Fault{{1, "Java reads the byte order mark as part of the first key, so applications will not find that key; save the file as UTF-8 without the mark"}}
	}
	text = strings.TrimPrefix(text, bom)
	f := findConflictMarker(text)
	if f == nil {
		if read := checkerFor(kind, name); read != nil {
			f = read(text)
		}
	}
	if f == nil {
		return nil
	}
	return []Fault{*f}
}

// Warnings returns non-fatal problems in content that passes Check.
func Warnings(kind, name, text string) []Fault {
	switch syntaxOf(kind, name) {
	case "yaml":
		if f := findUnknownTag(text); f != nil {
			return []Fault{*f}
		}
	case "json":
		bare := textfile.BlankJSONComments(text)
		for i := range len(text) {
			if bare[i] != text[i] {
				return []Fault{{textutil.LineAt(text, i), "standard JSON has no comments, so some clients cannot read this config"}}
			}
		}
	case "toml":
		if count, _ := scanTOML(strings.TrimPrefix(text, bom)); count > MaxKeys {
			return []Fault{{1, fmt.Sprintf("values and duplicate keys are not checked in TOML with more than %d keys and tables; split the config for a full check", MaxKeys)}}
		}
	}
	return nil
}

// losesFirstKey reports whether properties start with a byte order mark, and have a key on that line.
func losesFirstKey(text string) bool {
	rest, marked := strings.CutPrefix(text, bom)
	if !marked {
		return false
	}
	for e := range properties.Entries(rest) {
		return !strings.ContainsAny(rest[:e.Start], "\r\n")
	}
	return false
}

func checkerFor(kind, name string) func(string) *Fault {
	kind = strings.ToLower(kind)
	if kind == "" || kind == "text" {
		kind = extension(name)
	}
	return map[string]func(string) *Fault{
		"yaml": checkYAML, "yml": checkYAML, "json": checkJSON, "properties": checkProperties, "xml": checkXML, "toml": checkTOML,
	}[kind]
}

func findConflictMarker(text string) *Fault {
	if i := strings.Index("\n"+text, "\n<<<<<<< "); i >= 0 && strings.Contains(text[i:], "\n>>>>>>> ") {
		return &Fault{textutil.LineAt(text, i), "unresolved merge conflict marker"}
	}
	return nil
}

func checkJSON(text string) *Fault {
	text = textfile.BlankJSONComments(text)
	if e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		return &Fault{textutil.LineAt(strings.TrimRight(text, " \t\r\n"), int(e.Offset)-1), "invalid JSON: " + textfile.JSONCause(e)}
	}
	return nil
}

// checkProperties finds a malformed \u escape, which is the only syntax that java.util.Properties
// rejects.
func checkProperties(text string) *Fault {
	if at := properties.InvalidEscape(text); at >= 0 {
		return &Fault{textutil.LineAt(text, at), `invalid properties: \u needs four hex digits; write a backslash as \\`}
	}
	return nil
}

func checkXML(text string) *Fault {
	in := xml.NewDecoder(strings.NewReader(text))
	in.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // the text is already decoded
	in.Strict = !strings.Contains(text, "<!DOCTYPE")                                    // a DOCTYPE may declare entities
	for rooted := false; ; {
		token, err := in.Token()
		_, element := token.(xml.StartElement)
		rooted = rooted || element
		if e, ok := errors.AsType[*xml.SyntaxError](err); ok {
			return &Fault{e.Line, xmlCause(e.Msg)}
		}
		if errors.Is(err, io.EOF) && !rooted {
			return &Fault{1, "invalid XML: missing root element"}
		}
		if err != nil { // EOF, or an XML version that the decoder does not support
			return nil
		}
	}
}

// scanTOML checks the syntax of TOML in linear time, and counts its keys and tables.
func scanTOML(text string) (count int, _ *Fault) {
	var p unstable.Parser
	for p.Reset([]byte(text)); p.NextExpression(); {
		count += countTOMLKeys(p.Expression())
	}
	if e, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		// Highlight is a slice of the input, so its capacity gives its offset.
		return count, &Fault{textutil.LineAt(text, cap(p.Data())-cap(e.Highlight)), tomlCause(e.Message)}
	}
	return count, nil
}

func countTOMLKeys(n *unstable.Node) (count int) {
	if n.Kind == unstable.Key {
		return 1
	}
	for children := n.Children(); children.Next(); {
		count += countTOMLKeys(children.Node())
	}
	return count
}

func checkTOML(text string) *Fault {
	if count, f := scanTOML(text); count > MaxKeys { // decoding takes quadratic time
		return f
	}
	err := toml.Unmarshal([]byte(text), new(map[string]any))
	if err == nil {
		return nil
	}
	f := &Fault{Cause: tomlCause(err.Error())}
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		f.Line, _ = e.Position()
	}
	return f
}
