//go:build linux

package cluster

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// TestRoutineOverlaps has the routine operations in which two servers use one database.
func TestRoutineOverlaps(t *testing.T) {
	t.Parallel()
	need.Full(t)
	db := database.MySQL.Start(t)
	var wg sync.WaitGroup
	for i, row := range []struct {
		name string
		run  func(*overlap)
		inCI bool
	}{
		{"three successive Deployment updates", (*overlap).updateThrice, true},
		{"Deployment updates from the last release", (*overlap).upgrade, false},
		{"a write during each Deployment update", (*overlap).writeDuringUpdates, true},
		{"blue-green move", (*overlap).moveToGreen, true},
		{"two standalone servers that share a database for good", (*overlap).shareForGood, false},
		{"empty nodes on a read-only database", (*overlap).startReadOnly, false},
		{"rebuild on a former primary", (*overlap).rebuildOnFormerPrimary, false},
		{"servers without the holder's encryption key", (*overlap).startWithoutKey, false},
	} {
		wg.Go(func() {
			t.Run(row.name, func(t *testing.T) {
				if !row.inCI {
					need.Long(t)
				}
				o := &overlap{t: t, settings: db.Settings(db.Create(fmt.Sprint("overlap", i)))}
				o.settings["nacos.core.auth.enabled"] = "true"
				row.run(o)
			})
		})
	}
	wg.Wait()
}

const overlapPassword = "Lamp-in-the-hall-17"

// overlap is a database with an approval policy, two named tokens and persistent instances.
type overlap struct {
	t         *testing.T
	settings  map[string]string
	admin, ci string // the tokens
	instances int
}

// call sends a request of the form "METHOD target", and returns the status and the body.
func (o *overlap) call(s *server.Server, token, line string) string {
	method, target, _ := strings.Cut(line, " ")
	n := &node{Server: s, client: http.DefaultClient}
	r := n.send(o.t.Context(), wait.Limit, method, target, http.NoBody, "X-Console", "1", "accessToken", token)
	noError(o.t, r.err)
	return fmt.Sprint(r.status, " ", r.body)
}

// expect checks the response to a request, and returns the last capture group.
func (o *overlap) expect(s *server.Server, token, line, pattern string) string {
	o.t.Helper()
	response := o.call(s, token, line)
	match := regexp.MustCompile(pattern).FindStringSubmatch(response)
	if match == nil {
		o.t.Fatalf("%s: %s, want %s", line, response, pattern)
	}
	return match[len(match)-1]
}

func (o *overlap) start() *server.Server {
	return server.Start(o.t, server.Options{Settings: o.settings})
}

func (o *overlap) startCluster() []*server.Server {
	return server.StartCluster(o.t, siteSize, server.ClusterOptions{Settings: o.settings}).Nodes
}

func (o *overlap) logIn(s *server.Server) string {
	return o.expect(s, "", "POST /v1/auth/users/login?username=nacos&password="+overlapPassword, `"accessToken":"([^"]+)`)
}

func (o *overlap) populate(s *server.Server) {
	o.expect(s, "", "POST /v3/auth/user/admin?password="+overlapPassword, "^200")
	login := o.logIn(s)
	o.admin = o.expect(s, login, "POST /v3/console/ext/token?admin=true&name=admin", `"secret":"([^"]+)`)
	o.ci = o.expect(s, login, "POST /v3/console/ext/token?admin=true&name=ci", `"secret":"([^"]+)`)
	o.expect(s, login, "POST /v3/admin/core/namespace?namespaceId=prod&namespaceName=prod", "^200")
	o.expect(s, login, "PUT /v3/admin/cs/draft/policy?namespaceId=prod", "^200")
	o.register(s)
}

func (o *overlap) register(s *server.Server) {
	o.instances++
	o.expect(s, o.admin, fmt.Sprint("POST /v1/ns/instance?serviceName=hall&ephemeral=false&port=", s.Port, "&ip=127.0.0.", o.instances), "^200")
}

// verify checks that the servers have all instances, the administrator's token and the policy.
func (o *overlap) verify(servers ...*server.Server) {
	o.t.Helper()
	for _, s := range servers {
		wait.Equal(o.t, "the persistent instances", o.instances, func() int {
			return strings.Count(o.call(s, o.admin, "GET /v1/ns/instance/list?serviceName=hall"), `"ip"`)
		})
		o.expect(s, o.admin, "POST /v1/cs/configs?tenant=prod&group=G&dataId=a&content=b", "^403.*require approval")
	}
}

