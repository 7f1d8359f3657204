package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// suggestCommand returns the command that a mistyped word most likely means, or "" if there is any
// doubt. Cobra's own suggestions are too loose: they turn "undrain" into "drain" and "unset" into "set".
func suggestCommand(word string, commands []*cobra.Command) string {
	var near []string
	for _, cmd := range commands {
		if slices.Contains(synonyms[cmd.Name()], word) {
			return cmd.Name()
		}
		if resembles(word, cmd.Name()) || slices.ContainsFunc(cmd.Aliases, func(alias string) bool { return resembles(word, alias) }) {
			near = append(near, cmd.Name())
		}
	}
	if len(near) != 1 {
		return ""
	}
	return near[0]
}

// resembles reports whether typed is a prefix of name, or differs from name by one missing, extra,
// wrong or swapped letter. typed must have at least three letters. The first letter must match,
// because opposite commands differ at the start, as get and set, import and export, or silence and
// unsilence do.
func resembles(typed, name string) bool {
	const minLength = 3
	common := 0
	for common < min(len(typed), len(name)) && typed[common] == name[common] {
		common++
	}
	a, b := typed[common:], name[common:]
	switch {
	case common == 0 || len(typed) < minLength:
		return false
	case a == "":
		return true
	case b == "":
		return len(a) == 1
	}
	return a[1:] == b[1:] || a[1:] == b || a == b[1:] || (len(a) > 1 && strings.HasPrefix(b, a[1:2]+a[:1]) && a[2:] == b[2:])
}
