// Package keypaths parses config formats into key paths such as a.b[0].c. It checks syntax, and
// compares two versions by key, ignoring line order, white space and comments. It also finds,
// replaces and copies single values while preserving the rest of the text.
package keypaths

import (
	"errors"
	"path"
	"slices"
	"strings"
)

// Parsing limits: text size in bytes, number of keys, nesting depth, and key path length in bytes.
const (
	MaxText      = 1 << 20
	MaxKeys      = 20_000
	maxDepth     = 100
	maxPathBytes = 1024
)

// ErrUnread means that a text cannot be parsed into keys because it is invalid, too large or in an
// unsupported format.
var ErrUnread = errors.New("the content cannot be parsed into keys")

// Changes holds the sorted paths of the keys that differ between two versions.
type Changes struct {
	Added, Removed, Changed []string
}

// Format returns a config's key-value format: "yaml", "properties", "json", or "" for any other. If
// the config's type is empty or "text", the extension of its name decides.
func Format(kind, name string) string {
	switch kind = strings.ToLower(kind); kind {
	case "yaml", "properties", "json":
		return kind
	case "", "text":
	default:
		return ""
	}
	switch end := extension(name); end {
	case "yml", "yaml":
		return "yaml"
	case "json", "properties":
		return end
	}
	return ""
}

// extension returns the file extension of name, in lower case and without the dot.
func extension(name string) string { return strings.ToLower(strings.TrimPrefix(path.Ext(name), ".")) }

// Compare returns the keys that differ between before and after, which are in the given format
// ("yaml", "properties" or "json"). It returns ErrUnread if either text cannot be parsed into keys.
func Compare(format, before, after string) (Changes, error) {
	old, err := flatten(format, before)
	if err != nil {
		return Changes{}, err
	}
	updated, err := flatten(format, after)
	if err != nil {
		return Changes{}, err
	}
	var c Changes
	for path, value := range updated {
		switch oldValue, ok := old[path]; {
		case !ok:
			c.Added = append(c.Added, path)
		case oldValue != value:
			c.Changed = append(c.Changed, path)
		}
	}
	for path := range old {
		if _, ok := updated[path]; !ok {
			c.Removed = append(c.Removed, path)
		}
	}
	slices.Sort(c.Added)
	slices.Sort(c.Removed)
	slices.Sort(c.Changed)
	return c, nil
}

func flatten(format, text string) (map[string]string, error) {
	if len(text) > MaxText {
		return nil, ErrUnread
	}
	k, text := valuesByPath{}, strings.TrimPrefix(text, bom)
	var ok bool
	switch format {
	case "properties":
		ok = k.addProperties(text)
	case "json":
		ok = k.addJSON(text)
	case "yaml":
		ok = k.addYAML(text)
	}
	if !ok {
		return nil, ErrUnread
	}
	return k, nil
}

// valuesByPath maps key paths to values. JSON and YAML scalars are prefixed with their type, so
// that the number 1 and the string "1" differ.
type valuesByPath map[string]string

// put stores a value. It returns false if there are too many keys or the path is too long.
func (p valuesByPath) put(path, value string) bool {
	p[path] = value
	return len(p) <= MaxKeys && len(path) <= maxPathBytes
}

// joinPath returns the path of the member name under path.
func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
