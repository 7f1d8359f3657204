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
	kind = strings.ToLower(kind)
	switch kind {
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
// Unlike ChangedValues, it does not expand aliases, and matches YAML documents by position.
func Compare(format, before, after string) (Changes, error) {
	old, oldOK := writtenValues(format, before)
	updated, newOK := writtenValues(format, after)
	if !oldOK || !newOK {
		return Changes{}, ErrUnread
	}
	var c Changes
	for _, path := range changedLeaves(old, updated) {
		switch {
		case old.leaves[path].node == nil:
			c.Added = append(c.Added, path)
		case updated.leaves[path].node == nil:
			c.Removed = append(c.Removed, path)
		default:
			c.Changed = append(c.Changed, path)
		}
	}
	return c, nil
}

// writtenValues returns all leaves of a text by the paths under which they are written.
func writtenValues(format, text string) (setting, bool) {
	documents, ok := parseTree(format, text).documents(readOptions{keepAliases: true})
	all := setting{leaves: map[string]leaf{}}
	for _, l := range slices.Concat(documents...) {
		all.leaves[l.node.path] = l
	}
	return all, ok
}

// joinPath returns the path of the member name under path.
func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
