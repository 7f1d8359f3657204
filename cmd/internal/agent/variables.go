package agent

import (
	"context"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

var (
	// variablePattern matches the escape "$${", a variable with an optional default, or a malformed
	// "${".
	variablePattern = regexp.MustCompile(`\$\$\{|\$\{(?:([A-Za-z_]\w*)(:-[^{}]*)?\})?`)
	// plainVariablePattern matches a variable that would be a valid plain YAML scalar except for
	// its braces.
	plainVariablePattern = regexp.MustCompile(`\$\{(\w+(?::-[^{}\[\],\s]*)?)\}`)
	numberPattern        = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
)

// These private-use characters replace a variable's braces during YAML parsing.
const openBracePlaceholder, closeBracePlaceholder = "\ue000", "\ue001"

// parseDocument parses YAML. Plain scalars inside [] or {} cannot contain braces, but users write
// [${SERVER}], so after a failure it retries with the braces replaced.
func (p *fileParser) parseDocument(ctx context.Context, text string) (*yaml.Node, error) {
	top, err := textfile.Document(ctx, p.path, text)
	if err != nil && plainVariablePattern.MatchString(text) {
		// In the replacement template, "$$" is a literal "$" and "${1}" is the text between the braces.
		masked := plainVariablePattern.ReplaceAllString(text, "$$"+openBracePlaceholder+"${1}"+closeBracePlaceholder)
		if top, err = textfile.Document(ctx, p.path, masked); err == nil {
			restoreBraces(top)
		}
	}
	return top, err
}

func restoreBraces(n *yaml.Node) {
	n.Value = strings.ReplaceAll(strings.ReplaceAll(n.Value, openBracePlaceholder, "{"), closeBracePlaceholder, "}")
	for _, child := range n.Content {
		restoreBraces(child)
	}
}

// expand returns a copy of n, the value of key, with variables substituted and null list items
// removed. It does not modify n, because a YAML alias may share one node between a command, which
// must stay unexpanded, and a value that is expanded.
func (p *fileParser) expand(n *yaml.Node, key string) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	out := *n
	out.Content, out.Anchor = nil, ""
	for i, child := range n.Content {
		switch {
		case n.Kind == yaml.SequenceNode && child.ShortTag() == "!!null":
			continue
		case n.Kind == yaml.SequenceNode:
			child = p.expand(child, key)
		case i%2 == 0: // a mapping's Content alternates keys and values, and keys are not expanded
		case key == "metadata" || n.Content[i-1].Value == "<<": // keep the parent's key for metadata entries and YAML merges
			child = p.expand(child, key)
		default:
			child = p.expand(child, n.Content[i-1].Value)
		}
		out.Content = append(out.Content, child)
	}
	if n.Kind == yaml.ScalarNode && strings.Contains(n.Value, "${") {
		p.substitute(&out, key)
	}
	return &out
}

// substitute expands the variables in one scalar, unless the scalar is part of a command (key is
// command, verify or reload). The result is a string unless key expects a number. Variables that
// cannot be expanded are left as written.
func (p *fileParser) substitute(n *yaml.Node, key string) {
	if key == "command" || key == "verify" || key == "reload" {
		return
	}
	before := len(p.errs)
	n.Value = variablePattern.ReplaceAllStringFunc(n.Value, func(written string) string { return p.expandVariable(n, written) })
	p.unexpanded[n] = len(p.errs) > before // expandVariable adds an error for each failure
	n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	switch key {
	case "port", "weight", "failures", "ttl", "answers":
		if numberPattern.MatchString(n.Value) {
			// Without a tag and quotes, ShortTag infers !!int or !!float from the value.
			n.Tag, n.Style = "", 0
			n.Tag = n.ShortTag()
		}
	}
}

func (p *fileParser) expandVariable(n *yaml.Node, written string) string {
	switch written {
	case "$${":
		return "${"
	case "${":
		p.errorf(n, "invalid variable reference; use ${NAME} or ${NAME:-default}, or write $${ for a literal ${")
		return written
	}
	name, fallback, hasFallback := strings.Cut(written[len("${"):len(written)-1], ":-")
	value, _ := p.lookupEnv(name)
	switch {
	case hasFallback && value == "":
		return fallback
	case value == "": // an empty value would silently select a default, such as the public namespace
		p.errorf(n, "environment variable %[1]s is unset or empty; set it, add a default with ${%[1]s:-default}, or write $${%[1]s} for the literal text", name)
		return written
	}
	return value
}
