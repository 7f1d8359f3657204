package packages

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/test/server"
)

func allValues() string { return " -f '" + server.Root() + "/test/packages/testdata/values.yaml'" }

func testValues(t *testing.T, r release) {
	t.Helper()
	sh := hostShell(t).forRelease(r)
	sh.run("helm lint --strict *.tgz")
	sh.run("helm template *.tgz" + allValues() + ` | grep '"20000000"'`)
	sh.checkFails("helm template *.tgz --set replicaCount=5", "replicaCount")
	const ports = ` | grep -oP 'nodePort: \K\d+' | xargs`
	sh.checkOutput("helm template *.tgz --set service.type=NodePort"+ports, "30848 31848")
	sh.checkOutput("helm template *.tgz"+allValues()+ports, "30100 31100")
	sh.run("helm template *.tgz --set maintenance.enabled=true,maintenance.serve=true,maintenance.pod=2 | grep -F 'ordinals: {start: 2}'")
	sh.run("helm template *.tgz" + allValues() + " --set 'maintenance.enabled=true,maintenance.args={recover,--last-index,7}' | grep -F '\"--last-index\", \"7\"'")
}

// testValueEffects sets each chart value separately and checks its effect on the rendered
// Kubernetes objects.
func testValueEffects(t *testing.T, r release) {
	t.Helper()
	sh, without := hostShell(t).forRelease(r), map[string]string{}
	for name, e := range effects {
		flags := "--set '" + e.requires + "'"
		if e.filter == "" { // generated secrets differ in each rendering
			flags = "--set existingSecret=own"
		}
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
// headless service.
func (s shell) renderObjects(flags string) string {
	s.t.Helper()
	all := map[string]any{}
	for doc := range strings.SplitSeq(s.run("helm template pharos *.tgz "+flags), "\n---\n") {
		var object map[string]any
		must(s.t, yaml.Unmarshal([]byte(doc), &object))
		if !strings.Contains(doc, "clusterIP: None") {
			all[object["kind"].(string)] = object
		}
	}
	text, err := json.Marshal(all)
	must(s.t, err)
	return string(text)
}

// testHelm installs the chart on a real API server, which validates the schemas and applies pod
// security admission.
func testHelm(t *testing.T, last, next release) {
	t.Helper()
	dir := t.TempDir()
	page, sh := manualTranscripts(t, "Deploy on Kubernetes with Helm", 2), hostShell(t).forRelease(next).withEnv("HOME="+dir, "KUBECONFIG="+dir+"/config")
	sh.run(`cd; openssl genrsa -out key; echo test,test,1,system:masters >tokens
		kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority apiserver.crt
		kubectl config set-credentials test --token test
		kubectl config set-context test --cluster test --user test; kubectl config use-context test`)
	server.Spawn(t, dir, "etcd")
	server.Spawn(t, dir, "kube-apiserver", strings.Fields(`--etcd-servers http://127.0.0.1:2379 --cert-dir . --token-auth-file tokens
		--bind-address 127.0.0.1 --advertise-address `+gateway+` --service-cluster-ip-range 203.0.113.0/24
		--service-account-issuer test --service-account-key-file key --service-account-signing-key-file key`)...)
	sh.await("curl -fsS --cacert ~/apiserver.crt --oauth2-bearer test https://127.0.0.1:6443/readyz")
	sh.await("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
	sh.run("kubectl create serviceaccount default")

	first := sh.forRelease(last).runTranscript(page[0])
	if upgraded := sh.runTranscript(page[0]); len(first) != 24 || upgraded != first {
		t.Errorf("the password is %q, and %q after the upgrade", first, upgraded)
	}
	sh.checkOutput("kubectl get statefulset pharos -o 'jsonpath={..image}'", "registry.test/"+next.image.tag)
	long := strings.Repeat("a", 53)
	sh.run("helm template " + long + " *.tgz" + allValues() + " | kubectl create --validate=strict --warnings-as-errors -f -")
	admit := func(change string) string {
		return `kubectl get statefulsets -o json | jq '.items[] | .spec.template * {apiVersion: "v1", kind: "Pod", metadata: {name: .metadata.name}}
			| .spec.volumes += [{name: "data", persistentVolumeClaim: {claimName: "data"}}] | ` + change + `' | kubectl create --dry-run=server -f -`
	}
	sh.checkOutput(admit(".")+" | wc -l", "2")
	sh.checkFails(admit("del(.spec.securityContext)"), "violates PodSecurity")

	sh.runTranscript(page[1])
	sh.checkOutput("kubectl get all,pdb,secret -l app.kubernetes.io/instance=pharos -o name", "secret/pharos")
	if again := sh.runTranscript(page[0]); again != first {
		t.Errorf("the password is %q after a new installation, want %q", again, first)
	}
}
