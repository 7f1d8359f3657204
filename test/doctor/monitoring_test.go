package doctor_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
)

const monitoring = "../../scripts/monitoring/"

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), need.Program(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

var update = flag.Bool("update", false, "write the rules of the conditions again")

// generatedMarker separates the handwritten rules in alerts.yml from the generated rules.
const generatedMarker = "writes the rest of this file.\n"

func TestRulesFollowTheConditions(t *testing.T) {
	handwritten, _, _ := strings.Cut(readFile(t, monitoring+"alerts.yml"), generatedMarker)
	var want strings.Builder
	want.WriteString(handwritten + generatedMarker + "  - name: pharos-conditions\n    rules:\n")
	for _, c := range alarm.Table() {
		var name strings.Builder
		for word := range strings.SplitSeq(strings.Replace(c.ID, "drained", "left_drained", 1), "_") {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
		fmt.Fprintf(&want, `      - alert: Pharos%s
        expr: max by (job, node) (pharos_alarms_firing{condition=%q}) > 0
        labels: {severity: %s}
        annotations:
          summary: '%s{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: %q
`, name.String(), c.ID, map[string]string{alarm.Bad: "critical", alarm.Warn: "warning", alarm.Note: "info"}[c.Severity], c.Title.English,
			alarm.Fill(c.Cure.English, map[string]string{"node": "{{ $labels.node }}", "serviceArgs": "NAME -n NAMESPACE -g GROUP", "tokenArgs": "NAME --of USER"}))
	}
	if *update {
		writeFile(t, monitoring+"alerts.yml", want.String())
	}
	st.Equal(t, "alerts.yml, which -update writes", readFile(t, monitoring+"alerts.yml"), want.String())
}

func TestEachAlertHasATest(t *testing.T) {
	handwritten, _, _ := strings.Cut(readFile(t, monitoring+"alerts.yml"), generatedMarker)
	for _, alert := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(handwritten, -1) {
		checkContains(t, readFile(t, monitoring+"alerts.test.yml"), `alertname="`+alert[1]+`"`)
	}
}

func TestAlerts(t *testing.T) {
	t.Parallel()
	rules, dir := readFile(t, monitoring+"alerts.yml"), t.TempDir()
	promtool(t, "test", "rules", monitoring+"alerts.test.yml")
	writeFile(t, filepath.Join(dir, "alerts.yml"), rules)
	example := manual.Code(t, "monitoring.md#Prometheus and Grafana", "yaml")
	promtool(t, "check", "config", writeFile(t, filepath.Join(dir, "prometheus.yml"), example))
}

// checkQueriesHaveData checks that each dashboard query and each alert selector matches a series in
// the metrics that a node exposes.
func checkQueriesHaveData(t *testing.T, exposed string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text := strings.NewReplacer("$job", "pharos", "$instance", ".*", "$__rate_interval", "5m").Replace(readFile(t, monitoring+"dashboard.json"))
	st.Must(t, json.Unmarshal([]byte(text), &dashboard))
	queries := regexp.MustCompile(`pharos_\w+(\{.*?\})?|http_\w+`).FindAllString(readFile(t, monitoring+"alerts.yml"), -1)
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	type object = map[string]any
	var series, tests []object
	for line := range strings.Lines(exposed + "up 1\n") {
		if line[0] == '#' || (strings.HasPrefix(line, "http_") && !strings.Contains(line, `/v1/ns/instance"`)) { // one used endpoint is enough
			continue
		}
		name, labels, _ := strings.Cut(line[:strings.LastIndexByte(line, ' ')], "{")
		series = append(series, object{"series": name + `{job="pharos",instance="a",` + strings.TrimSuffix(labels, "}") + "}", "values": "1 2"})
	}
	for _, q := range slices.Compact(queries) {
		tests = append(tests, object{"expr": "group(" + q + ")", "eval_time": "1m", "exp_samples": []object{{"labels": "{}", "value": 1}}})
	}
	file, err := json.Marshal(object{"tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": tests}}})
	st.Must(t, err)
	promtool(t, "test", "rules", writeFile(t, filepath.Join(t.TempDir(), "queries.yml"), string(file)))
}
