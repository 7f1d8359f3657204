package appfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// document is an application file with its comments.
type document struct {
	warnings  []string
	entries   map[string]*entry // by application name
	clients   []string          // describes the clients for which no application was proposed
	listeners []string          // the same for those that are probably part of a proposed application
}

// entry is one application of a document.
type entry struct {
	notes    []string
	granted  map[auth.Permission]string // the permissions, each with a remark or ""
	withheld map[auth.Permission]string // the permissions that appear only as comments, each with the reason
}

func newEntry() *entry {
	return &entry{granted: map[auth.Permission]string{}, withheld: map[auth.Permission]string{}}
}

// String formats the document as YAML, in a stable order.
func (d *document) String() string {
	var b strings.Builder
	writeComments(&b, "", `Edit this file, and apply it with "pharos app apply". It contains no secrets.`)
	for _, w := range d.warnings {
		writeComments(&b, "", "Warning: "+w)
	}
	b.WriteString("applications:\n")
	for _, name := range slices.Sorted(maps.Keys(d.entries)) {
		e := d.entries[name]
		fmt.Fprintf(&b, "  %s:\n", formatName(name))
		writeComments(&b, "    ", e.notes...)
		b.WriteString("    permissions:\n")
		for _, p := range slices.SortedFunc(maps.Keys(e.granted), comparePermissions) {
			b.WriteString("      - " + formatPermission(p))
			if remark := e.granted[p]; remark != "" {
				b.WriteString(" # " + remark)
			}
			b.WriteByte('\n')
		}
		for _, p := range slices.SortedFunc(maps.Keys(e.withheld), comparePermissions) {
			if _, granted := e.granted[p]; !granted {
				writeComments(&b, "      ", "- "+formatPermission(p)+" # "+e.withheld[p])
			}
		}
	}
	if len(d.listeners) > 0 {
		writeComments(&b, "  ", "These clients listen to configs at the address of an application above, so they are probably part of it.")
		writeComments(&b, "  ", d.listeners...)
	}
	if len(d.clients) > 0 {
		writeComments(&b, "  ", "These clients have no credentials, report no name and register no service.",
			`Add a line such as "nightly-report:" for each application among them.`)
		writeComments(&b, "  ", d.clients...)
	}
	return b.String()
}

// writeComments writes each line as one comment. Lines can contain text from clients, so it replaces all
// characters that could end the comment or disguise its content.
func writeComments(b *strings.Builder, indent string, lines ...string) {
	for _, line := range lines {
		b.WriteString(indent + "# " + strings.Map(func(r rune) rune {
			if !strconv.IsPrint(r) {
				return '?'
			}
			return r
		}, line) + "\n")
	}
}

var (
	notInPlainName = regexp.MustCompile(`^(?:\P{L}|$)|[^\p{L}\p{N}_.-]`) // a pattern for the whole name needs far more memory
	yamlKeyword    = regexp.MustCompile(`(?i)^(null|true|false|yes|no|on|off|y|n)$`)
)

func formatName(name string) string {
	if !notInPlainName.MatchString(name) && !yamlKeyword.MatchString(name) {
		return name
	}
	return quote(name)
}

func formatPermission(p auth.Permission) string { return quote(p.String()) }

// quote returns s as a YAML string on one line.
func quote(s string) string {
	if !isPrintable(s) {
		return strconv.Quote(s) // YAML has all escapes of Go
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

func isPrintable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) || r == '\uFFFD' })
}
