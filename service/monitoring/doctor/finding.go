package doctor

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// Severities.
const (
	Bad  = alarm.Bad
	Warn = alarm.Warn
	Note = alarm.Note
)

// Finding is a detected problem. Cure is the suggested fix.
type Finding struct {
	Check    string            `json:"check"`
	Severity string            `json:"severity" enum:"error,note,warning"`
	Node     string            `json:"node,omitempty"` // "" means the whole cluster
	Text     string            `json:"text"`
	Cure     string            `json:"cure"`
	Params   map[string]string `json:"params"` // template parameters, for translation

	Condition string `json:"condition,omitempty"` // the alarm condition that this finding reports or explains
	Alarm     string `json:"alarm,omitempty"`     // the condition of the firing alarm that this finding duplicates
	Optional  bool   `json:"optional,omitempty"`  // a note that needs no action, and is shown only on request
}

// Findings is a list of findings.
type Findings []Finding

// maxParamLength limits the length of a parameter in characters, because clients control some values.
const maxParamLength = 500

// Add appends a finding for one of the Checks, and panics for an unknown ID. The pairs are
// alternating names and values of template parameters.
func (list *Findings) Add(check, node string, pairs ...string) {
	c := Checks()[checkIndex(check)]
	f := Finding{Check: check, Severity: c.Severity, Node: node, Params: map[string]string{"node": node}, Condition: conditionOf(check)}
	for pair := range slices.Chunk(pairs, 2) {
		value := []rune(strings.Join(strings.FieldsFunc(pair[1], unicode.IsControl), " "))
		if check != "settings_invalid" { // a startup error is not truncated, because it ends with its fix
			value = value[:min(len(value), maxParamLength)]
		}
		f.Params[pair[0]] = string(value)
	}
	f.Text, f.Cure = alarm.Fill(c.Text, f.textParams("en")), alarm.Fill(c.Cure, f.Params)
	*list = append(*list, f)
}

// Sorted returns the distinct findings, most urgent first, without the checks listed in skip.
// It also marks the optional notes.
func (list *Findings) Sorted(skip []string) Findings {
	out := slices.DeleteFunc(append(Findings{}, *list...), func(f Finding) bool { return slices.Contains(skip, f.Check) })
	for i := range out {
		out[i].Optional = out[i].Optional || isOptional(out[i].Check)
	}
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

// addAlarms adds a finding for each firing alarm, up to 20 per condition. It skips the alarms that
// the doctor's own checks already cover, alarms about receivers, and unknown conditions. A silenced
// alarm becomes a note.
func (list *Findings) addAlarms(firing []alarm.View) {
	const maxPerCondition = 20 // the console lists the rest
	counts := map[string]int{}
	for i := range firing {
		a := &firing[i]
		node := "" // stays empty unless the alarm is about one node
		if a.Subject.Kind == "node" {
			node = a.Subject.Name
		}
		list.markAlarm(a, node)
		for _, affected := range a.Nodes() {
			list.markAlarm(a, affected)
		}
		// explained is set if a different check already reports this condition for the same node.
		explained := slices.ContainsFunc(*list, func(f Finding) bool { return f.Condition == a.Condition && f.Node == node && f.Check != a.Condition })
		// The doctor has its own checks for the database and for nodes, except for a lagging node.
		hasOwnCheck := a.Subject.Kind == "database" || (a.Subject.Kind == "node" && a.Condition != alarm.NodeLagging)
		counts[a.Condition]++
		if explained || hasOwnCheck || a.Subject.Kind == "receiver" || counts[a.Condition] > maxPerCondition || !Known(a.Condition) {
			continue
		}
		var pairs []string
		for name, value := range a.Parameters("en") {
			if name != "because" && name != "action" && name != "scope" { // textParams derives them in the reader's language
				pairs = append(pairs, name, value)
			}
		}
		list.Add(a.Condition, node, pairs...)
		added := &(*list)[len(*list)-1]
		added.Alarm = a.Condition
		if a.Silenced {
			added.Severity = Note
		}
	}
}

// markAlarm sets the Alarm field of the doctor's own findings that repeat the firing alarm a about
// a node.
func (list *Findings) markAlarm(a *alarm.View, node string) {
	for i := range *list {
		if f := &(*list)[i]; node != "" && f.Node == node && f.Check == a.Condition {
			f.Alarm = a.Condition
		}
	}
}

// Watched converts the findings that are also alarm conditions into node findings for
// alarm.Service.Watch.
func (list *Findings) Watched() (found []alarm.Finding) {
	for _, f := range *list {
		if f.Condition == f.Check {
			found = append(found, f.asAlarm())
		}
	}
	return found
}

func (f *Finding) asAlarm() alarm.Finding {
	var pairs []string
	for name, value := range f.Params {
		pairs = append(pairs, name, value)
	}
	return alarm.Found(f.Check, service.Subject{Kind: "node", Name: f.Node}, pairs...)
}

// textParams returns f.Params, and the parameters that the finding's alarm derives from them.
func (f *Finding) textParams(language string) map[string]string {
	if f.Condition != f.Check {
		return f.Params
	}
	found := f.asAlarm()
	params := found.Parameters(language)
	maps.Copy(params, f.Params)
	return params
}

// Translate translates the findings that are alarm conditions into Chinese if language is "zh", and
// otherwise does nothing. The console translates the other checks.
func (list *Findings) Translate(language string) {
	for i := range *list {
		f := &(*list)[i]
		if c := alarm.ForCheck(f.Check); language == "zh" && (c.ID == f.Check || c.Silent) {
			f.Text, f.Cure = alarm.Fill(c.Text.Chinese, f.textParams(language))+"。", alarm.Fill(c.Cure.Chinese, f.Params)
		}
	}
}

// Known reports whether a check with the given ID exists.
func Known(check string) bool { return checkIndex(check) >= 0 }

func checkIndex(check string) int {
	return slices.IndexFunc(Checks(), func(c Check) bool { return c.ID == check })
}

// abbreviateList joins the first few distinct names in sorted order, followed by a count of the
// rest.
func abbreviateList(names []string) string {
	const maxNames = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > maxNames {
		names = append(names[:maxNames], "+"+strconv.Itoa(len(names)-maxNames))
	}
	return strings.Join(names, ", ")
}

func formatMegabytes(n uint64) string { return strconv.FormatUint(n>>20, 10) + " MB" }
