package packages

import (
	"strings"
	"testing"
)

// querySecret is like query, for the objects of secret.yaml.
func (s shell) querySecret(release, flags, filter string) string {
	s.t.Helper()
	manifest := s.run("helm template " + release + " *.tgz --show-only templates/secret.yaml " + flags + chooseAuth)
	return s.withEnv("OBJECTS="+s.keyByKind(manifest, func(string) bool { return true }), "FILTER="+filter).run(`jq -cr "$FILTER" <<<"$OBJECTS"`)
}

func TestChartRendersTheSameOffline(t *testing.T) {
	sh := chartShell(t).packChart(sourceChart)
	for _, flags := range []string{"", " --is-upgrade", " --set sync.enabled=true,networkPolicy.enabled=true"} {
		render := "helm template pharos *.tgz" + chooseAuth + flags
		sh.run(render + " >first; " + render + " | diff first -")
		if got := sh.querySecret("pharos", flags, ".Secret | keys"); got != `["apiVersion","kind","metadata"]` {
			t.Errorf("%s: the Secret has the fields %s, want no data", flags, got)
		}
	}
}

func TestChartSecretJob(t *testing.T) {
	sh := chartShell(t).packChart(sourceChart)
	const pod = ".Job.spec.template.spec"
	for _, tt := range []struct{ name, flags, filter, want string }{
		{"the Job fills the release's Secret", "-n prod", pod + ".containers[0].args", `["fill-secret","prod","pharos"]`},
		{"the Job is not a hook", "", ".Job.metadata.annotations", "null"},
		{"the Role covers one Secret", "", ".Role.rules", `[{"apiGroups":[""],"resourceNames":["pharos"],"resources":["secrets"],"verbs":["get","patch"]}]`},
		{
			"only the Job has the Role", "--set serviceAccountName=backups",
			"[.RoleBinding.subjects[].name, " + pod + ".serviceAccountName]", `["pharos-secret","pharos-secret"]`,
		},
		{
			"the pod does not match the servers' selector", `--set-json 'podLabels={"app.kubernetes.io/name":"pharos"}'`,
			`.Job.spec.template.metadata.labels["app.kubernetes.io/name"]`, "pharos-secret",
		},
		{
			"the pod has only the node affinity", `--set-json 'affinity={"nodeAffinity":{"a":1},"podAntiAffinity":{"b":1}}'`,
			pod + ".affinity", `{"nodeAffinity":{"a":1}}`,
		},
		{
			"the network policy lets the pod reach the API server", "--set networkPolicy.enabled=true --set-json 'networkPolicy.egress=[]'",
			"[.NetworkPolicy.spec.podSelector.matchLabels == .Job.spec.template.metadata.labels, .NetworkPolicy.spec.egress[].ports[].port]", "[true,443,6443]",
		},
	} {
		if got := sh.querySecret("pharos", tt.flags, tt.filter); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}

	const security = " | [.securityContext, .containers[0].securityContext]"
	if got, want := sh.querySecret("pharos", "", pod+security), sh.query("", podFilter+security); got != want {
		t.Errorf("the security settings are %s, want %s", got, want)
	}
	const name = ".Job.metadata.name"
	if got := sh.querySecret("pharos", "", name); got == sh.querySecret("pharos", "--set image.tag=next", name) {
		t.Errorf("the Job is still named %s after its template changed", got)
	}
	sh.checkFails("helm template *.tgz --show-only templates/secret.yaml --set existingSecret=own"+chooseAuth, "could not find template")
	if got := sh.querySecret(strings.Repeat("a", 53), "", name); len(got) > 63 {
		t.Errorf("the name %s has more than 63 characters", got)
	}
}
