package packages

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

const sourceChart = "scripts/packaging/chart"

// chartShell returns a shell in the source directory that can run Helm.
func chartShell(t *testing.T) shell {
	t.Helper()
	if os.Getenv("PHAROS_PACKAGES") == "" {
		need.Target(t, "packages-check")
	}
	return hostShell(t).withEnv("PATH="+preparedPath("short/bin")+":"+os.Getenv("PATH"), "HOME="+t.TempDir())
}

// packChart packages the chart in dir, and returns a shell in the directory of the archive.
func (s shell) packChart(dir string) shell {
	s.t.Helper()
	out := s.t.TempDir()
	s.run("helm package '" + dir + "' -d '" + out + "'")
	s.dir = out
	return s
}

// query renders the chart with flags, and applies a jq filter to the objects, keyed by kind.
func (s shell) query(flags, filter string) string {
	s.t.Helper()
	return s.withEnv("OBJECTS="+s.renderObjects(flags), "FILTER="+filter).run(`jq -cr "$FILTER" <<<"$OBJECTS"`)
}

func TestChartObjects(t *testing.T) {
	sh := chartShell(t).packChart(sourceChart)
	const (
		job   = ".Job.spec.template.spec"
		trial = "--set maintenance.enabled=true,maintenance.trial=true,backup.size=1Gi,"
	)
	for _, tt := range []struct{ name, flags, filter, want string }{
		{"parallel pods are ready only if they serve", "", envFilter + ".PHAROS_CLUSTER_PARALLEL_START", "true"},
		{"ordered pods are ready early", "--set podManagementPolicy=OrderedReady", envFilter + ".PHAROS_CLUSTER_PARALLEL_START", "null"},
		{"commands use the context path", "--set contextPath=/p", envFilter + ".PHAROS_SERVER", "http://127.0.0.1:8848/p"},
		{
			"env replaces a default", "--set backup.size=1Gi,env.PHAROS_BACKUP_TARGET=s3://b",
			containerFilter + `.env | map(select(.name == "PHAROS_BACKUP_TARGET").value)`, `["s3://b"]`,
		},
		{
			"neither a restore nor an uninstall deletes the backup claim", "--set backup.size=1Gi",
			`.PersistentVolumeClaim.metadata | [.labels["app.kubernetes.io/name", "app.kubernetes.io/instance"], .annotations["helm.sh/resource-policy"]]`, `[null,null,"keep"]`,
		},
		{
			"a trial mounts the backups and no data volume", trial + "'maintenance.args={storage,restore,a.zip}'",
			"[" + job + ".volumes[].persistentVolumeClaim.claimName]", `[null,"pharos-backups"]`,
		},
		{
			"a trial does not write to the database", trial + "'maintenance.args={storage,restore,a.zip}'",
			job + ".containers[0].args[3:]", `["--set","spring.sql.init.platform=embedded"]`,
		},
		{
			"a trial accepts --keep-database", trial + "'maintenance.args={storage,restore,a.zip,--keep-database}'",
			job + ".containers[0].args[3:]", `["--keep-database"]`,
		},
		{
			"ingress-nginx logs no tokens", "--set ingress.enabled=true,ingress.host=a.test",
			`.Ingress.metadata.annotations["nginx.ingress.kubernetes.io/enable-access-log"]`, "false",
		},
		{
			"pod labels do not replace the selector", `--set-json 'podLabels={"app.kubernetes.io/name":"other"}'`,
			".StatefulSet.spec | .template.metadata.labels == .selector.matchLabels", "true",
		},
		{
			"the rules select the job of the ServiceMonitor", "-n prod --set serviceMonitor.enabled=true,prometheusRule.enabled=true",
			`[.ServiceMonitor.spec.endpoints[0].relabelings[0].replacement] + ([.PrometheusRule.spec.groups[].rules[].expr | scan("job=\"(.*?)\"")[]] | unique)`,
			`["prod/pharos","prod/pharos"]`,
		},
	} {
		if got := sh.query(tt.flags, tt.filter); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
	sh.checkFails("helm template *.tgz --set ingress.enabled=true"+chooseAuth, "ingress.host is required")

	// Only the headless Service has this label, so every pod is scraped once, even if it is unready.
	const label = "app.kubernetes.io/component: nodes"
	sh.checkOutput("helm template *.tgz"+chooseAuth+" --set serviceMonitor.enabled=true | grep -oF -e '"+label+"' -e 'clusterIP: None' | xargs", label+" clusterIP: None "+label)
}

func TestChartRequiresAnAuthChoice(t *testing.T) {
	sh := chartShell(t).packChart(sourceChart)
	for _, values := range []string{"dns=false", "env=null", "env.NACOS_AUTH_ENABLE=", "env.NACOS_AUTH_CONSOLE_ENABLE=true", "envFrom[0].secretRef.name=own"} {
		for _, choice := range []string{"env.NACOS_AUTH_ENABLE=true", "env.PHAROS_AUTH_MODE=observe"} {
			sh.checkFails("helm template *.tgz --set '"+values+"'", "--set "+choice)
		}
	}
	for _, values := range []string{"env.NACOS_AUTH_ENABLE=true", "env.NACOS_AUTH_ENABLE=false", "env.NACOS_CORE_AUTH_ENABLED=true", "env.PHAROS_AUTH_MODE=observe"} {
		sh.run("helm template *.tgz --set " + values)
	}
}

func TestChartShipsTheMonitoringFiles(t *testing.T) {
	root := chartShell(t)
	sh := root.packChart(sourceChart)
	for file, filter := range map[string]string{"alerts.yml": ".PrometheusRule.spec", "dashboard.json": `.ConfigMap.data["pharos.json"]`} {
		var got, want any
		root.decode("cat scripts/monitoring/"+file, &want)
		sh.withEnv("TEXT="+sh.query("--set prometheusRule.enabled=true,dashboard.enabled=true", filter)).decode(`printf %s "$TEXT"`, &got)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s differs from scripts/monitoring/%s", filter, file)
		}
	}
}

