// Package textfile reads hand-edited files. It decodes their character encoding, parses YAML and
// JSON with size limits, and reports each error with a file name, a line number and a
// plain-language cause.
package textfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Fault is an error at a location in a file.
//
//nolint:errname // a released name
type Fault struct {
	File  string // the file name; may be empty
	Line  int    // 1-based; 0 if unknown
	Cause string
}

// Error returns FILE:LINE: cause, without the parts that are missing.
func (f Fault) Error() string {
	switch {
	case f.File != "" && f.Line > 0:
		return fmt.Sprintf("%s:%d: %s", f.File, f.Line, f.Cause)
	case f.File != "":
		return f.File + ": " + f.Cause
	case f.Line > 0:
		return fmt.Sprintf("line %d: %s", f.Line, f.Cause)
	}
	return f.Cause
}

// Faults is an error that lists several Fault values.
//
//nolint:errname // a released name
type Faults []Fault

const maxShownFaults = 50

// Error returns one line per fault, up to a limit, followed by the number of omitted faults.
func (all Faults) Error() string {
	var lines []string
	for _, f := range all[:min(len(all), maxShownFaults)] {
		lines = append(lines, strings.ReplaceAll(f.Error(), "\n", " "))
	}
	if len(all) > maxShownFaults {
		lines = append(lines, fmt.Sprintf("and %d more", len(all)-maxShownFaults))
	}
	return strings.Join(lines, "\n")
}

// Err returns the faults sorted by file and line and without duplicates, or nil if there are none.
func (all Faults) Err() error {
	if len(all) == 0 {
		return nil
	}
	return Faults(slices.Compact(slices.SortedFunc(slices.Values(all), func(a, b Fault) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Cause, b.Cause))
	})))
}

// truncate shortens file content that is quoted in an error message.
func truncate(s string) string {
	const maxLength = 80
	if len(s) <= maxLength {
		return s
	}
	return strings.ToValidUTF8(s[:maxLength], "") + "…"
}
