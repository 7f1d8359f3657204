package packages

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/test/mariadb"
	"github.com/pharos-registry/pharos/test/server"
)

// manifest holds the fields of a StatefulSet, Job or Service that the tests use.
type manifest struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		ClusterIP                        string
		PublishNotReadyAddresses         bool
		ServiceName, PodManagementPolicy string
		Replicas                         int
		Template                         struct{ Spec podSpec }
	}
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Volumes         []struct{ PersistentVolumeClaim struct{ ClaimName string } }
	Containers      []struct {
		Image string
		Args  []string
		Env   []struct {
			Name, Value string
			ValueFrom   struct {
				FieldRef     struct{ FieldPath string }
				SecretKeyRef struct{ Name, Key string }
			}
		}
		VolumeMounts                                []struct{ MountPath string }
		StartupProbe, LivenessProbe, ReadinessProbe probe
	}
}

type probe struct {
	HTTPGet struct {
		Scheme, Path string
		Port         int
	}
}

func (p probe) command(c *container) string {
	return fmt.Sprintf("curl -sS --fail-with-body -m 30 %s://%s:%d%s", p.HTTPGet.Scheme, c.ip, p.HTTPGet.Port, p.HTTPGet.Path)
}

// statefulSet emulates the Kubernetes StatefulSet controller and the kubelets.
type statefulSet struct {
	manifest

	job     podSpec
	t       *testing.T
	net     *network
	volumes string
	release release
	pods    [3]*container
	written int // number of configs written so far
}

func (s *statefulSet) render(r release, values string) {
	s.release = r
	var published []string
	for doc := range strings.SplitSeq(hostShell(s.t).forRelease(r).run("helm template shop pharos-$VERSION.tgz -n prod --set existingSecret=own,"+values), "\n---\n") {
		var tree any
		must(s.t, yaml.Unmarshal([]byte(doc), &tree))
		text, err := json.Marshal(tree) // unlike YAML, JSON matches field names case-insensitively
		must(s.t, err)
		var m manifest
		must(s.t, json.Unmarshal(text, &m))
		switch {
		case m.Kind == "StatefulSet":
			s.manifest = m
		case m.Kind == "Job":
			s.job = m.Spec.Template.Spec
		case m.Spec.ClusterIP == "None" && m.Spec.PublishNotReadyAddresses:
			published = append(published, m.Metadata.Name)
		}
	}
	if !slices.Contains(published, s.Spec.ServiceName) {
		s.t.Fatalf("no headless service %q gives names to pods that are not ready", s.Spec.ServiceName)
	}
	if got := s.Spec.Template.Spec.Containers[0].Image; got != r.image.tag {
		s.t.Fatalf("the image is %s, want %s", got, r.image.tag)
	}
}

func (s *statefulSet) create(i int) {
	name := fmt.Sprint(s.Metadata.Name, "-", i)
	s.pods[i] = s.start(s.Spec.Template.Spec, name, "data-"+name)
}

func (s *statefulSet) start(pod podSpec, name, claim string) *container {
	spec, ids := pod.Containers[0], pod.SecurityContext
	c := &container{
		image: s.release.image, name: name + "." + s.Spec.ServiceName + "." + s.Metadata.Namespace + ".svc.cluster.local",
		volume: filepath.Join(s.volumes, claim), target: spec.VolumeMounts[0].MountPath,
	}
	c.image.User, c.image.Entrypoint = fmt.Sprint(ids.RunAsUser, ":", ids.RunAsGroup), slices.Concat(c.image.Entrypoint, spec.Args)
	fields := map[string]string{"metadata.name": name}
	secrets := map[string]string{"own/admin-password": password, "own/cluster-secret": "the secret of this test"}
	var earlier []string
	for _, e := range spec.Env {
		secret := e.ValueFrom.SecretKeyRef
		value := strings.NewReplacer(earlier...).Replace(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath] + secrets[secret.Name+"/"+secret.Key]
		c.env, earlier = append(c.env, e.Name+"="+value), append(earlier, "$("+e.Name+")", value)
	}
	hostShell(s.t).run(fmt.Sprintf("install -d -m 2775 -g %d '%s'", ids.FSGroup, c.volume))
	s.net.start(s.t, c)
	return c
}