// revoke revokes a token on the holder after the other servers have used it, and waits until they deny it.
func (o *overlap) revoke(holder *server.Server, others ...*server.Server) {
	const publish = "POST /v1/cs/configs?group=G&dataId=a&content=b"
	for _, s := range others {
		o.expect(s, o.ci, publish, "^200")
	}
	o.expect(holder, o.logIn(holder), "DELETE /v3/console/ext/token?name=ci", "^200")
	for _, s := range others {
		wait.True(o.t, "the revoked token is denied", func() bool { return strings.HasPrefix(o.call(s, o.ci, publish), "403") })
	}
}

func (o *overlap) updateThrice() { o.updateFrom(o.start()) }

func (o *overlap) upgrade() {
	releases := server.Releases()
	o.updateFrom(server.Start(o.t, server.Options{Settings: o.settings, Binary: server.Release(o.t, releases[len(releases)-1])}))
}

func (o *overlap) updateFrom(old *server.Server) {
	o.populate(old)
	for _, end := range []func(*server.Server){(*server.Server).Stop, (*server.Server).Kill, (*server.Server).Stop} {
		next := o.start()
		o.verify(next)
		o.register(old)
		o.verify(next)
		end(old)
		o.register(next)
		old = next
	}
	old.Stop()
	o.verify(o.start())
}

// writeDuringUpdates makes each new server independent before the old one stops. The next update
// must retain that write, and a later revocation.
func (o *overlap) writeDuringUpdates() {
	const list = "GET /v1/ns/instance/list?serviceName=hall"
	old := o.start()
	o.populate(old)
	for i := range 2 {
		next := o.start()
		o.verify(next)
		if i > 0 {
			wait.True(o.t, "the revocation has arrived", func() bool { return strings.HasPrefix(o.call(next, o.ci, list), "403") })
		}
		o.register(next)
		old.Stop()
		wait.True(o.t, "the new server holds the copy", func() bool { return strings.Contains(next.Log(), "now holds the recovery copy") })
		if kept, _ := filepath.Glob(filepath.Join(next.Dir, "former-copy-*")); len(kept) != 1 {
			o.t.Fatalf("the former copy is in %v", kept)
		}
		if i == 0 {
			o.revoke(next)
		}
		old = next
	}
	old.Stop()
	last := o.start()
	o.verify(last)
	o.expect(last, o.ci, list, "^403")
}

func (o *overlap) moveToGreen() {
	blue := o.startCluster()
	o.populate(blue[0])
	green := o.startCluster()
	o.verify(green...)
	o.revoke(blue[0], green...)
	for _, s := range blue {
		s.Stop()
	}
	o.register(green[1])
	o.verify(green...)
	o.verify(o.start()) // the registration has reached the copy
}

func (o *overlap) startReadOnly() {
	db := database.MySQL.Start(o.t)
	maps.Copy(o.settings, db.Settings(db.Create(databaseName)))
	old := o.start()
	o.populate(old)
	old.Stop()
	_, err := db.DB(databaseName).Exec("SET GLOBAL super_read_only = ON")
	noError(o.t, err)
	for _, s := range o.startCluster() {
		o.expect(s, o.admin, "GET /v1/ns/instance/list?serviceName=hall", `"ip"`)
	}
}

