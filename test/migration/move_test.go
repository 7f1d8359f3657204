package migration

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/wait"
)

func TestThereAndBack(t *testing.T) {
	t.Parallel()
	for name, hidden := range map[string]string{"v1": "/v3/", "v3": "/v[12]/|/transfer/"} {
		t.Run(name, func(t *testing.T) { thereAndBack(t, hidden) })
	}
}

// migrateAndRollBack follows the manual's migration steps. hidden matches the endpoints that the
// simulated Nacos server lacks.
func thereAndBack(t *testing.T, hidden string) {
	t.Helper()
	old, fresh, d := start(t, nil), start(t, nil), newDesk(t)
	steps := manual(t, "console", "old:8848", old.asNacos(hidden), "new:8848", fresh.Addr(), "$ pharos ", "", " &", " --interval 100ms --grace 5m")
	step := func(i, status int) {
		t.Helper()
		lines := strings.Split(steps[i], "\n")
		d.run(lines[0], status, lines[1:]...)
	}
	old.do("POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=Shop")
	old.do("POST" + config + "app.yaml&content=1&src_user=ann")
	old.do("POST" + config + "app.yaml&content=2&type=yaml&desc=main&config_tags=b,a")
	old.do("POST" + config + "app.yaml&content=trial&betaIps=127.0.0.9")
	old.do("POST" + config + "text&tenant=shop&content=中%0D%0A ")
	old.do("POST" + instance + "web&ip=127.0.0.2")
	old.do("POST" + instance + "db&ip=127.0.0.3&ephemeral=false&weight=3")
	old.do("PUT /v1/ns/service?serviceName=db&protectThreshold=0.5")
	old.do(`PUT /v1/ns/cluster?serviceName=db&clusterName=DEFAULT&checkPort=81&useInstancePort4Check=false&healthChecker={"type":"NONE"}`)

	step(0, 7)
	fresh.has("app.yaml", "")
	step(1, 0)
	fresh.has("text&tenant=shop", "中\r\n ")
	contains(t, fresh.do("GET"+config+"app.yaml&show=all"), `"type":"yaml"`, `"desc":"main"`, `"b,a"`)
	contains(t, fresh.do("GET"+config+"app.yaml&beta=true"), "trial", "127.0.0.9")
	contains(t, fresh.do("GET /v1/cs/history?search=accurate&group=DEFAULT_GROUP&dataId=app.yaml"), `"ann"`, `"opType":"U"`, "from 127.0.0.1")
	contains(t, fresh.do("GET /v1/ns/catalog/service?serviceName=db"), `"protectThreshold":0.5`, `"type":"NONE"`, `"defaultCheckPort":81`)
	contains(t, fresh.do("GET /v1/ns/instance/list?serviceName=db"), `"ephemeral":false`, `"weight":3.0`)

	mover := d.spawn(steps[2])
	fresh.lists("web", "127.0.0.2*")
	old.consume("web")
	fresh.consume("web")
	d.run(steps[2], 1, "another process")
	fresh.do("POST" + config + "app.yaml&content=3")
	old.has("app.yaml", "3")
	mover.End(os.Kill)
	old.do("DELETE" + config + "text&tenant=shop")
	fresh.do("POST" + instance + "web&ip=127.0.0.4")
	mover = d.spawn(steps[2])
	fresh.has("text&tenant=shop", "")
	old.lists("web", "127.0.0.2 127.0.0.4*")
	old.do("DELETE" + instance + "web&ip=127.0.0.2")
	fresh.lists("web", "127.0.0.4")
	step(3, 0)
	if status := mover.End(os.Interrupt); status != 0 {
		t.Errorf("stopped with status %d", status)
	}

	fresh.do("POST /v1/console/namespaces?customNamespaceId=late&namespaceName=Late")
	fresh.do("PUT /v1/console/namespaces?namespace=shop&namespaceShowName=Store")
	fresh.do("POST" + config + "app.yaml&content=4&desc=")
	fresh.do("DELETE" + config + "app.yaml&beta=true")
	fresh.do("PUT" + instance + "db&ip=127.0.0.3&ephemeral=false&weight=4")
	step(4, 0)
	old.has("app.yaml", "4")
	contains(t, old.do("GET"+config+"app.yaml&beta=true"), `"data":null`)
	contains(t, old.do("GET /v1/console/namespaces"), "Late", "Store")
	contains(t, old.do("GET /v1/ns/instance/list?serviceName=db"), `"weight":4.0`)
}

// The migration process is killed while the target has applied writes but has not yet responded to
// them.
func TestKilledMover(t *testing.T) {
	t.Parallel()
	const configs, answered, inFlight = 30, 5, 8
	old, fresh, d := start(t, nil), start(t, nil), newDesk(t)
	for i := range 2 * configs {
		old.do(fmt.Sprint("POST", config, i/2, "&content=v", i%2))
	}
	var writes atomic.Int64
	var unanswered atomic.Int64
	target := fresh.behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPost {
			if n := writes.Add(1); n > answered && n <= answered+inFlight {
				next.ServeHTTP(httptest.NewRecorder(), r)
				unanswered.Add(1)
				<-r.Context().Done()
				return
			}
		}
		next.ServeHTTP(w, r)
	})
	line := "migrate --timeout 10m --from " + old.URL("") + " --server http://" + target + "/nacos"
	mover := d.spawn(line)
	wait.Equal(t, "unanswered writes", inFlight, unanswered.Load)
	mover.End(os.Kill)

	// Editing an already migrated config at the source must not cause a conflict, whether or not
	// its write was acknowledged.
	versions := map[int]int{}
	for i := range configs {
		versions[i] = 3
		if got, _ := fresh.try(fmt.Sprint("GET", config, i)); got == "v1" {
			old.do(fmt.Sprint("POST", config, i, "&content=v2"))
			versions[i]++
		}
	}
	d.run(line, 0, fmt.Sprint("equal: config ", configs))
	for i, n := range versions {
		contains(t, fresh.do(fmt.Sprint("GET /v1/cs/history?search=accurate&group=DEFAULT_GROUP&dataId=", i)), fmt.Sprintf(`"totalCount":%d,`, n))
	}
	if got := writes.Load(); got != configs+answered+inFlight {
		t.Errorf("%d writes", got)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	old, fresh := start(t, nil), start(t, map[string]string{"nacos.functionMode": "naming"})
	d := newDesk(t, "PHAROS_SERVER="+fresh.URL(""))
	old.do("POST" + config + "a&content=1")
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
		contains(t, fmt.Sprint(err), want)
	}
	old.guarded()
	d.run("migrate --from "+old.URL(""), 5, "administrator")
	d = newDesk(t, "PHAROS_FROM_PASSWORD="+password) // the manual's file sets no user
	d.write("link.yaml", manual(t, "yaml", "east:8848", old.Addr(), "west:8848", fresh.Addr())[0])
	d.run("replicate link.yaml --check", 7, "namespace shop: not found on either server")
	fresh.do("POST /v1/console/namespaces?customNamespaceId=id-7&namespaceName=shop")
	d.run("replicate link.yaml --check", 7, "use its ID instead: id-7")
	d.write("link.yaml", manual(t, "yaml", "east:8848", old.Addr(), "west:8848", fresh.Addr(), ", shop]", "]")[0])
	d.run("replicate link.yaml --check", 0, "differences: 0")
}