func (s *statefulSet) awaitReady(i int) {
	spec := s.Spec.Template.Spec.Containers[0]
	for _, p := range []probe{spec.StartupProbe, spec.LivenessProbe, spec.ReadinessProbe} {
		hostShell(s.t).await(p.command(s.pods[i]))
	}
}

// createFrom creates the pods with ordinals from first upward, following the pod management policy.
func (s *statefulSet) createFrom(first int) {
	for i := first; i < s.Spec.Replicas; i++ {
		if s.create(i); s.Spec.PodManagementPolicy == "OrderedReady" {
			s.awaitReady(i)
		}
	}
	s.checkCluster()
}

// rollingUpdate replaces the first count pods in reverse ordinal order.
func (s *statefulSet) rollingUpdate(count int) {
	for i := count - 1; i >= 0; i-- {
		s.pods[i].stop(syscall.SIGTERM)
		s.create(i)
		s.checkCluster()
		hostShell(s.t).checkVersion(s.pods[i].pid, s.release)
	}
}

// checkCluster writes a config. It then checks that every pod has all configs written so far, and
// that the cluster members are exactly the pods.
func (s *statefulSet) checkCluster() {
	sh, pods := hostShell(s.t), s.pods[:s.Spec.Replicas]
	s.written++
	sh.await(fmt.Sprintf("curl -fsS -m 30 %s:8848/nacos/v1/cs/configs -d 'group=G&content=x&dataId=%d'", pods[s.written%len(pods)].ip, s.written))
	var members strings.Builder
	for i, c := range pods {
		s.awaitReady(i)
		sh.await(fmt.Sprintf("curl -fsS --fail-early -m 30 '%s:8848/nacos/v1/cs/configs?group=G&dataId=[1-%d]'", c.ip, s.written))
		members.WriteString(c.name + ":8848 UP\n")
	}
	sh.withEnv("WANT=" + members.String()).await(pods[0].exec + `pharos cluster status | awk 'NR > 1 { print $2, $3 }' | sort | diff - <(printf %s "$WANT")`)
}

func testPods(t *testing.T, n *network, policy string, last, next release) {
	t.Helper()
	s := &statefulSet{t: t, net: n, volumes: t.TempDir()}
	s.render(last, "podManagementPolicy="+policy)
	s.createFrom(0)
	if fullRun {
		s.render(next, "podManagementPolicy="+policy)
		s.rollingUpdate(3)
	}
	for _, c := range s.pods {
		c.stop(syscall.SIGKILL)
	}
	s.createFrom(0)
	hostShell(t).await("curl -fsS -m 30 " + s.pods[2].ip + ":8848/nacos/v1/auth/login -d 'username=nacos&password=" + password + "'")
}

// testMaintenance restores a backup as the manual describes, and resolves a service through each
// pod's DNS server.
func testMaintenance(t *testing.T, n *network, r release) {
	t.Helper()
	const values = "dns=true,env.PHAROS_DNS_ALLOW=any,env.PHAROS_OUTBOUND_ALLOW=none"
	s, sh := &statefulSet{t: t, net: n, volumes: t.TempDir()}, hostShell(t)
	s.render(r, values+",maintenance.enabled=true,'maintenance.args={restore,data/old.zip,--without-keys}'")
	if s.Spec.Replicas != 0 {
		t.Fatalf("%d pods run beside the job", s.Spec.Replicas)
	}
	claim := s.job.Volumes[0].PersistentVolumeClaim.ClaimName
	sh.run(fmt.Sprintf("install -D -m 644 '%s/test/backup/testdata/format-1.zip' '%s/%s/old.zip'", server.Root(), s.volumes, claim))
	s.start(s.job, "job", claim).stop(0) // signal 0: wait for the job to exit
	s.render(r, values+",maintenance.enabled=true,maintenance.serve=true")
	s.create(0)
	s.awaitReady(0)
	s.render(r, values)
	s.createFrom(1)
	sh.await("curl -fsS -m 30 " + s.pods[0].ip + ":8848/nacos/v1/ns/instance -d 'serviceName=web&ip=127.0.0.7&port=80&ephemeral=false'")
	for _, c := range s.pods {
		sh.await("curl -fsS -m 30 '" + c.ip + ":8848/nacos/v1/ns/instance?namespaceId=shop&serviceName=orders&ip=127.0.0.1&port=1&ephemeral=false'")
		sh.await("dig +short -p 5353 @" + c.ip + " web.nacos | grep -x 127.0.0.7")
	}
}

