package rules

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

var errLayout = errors.New("the change would break the config's YAML anchors or layout")

// parseYAML returns the documents of content that are not empty. The caller may modify them.
func parseYAML(content string) ([]*yaml.Node, error) {
	docs, err := textfile.ParseYAML(content)
	if err != nil {
		return nil, textfile.YAMLFault(content, err)
	}
	return slices.DeleteFunc(docs, func(doc *yaml.Node) bool { return doc.Content[0].Tag == "!!null" }), nil
}

func printYAML(docs ...*yaml.Node) (string, error) {
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	for _, doc := range docs {
		if err := e.Encode(doc); err != nil {
			return "", err
		}
	}
	err := e.Close()
	return b.String(), err
}

// parseTree returns the node that holds a config's rules, or a null node if there is none.
func (k *Kind) parseTree(content string) (*yaml.Node, error) {
	switch {
	case len(content) > MaxBytes:
		return nil, errTooLarge
	case content == "":
		return scalarNode(nil), nil
	case k.Format == formatJSON:
		return parseJSON(content)
	case k.Path != "":
		p, err := findProperty(content, k.Path)
		if err != nil || p.missing != "" {
			return scalarNode(nil), err
		}
		return p.value, nil
	}
	docs, err := parseYAML(content)
	switch {
	case err != nil || len(docs) == 0:
		return scalarNode(nil), err
	case k.Root.Type == List:
		return &yaml.Node{Kind: yaml.SequenceNode, Content: docs}, nil
	case len(docs) > 1:
		return nil, errors.New("the config contains multiple YAML documents, but the client accepts only one")
	}
	return docs[0], nil
}

// load returns the node tree of the rules, and the problems that are visible only in their source
// text. Unless k has a Path, the tree is repaired, so that printing it yields content without these
// problems.
func (k *Kind) load(content string) (n *yaml.Node, problems []Problem, err error) {
	if n, err = k.parseTree(content); err != nil {
		return nil, nil, err
	}
	if !new(expansionBudget).fits(n, 0) {
		return nil, nil, errTooLarge
	}
	if k.Format == formatYAML {
		for _, f := range keypaths.Check(formatYAML, "", content) {
			problems = append(problems, Problem{Key: "yaml", Message: fmt.Sprintf("line %d: %s", f.Line, f.Cause)})
		}
	}
	if k.Path == "" { // an application's config is edited in place, so its tree is not repaired
		at := validator{parser: k.Root.parser, problems: &problems}
		if keys := dropDuplicateKeys(n); len(keys) > 0 && k.Format == formatJSON {
			at.addProblem("duplicateKey", "a key has two values, and clients disagree on which one applies; remove one value of", keys[0])
		}
		at.quoteStrings(k.Root, n)
	}
	if k.Root.parser == sentinelParser {
		if problem, line := findLenientJSON(content); line > 0 {
			problems = append(problems, problem)
		}
	}
	return n, problems, nil
}

// decode returns the value of the rules, and the problems that are visible only in their source
// text.
func (k *Kind) decode(content string) (any, []Problem, error) {
	n, problems, err := k.load(content)
	if err != nil {
		return nil, nil, err
	}
	return k.canonicalize(valueOf(n)), problems, nil
}

// canonicalize converts the alternative forms that Spring's binder accepts to the form of k.Root.
// For kinds that other clients read, it returns v unchanged.
func (k *Kind) canonicalize(v any) any {
	if k.Root.parser == springBinder {
		return bind(k.Root, v)
	}
	return v
}

func (k *Kind) read(content string) (any, error) {
	v, _, err := k.decode(content)
	return v, err
}

// lineOf returns the line number of a problem's path in content, or 0 if it is unknown. The content
// must be readable.
func (k *Kind) lineOf(content, path string) int {
	if _, line := findLenientJSON(content); k.Format == formatJSON && path == "" && line > 0 {
		return line
	}
	n, err := k.parseTree(content)
	if err != nil {
		return 0
	}
	return textfile.Line(n, strings.Split(path, "/")[1:]...)
}

// write returns content with its rules replaced by v. It fails if the result does not read back as
// v, or if it alters another setting.
func (k *Kind) write(content string, v any) (string, error) {
	if current, problems, err := k.decode(content); err != nil || (len(problems) == 0 && reflect.DeepEqual(current, v)) {
		return content, err
	}
	out, err := k.renderContent(content, v)
	if err != nil {
		return "", err
	}
	reread, problems, err := k.decode(out)
	if errors.Is(err, errTooLarge) {
		return "", err
	}
	if len(problems) > 0 { // the problem lies outside the routes of an application's config
		return "", errors.New(problems[0].Message)
	}
	if err != nil || !reflect.DeepEqual(reread, v) || (k.Path != "" && !slices.Equal(otherSettings(content, k.Path), otherSettings(out, k.Path))) {
		return "", errLayout
	}
	return out, nil
}

func (k *Kind) renderContent(content string, v any) (string, error) {
	if k.Path != "" {
		return setProperty(content, k.Path, v, k.Root)
	}
	old, _, err := k.load(content)
	if err != nil {
		return "", err
	}
	n := patchNode(old, v, k.Root)
	switch {
	case k.Format == formatJSON:
		return printJSON(n)
	case k.Root.Type == List:
		return printYAML(n.Content...)
	}
	return printYAML(n)
}
