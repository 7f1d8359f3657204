package approvals

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	setAsideLog = "sets its data aside"
	outageLog   = "external database is unavailable; serving reads"
	publishFree = "POST /v1/cs/configs?dataId=free&group=G&content=on"
)

// disposable is a three-node cluster on an external database, with a namespace that requires approval.
type disposable struct {
	t     *testing.T
	db    database.Server
	conn  *sql.DB
	nodes []*server.Server
	admin caller
}

func startDisposable(t *testing.T, db database.Server) *disposable {
	t.Helper()
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: db.Settings(db.Create("nacos"))})
	d := &disposable{t: t, db: db, conn: db.DB("nacos"), nodes: c.Nodes}
	d.admin, _ = createUsers(t, c.Nodes[0])
	d.admin.await(requireApproval, "^200")
	awaitCopy(t, db, "reviewed namespace")
	return d
}

func (d *disposable) at(s *server.Server) caller {
	c := d.admin
	c.s = s
	return c
}

type storedEpoch struct {
	Line, Holder string
	Number       int
}

// epoch returns the zero value while the row is missing.
func (d *disposable) epoch() (e storedEpoch) {
	var value []byte
	if d.conn.QueryRow("SELECT value FROM pharos_marks WHERE name = 'epoch'").Scan(&value) == nil {
		must(d.t, json.Unmarshal(value, &e))
	}
	return e
}

func (d *disposable) loseDisks(nodes ...*server.Server) {
	for _, s := range nodes {
		s.Kill()
	}
	for _, s := range nodes {
		wipeDataDir(d.t, s)
	}
}

func launch(nodes ...*server.Server) {
	for _, s := range nodes {
		s.Launch()
	}
}

// verify waits until the nodes form one cluster that has the zone and still requires approval.
func (d *disposable) verify(zone string, nodes ...*server.Server) {
	d.t.Helper()
	for _, s := range nodes {
		s.WaitMembers(len(nodes))
	}
	for _, s := range nodes {
		s.WaitReady(wait.Limit)
		c := d.at(s)
		c.await(publishFree, "^200")
		c.await("GET /v3/admin/dns/zone/list", zone)
		c.await(publish, deniedPattern)
	}
}

func (d *disposable) awaitSetAside(s *server.Server) {
	d.t.Helper()
	wait.True(d.t, "the node keeps its old data", func() bool {
		kept, _ := filepath.Glob(filepath.Join(s.Dir, "replaced-*", "pharos.db"))
		return len(kept) == 1
	})
}

// lockAsDump locks a table as a loading dump does.
func (d *disposable) lockAsDump() (unlock func()) {
	tx, err := d.conn.Begin()
	must(d.t, err)
	lock, release := "LOCK TABLES config_tags_relation WRITE", "UNLOCK TABLES"
	if database.Of(d.db) == database.PostgreSQL {
		lock, release = "LOCK TABLE config_tags_relation", "SELECT 1"
	}
	_, err = tx.Exec(lock)
	must(d.t, err)
	return func() {
		_, err := tx.Exec(release)
		must(d.t, err)
		must(d.t, tx.Rollback())
	}
}

func TestClusterIsRebuilt(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		d := startDisposable(t, db)
		a, b, c := d.nodes[0], d.nodes[1], d.nodes[2]

		// The survivor has a change that the copy lacks, and does not recover while a dump loads.
		db.Kill()
		d.at(c).await(putZone+"survivor.example", "^200")
		d.loseDisks(a, b)
		awaitLog(t, c, outageLog)
		db.Restart()
		wait.True(t, "the survivor has reconnected", func() bool { // in PostgreSQL, the lock would block that
			log := c.Log()
			return strings.LastIndex(log, "connected to external database") > strings.LastIndex(log, outageLog)
		})
		wait.True(t, "the epoch is readable", func() bool { return d.epoch().Number > 0 })
		before := d.epoch()
		launch(a, b)
		for _, s := range []*server.Server{a, b} { // the lock would also block their startup
			wait.True(t, "the new node has opened its Raft log", func() bool {
				_, err := os.Stat(filepath.Join(s.Dir, "raft", "raft.db"))
				return err == nil
			})
		}
		unlock := d.lockAsDump()
		awaitLog(t, c, "a dump is loading")
		if got := d.epoch(); got != before {
			t.Errorf("the epoch changed from %v to %v during the dump", before, got)
		}
		unlock()
		d.awaitSetAside(c)
		d.verify("survivor.example", d.nodes...)

		// All nodes stop right after a change. Two return empty, and the third much later with its data.
		d.at(a).await(putZone+"last.example", "^200")
		for _, s := range d.nodes {
			s.Signal(syscall.SIGTERM)
		}
		for _, s := range d.nodes {
			<-s.Ended()
		}
		d.loseDisks(b, c)
		launch(b, c)
		d.verify("last.example", b, c)
		launch(a)
		d.awaitSetAside(a)
		d.verify("last.example", d.nodes...)
	})
}

