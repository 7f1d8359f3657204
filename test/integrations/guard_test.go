package integrations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func springGuardProduct() *product {
	return &product{ID: "spring-guard", dir: "java/drivers", Prepare: "./build actuator actuator1", Run: "exec ./run actuator Actuator"}
}

// springFleet is a Spring Boot application with up to three instances. The first is the canary.
type springFleet struct {
	t            *testing.T
	servers      *deployment
	product      *product
	name         string
	serverAddr   func(i int) string // returns the address that an instance connects to
	instances    [3]*driver
	port, starts int
}

// startGuardServers starts three nodes on MySQL 8.
func startGuardServers(t *testing.T) *deployment {
	t.Helper()
	if id := springGuardProduct().ID; !slices.ContainsFunc(selectedProducts(t), func(p *product) bool { return p.ID == id }) {
		need.Target(t, "integrations PRODUCTS="+id)
	}
	db := mariadb.StartMySQL(t)
	return startDeployment(t, 3, db.Settings(db.Create("guard")))
}

func newSpringFleet(t *testing.T, servers *deployment, name string) *springFleet {
	t.Helper()
	return &springFleet{
		t: t, servers: servers, product: springGuardProduct(), name: name, port: server.FreePort(t),
		serverAddr: func(i int) string { return servers.nodes[i].Addr() },
	}
}

func springAddress(i int) string { return fmt.Sprint("127.0.0.", 11+i) }

func (f *springFleet) launch(i int) {
	f.t.Helper()
	f.starts++
	work := filepath.Join(server.Root(), ".bin", "integrations", "run", fmt.Sprint("spring-guard-", f.name, "-", f.starts))
	d := &driver{product: f.product, work: work, output: driverOutput{}, env: []string{
		"NACOS_ADDR=" + f.serverAddr(i), "NACOS_USERNAME=" + application, "NACOS_PASSWORD=" + password,
		"NAME=" + f.name, "IP=" + springAddress(i), "PORT=" + strconv.Itoa(f.port), "WORK=" + work, "HOME=" + work,
	}}
	st.Must(f.t, d.launch(f.t.Context()))
	f.t.Cleanup(d.stop)
	f.instances[i] = d
}

// start starts an instance, and checks the value that it reads.
func (f *springFleet) start(i int, want string) {
	f.t.Helper()
	f.launch(i)
	d := f.instances[i]
	wait.True(f.t, "a config value in "+d.logPath(), func() bool { return d.last("config") != "" })
	wait.True(f.t, "readiness in "+d.logPath(), func() bool { return len(d.lines("ready")) > 0 })
	st.Equal(f.t, "value at startup", d.lines("config")[0], want)
}

// shutDown lets Spring run its shutdown hooks, which deregister the instance.
func (f *springFleet) shutDown(i int) {
	f.t.Helper()
	st.Must(f.t, f.instances[i].stdin.Close())
	wait.Receive(f.t, "the exit", f.instances[i].exited)
}

func (f *springFleet) call(method, path string, form ...string) []byte {
	f.t.Helper()
	body, err := f.servers.call(f.t.Context(), f.servers.nodes[1], method, "/v3/console/ext/config/"+path,
		append(form, "groupName", "DEFAULT_GROUP", "dataId", f.name+".properties", "expect", "any")...)
	st.Must(f.t, err)
	return body
}

// await waits for a rollout state with the given number of healthy, listening instances.
func (f *springFleet) await(state string, healthy int) {
	f.t.Helper()
	wait.Eventually(f.t, func() error {
		var status struct {
			Data struct {
				State   string
				Clients []struct{}
				Health  struct{ Canary, Others struct{ Healthy int } }
			}
		}
		body := f.call(http.MethodGet, "rollout")
		st.Must(f.t, json.Unmarshal(body, &status))
		if s := status.Data; s.State != state || s.Health.Canary.Healthy+s.Health.Others.Healthy != healthy || len(s.Clients) < healthy {
			return fmt.Errorf("want the state %s with %d healthy instances, got %s", state, healthy, body)
		}
		return nil
	})
}

func (f *springFleet) awaitValue(i int, want string) {
	f.t.Helper()
	wait.Equal(f.t, "value at "+springAddress(i), want, func() string { return f.instances[i].last("config") })
}

func (f *springFleet) rollOut(value string) (started time.Time) {
	f.t.Helper()
	started = time.Now()
	f.call(http.MethodPost, "publish", "content", "check.mode="+value, "betaIps", springAddress(0),
		"guard", "back", "healthPath", "/actuator/health", "healthPort", strconv.Itoa(f.port+1))
	f.awaitValue(0, value)
	return started
}

func (f *springFleet) awaitRollback(cause string, since time.Time, healthy int) {
	f.t.Helper()
	f.await("back", healthy)
	took := time.Since(since).Round(100 * time.Millisecond)
	f.t.Logf("%s: rolled back after %v", cause, took)
	if os.Getenv("TIMED") != "" && took > 30*time.Second {
		f.t.Error("the rollback took more than 30 seconds")
	}
}

// The guard rolls back each value that breaks a Spring Boot canary, and ignores a rolling restart.
func TestSpringGuard(t *testing.T) {
	f := newSpringFleet(t, startGuardServers(t), "orders")
	f.call(http.MethodPost, "publish", "content", "check.mode=first")
	for i := range f.instances {
		f.start(i, "first")
	}
	f.await("none", 3)

	f.awaitRollback("failed health endpoint", f.rollOut("unhealthy"), 3)
	f.awaitValue(0, "first")

	f.awaitRollback("crash", f.rollOut("crash"), 2)
	f.start(0, "first")
	f.await("back", 3)

	f.rollOut("unstartable")
	f.shutDown(0)
	f.await("steady", 2)
	f.launch(0)
	wait.Receive(t, "the failed startup", f.instances[0].exited)
	f.awaitRollback("failed startup", time.Now(), 2)
	f.start(0, "first")
	f.await("back", 3)

	f.rollOut("good")
	for _, d := range f.instances[1:] {
		st.Equal(t, "values that another instance has received", slices.Compact(d.lines("config")), []string{"first"})
	}
	for i, want := range []string{"good", "first", "first"} {
		f.shutDown(i)
		f.start(i, want)
		f.await("steady", 3)
	}
	f.call(http.MethodPost, "gray/promote", "name", "beta")
	for i := range f.instances {
		f.awaitValue(i, "good")
	}
}