// rebuildOnFormerPrimary loses the cluster's disk while only the former primary is up. The outdated
// copy from that host must not replace the copy on the promoted host.
func (o *overlap) rebuildOnFormerPrimary() {
	old, promoted := mariadb.StartMySQL(o.t, "--server-id=1"), mariadb.StartMySQL(o.t, "--server-id=2")
	promoted.Follow(old)
	maps.Copy(o.settings, settingsFor(old.Settings(old.Create(databaseName)), []string{"127.0.0.1:" + portOf(old), "127.0.0.1:" + portOf(promoted)}))
	awaitCopy := func(host *mariadb.Server) {
		db, query := host.DB(databaseName), fmt.Sprintf(`SELECT id FROM pharos_copy_rows WHERE body LIKE '%%"127.0.0.%d"%%'`, o.instances)
		wait.True(o.t, "the copy has the last instance", func() bool { return len(cells(o.t, db, query)) > 0 })
	}
	s := server.StartCluster(o.t, 1, server.ClusterOptions{Settings: o.settings}).Nodes[0]
	o.populate(s)
	o.register(s)
	awaitCopy(old)
	promoted.Detach(old)
	old.Kill()
	_, err := promoted.DB("").Exec("SET GLOBAL read_only = OFF")
	noError(o.t, err)
	o.revoke(s)
	o.register(s)
	awaitCopy(promoted)
	marks := promoted.DB(databaseName)
	wait.True(o.t, "the epoch records the failover", func() bool {
		return len(cells(o.t, marks, "SELECT name FROM pharos_marks WHERE name = 'epoch' AND value LIKE '%generation%'")) > 0
	})
	s.Stop()
	promoted.Kill()

	old.Restart()
	noError(o.t, os.RemoveAll(s.Dir))
	s.Restart()
	const list = "GET /v1/ns/instance/list?serviceName=hall"
	o.expect(s, o.ci, list, "^200")
	promoted.Restart()
	wait.True(o.t, "the node loads the newer copy", func() bool { return strings.Count(s.Log(), "restored empty data directory") == 2 })
	s.WaitReady(wait.Limit)
	o.verify(s)
	o.expect(s, o.ci, list, "^403")
}

func (o *overlap) startWithoutKey() {
	const setting, key = "pharos.config.encryption.key", "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
	o.settings[setting] = key
	o.populate(o.start())
	o.verify(o.start())
	delete(o.settings, setting)
	for _, s := range []*server.Server{o.start(), o.startCluster()[0]} {
		o.expect(s, o.logIn(s), "GET /v1/ns/instance/list?serviceName=hall", `"hosts":\[\]`)
		o.expect(s, o.logIn(s), "POST /v1/ns/instance?serviceName=hall&ephemeral=false&ip=127.0.0.9&port=1", "^200")
	}
	o.settings[setting] = key
	o.verify(o.start()) // their registrations have not reached the copy
}

func (o *overlap) shareForGood() {
	var notified sync.Map // the paths of the receivers that were notified of copy_unheld
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "copy_unheld") {
			notified.Store(r.URL.Path, true)
		}
	}))
	o.t.Cleanup(hook.Close)
	addReceiver := func(s *server.Server, name string) {
		o.expect(s, o.admin, "PUT /v3/admin/governance/alarm/receiver?type=webhook&name="+name+"&secretUrl="+hook.URL+"/"+name, "^200")
	}
	first := o.start()
	o.populate(first)
	addReceiver(first, "inherited")
	o.register(first)
	second := o.start()
	o.verify(second)
	o.register(second)
	addReceiver(second, "own")
	second.Restart()
	o.revoke(first, second)
	o.verify(second)

	login := []string{"PHAROS_SERVER=" + second.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + overlapPassword}
	o.expect(second, o.logIn(second), "POST /v3/console/ext/token?admin=true&name=local", "^200")
	if _, out := server.Run(o.t, login, "token", "revoke", "local"); !strings.Contains(out, "pharos database take-over") {
		o.t.Errorf("a revocation on an independent server gave no warning: %s", out)
	}
	takeOver := func(want string) {
		o.t.Helper()
		if _, out := server.Run(o.t, login, "database", "take-over", "-y"); !strings.Contains(out, want) {
			o.t.Fatalf("take-over: %s, want %s", out, want)
		}
	}
	takeOver("stop that server first")
	first.Stop()
	wait.True(o.t, "the server's own receiver gets the alarm", func() bool { _, ok := notified.Load("/own"); return ok })
	if _, ok := notified.Load("/inherited"); ok {
		o.t.Error("an inherited receiver was notified")
	}
	takeOver("now holds the recovery copy")
	wait.True(o.t, "the alarm ends", func() bool {
		return !strings.Contains(o.expect(second, o.admin, "GET /v3/admin/governance/alarm/list?pageNo=1", "^200.*"), "copy_unheld")
	})
	o.verify(o.start())

	kept, _ := filepath.Glob(filepath.Join(second.Dir, "former-copy-*"))
	o.instances--
	if len(kept) != 1 {
		o.t.Fatalf("the former copy is in %v", kept)
	}
	o.verify(server.Start(o.t, server.Options{Settings: o.settings, Dir: kept[0]}))
}