func TestApprovalIsEnforcedWithoutQuorum(t *testing.T) {
	t.Parallel()
	d := startDisposable(t, database.MariaDB.Start(t))
	d.loseDisks(d.nodes[:2]...)
	launch(d.nodes[0])
	d.admin.await(publishFree, "^200")
	d.admin.await(publish, deniedPattern)
}

// The old node stands for a pod behind a partition: it reaches the database, but no new node.
func TestRebuildWaitsForOldNode(t *testing.T) {
	t.Parallel()
	d := startDisposable(t, database.MariaDB.Start(t))
	d.admin.await(putZone+"old.example", "^200")
	old, fresh := d.nodes[0], d.nodes[1:]
	d.loseDisks(fresh...)
	for _, s := range fresh {
		s.Change(func(o *server.Options) {
			o.Settings = withSetting(o.Settings, "pharos.cluster.secret", "another-long-secret")
		})
	}
	launch(fresh...)
	wait.True(t, "a new node gives the reason", func() bool {
		return strings.Contains(fresh[0].Log()+fresh[1].Log(), "stop any replaced node that is still running")
	})
	old.Stop()
	fresh[0].WaitReady(wait.Limit)
	d.admin = caller{t: t, s: fresh[0]}.logIn("nacos")
	d.verify("old.example", fresh...)
}

// A dump can have an earlier epoch, a later one from a staging clone, or none.
func TestRestoredEpochFencesNoOne(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		d := startDisposable(t, db)
		for _, s := range d.nodes {
			d.at(s).await(publishFree, "^200")
		}
		own := d.epoch()
		restore := func(number int) string {
			return fmt.Sprintf(`UPDATE pharos_marks SET value = '{"line":%q,"number":%d,"holder":"other","written":1}' WHERE name = 'epoch'`, own.Line, number)
		}
		for i, statement := range []string{restore(own.Number + 5), restore(own.Number), "DROP TABLE pharos_marks"} {
			for _, s := range []string{"UPDATE pharos_copy SET owner = 'other', version = 'other'", statement} {
				_, err := d.conn.Exec(s)
				must(t, err)
			}
			for _, s := range d.nodes {
				d.at(s).expect(publishFree, "^200")
			}
			zone := fmt.Sprintf("zone%d.example", i)
			d.admin.await(putZone+zone, "^200")
			awaitCopy(t, db, zone)
			wait.True(t, "the cluster has its epoch again", func() bool { return d.epoch().Holder == own.Holder })
		}
		for _, s := range d.nodes {
			if strings.Contains(s.Log(), setAsideLog) {
				t.Errorf("a healthy node was fenced:\n%s", s.Log())
			}
		}
	})
}

// A DBA may have created only the tables of the copy, for a user who cannot create others.
func TestClusterCopyWithoutEpochTable(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	db := database.MariaDB.Start(t)
	set := db.Settings(db.Create("nacos"))
	first, _ := startWithApproval(t, set)
	awaitCopy(t, db, "reviewed namespace")
	first.Stop()
	_, err := db.DB("nacos").Exec("DROP TABLE pharos_marks")
	must(t, err)
	db.Grant("nacos", "narrow")
	set = withSetting(withSetting(set, "db.user.0", "narrow"), "db.password.0", "narrow")
	admin := caller{t: t, s: server.StartCluster(t, 1, server.ClusterOptions{Settings: set}).Nodes[0]}.logIn("nacos")
	admin.expect(publish, deniedPattern)
	admin.await(putZone+"later.example", "^200")
	awaitCopy(t, db, "later.example")
}