// An upgrade from release 9ade551c must not change immutable fields. The test also renders the new
// templates with that release's defaults, as "helm upgrade --reuse-values" does.
func TestChartKeepsImmutableFields(t *testing.T) {
	root, dir := chartShell(t), t.TempDir()
	if _, err := root.try("git cat-file -e 9ade551c"); err != nil {
		need.Missing(t, "git and a clone with the commit 9ade551c (git fetch --unshallow)")
	}
	root.run("git archive 9ade551c:" + sourceChart + " --prefix old/ | tar -xC '" + dir + "'; cp -rL " + sourceChart + " '" + dir + "/new'; cp '" + dir + "'/{old/values.yaml,new}")
	const immutable = ".StatefulSet.spec | [.selector, .serviceName, .podManagementPolicy, .volumeClaimTemplates]"
	want := root.packChart(dir+"/old").query("", immutable)
	for _, chart := range []string{sourceChart, dir + "/new"} {
		sh := root.packChart(chart)
		for _, flags := range []string{"", "--set backup.size=1Gi,podLabels.a=b,ingress.enabled=true,ingress.host=a.test,serviceMonitor.enabled=true,prometheusRule.enabled=true,dashboard.enabled=true,sync.enabled=true"} {
			if got := sh.query(flags, immutable); got != want {
				t.Errorf("%s %s: the immutable fields are %s, want %s", chart, flags, got, want)
			}
		}
	}
}

// installed describes a release that is already in the cluster.
type installed struct {
	values string // additional values of the release
	ready  int    // the pods with lower ordinals are ready
}

// resourceList returns the Kubernetes discovery document for some namespaced kinds.
func resourceList(kinds ...string) string {
	var items []string
	for _, kind := range kinds {
		items = append(items, fmt.Sprintf(`{"name":"%ss","kind":%q,"namespaced":true}`, strings.ToLower(kind), kind))
	}
	return `{"resources":[` + strings.Join(items, ",") + `]}`
}

