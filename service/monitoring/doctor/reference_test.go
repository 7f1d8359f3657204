package doctor

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

var update = flag.Bool("update", false, "regenerate docs/reference/doctor.md")

const referenceIntro = `# Doctor checks

<!-- Generated from service/monitoring/doctor/checks.go by: go test ./service/monitoring/doctor -run TestReference -update -->

'pharos doctor' checks the connection to the server, every node, and the links between the nodes. It also works without a quorum.
The console shows the server's report under **Alarms › Doctor**. If a server does not start, run 'pharos preflight' on its machine,
with the same user, flags and environment. A node that starts or stops during the checks can cause warnings that the next run does not repeat.

| Severity | Meaning | Exit code |
|---|---|---|
| error | Something does not work. | 7 |
| warning | Something is at risk. | 7 |
| note | The situation may be intended. | 0 |

An optional note describes a setup that works. By default, the report only names its check; 'pharos doctor --all' shows the text. Notes about
security are never optional. Nodes with the same result share one entry. With '-o json', 'findings' has every result of every node.

To suppress a check, add it to the setting 'pharos.doctor.skip' on the servers.
Words in capitals, such as PORT, stand for values that the report fills in.
`

// sections maps the first check of each section to its heading and introduction.
var sections = map[string]string{
	"server_name":      "Connection to the server\n\nThese checks run on the machine where you run 'pharos doctor'.",
	"settings_invalid": "Before startup\n\n['pharos preflight'](preflight.md) reports the problems that would stop the server's start with these checks.",
	"member_name":      "Cluster\n\nNodes probe each other's HTTP and gRPC ports only at addresses that 'pharos.outbound.allow' permits.",
	"data_unwritable":  "Node and storage",
	"no_admin":         "Access, switches and clients",
	"single_node":      "Production readiness\n\nA development server does not need these, so they are optional notes.",

	"history_ids_unordered": "Databases and proxies\n\nThese checks report the [fallbacks](databases.md#fallbacks) that a node uses.",
}

const alarmSection = `
## Alarms

The report includes the firing alarms that you have permission to read, up to 20 for each check. A silenced alarm about a service or
a config is reported as a note. The doctor reports a node's own problems, such as 'disk_low', immediately, without waiting for the alarm to fire.
With '-o json', the field 'condition' names the alarm that an entry belongs to. For example, 'no_quorum' is a cause of the alarm 'no_leader'.

Each alarm is a check with the same name. [Alarms](alarms.md) gives its severity, meaning and fix:
`

var (
	placeholder = regexp.MustCompile(`\{\w+\}`)
	// Bare settings and flags are formatted as code. The first alternative skips existing code.
	literal = regexp.MustCompile("`[^`]*`|" + `\b(?:pharos|nacos|db)\.[\w.=-]*\w|\B--?[a-zA-Z][\w.=-]*\w`)
)

func referenceRow(c *Check) string {
	fix := alarm.Fill(c.Cure, map[string]string{
		"cure": "follow the instructions in the report", "other": "SCHEME", "former": "NACOS_ZONE", "zone": "CURRENT_ZONE",
	})
	fix = literal.ReplaceAllStringFunc(placeholder.ReplaceAllStringFunc(fix, func(name string) string {
		return strings.ToUpper(strings.Trim(name, "{}"))
	}), func(s string) string { return "`" + strings.Trim(s, "`") + "`" })
	severity := c.Severity
	if isOptional(c.ID) {
		severity += " (optional)"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", c.ID, severity, c.description, fix)
}

func reference() string {
	code := strings.NewReplacer("'s ", "'s ", "'", "`") // a raw string cannot contain backquotes
	var page strings.Builder
	var alarms []string
	heading := func(text string) string {
		return "\n## " + code.Replace(text) + "\n\n| Check | Severity | What it detects | Fix |\n|---|---|---|---|\n"
	}
	page.WriteString(code.Replace(referenceIntro))
	for _, c := range Checks() {
		if slices.Contains(alarm.Conditions(), c.ID) {
			alarms = append(alarms, "[`"+c.ID+"`](alarms.md#"+c.ID+")")
			continue
		}
		if text, ok := sections[c.ID]; ok {
			page.WriteString(heading(text))
		}
		page.WriteString(referenceRow(&c))
	}
	return page.String() + code.Replace(alarmSection) + strings.Join(alarms, ", ") + ".\n"
}

// TestReference keeps docs/reference/doctor.md equal to the declared checks.
func TestReference(t *testing.T) {
	const path = "../../../docs/reference/doctor.md"
	for _, c := range Checks() {
		if c.description == "" || c.Cure == "" {
			t.Errorf("check %s needs a description and a fix", c.ID)
		}
	}
	for id := range sections {
		st.Equal(t, "a section starts at the check "+id, Known(id), true)
	}
	if *update {
		st.Must(t, os.WriteFile(path, []byte(reference()), 0o600))
	}
	got, err := os.ReadFile(path)
	st.Must(t, err)
	if diff := cmp.Diff(reference(), string(got)); diff != "" {
		t.Errorf("docs/reference/doctor.md is out of date; run `make fix` (-want +got):\n%s", diff)
	}
}
