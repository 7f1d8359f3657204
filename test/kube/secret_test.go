package kube

import (
	"strings"
	"testing"
)

// secretValues prints the administrator's password and the cluster secret. It fails if one is missing.
const secretValues = `kubectl get secret pharos -o json | jq -er '.data["admin-password", "cluster-secret"] // error | @base64d'`

// The test deploys the chart as Argo CD does: it renders without cluster access, applies, and prunes.
func TestOfflineRender(t *testing.T) {
	for name, mode := range map[string]string{"client": "", "server": "--server-side"} {
		t.Run(name, func(t *testing.T) {
			sh := newScenario(t)
			deploy := func(values string) {
				sh.run(`helm template pharos *.tgz -n $NAMESPACE --set image.repository=$REGISTRY/pharos,resources.requests.cpu=10m \
					--set env.NACOS_AUTH_ENABLE=true,sync.enabled=true,networkPolicy.enabled=true` + values + ` |
					KUBECTL_APPLYSET=true kubectl apply -n $NAMESPACE --prune --applyset deployed ` + mode + ` -f -
					kubectl wait job --all --for condition=Complete --timeout 10m`)
			}
			deploy("")
			values, job := sh.run(secretValues), sh.run("kubectl get jobs -o name")
			password, _, _ := strings.Cut(values, "\n")
			sh.checkOutput("kubectl logs "+job, "generated keys: admin-password, cluster-secret")
			sh.checkLogin(sh.awaitCluster("pharos", 3)[0], password)

			deploy("")
			sh.checkOutput(secretValues, values)
			sh.checkOutput("kubectl get jobs -o name", job)

			// A new pod template replaces the Job and all pods.
			deploy(",podAnnotations.changed=yes")
			sh.checkOutput("kubectl logs $(kubectl get jobs -o name)", "generated keys: none")
			sh.checkOutput(secretValues, values)
			for _, ip := range sh.awaitCluster("pharos", 3) {
				sh.checkLogin(ip, password)
			}
			sh.run("kubectl rollout status deployment pharos-sync --timeout 10m")
		})
	}
}

// Helm deletes the fields that a revision lacks, so the first revision must already have the values.
func TestHelmKeepsTheSecret(t *testing.T) {
	sh := newScenario(t)
	sh.run("helm install pharos *.tgz --set env.NACOS_AUTH_ENABLE=true,maintenance.enabled=true")
	values := sh.run(secretValues)
	for _, step := range []string{helmUpgrade, "helm rollback pharos 1", helmUpgrade + "--server-side=false", "helm rollback pharos 1 --server-side=false"} {
		sh.run(step)
		sh.checkOutput(secretValues, values)
		sh.checkOutput("kubectl get jobs,roles -o name", "")
	}
}