// withCluster returns a shell in which Helm's lookup function finds the release's StatefulSet and
// pods. A stub of the Kubernetes API serves them; test/kube covers the real API server.
func (s shell) withCluster(release installed) shell {
	s.t.Helper()
	responses := map[string]string{
		"/version":        `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`,
		"/api":            `{"versions":["v1"]}`,
		"/apis":           `{"groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]},{"name":"policy","versions":[{"groupVersion":"policy/v1","version":"v1"}]}]}`,
		"/api/v1":         resourceList("Pod", "Service"),
		"/apis/apps/v1":   resourceList("StatefulSet"),
		"/apis/policy/v1": resourceList("PodDisruptionBudget"),
		"/apis/apps/v1/namespaces/default/statefulsets/pharos": s.query("--set '"+release.values+"'", ".StatefulSet"),
	}
	for i := range 9 {
		status := map[bool]string{true: "True", false: "False"}[i < release.ready]
		responses[fmt.Sprint("/api/v1/namespaces/default/pods/pharos-", i)] = `{"apiVersion":"v1","kind":"Pod","status":{"conditions":[` +
			`{"type":"Initialized","status":"True"},{"type":"Ready","status":"` + status + `"}]}}`
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, ok := responses[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(json.RawMessage(response))
	}))
	s.t.Cleanup(api.Close)
	config := filepath.Join(s.t.TempDir(), "config")
	must(s.t, os.WriteFile(config, []byte(`{current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: "`+api.URL+`"}}]}`), 0o600))
	return s.withEnv("KUBECONFIG=" + config)
}

func TestChartUpgradeChecks(t *testing.T) {
	sh := chartShell(t).packChart(sourceChart)
	const node = ".pharos-nodes.default.svc.cluster.local:8848"
	for _, tt := range []struct {
		from   installed
		values string
		want   []string // parts of the error, in order; nil if the upgrade is allowed
	}{
		{installed{"replicas=3", 3}, "replicas=3", nil},
		{installed{"replicas=3", 3}, "replicas=5", nil},
		{installed{"replicas=5", 3}, "replicas=3", nil},
		{installed{"replicas=5", 4}, "replicas=3", []string{"from 5 to 3", "quorum: pharos-3.", "remove pharos-4" + node, "remove pharos-3" + node, "this upgrade, and"}},
		{installed{"replicas=3", 3}, "replicas=1", []string{
			"quorum: pharos-2, pharos-1.", "drain pharos-2" + node + "\n", "wait pod/pharos-2", "remove pharos-2", "drain pharos-1" + node + " --force", "confirmScaleDown=true",
		}},
		{installed{"replicas=3", 3}, "replicas=1,confirmScaleDown=true", []string{"still cluster members"}},
		{installed{"replicas=3", 1}, "replicas=1", []string{"no quorum", "confirmScaleDown=true"}},
		{installed{"replicas=4", 2}, "replicas=2", []string{"no quorum"}},
		{installed{"replicas=3", 1}, "replicas=1,confirmScaleDown=true", nil},
		{installed{"replicas=3", 3}, "maintenance.enabled=true", nil},
		{installed{"maintenance.enabled=true", 0}, "replicas=3", nil},
		{installed{"maintenance.enabled=true", 0}, "replicas=1", []string{"from 3 to 1"}},

		{installed{"storage.size=10Gi", 3}, "storage.size=20Gi", []string{"patch pvc data-pharos-0", "data-pharos-2", `"20Gi"`, "delete statefulset pharos --cascade=orphan"}},
		{installed{"storage.size=10Gi", 3}, "storage.size=10G", []string{"cannot shrink"}},
		{installed{"storage.size=1536Mi", 3}, "storage.size=1.5Gi", nil},
	} {
		out, err := sh.withCluster(tt.from).try("helm template pharos *.tgz --dry-run=server --disable-openapi-validation --is-upgrade --set existingSecret=own," + tt.values + chooseAuth + " 2>&1 >/dev/null")
		if (err != nil) != (tt.want != nil) {
			t.Errorf("from %v to %s: got %q, want %q", tt.from, tt.values, out, tt.want)
			continue
		}
		rest := out
		for _, part := range tt.want {
			var found bool
			_, rest, found = strings.Cut(rest, part)
			if !found {
				t.Errorf("from %v to %s: the error lacks %q:\n%s", tt.from, tt.values, part, out)
				break
			}
		}
	}
}
