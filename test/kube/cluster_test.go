package kube

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// manual returns the commands in a section of the Kubernetes manual, for the shell's namespace. It
// checks the number of code blocks, so that a new block cannot go untested.
func (s shell) manual(heading string, count int) (blocks []string) {
	s.t.Helper()
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs/kubernetes.md"))
	must(s.t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, strings.ReplaceAll(m[1], ".default.svc", "."+s.namespace+".svc"))
	}
	if len(blocks) != count {
		s.t.Fatalf("section %q has %d code blocks, want %d", heading, len(blocks), count)
	}
	return blocks
}

// newScenario starts a parallel test. It returns a shell for a new namespace and the current release.
func newScenario(t *testing.T) shell {
	t.Helper()
	t.Parallel()
	return newNamespace(t).withRelease(currentRelease(t))
}

// withHelmFlags adds flags to the "helm install" in commands. It also lowers the CPU request, so that
// the pods of all tests fit on a small node. Clients need no login, unless flags set env.PHAROS_AUTH_MODE.
func withHelmFlags(commands, flags string) string {
	return strings.Replace(commands, "helm install ", "helm install --set resources.requests.cpu=10m,env.PHAROS_AUTH_MODE=observe "+flags+" ", 1)
}

// install runs the manual's installation with extra Helm flags, and returns the administrator's
// password.
func (s shell) install(flags string) string {
	s.t.Helper()
	out := s.run(withHelmFlags(s.manual("Install", 1)[0], flags))
	return out[strings.LastIndexByte(out, '\n')+1:]
}

// awaitCluster waits until a StatefulSet has count ready pods that are exactly the members of a
// healthy cluster. It returns their IP addresses.
func (s shell) awaitCluster(name string, count int) (ips []string) {
	s.t.Helper()
	s.run("kubectl rollout status statefulset " + name + " --timeout 10m")
	s.await(fmt.Sprintf(`status=$(kubectl exec %s-0 -- pharos cluster status); echo "$status"
		test "$(awk 'NR > 1 { print $3 }' <<<"$status" | xargs)" = '%s'`, name, strings.TrimSpace(strings.Repeat("UP ", count))))
	for i := range count {
		ips = append(ips, s.podIP(fmt.Sprint(name, "-", i)))
	}
	return ips
}

// checkLogin checks that the server at ip accepts the administrator's password.
func (s shell) checkLogin(ip, password string) {
	s.t.Helper()
	s.withEnv("PASSWORD=" + password).await(`curl -fsS -m 30 ` + ip + `:8848/nacos/v1/auth/login -d username=nacos --data-urlencode "password=$PASSWORD" | grep accessToken`)
}

func (s shell) checkOutput(line, want string) {
	s.t.Helper()
	if got := s.run(line); got != want {
		s.t.Fatalf("$ %s\n%s\nwant\n%s", line, got, want)
	}
}

func TestUpgrade(t *testing.T) {
	sh := newScenario(t)
	password := sh.withRelease(previousRelease(t)).install("")
	sh.awaitCluster("pharos", 3)
	const versions = `for i in 0 1 2; do kubectl exec pharos-$i -- pharos version; done | sort -u`
	sh.run(versions + " | grep old-")
	load, values := startTraffic(sh), sh.run(secretValues)
	sh.run(sh.manual("Upgrade", 1)[0])
	load.verify(sh.awaitCluster("pharos", 3))
	sh.checkOutput(versions, sh.run(server.Static(t)+" version"))
	sh.checkLogin(load.ip, password)
	sh.checkOutput(secretValues, values)
}
