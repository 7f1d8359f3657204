package kube

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/support/oneserver"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// leader returns the name of the pod that is the Raft leader.
func (s shell) leader() string {
	s.t.Helper()
	return s.await(`kubectl exec pharos-0 -- pharos cluster status | grep -iw leader | grep -oP 'pharos-\d+(?=\.)'`)
}

func (s shell) checkFails(line, reason string) {
	s.t.Helper()
	if out, err := s.try("exec 2>&1; " + line); err == nil || !strings.Contains(out, reason) {
		s.t.Fatalf("$ %s\n%s\nwant a failure with %q", line, out, reason)
	}
}

func TestInstall(t *testing.T) {
	sh := newScenario(t)
	sh.checkFails("kubectl run unrestricted --image "+registry+"/pause:1", "violates PodSecurity")
	password := sh.install("")
	// Helm has returned, so the pods are ready. Ready pods must serve requests without retries.
	must(t, publish(sh.serviceIP("pharos"), "app", "hello"))
	for _, ip := range sh.awaitCluster("pharos", 3) {
		awaitConfig(t, ip, "app", "hello")
		sh.checkLogin(ip, password)
	}
	sh.await("dig +short @" + nodeIP + " pharos.$NAMESPACE.svc.cluster.local | grep -Fx " + sh.serviceIP("pharos"))

	// The API server accepts the objects that the defaults do not render.
	sh.run("helm template " + strings.Repeat("a", 53) + " *.tgz -f '" + server.Root() + "/test/packages/testdata/values.yaml'" +
		` | kubectl create --dry-run=server --validate=strict --warnings-as-errors -f -`)

	// A new installation reuses the data and the password, although every pod has a new address.
	sh.run(sh.manual("Uninstall", 1)[0])
	sh.run("kubectl wait pod --all --for delete --timeout 5m")
	if again := sh.install(""); again != password {
		t.Errorf("the password is %q after a new installation, want %q", again, password)
	}
	for _, ip := range sh.awaitCluster("pharos", 3) {
		awaitConfig(t, ip, "app", "hello")
	}
}

func TestScale(t *testing.T) {
	sh := newScenario(t)
	steps := sh.manual("Scale up and down", 2)
	sh.install("")
	load := startTraffic(sh)
	sh.run(steps[0])
	sh.awaitCluster("pharos", 5)
	sh.checkFails("helm upgrade pharos pharos-$VERSION.tgz --reuse-values --set replicas=2", "quorum")
	sh.run(steps[1])
	load.verify(sh.awaitCluster("pharos", 3))
	sh.checkOutput("kubectl get pods -o name | wc -l; kubectl get pvc -o name | wc -l", "3\n3")
}

// The test is not parallel, because a write waits only half a second for the other pods.
func TestRestartIsInvisible(t *testing.T) {
	sh := newNamespace(t).withRelease(currentRelease(t))
	password := sh.install("--set env.PHAROS_AUTH_MODE=") // leaves the manual's own choice
	sh.awaitCluster("pharos", 3)
	checker, err := oneserver.Start(t.Context(), "http://"+sh.serviceIP("pharos")+":8848/nacos", "nacos", password)
	must(t, err)
	defer checker.Stop()
	sh.run("kubectl rollout restart statefulset pharos")
	sh.awaitCluster("pharos", 3)
	must(t, checker.AwaitRound(t.Context()))
	for _, anomaly := range checker.TakeAnomalies() {
		t.Error(anomaly)
	}
	t.Logf("%d requests", checker.Requests())
}

func TestDeletedLeader(t *testing.T) {
	sh := newScenario(t)
	sh.install("")
	load := startTraffic(sh)
	var ips []string
	for _, flags := range []string{"", "--grace-period 0 --force"} {
		leader := sh.leader()
		oldIP := sh.podIP(leader)
		sh.run("kubectl delete pod " + leader + " " + flags)
		load.awaitWrite()
		sh.await("kubectl wait pod/" + leader + " --for condition=Ready")
		ips = sh.awaitCluster("pharos", 3)
		if sh.podIP(leader) == oldIP {
			t.Fatalf("%s still has the address %s", leader, oldIP)
		}
	}
	load.verify(ips)
}

func TestFullVolume(t *testing.T) {
	sh := newScenario(t)
	sh.install("--set storage.size=128Mi")
	ips, service := sh.awaitCluster("pharos", 3), sh.serviceIP("pharos")
	must(t, publish(service, "app", "before"))

	// Start listeners until one of them is connected to the pod whose volume will be full.
	var listeners []*atomic.Value
	for connected := false; !connected; {
		if len(listeners) == 50 {
			t.Fatal("the Service sends no listener to pharos-2")
		}
		content := new(atomic.Value)
		listeners = append(listeners, content)
		startSDK(t, service, func(n notification) {
			if n.Content != "" {
				content.Store(n.Content)
			}
		}, "listen app")
		wait.Equal[any](t, "the listener's config", "before", content.Load)
		_, err := sh.try("grep -F ' src=" + ips[2] + " ' /proc/net/nf_conntrack | grep 'ESTABLISHED.* dst=" + service + " .*dport=9848'")
		connected = err == nil
	}

	volume := volumeDir(sh.run("kubectl get pvc data-pharos-2 -o 'jsonpath={.metadata.uid}'"))
	sh.checkFails("head -c 128M /dev/zero >"+volume+"/filler", "No space left")
	// The pod's files have some unused space, so only further writes make it fail.
	writes := 0
	wait.Eventually(t, func() error {
		writes++
		_ = publish(service, fmt.Sprint("large-", writes), strings.Repeat("x", 50_000)) // may fail at the full pod
		_, err := sh.try("kubectl get pod pharos-2 | grep -F 0/1")
		return err
	})
	wait.Eventually(t, func() error { return publish(service, "app", "after") })
	for _, content := range listeners {
		wait.Equal[any](t, "the listener's config", "after", content.Load)
	}

	sh.run(sh.manual("Grow storage", 1)[0])
	for _, ip := range sh.awaitCluster("pharos", 3) {
		awaitConfig(t, ip, "app", "after")
	}
	if _, err := os.Stat(filepath.Join(volume, "filler")); err != nil {
		t.Errorf("the pod must recover on the same volume: %v", err)
	}
}
