package textfile

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"
)

// ParseYAML returns the node of each document in text, including empty documents. With an error, which
// YAMLFault explains, it returns the documents before the error. It does not expand aliases. Like SnakeYAML, it
// accepts escaped surrogate pairs such as "\ud83d\ude00".
func ParseYAML(text string) ([]*yaml.Node, error) { return readYAML(text, plainReader) }

func plainReader(text string) io.Reader { return strings.NewReader(text) }

// surrogateEscape matches the start of an escape from \ud800 to \udfff.
var surrogateEscape = regexp.MustCompile(`\\u[dD][89a-fA-F]`)

// readYAML is ParseYAML with a function that supplies the parser's input.
//
// The parser rejects escaped surrogates, so a text that has any is parsed twice: with each \ud changed to \ue,
// and to \uf. All positions stay the same. The two results differ only in the changed characters, whether the
// parser decoded an escape (in double quotes) or kept its digits (anywhere else).
func readYAML(text string, newReader func(string) io.Reader) ([]*yaml.Node, error) {
	if !surrogateEscape.MatchString(text) {
		return decodeYAML(newReader(text))
	}
	docs, err := decodeYAML(newReader(shiftSurrogates(text, 1)))
	twins, twinErr := decodeYAML(newReader(shiftSurrogates(text, 2)))
	if len(docs) != len(twins) { // a reader failed
		return nil, errors.Join(err, twinErr)
	}
	restoreSurrogates(docs, twins)
	return docs, err
}

func decodeYAML(in io.Reader) (docs []*yaml.Node, _ error) {
	for d := yaml.NewDecoder(in); ; {
		doc := &yaml.Node{}
		switch err := d.Decode(doc); {
		case errors.Is(err, io.EOF):
			return docs, nil
		case err != nil:
			return docs, err
		}
		docs = append(docs, doc)
	}
}

// shiftSurrogates adds steps to the first digit of each escaped surrogate.
func shiftSurrogates(text string, steps byte) string {
	return surrogateEscape.ReplaceAllStringFunc(text, func(escape string) string {
		b := []byte(escape)
		b[len(`\u`)] += steps
		return string(b)
	})
}

// restoreSurrogates undoes the shift in nodes, which were shifted by one step. Their twins were shifted by two.
func restoreSurrogates(nodes, twins []*yaml.Node) {
	for i, n := range nodes {
		twin := twins[i]
		n.Value = unshift(n.Value, twin.Value)
		n.HeadComment = unshift(n.HeadComment, twin.HeadComment)
		n.LineComment = unshift(n.LineComment, twin.LineComment)
		n.FootComment = unshift(n.FootComment, twin.FootComment)
		restoreSurrogates(n.Content, twin.Content)
	}
}

// unshift returns the original of a string that was shifted once and twice. An unpaired surrogate becomes U+FFFD.
func unshift(once, twice string) string {
	if once == twice {
		return once
	}
	units := utf16.Encode([]rune(once))
	for i, further := range utf16.Encode([]rune(twice)) {
		units[i] -= further - units[i]
	}
	return string(utf16.Decode(units))
}
