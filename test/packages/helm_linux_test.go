package packages

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/test/support/server"
)

// chooseAuth is the flag without which the chart does not render.
const chooseAuth = " --set env.NACOS_AUTH_ENABLE=true"

func allValues() string { return " -f '" + server.Root() + "/test/packages/testdata/values.yaml'" }

func testValues(t *testing.T, r release) {
	t.Helper()
	sh := hostShell(t).forRelease(r)
	sh.run("helm lint --strict *.tgz" + chooseAuth)
	sh.run("helm template *.tgz" + allValues() + ` | grep '"20000000"'`)
	sh.checkFails("helm template *.tgz --set replicaCount=5", "replicaCount")
	const ports = ` | grep -oP 'nodePort: \K\d+' | xargs`
	sh.checkOutput("helm template *.tgz --set service.type=NodePort"+chooseAuth+ports, "30848 31848")
	sh.checkOutput("helm template *.tgz"+allValues()+ports, "30100 31100")
	sh.run("helm template *.tgz" + chooseAuth + " --set maintenance.enabled=true,maintenance.serve=true,maintenance.pod=2 | grep -F 'ordinals: {start: 2}'")
	sh.run("helm template *.tgz" + allValues() + " --set 'maintenance.enabled=true,maintenance.args={recover,--last-index,7}' | grep -F '\"--last-index\", \"7\"'")
}

// testValueEffects sets each chart value separately and checks its effect on the rendered
// Kubernetes objects.
func testValueEffects(t *testing.T, r release) {
	t.Helper()
	sh, without := hostShell(t).forRelease(r), map[string]string{}
	for name, e := range effects {
		flags := "--set '" + e.requires + "'"
		if without[flags] == "" {
			without[flags] = sh.renderObjects(flags)
		}
		with := sh.renderObjects(flags + " --set-json '" + name + "=" + e.value + "'")
		if e.filter == "" {
			if with != without[flags] {
				t.Errorf("%s changes the objects", name)
			}
			continue
		}
		want := cmp.Or(e.want, e.value)
		got := sh.withEnv("OBJECTS="+without[flags]+with, "FILTER="+e.filter, "WANT="+want).
			run(`jq -c --argjson want "$WANT" "($FILTER) | if . == \$want then \"wanted\" else . end" <<<"$OBJECTS"`)
		if before, after, _ := strings.Cut(got, "\n"); before == `"wanted"` || after != `"wanted"` {
			t.Errorf("%s=%s gives %s, and %s without it; want %s", name, e.value, after, before, want)
		}
	}
}

// renderObjects renders the chart and returns the objects as JSON, keyed by kind. It omits the
// headless service, and the objects of the Job that fills the Secret.
func (s shell) renderObjects(flags string) string {
	s.t.Helper()
	return s.keyByKind(s.run("helm template pharos *.tgz "+flags+chooseAuth), func(doc string) bool {
		return !strings.Contains(doc, "clusterIP: None") && !strings.Contains(doc, "name: pharos-secret")
	})
}

// keyByKind converts the selected documents of a manifest to a JSON object, keyed by kind.
func (s shell) keyByKind(manifest string, selected func(doc string) bool) string {
	s.t.Helper()
	all := map[string]any{}
	for doc := range strings.SplitSeq(manifest, "\n---\n") {
		var object map[string]any
		must(s.t, yaml.Unmarshal([]byte(doc), &object))
		if selected(doc) {
			all[object["kind"].(string)] = object
		}
	}
	text, err := json.Marshal(all)
	must(s.t, err)
	return string(text)
}