// testRecoverAndMigrate runs the recover and migrate commands as the manual describes.
func testRecoverAndMigrate(t *testing.T, n *network, r release) {
	t.Helper()
	const values = "replicas=3"
	s := &statefulSet{t: t, net: n, volumes: t.TempDir()}
	s.render(r, values)
	s.createFrom(0)
	s.recoverFromFirstPod(values)
	s.migrate(values)
}

// runJob runs a command as the chart's maintenance job and returns its output.
func (s *statefulSet) runJob(values, args string) string {
	s.render(s.release, values+",maintenance.enabled=true,'maintenance.args={"+args+"}'")
	c := s.start(s.job, "job", s.job.Volumes[0].PersistentVolumeClaim.ClaimName)
	c.stop(0) // signal 0: wait for the job to exit
	return c.out.String()
}

// recoverFromFirstPod deletes two of the three volumes and recovers the cluster from the first
// pod's volume.
func (s *statefulSet) recoverFromFirstPod(values string) {
	for _, c := range s.pods {
		c.stop(syscall.SIGKILL)
	}
	hostShell(s.t).run("rm -r '" + s.pods[1].volume + "' '" + s.pods[2].volume + "'")
	out := s.runJob(values, "recover")
	last := regexp.MustCompile(`--last-index (\d+)`).FindStringSubmatch(out)
	if last == nil {
		s.t.Fatalf("recover names no index:\n%s", out)
	}
	s.runJob(values, "recover,--yes,--last-index,"+last[1])
	s.render(s.release, values+",maintenance.enabled=true,maintenance.serve=true")
	s.create(0)
	s.awaitReady(0)
	s.render(s.release, values)
	s.createFrom(1)
}

// migrate moves the cluster's data to a MySQL database.
func (s *statefulSet) migrate(values string) {
	const account = "CREATE USER pods@'" + subnet + "%' IDENTIFIED BY 'secret';\nGRANT ALL ON nacos.* TO pods@'" + subnet + "%';\n"
	setup := filepath.Join(s.t.TempDir(), "account.sql")
	must(s.t, os.WriteFile(setup, []byte(account), 0o600))
	db := mariadb.Start(s.t, "--bind-address=127.0.0.1,"+gateway, "--init-file="+setup)
	set := db.Settings(db.Create("nacos"))
	u, err := url.Parse(strings.TrimPrefix(set["db.url.0"], "jdbc:"))
	must(s.t, err)
	values += ",env.SPRING_DATASOURCE_PLATFORM=mysql,env.MYSQL_SERVICE_HOST=" + gateway + ",env.MYSQL_SERVICE_PORT=" + u.Port() +
		",env.MYSQL_SERVICE_DB_NAME=" + u.Path[1:] + ",env.MYSQL_SERVICE_USER=pods,env.MYSQL_SERVICE_PASSWORD=secret"
	for _, c := range slices.Backward(s.pods[:]) {
		c.stop(syscall.SIGTERM)
	}
	s.runJob(values, "migrate")
	var moved int
	must(s.t, db.DB(u.Path[1:]).QueryRowContext(s.t.Context(), "SELECT COUNT(*) FROM config_info WHERE group_id = 'G' AND content = 'x'").Scan(&moved))
	if moved != s.written {
		s.t.Fatalf("the MySQL has %d of %d configs", moved, s.written)
	}
	s.render(s.release, values)
	s.createFrom(0)
}

func testScale(t *testing.T, n *network, r release) {
	t.Helper()
	s := &statefulSet{t: t, net: n, volumes: t.TempDir()}
	s.render(r, "replicas=1")
	s.createFrom(0)
	for range 2 { // the second round reuses the name of a removed member
		before := s.Spec.Replicas
		s.render(r, "replicas=3")
		s.createFrom(before)
		s.rollingUpdate(before)

		hostShell(t).await(s.pods[0].exec + "pharos cluster remove " + s.pods[2].name + ":8848")
		s.render(r, "replicas=2")
		s.pods[2].stop(syscall.SIGTERM)
		hostShell(t).run("rm -r '" + s.pods[2].volume + "'")
		s.rollingUpdate(2)
	}
}
