package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// maxYAMLNodes limits the size of a YAML file after its aliases are expanded.
const maxYAMLNodes = 10_000

func isYAML(extension string) bool {
	return strings.EqualFold(extension, ".yml") || strings.EqualFold(extension, ".yaml")
}

// readDocuments reads a properties or YAML file, which can have several documents.
func (c fileCache) readDocuments(path, extension string) (docs [][]property, err error) {
	raw, err := c.read(path)
	if err != nil {
		return nil, err
	}
	if isYAML(extension) {
		docs, err = parseYAML(raw)
	} else {
		docs, err = parsePropertiesDocuments(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, doc := range docs {
		for i := range doc {
			doc[i].file = path
		}
	}
	return docs, nil
}

// parsePropertiesDocuments parses a properties file, and splits it at each "#---" line.
func parsePropertiesDocuments(raw []byte) (docs [][]property, err error) {
	props, err := parseProperties(raw)
	if err != nil {
		return nil, err
	}
	text, _ := textutil.Decode(raw) // parseProperties has checked the encoding
	for i, line := range splitLines(text) {
		line = strings.TrimRight(line, " \t")
		if line != "#---" && line != "!---" {
			continue
		}
		if n := slices.IndexFunc(props, func(p property) bool { return p.line > i }); n >= 0 {
			docs, props = append(docs, props[:n]), props[n:]
		}
	}
	return append(docs, props), nil
}

// parseYAML converts each YAML document to properties. Values keep their spelling, so that a
// password such as 007 is not read as a number.
// Comments can have any encoding.
func parseYAML(raw []byte) (docs [][]property, err error) {
	text, err := textutil.Decode(raw)
	notUTF8 := errors.Is(err, textutil.ErrNotUTF8)
	if err != nil && !notUTF8 {
		return nil, err
	}
	raw = []byte(strings.ToValidUTF8(text, "\ufffd"))
	if docs, err = decodeYAML(normalizeYAMLSpaces(raw)); err != nil {
		docs, err = decodeYAML(raw)
	}
	for _, p := range slices.Concat(docs...) {
		if notUTF8 && strings.Contains(p.key+p.value, "\ufffd") {
			return nil, &textutil.DecodeError{Line: p.line, Cause: textutil.ErrNotUTF8}
		}
	}
	return docs, err
}

// normalizeYAMLSpaces replaces the Unicode spaces before each line's value with ASCII spaces. Text
// from a web page often has no-break spaces, which YAML would read as part of a name.
func normalizeYAMLSpaces(raw []byte) []byte {
	space := regexp.MustCompile(`\p{Zs}`)
	prefix := regexp.MustCompile(`(?m)(^|\r)\p{Zs}*(-\p{Zs}+)?([\w.\[\]-]+\p{Zs}*:\p{Zs}*)?`)
	return prefix.ReplaceAllFunc(raw, func(b []byte) []byte { return space.ReplaceAll(b, []byte(" ")) })
}

func decodeYAML(raw []byte) (docs [][]property, err error) {
	// Maven replaces @name@ when it builds a project, and YAML does not allow it unquoted.
	raw = regexp.MustCompile(`(?m)(: +)(@[\w.-]+@)`).ReplaceAll(raw, []byte("$1'$2'"))
	roots, err := textfile.ParseYAML(string(raw))
	if err != nil {
		return nil, errors.New(oneLine(textfile.YAMLFault(string(raw), err).Error()))
	}
	f := yamlFlattener{budget: maxYAMLNodes}
	for _, root := range roots {
		f.flatten("", root)
		if f.budget < 0 {
			return nil, fmt.Errorf("the file is limited to %d YAML nodes, including aliases", maxYAMLNodes)
		}
		docs, f.props = append(docs, f.props), nil
	}
	return docs, nil
}

type yamlFlattener struct {
	props  []property
	budget int // remaining nodes
}

func (f *yamlFlattener) flatten(name string, n *yaml.Node) {
	f.budget--
	if f.budget < 0 {
		return
	}
	switch n.Kind {
	case yaml.DocumentNode:
		f.flatten(name, n.Content[0])
	case yaml.AliasNode:
		f.flatten(name, n.Alias)
	case yaml.SequenceNode:
		for i, element := range n.Content {
			f.flatten(name+"["+strconv.Itoa(i)+"]", element)
		}
	case yaml.MappingNode:
		f.flattenMapping(name, n)
	case yaml.ScalarNode:
		p := property{key: name, value: n.Value, line: n.Line}
		if n.Tag == "!!null" {
			p.value = ""
		}
		if name != "" {
			f.props = append(f.props, p)
		}
	}
}

// flattenMapping adds the merged mappings first, so that the mapping's own keys override them.
func (f *yamlFlattener) flattenMapping(name string, n *yaml.Node) {
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].Tag != "!!merge" {
			continue
		}
		merged := pair[1:]
		if pair[1].Kind == yaml.SequenceNode {
			merged = pair[1].Content
		}
		for _, m := range slices.Backward(merged) {
			f.flatten(name, m)
		}
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].Tag != "!!merge" {
			f.flatten(joinKey(name, pair[0].Value), pair[1])
		}
	}
}

// mergeDocuments combines documents that are ordered from lowest to highest precedence. As in
// Spring, a document replaces a whole list, and quotes in a name have no meaning.
func mergeDocuments(path string, docs [][]property) *propertiesFile {
	var all []property
	for _, doc := range docs {
		doc = slices.Clone(doc)
		replaced := map[string]bool{}
		for i := range doc {
			doc[i].key = strings.ReplaceAll(strings.ReplaceAll(doc[i].key, "'", ""), `"`, "")
			replaced[listName(doc[i].key)] = true
		}
		all = append(slices.DeleteFunc(all, func(p property) bool { return replaced[listName(p.key)] }), doc...)
	}
	return newFile(path, all)
}

// listName returns the normalized name of a property without a trailing index, which is written as
// [0] or .0.
func listName(key string) string {
	key, _, _ = strings.Cut(normalizeName(key), "[")
	if rest := strings.TrimRight(key, "0123456789"); strings.HasSuffix(rest, ".") {
		return strings.TrimSuffix(rest, ".")
	}
	return key
}
