package kube

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// providerDeployment runs the serve mode of test/sdk/go2.
const providerDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: $SERVICE}
spec:
  replicas: 2
  selector: {matchLabels: {app: $SERVICE}}
  minReadySeconds: 3
  template:
    metadata: {labels: {app: $SERVICE}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: work, emptyDir: {}}]
      containers:
        - name: orders
          image: ` + registry + `/provider:1
          args: [serve, $SERVICE]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: work, mountPath: /work}]
          env:
            - {name: NACOS_SERVER, value: "pharos:8848"}
            - {name: SDK_WORK, value: /work}
            - {name: NACOS_PASSWORD, valueFrom: {secretKeyRef: {name: orders, key: token}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
`

// importProviderImage imports an application image with a shell and curl, but without Pharos.
func importProviderImage(sh shell, binary string) {
	sh.t.Helper()
	sh.dir = sh.t.TempDir()
	sh.withEnv("BINARY="+binary, "IMAGE="+registry+"/provider:1").run(`install -D "$BINARY" root/provider
		install -D -t root/bin /bin/sh /usr/bin/curl
		for lib in $(ldd /bin/sh /usr/bin/curl | grep -o '/[^ ]*\.so[^ ]*' | sort -u); do install -D "$lib" "root$lib"; done
		tar -cf layer.tar -C root .
		jq -n --arg sum "$(sha256sum layer.tar | cut -c-64)" '{os: "linux", architecture: "amd64",
			config: {Entrypoint: ["/provider"], Env: ["PATH=/bin"], User: "65532:65532"}, rootfs: {type: "layers", diff_ids: ["sha256:" + $sum]}}' >config.json
		jq -n '[{Config: "config.json", RepoTags: [env.IMAGE], Layers: ["layer.tar"]}]' >manifest.json
		tar -c manifest.json config.json layer.tar | ctr -n k8s.io images import -`)
}

// callLog collects the results of the call mode of test/sdk/go2.
type callLog struct {
	mu        sync.Mutex // guards the following fields
	providers map[string]bool
	calls     int
	failures  []string
}

// startCaller calls a service constantly until the test ends.
func startCaller(sh shell, binary, service, token string) *callLog {
	t := sh.t
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, "call", service)
	cmd.Env, cmd.Stderr = []string{"NACOS_SERVER=" + sh.serviceIP("pharos") + ":8848", "NACOS_PASSWORD=" + token, "SDK_WORK=" + t.TempDir()}, os.Stderr
	_, err := cmd.StdinPipe() // the caller exits when its input is closed
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	log := &callLog{providers: map[string]bool{}}
	var reader sync.WaitGroup
	reader.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			log.add(lines.Bytes())
		}
		if err := cmd.Wait(); t.Context().Err() == nil {
			t.Errorf("the caller exited early: %v", err)
		}
	})
	t.Cleanup(reader.Wait)
	return log
}

// add records one call. It ignores the failures before the first provider has responded.
func (l *callLog) add(line []byte) {
	var call struct{ Provider, Error string }
	if json.Unmarshal(line, &call) != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if call.Error == "" {
		l.providers[call.Provider] = true
	}
	if len(l.providers) == 0 {
		return
	}
	l.calls++
	if call.Error != "" {
		l.failures = append(l.failures, string(line))
	}
}

// awaitRollout waits until the old pods of a Deployment are gone and each new pod has been called.
func (l *callLog) awaitRollout(sh shell, service string) {
	sh.t.Helper()
	sh.run("kubectl rollout status deployment " + service + " --timeout 10m")
	pods := sh.await(`pods=$(kubectl get pods -l app=` + service + ` -o 'jsonpath={.items[*].metadata.name}'); echo $pods; test $(wc -w <<<$pods) = 2`)
	for pod := range strings.FieldsSeq(pods) {
		wait.True(sh.t, "a call to "+pod, func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.providers[pod]
		})
	}
}

// A Deployment is rolled twice under constant calls, with and without the hook from the manual.
func TestRollingUpdate(t *testing.T) {
	sh := newScenario(t)
	binary := buildStatic(t, "test/sdk/go2")
	importProviderImage(sh, binary)
	sh.install("")
	token := sh.await(`kubectl exec pharos-0 -- pharos token create orders ':DEFAULT_GROUP:discovery/orders*=rw'`)
	sh.withEnv("TOKEN=" + token).run(`kubectl create secret generic orders --from-literal "token=$TOKEN"`)
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs/rolling-updates.md"))
	must(t, err)
	recipe := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	patch := "spec:\n  template:\n    " + strings.ReplaceAll(recipe, "\n", "\n    ")

	const withHook, withoutHook = "orders", "orders-plain"
	manifest := func(service string) string { return strings.ReplaceAll(providerDeployment, "$SERVICE", service) }
	sh.apply(manifest(withoutHook))
	sh.apply(sh.withInput(manifest(withHook)).withEnv("PATCH=" + patch).run(`kubectl patch --local -f - -p "$PATCH" -o yaml`))
	logs := map[string]*callLog{}
	for _, service := range []string{withHook, withoutHook} {
		logs[service] = startCaller(sh, binary, service, token)
	}
	for round := range 3 {
		if round > 0 {
			sh.run("kubectl rollout restart deployment " + withHook + " " + withoutHook)
		}
		for service, log := range logs {
			log.awaitRollout(sh, service)
		}
	}

	for service, log := range logs {
		log.mu.Lock()
		failed := len(log.failures)
		t.Logf("%s: %d of %d calls to %d pods failed", service, failed, log.calls, len(log.providers))
		if (failed > 0) != (service == withoutHook) {
			t.Errorf("%s: calls must fail only without the hook; the first failures are %s", service, log.failures[:min(failed, 5)])
		}
		log.mu.Unlock()
	}
	if events := sh.run("kubectl get events --field-selector reason=FailedPreStopHook -o 'jsonpath={.items[*].message}'"); events != "" {
		t.Errorf("a hook failed: %s", events)
	}
}
