package alarm

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

var update = flag.Bool("update", false, "regenerate docs/reference/alarms.md")

const referenceIntro = `# Alarms

<!-- Generated from service/monitoring/alarm/conditions.go by: go test ./service/monitoring/alarm -run TestReference -update -->

Pharos evaluates these alarms every %s, whether or not a receiver is configured. An alarm fires when its problem has lasted for the time shown.
It is resolved when the problem has been gone for %s. At most %d alarms of one type fire at a time. Services whose catalog entry marks them
as retired or planned raise no availability alarms.

The console, the [doctor](doctor.md) and the [Prometheus rules](../../scripts/monitoring/alerts.yml) report the same alarms. In the API and in
metrics, the name of an alarm is its ` + "`condition`" + `. The Prometheus rules label the severities error, warning and note as critical, warning and info.

The console also shows alarms that have not fired yet, and some that never fire, such as a single unhealthy instance or an unknown namespace.
The Alarms page lists them under **Without notification**. They reach no receiver or metric.
For services, the doctor and alarm list commands note these alarms on standard error, and also the alarms that are about to resolve.

| Alarm | Title | Severity | Fires |
|---|---|---|---|
`

// Bare settings are formatted as code. The first alternative skips existing code.
var literal = regexp.MustCompile("`[^`]*`|" + `\b(?:pharos|nacos|db)\.[\w.-]*\w`)

func formatDuration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%g seconds", d.Seconds())
	case d == time.Minute:
		return "1 minute"
	default:
		return fmt.Sprintf("%g minutes", d.Minutes())
	}
}

func reference() string {
	var index, details strings.Builder
	fmt.Fprintf(&index, referenceIntro, formatDuration(evaluationInterval), formatDuration(resolveDelay), maxFiringAlarms)
	for _, c := range Table() {
		fires := "immediately"
		if c.For > 0 {
			fires = "after " + formatDuration(c.For)
		}
		fmt.Fprintf(&index, "| [`%s`](#%[1]s) | %s | %s | %s |\n", c.ID, c.Title.English, c.Severity, fires)
		fmt.Fprintf(&details, "\n## %s\n\n%s\n\n- **Severity:** %s, fires %s.\n", c.ID, c.Meaning, c.Severity, fires)
		if c.Threshold != "" {
			fmt.Fprintf(&details, "- **Threshold:** %s\n", c.Threshold)
		}
		fix := Fill(c.Cure.English, map[string]string{"serviceArgs": placeholderServiceArgs, "tokenArgs": "NAME --of USER", "node": "NODE"})
		fmt.Fprintf(&details, "- **Fix:** %s\n", literal.ReplaceAllStringFunc(fix, func(s string) string { return "`" + strings.Trim(s, "`") + "`" }))
	}
	return index.String() + details.String()
}

// TestReference keeps docs/reference/alarms.md equal to the declared conditions.
func TestReference(t *testing.T) {
	const path = "../../../docs/reference/alarms.md"
	for _, c := range Table() {
		if c.Meaning == "" || c.Cure.English == "" {
			t.Errorf("condition %s needs a meaning and a fix", c.ID)
		}
	}
	if *update {
		st.Must(t, os.WriteFile(path, []byte(reference()), 0o600))
	}
	got, err := os.ReadFile(path)
	st.Must(t, err)
	if diff := cmp.Diff(reference(), string(got)); diff != "" {
		t.Errorf("docs/reference/alarms.md is out of date; run `make fix` (-want +got):\n%s", diff)
	}
}
