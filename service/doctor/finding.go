package doctor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
)

// The severities.
const (
	Bad  = alarm.Bad
	Warn = alarm.Warn
	Note = alarm.Note
)

// Finding is a fault with its cure.
type Finding struct {
	Check    string            `json:"check"`
	Severity string            `json:"severity"`
	Node     string            `json:"node,omitempty"` // "" is the whole cluster
	Text     string            `json:"text"`
	Cure     string            `json:"cure"`
	Params   map[string]string `json:"params"` // for translations

	Condition string `json:"condition,omitempty"` // of the alarm that it is, or that it explains
	Alarm     string `json:"alarm,omitempty"`     // the condition of the firing alarm that it repeats
}

// Findings is a list of findings.
type Findings []Finding

// maxParam limits a parameter, in characters: clients choose some of them.
const maxParam = 500

// Add adds a finding of one of the Checks, with pairs of a parameter's name and value.
func (all *Findings) Add(check, node string, pairs ...string) {
	c := Checks()[position(check)]
	f := Finding{Check: check, Severity: c.Severity, Node: node, Params: map[string]string{"node": node}, Condition: conditionOf(check)}
	for pair := range slices.Chunk(pairs, 2) {
		value := []rune(strings.Join(strings.FieldsFunc(pair[1], unicode.IsControl), " "))
		f.Params[pair[0]] = string(value[:min(len(value), maxParam)])
	}
	f.Text, f.Cure = alarm.Fill(c.Text, f.Params), alarm.Fill(c.Cure, f.Params)
	*all = append(*all, f)
}

// Sorted returns the findings but those of the checks to skip, the most urgent first.
func (all *Findings) Sorted(skip []string) Findings {
	out := slices.DeleteFunc(append(Findings{}, *all...), func(f Finding) bool { return slices.Contains(skip, f.Check) })
	order := map[string]int{}
	for i, c := range Checks() {
		order[c.ID] = i
	}
	rank := func(s string) int { return slices.Index([]string{Bad, Warn, Note}, s) }
	slices.SortFunc(out, func(a, b Finding) int {
		return cmp.Or(rank(a.Severity)-rank(b.Severity), order[a.Check]-order[b.Check], cmp.Compare(a.Node, b.Node), cmp.Compare(a.Text, b.Text))
	})
	return slices.CompactFunc(out, func(a, b Finding) bool { return a.Node == b.Node && a.Text == b.Text })
}

// addAlarms adds the alarms that fire, but those that the doctor has just examined itself.
func (all *Findings) addAlarms(firing []alarm.View) {
	const most = 20 // of one condition; the console has all
	counts := map[string]int{}
	for i := range firing {
		a, node := &firing[i], ""
		if a.Subject.Kind == "node" {
			node = a.Subject.Name
		}
		all.markAlarm(a, node)
		explained := slices.ContainsFunc(*all, func(f Finding) bool { return f.Condition == a.Condition && f.Node == node && f.Check != a.Condition })
		local := a.Subject.Kind == "receiver" || a.Subject.Kind == "node" && a.Condition != alarm.NodeLagging
		if counts[a.Condition]++; explained || local || counts[a.Condition] > most || !Known(a.Condition) {
			continue
		}
		var pairs []string
		for name, value := range a.Parameters("en") {
			pairs = append(pairs, name, value)
		}
		all.Add(a.Condition, node, pairs...)
		added := &(*all)[len(*all)-1]
		if added.Alarm = a.Condition; a.Silenced {
			added.Severity = Note
		}
	}
}

// markAlarm marks the doctor's own findings that repeat a firing alarm about a node.
func (all *Findings) markAlarm(a *alarm.View, node string) {
	for i := range *all {
		if f := &(*all)[i]; node != "" && f.Node == node && f.Check == a.Condition {
			f.Alarm = a.Condition
		}
	}
}

// Watched returns the findings that are conditions of a node, for package alarm.
func (all *Findings) Watched() (found []alarm.Finding) {
	for _, f := range *all {
		if f.Condition != f.Check {
			continue
		}
		var pairs []string
		for name, value := range f.Params {
			pairs = append(pairs, name, value)
		}
		found = append(found, alarm.Found(f.Check, service.Subject{Kind: "node", Name: f.Node}, pairs...))
	}
	return found
}

// Translate gives the findings that are conditions their texts in a language. The console has
// those of the other checks.
func (all *Findings) Translate(language string) {
	for i := range *all {
		f := &(*all)[i]
		if c := alarm.ForCheck(f.Check); language == "zh" && (c.ID == f.Check || c.Silent) {
			f.Text, f.Cure = alarm.Fill(c.Text.Chinese, f.Params)+"。", alarm.Fill(c.Cure.Chinese, f.Params)
		}
	}
}

// Known reports whether there is a check with that id.
func Known(check string) bool { return position(check) >= 0 }

func position(check string) int {
	return slices.IndexFunc(Checks(), func(c Check) bool { return c.ID == check })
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
