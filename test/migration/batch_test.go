package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// fill creates the configs G/c0 to G/cN in a namespace, each with about size bytes and one earlier version.
func (s site) fill(namespace string, n, size int) {
	s.t.Helper()
	const perRequest = 100
	for first := 0; first < n; first += perRequest {
		var changes []map[string]any
		for i := first; i < min(n, first+perRequest); i++ {
			changes = append(changes, map[string]any{
				"group": "G", "name": fmt.Sprint("c", i), "origin": "test",
				"record":  map[string]string{"content": fmt.Sprintf("n: %d\n", i) + strings.Repeat("# pad\n", size/6), "config_tags": "x"},
				"history": []map[string]string{{"Content": "earlier", "Op": "I", "Modified": "2026-01-02T03:04:05Z"}},
			})
		}
		if reasons := strings.Join(s.putBatch(namespace, changes), ""); reasons != "" {
			s.t.Fatal(reasons)
		}
	}
}

func (s site) putBatch(namespace string, changes []map[string]any) []string {
	s.t.Helper()
	text, err := json.Marshal(changes)
	must(s.t, err)
	reasons, err := client.Do[[]string](s.t.Context(), s.c, http.MethodPost, "/v3/admin/core/transfer/configs", url.Values{"namespaceId": {namespace}, "content": {string(text)}})
	must(s.t, err)
	return reasons
}

// countRequests starts a proxy, and returns its URL and a function that returns and resets the number of requests
// whose path matches a pattern.
func (s site) countRequests(pattern string) (string, func() int64) {
	var n atomic.Int64
	counted := regexp.MustCompile(pattern)
	addr := s.startProxy(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if counted.MatchString(r.URL.Path) {
			n.Add(1)
		}
		next.ServeHTTP(w, r)
	})
	return "http://" + addr + "/nacos", func() int64 { return n.Swap(0) }
}

func checkAtMost(t *testing.T, what string, got, limit int64) {
	t.Helper()
	t.Logf("%s: %d", what, got)
	if got > limit {
		t.Errorf("%s: %d, want at most %d", what, got, limit)
	}
}

func TestMigrateWritesInBatches(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "counts the statements of one server")
	const configs = 500
	db := mariadb.Start(t)
	old, fresh := start(t, nil), start(t, db.Settings(db.Create("nacos")))
	old.fill("", configs, 8000)
	from, sourceRequests := old.countRequests("/transfer/")
	to, targetRequests := fresh.countRequests("/transfer/")
	conn := db.DB("nacos")
	_, err := conn.ExecContext(t.Context(), "SET GLOBAL log_output = 'TABLE', GLOBAL general_log = 1")
	must(t, err)
	newWorkspace(t, "PHAROS_SERVER="+to).run("migrate --from "+from, 0, "config 500")
	// Count the statements on the config tables, without the periodic probes, whose number depends on the elapsed
	// time. The limit leaves 0.1 of the 0.5 statements per config to begin and commit transactions.
	var statements int64
	must(t, conn.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM mysql.general_log WHERE command_type IN ('Query', 'Execute') "+
		"AND LEFT(argument, 2000) REGEXP 'config_info|config_tags|_capacity' "+
		"AND LEFT(argument, 2000) NOT REGEXP 'information_schema|pharos_copy|MAX[(]nid|SELECT nid, gmt_modified'").Scan(&statements))
	checkAtMost(t, "statements", statements, configs*4/10)
	checkAtMost(t, "requests to the source", sourceRequests(), 25)
	checkAtMost(t, "requests to the target", targetRequests(), 25)
	checkContains(t, fresh.do("GET /v3/admin/core/transfer/history?groupName=G&name=c499"), "earlier", "n: 499")

	// The target can also be the source of a batch.
	third := start(t, nil)
	newWorkspace(t, "PHAROS_SERVER="+third.URL("")).run("migrate --from "+to, 0, "config 500")
	checkContains(t, third.do("GET /v3/admin/core/transfer/history?groupName=G&name=c499"), "earlier", "n: 499")
}

func TestRejectionSkipsOneConfigOfABatch(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	s.fill("", 2, 0)
	change := func(name, expect string) map[string]any {
		return map[string]any{"group": "G", "name": name, "origin": "test", "expect": expect, "record": map[string]string{"content": "new"}}
	}
	reasons := s.putBatch("", []map[string]any{change("c0", ""), change("c1", "other"), change("bad name", ""), change("c2", "")})
	if len(reasons) != 4 || reasons[0] == "" || reasons[1] == "" || reasons[2] == "" || reasons[3] != "" {
		t.Errorf("rejections: %q", reasons)
	}
	for name, want := range map[string]string{"c0": "n: 0", "c1": "n: 1", "c2": "new"} {
		checkContains(t, s.do("GET /v1/cs/configs?group=G&dataId="+name), want)
	}
	const one = `{"group":"G","name":"a"}`
	for content, want := range map[string]string{"{}": "JSON array", "[]": "1 to 200", "[" + one + "," + one + "]": "different configs", "[" + strings.Repeat(one+",", 200) + one + "]": "1 to 200"} {
		_, err := s.try("POST /v3/admin/core/transfer/configs?content=" + content)
		checkContains(t, fmt.Sprint(err), want)
	}
}

// Nacos has no endpoint that reads several configs.
func TestExportWithoutBatches(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	s.fill("", 5, 0)
	d := newWorkspace(t, "PHAROS_SERVER=http://"+s.asNacos("/config/contents")+"/nacos")
	d.run("config export out", 0)
	text, err := os.ReadFile(filepath.Join(d.dir, "out", "G", "c4"))
	must(t, err)
	checkContains(t, string(text), "n: 4")
}

func TestCommandsReadContentInBatches(t *testing.T) {
	t.Parallel()
	const configs = 300
	s := start(t, nil)
	s.do("POST /v1/console/namespaces?customNamespaceId=copy&namespaceName=copy")
	s.fill("", configs, 100)
	s.fill("copy", configs, 100)
	s.do("POST /v1/cs/configs?tenant=copy&group=G&dataId=c7&content=changed")
	address, reads := s.countRequests("/config(/contents|/version)?$")
	d := newWorkspace(t, "PHAROS_SERVER="+address, "PATH="+os.Getenv("PATH"))

	d.run("namespace diff public copy", 7, "-n: 7", "+changed")
	checkAtMost(t, "reads of a diff", reads(), 2)
	d.run("config export out", 0)
	checkAtMost(t, "reads of an export", reads(), 2)
	text, err := os.ReadFile(filepath.Join(d.dir, "out", "G", "c299"))
	must(t, err)
	checkContains(t, string(text), "n: 299")

	need.Program(t, "git")
	must(t, exec.CommandContext(t.Context(), "git", "init", "--quiet", "--bare", filepath.Join(d.dir, "repo")).Run())
	d.run("config mirror repo --once", 0, "Pushed")
	checkAtMost(t, "reads of the first mirror", reads(), configs+2) // one for each earlier version
	d.run("config mirror repo --once", 0)
	checkAtMost(t, "reads of an unchanged mirror", reads(), 0)
}
