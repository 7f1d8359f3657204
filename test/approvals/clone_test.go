package approvals

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	cloneLog      = "database is a clone"
	instanceAt    = "/v1/ns/instance?ephemeral=false&ip=127.0.0.1&serviceName="
	listInstances = "GET /v1/ns/instance/list?serviceName="
	noInstances   = `"hosts":\[\]|^503 .*waiting for instances` // a rebuilt cluster does not list an empty service at first
	anInstance    = `"ip":"127.0.0.1"`
)

// production is a stopped server's database, with a receiver and persistent instances.
type production struct {
	t        *testing.T
	db       *mariadb.Server
	server   *server.Server
	port     string       // the query parameter for the instances' port
	probes   atomic.Int64 // connections to that port
	messages sync.Map     // the bodies that the receiver got
}

func startProduction(t *testing.T) *production {
	t.Helper()
	p := &production{t: t, db: mariadb.Start(t)}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		p.messages.Store(string(body), true)
	}))
	t.Cleanup(hook.Close)
	instance, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = instance.Close() })
	go func() {
		for conn, err := instance.Accept(); err == nil; conn, err = instance.Accept() {
			p.probes.Add(1)
			_ = conn.Close()
		}
	}()
	p.port = "&port=" + strconv.Itoa(instance.Addr().(*net.TCPAddr).Port)

	p.server = server.Start(t, server.Options{Settings: p.db.Settings(p.db.Create("nacos"))})
	admin, _ := createUsers(t, p.server)
	admin.expect("PUT /v3/admin/governance/alarm/receiver?type=webhook&name=oncall&changes=configs&secretUrl="+hook.URL, "^200")
	admin.expect("POST "+instanceAt+"ledger"+p.port, "^200")
	admin.expect("POST "+instanceAt+"unwanted"+p.port, "^200")
	awaitCopy(t, p.db, "pharos_instance\t%unwanted")
	p.server.Stop()
	return p
}

// clone copies the database as a dump would, and returns the settings for the copy.
func (p *production) clone(name string) map[string]string {
	db := p.db.DB(p.db.Create(name))
	defer func() { _ = db.Close() }()
	var tables string
	must(p.t, db.QueryRowContext(p.t.Context(), "SELECT GROUP_CONCAT(table_name) FROM information_schema.tables WHERE table_schema = 'nacos'").Scan(&tables))
	for table := range strings.SplitSeq(tables, ",") {
		for _, statement := range []string{"CREATE TABLE ? LIKE nacos.?", "INSERT INTO ? SELECT * FROM nacos.?"} {
			_, err := db.ExecContext(p.t.Context(), strings.ReplaceAll(statement, "?", table))
			must(p.t, err)
		}
	}
	return p.db.Settings(name)
}

func (p *production) wasNotified(text string) (found bool) {
	for body := range p.messages.Range {
		found = found || strings.Contains(body.(string), text)
	}
	return found
}

func TestCloneIsOnHold(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the servers")
	p := startProduction(t)
	nodes := server.NewCluster(t, 3, server.ClusterOptions{Settings: p.clone("staging")}).Nodes
	p.probes.Store(0)
	var admins []caller
	startOnHold := func() {
		for _, s := range nodes {
			s.Launch()
		}
		admins = nil
		for _, s := range nodes {
			s.WaitReady(wait.Limit)
			awaitLog(t, s, "pharos database take-over")
			admin := caller{t: t, s: s}.logIn("nacos")
			admin.expect(listInstances+"ledger", noInstances)
			admin.await(getDoctorReport, "clone_held")
			admins = append(admins, admin)
		}
	}
	startOnHold()
	admins[0].await("POST /v1/cs/configs?group=g&dataId=only-in-staging&content=1", "^200")
	admins[1].expect("POST /v3/admin/governance/alarm/receiver/test?name=oncall", "on hold")
	admins[1].await("DELETE "+instanceAt+"unwanted"+p.port, "^200")
	admins[2].await("POST "+instanceAt+"staged&port="+strconv.Itoa(nodes[0].Port), "^200")

	// Staging has now recorded its own database and members. One node restarts with its disk, and then all without.
	nodes[0].Stop()
	nodes[0].Restart()
	caller{t: t, s: nodes[0]}.expect(listInstances+"ledger", noInstances)
	for _, s := range nodes {
		s.Stop()
		wipeDataDir(t, s)
	}
	startOnHold()
	admins[0].expect(listInstances+"staged", anInstance)
	if p.wasNotified("") || p.probes.Load() > 0 {
		t.Fatalf("staging has contacted production: notified %v, %d probes", p.wasNotified(""), p.probes.Load())
	}

	admins[1].expect("POST /v3/console/ext/database/take-over", `"holdEnded":true`)
	for _, admin := range admins {
		admin.expect(listInstances+"ledger", anInstance)
		admin.expect(listInstances+"unwanted", noInstances)
	}
	wait.True(t, "the receiver is notified, and the instance is probed", func() bool { return p.wasNotified("only-in-staging") && p.probes.Load() > 0 })
	admins[2].expect("POST /v3/console/ext/database/take-over", `"holdEnded":false`)
}

func TestOnlyACloneIsOnHold(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the servers")
	p := startProduction(t)
	failover, old, staging := p.clone("failover"), p.clone("old"), p.clone("staging")
	check := func(what string, o server.Options, want string) {
		t.Helper()
		s := server.Start(t, o)
		defer s.Stop()
		caller{t: t, s: s}.expect(listInstances+"ledger", want)
		if strings.Contains(s.Log(), cloneLog) != (want == noInstances) {
			t.Errorf("%s: the log is wrong about the hold:\n%s", what, s.Log())
		}
	}
	check("failover", server.Options{Settings: failover, Port: p.server.Port}, anInstance)
	check("replacement", server.Options{Settings: p.db.Settings("nacos")}, anInstance)
	check("clone", server.Options{Settings: staging}, noInstances)

	db := p.db.DB("old")
	defer func() { _ = db.Close() }()
	_, err := db.ExecContext(t.Context(), "DELETE FROM pharos_copy_rows WHERE body LIKE '%\tname\t\"site\"%'")
	must(t, err)
	check("copy without a site, as 0.8.0 wrote it", server.Options{Settings: old}, anInstance)
}

func TestCloneKeepsTheOriginalsBackups(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the servers")
	p, target := startProduction(t), t.TempDir()
	backups := func() []string {
		all, err := filepath.Glob(filepath.Join(target, "*-auto.zip"))
		must(t, err)
		return all
	}
	start := func(set map[string]string) *server.Server {
		set["pharos.backup.target"], set["pharos.backup.interval"], set["pharos.backup.keep"] = target, "1s", "1"
		return server.Start(t, server.Options{Settings: set})
	}
	original := start(p.db.Settings("nacos"))
	wait.True(t, "the original has a backup", func() bool { return len(backups()) > 0 })
	original.Stop()
	before := backups()

	staging := start(p.clone("staging"))
	caller{t: t, s: staging}.logIn("nacos").expect("POST /v3/console/ext/database/take-over", `"holdEnded":true`)
	seen := map[string]bool{}
	wait.True(t, "the clone rotates its backups", func() bool {
		for _, name := range backups() {
			seen[name] = true
		}
		return len(seen) >= len(before)+3
	})
	if newest := before[len(before)-1]; !slices.Contains(backups(), newest) {
		t.Errorf("the clone has deleted %s", newest)
	}
}
