package doctor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// The severities.
const (
	Bad  = "error"   // something does not work
	Warn = "warning" // something is at risk
	Note = "note"    // it may be intended
)

// Finding is a fault with its cure.
type Finding struct {
	Check    string            `json:"check"`
	Severity string            `json:"severity"`
	Node     string            `json:"node,omitempty"` // "" is the whole cluster
	Text     string            `json:"text"`
	Cure     string            `json:"cure"`
	Params   map[string]string `json:"params"` // for translations
}

// Findings is a list of findings.
type Findings []Finding

// maxParam limits a parameter, in characters: clients choose some of them.
const maxParam = 500

// Add adds a finding of one of the Checks, with pairs of a parameter's name and value.
func (all *Findings) Add(check, node string, pairs ...string) {
	c := checks[position(check)]
	f := Finding{Check: check, Severity: c.Severity, Node: node, Params: map[string]string{"node": node}}
	fill := []string{"{node}", node}
	for pair := range slices.Chunk(pairs, 2) {
		value := []rune(strings.Join(strings.FieldsFunc(pair[1], unicode.IsControl), " "))
		f.Params[pair[0]] = string(value[:min(len(value), maxParam)])
		fill = append(fill, "{"+pair[0]+"}", f.Params[pair[0]])
	}
	r := strings.NewReplacer(fill...)
	f.Text, f.Cure = r.Replace(c.Text), r.Replace(c.Cure)
	*all = append(*all, f)
}

// Sorted returns the findings but those of the checks to skip, the most urgent first.
func (all *Findings) Sorted(skip []string) Findings {
	out := slices.DeleteFunc(append(Findings{}, *all...), func(f Finding) bool { return slices.Contains(skip, f.Check) })
	rank := func(s string) int { return slices.Index([]string{Bad, Warn, Note}, s) }
	slices.SortFunc(out, func(a, b Finding) int {
		return cmp.Or(rank(a.Severity)-rank(b.Severity), position(a.Check)-position(b.Check), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Text, b.Text))
	})
	return slices.CompactFunc(out, func(a, b Finding) bool { return a.Node == b.Node && a.Text == b.Text })
}

// Known reports whether there is a check with that id.
func Known(check string) bool { return position(check) >= 0 }

func position(check string) int {
	return slices.IndexFunc(checks[:], func(c Check) bool { return c.ID == check })
}

// some names the first few of a list, and counts the rest.
func some(names []string) string {
	const most = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > most {
		names = append(names[:most], "+"+strconv.Itoa(len(names)-most))
	}
	return strings.Join(names, ", ")
}

func megabytes(n uint64) string { return strconv.FormatUint(n>>20, 10) + " MB" }
