package doctor_test

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/need"
)

const monitoring = "../../scripts/monitoring/"

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), need.Program(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestEachAlertHasATest(t *testing.T) {
	for _, alert := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(read(t, monitoring+"alerts.yml"), -1) {
		contains(t, read(t, monitoring+"alerts.test.yml"), `alertname="`+alert[1]+`"`)
	}
}

func TestAlerts(t *testing.T) {
	t.Parallel()
	rules, dir := read(t, monitoring+"alerts.yml"), t.TempDir()
	promtool(t, "test", "rules", monitoring+"alerts.test.yml")
	write(t, filepath.Join(dir, "alerts.yml"), rules)
	example := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(read(t, manual))[1]
	promtool(t, "check", "config", write(t, filepath.Join(dir, "prometheus.yml"), example))
}

// queriesHaveData evaluates each query of the dashboard, and each selector of the alerts, on
// the series that a node exposes.
func queriesHaveData(t *testing.T, exposed string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text := strings.NewReplacer("$job", "pharos", "$instance", ".*", "$__rate_interval", "5m").Replace(read(t, monitoring+"dashboard.json"))
	st.Must(t, json.Unmarshal([]byte(text), &dashboard))
	queries := regexp.MustCompile(`pharos_\w+(\{.*?\})?|http_\w+`).FindAllString(read(t, monitoring+"alerts.yml"), -1)
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	type object = map[string]any
	var series, tests []object
	for line := range strings.Lines(exposed + "up 1\n") {
		if line[0] == '#' || strings.HasPrefix(line, "http_") && !strings.Contains(line, `/v1/cs/configs"`) { // one route is enough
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
	promtool(t, "test", "rules", write(t, filepath.Join(t.TempDir(), "queries.yml"), string(file)))
}
