package migration

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/service/operations/transfer"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestMigrateAndRollBack(t *testing.T) {
	t.Parallel()
	for name, hidden := range map[string]string{"v1": "/v3/", "v3": "/v[12]/|/transfer/"} {
		t.Run(name, func(t *testing.T) { migrateAndRollBack(t, hidden) })
	}
}

// migrateAndRollBack follows the manual's migration steps. hidden matches the endpoints that the
// simulated Nacos server lacks.
func migrateAndRollBack(t *testing.T, hidden string) {
	t.Helper()
	old, fresh := start(t, nil).withAdmin(), start(t, nil).withAdmin()
	d := newWorkspace(t, "PHAROS_FROM_PASSWORD="+password, "PHAROS_PASSWORD="+password)
	steps := manualBlocks(t, "migration.md", "console", "old:8848", old.asNacos(hidden), "new:8848", fresh.Addr(), "$ pharos ", "", " &", " --interval 100ms --grace 5m")
	step := func(i, status int) {
		t.Helper()
		lines := strings.Split(steps[i], "\n")
		d.run(lines[0], status, lines[1:]...)
	}
	old.do("POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=Shop")
	old.do("POST" + configPath + "app.yaml&content=1&src_user=ann")
	old.do("POST" + configPath + "app.yaml&content=2&type=yaml&desc=main&config_tags=b,a")
	old.do("POST" + configPath + "app.yaml&content=trial&betaIps=127.0.0.9")
	old.do("POST" + configPath + "text&tenant=shop&content=中%0D%0A ")
	old.do("POST" + instancePath + "web&ip=127.0.0.2")
	old.do("POST" + instancePath + "db&ip=127.0.0.3&ephemeral=false&weight=3")
	old.do("PUT /v1/ns/service?serviceName=db&protectThreshold=0.5")
	old.do(`PUT /v1/ns/cluster?serviceName=db&clusterName=DEFAULT&checkPort=81&useInstancePort4Check=false&healthChecker={"type":"NONE"}`)

	step(0, 7)
	fresh.awaitConfig("app.yaml", "")
	step(1, 0)
	fresh.awaitConfig("text&tenant=shop", "中\r\n ")
	checkContains(t, fresh.do("GET"+configPath+"app.yaml&show=all"), `"type":"yaml"`, `"desc":"main"`, `"b,a"`)
	checkContains(t, fresh.do("GET"+configPath+"app.yaml&beta=true"), "trial", "127.0.0.9")
	checkContains(t, fresh.do("GET /v1/cs/history?search=accurate&group=DEFAULT_GROUP&dataId=app.yaml"), `"ann"`, `"opType":"U"`, "from 127.0.0.1")
	checkContains(t, fresh.do("GET /v1/ns/catalog/service?serviceName=db"), `"protectThreshold":0.5`, `"type":"NONE"`, `"defaultCheckPort":81`)
	checkContains(t, fresh.do("GET /v1/ns/instance/list?serviceName=db"), `"ephemeral":false`, `"weight":3.0`)

	migrator := d.spawn(steps[2])
	fresh.awaitHosts("web", "127.0.0.2*")
	old.checkNeverEmpty("web")
	fresh.checkNeverEmpty("web")
	d.run(steps[2], 1, "another process")
	fresh.do("POST" + configPath + "app.yaml&content=3")
	old.awaitConfig("app.yaml", "3")
	migrator.End(os.Kill)
	old.do("DELETE" + configPath + "text&tenant=shop")
	fresh.do("POST" + instancePath + "web&ip=127.0.0.4")
	migrator = d.spawn(steps[2])
	fresh.awaitConfig("text&tenant=shop", "")
	old.awaitHosts("web", "127.0.0.2 127.0.0.4*")
	old.do("DELETE" + instancePath + "web&ip=127.0.0.2")
	fresh.awaitHosts("web", "127.0.0.4")
	step(3, 0)
	if status := migrator.End(os.Interrupt); status != 0 {
		t.Errorf("stopped with status %d", status)
	}

	fresh.do("POST /v1/console/namespaces?customNamespaceId=late&namespaceName=Late")
	fresh.do("PUT /v1/console/namespaces?namespace=shop&namespaceShowName=Store")
	fresh.do("POST" + configPath + "app.yaml&content=4&desc=")
	fresh.do("DELETE" + configPath + "app.yaml&beta=true")
	fresh.do("PUT" + instancePath + "db&ip=127.0.0.3&ephemeral=false&weight=4")
	step(4, 0)
	old.awaitConfig("app.yaml", "4")
	checkContains(t, old.do("GET"+configPath+"app.yaml&beta=true"), `"data":null`)
	checkContains(t, old.do("GET /v1/console/namespaces"), "Late", "Store")
	checkContains(t, old.do("GET /v1/ns/instance/list?serviceName=db"), `"weight":4.0`)
}

