package keypaths

import (
	"strings"
	"sync/atomic"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

// Content is the content of a config. It is parsed at most once, when a method first needs its
// structure. It is not safe for concurrent use.
type Content struct {
	name, format, text string

	hasTree, hasYAML bool
	tree             *tree
	roots            []*yaml.Node
	yamlErr          error
}

// NewContent returns the Content of a config with the given type and data ID.
func NewContent(kind, name, text string) *Content {
	return &Content{name: name, format: syntaxOf(kind, name), text: text}
}

// Text returns the content as a string.
func (c *Content) Text() string { return c.text }

// Name returns the data ID.
func (c *Content) Name() string { return c.name }

// yamlRoots reads the content as YAML, whatever its format, and returns the root of each document. The nodes
// may be shared, so the caller must not modify them.
func (c *Content) yamlRoots() ([]*yaml.Node, error) {
	if !c.hasYAML {
		c.roots, c.yamlErr = decodeYAML(c.text)
		c.hasYAML = true
	}
	return c.roots, c.yamlErr
}

// Find returns up to limit hits. It also finds values that are written with escapes or across several lines.
func (c *Content) Find(q Query, limit int) []Hit {
	if !c.hasTree {
		if !q.mayMatch(c.format, c.text) {
			return nil
		}
		c.tree, c.hasTree = c.parse(), true
	}
	return q.find(c.tree, c.text, limit)
}

// parsedYAML is the result of parseYAML for a text.
type parsedYAML struct {
	text  string
	roots []*yaml.Node
	err   error
}

// maxSharedYAML limits the texts in recentYAML, because the nodes are much larger than their text.
const maxSharedYAML = 64 << 10

// recentYAML holds the latest results. The checks, masks and comparisons of one change run one after another,
// and each needs the nodes of the same few texts.
//
//nolint:gochecknoglobals // caches a pure function
var recentYAML struct {
	results [4]atomic.Pointer[parsedYAML]
	count   atomic.Uint64
}

// decodeYAML is parseYAML with shared results, which the caller must not modify.
func decodeYAML(text string) ([]*yaml.Node, error) {
	if len(text) > maxSharedYAML {
		return parseYAML(text)
	}
	results := recentYAML.results[:]
	for i := range results {
		if p := results[i].Load(); p != nil && p.text == text {
			return p.roots, p.err
		}
	}
	p := &parsedYAML{text: strings.Clone(text)} // text may be a part of a large request
	p.roots, p.err = parseYAML(text)
	results[recentYAML.count.Add(1)%uint64(len(results))].Store(p)
	return p.roots, p.err
}

// parseYAML returns the root node of each document in text. With an error, it returns the documents before
// the error.
func parseYAML(text string) (roots []*yaml.Node, _ error) {
	docs, err := textfile.ParseYAML(text)
	for _, doc := range docs {
		roots = append(roots, doc.Content...)
	}
	return roots, err
}