// The migration process is killed while the target has applied writes but has not yet responded to
// them.
func TestMigrationResumesAfterKill(t *testing.T) {
	t.Parallel()
	const configs, acked, inFlight = 2*transfer.MaxBatch + 10, 1, 1 // of three batches
	old, fresh, d := start(t, nil), start(t, nil), newWorkspace(t)
	for i := range 2 * configs {
		old.do(fmt.Sprint("POST", configPath, i/2, "&content=v", i%2))
	}
	var writes atomic.Int64
	var unacked atomic.Int64
	target := fresh.startProxy(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/transfer/configs") {
			if n := writes.Add(1); n > acked && n <= acked+inFlight {
				next.ServeHTTP(httptest.NewRecorder(), r)
				unacked.Add(1)
				<-r.Context().Done()
				return
			}
		}
		next.ServeHTTP(w, r)
	})
	line := "migrate --timeout 10m --from " + old.URL("") + " --server http://" + target + "/nacos"
	migrator := d.spawn(line)
	wait.Equal(t, "unanswered writes", inFlight, unacked.Load)
	migrator.End(os.Kill)

	// Editing an already migrated config at the source must not cause a conflict, whether or not
	// its write was acknowledged.
	versions := map[int]int{}
	for i := range configs {
		versions[i] = 3
		if got, _ := fresh.try(fmt.Sprint("GET", configPath, i)); got == "v1" {
			old.do(fmt.Sprint("POST", configPath, i, "&content=v2"))
			versions[i]++
		}
	}
	d.run(line, 0, fmt.Sprint("equal: config ", configs))
	for i, n := range versions {
		checkContains(t, fresh.do(fmt.Sprint("GET /v1/cs/history?search=accurate&group=DEFAULT_GROUP&dataId=", i)), fmt.Sprintf(`"totalCount":%d,`, n))
	}
	if got := writes.Load(); got != 3+acked+inFlight {
		t.Errorf("%d batches", got)
	}
}

func TestMigrationErrors(t *testing.T) {
	t.Parallel()
	old, fresh := start(t, nil), start(t, map[string]string{"nacos.functionMode": "naming"})
	d := newWorkspace(t, "PHAROS_SERVER="+fresh.URL(""))
	old.do("POST" + configPath + "a&content=1")
	d.run("migrate --from "+old.URL(""), 0, "not transferred: records of kind config")
	d.run("migrate --from http://"+old.asNacos("/v3/")+"/nacos", 1, "specify another state file")
	d.run("migrate --from "+fresh.URL(""), 2, "specify two different servers")
	d.run("migrate --from "+old.Base()+"/wrong", 1, "context path")
	d.run("migrate --from nowhere", 1, "the source must be")
	d.run("migrate --from . --conflict newest", 2, `conflict must be "from"`)
	d.write("link.yaml", "form: {}")
	d.run("replicate link.yaml", 2, "unknown key form;")
	for request, want := range map[string]string{
		`record?kind=user&name=eve&content={}`: "transfer/account",
		`record?kind=config&groupName=DEFAULT_GROUP&name=a&content={"origin":"x","record":{"content":"2"}}`:    "already exist",
		`record?kind=config&groupName=DEFAULT_GROUP&name=a&content={"origin":"x","expect":"other"}`:            "by another request",
		`record?kind=config&groupName=G&name=b&content={"origin":"x","record":{"content":"2"},"history":[{}]}`: "each history version",
		`record?kind=thing&content={}`: "all of its key fields",
	} {
		_, err := old.try("POST /v3/admin/core/transfer/" + request)
		checkContains(t, fmt.Sprint(err), want)
	}
	old.withAdmin()
	d.run("migrate --from "+old.URL(""), 5, "administrator")
	d = newWorkspace(t, "PHAROS_FROM_PASSWORD="+password) // the manual's file sets no user
	d.write("link.yaml", manualBlocks(t, "replication.md", "yaml", "east:8848", old.Addr(), "west:8848", fresh.Addr())[0])
	d.run("replicate link.yaml --check", 7, "namespace shop: not found on either server")
	fresh.do("POST /v1/console/namespaces?customNamespaceId=id-7&namespaceName=shop")
	d.run("replicate link.yaml --check", 7, "use its ID instead: id-7")
	d.write("link.yaml", manualBlocks(t, "replication.md", "yaml", "east:8848", old.Addr(), "west:8848", fresh.Addr(), ", shop]", "]")[0])
	d.run("replicate link.yaml --check", 0, "differences: 0")
}

func TestMigrationCopiesAHealthCheckPassword(t *testing.T) {
	t.Parallel()
	old, fresh := start(t, nil).withAdmin(), start(t, nil).withAdmin()
	old.do("POST" + instancePath + "db&ip=127.0.0.3&ephemeral=false")
	old.do(`PUT /v1/ns/cluster?serviceName=db&clusterName=DEFAULT&checkPort=81&useInstancePort4Check=false&healthChecker={"type":"REDIS","pwd":"hush"}`)
	d := newWorkspace(t, "PHAROS_FROM_PASSWORD="+password, "PHAROS_PASSWORD="+password)
	d.run("migrate --from "+old.URL("")+" --server "+fresh.URL(""), 0)
	checkContains(t, fresh.do("GET /v1/ns/catalog/service?serviceName=db"), `"pwd":"hush"`)
}
