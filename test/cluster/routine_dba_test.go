//go:build linux

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/postgres"
)

func (s *site) purgeHistory() {
	s.execute("DELETE FROM his_config_info")
	sleep(faultDuration)
	s.execute("TRUNCATE TABLE his_config_info")
}

func (s *site) rebuildTables() {
	if s.database == database.PostgreSQL {
		s.execute("VACUUM FULL")
		return
	}
	for _, table := range s.tables() {
		s.execute("ALTER TABLE " + table + " ENGINE=InnoDB")
	}
}

func (s *site) tables() []string {
	return s.query(s.dialect("SHOW TABLES", "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1"))
}

// editInLongTransaction commits an edit whose modification time is a minute old. The periodic scan
// must find it.
func (s *site) editInLongTransaction() {
	m := s.newModel("TRANSACTION")
	v := version{name: m.create(1)[0]}
	run, end := s.openSession()
	defer end()
	sleep(2 * time.Second) // modification times are whole seconds
	run("BEGIN", "UPDATE config_info SET content = 'late', gmt_modified = NOW()"+m.where(v.name))
	sleep(time.Minute)
	m.verify()
	run("COMMIT")
	m.setBySQL(v, "late")
	m.verify()
}

func (s *site) lockTable() {
	run, end := s.openSession()
	defer end()
	run(s.dialect("LOCK TABLES config_info WRITE", "BEGIN; LOCK TABLE config_info"))
	sleep(faultDuration)
}

// swapTable replaces config_info with a copy, as an online schema change does.
func (s *site) swapTable() {
	s.w.gate.shut(s.t) // instead of the triggers that would keep the copy up to date
	defer s.w.gate.open()
	s.execute(s.dialect(
		"CREATE TABLE swapped LIKE config_info; INSERT INTO swapped SELECT * FROM config_info; RENAME TABLE config_info TO retired, swapped TO config_info",
		"BEGIN; LOCK TABLE config_info; CREATE TABLE swapped (LIKE config_info INCLUDING ALL); INSERT INTO swapped SELECT * FROM config_info; "+
			"ALTER SEQUENCE config_info_id_seq OWNED BY swapped.id; ALTER TABLE config_info RENAME TO retired; ALTER TABLE swapped RENAME TO config_info; COMMIT",
	), "DROP TABLE retired")
}

func (s *site) exhaustConnections() {
	alter := s.dialect("ALTER USER "+mySQLAccount+" WITH MAX_USER_CONNECTIONS ", "ALTER ROLE nacos CONNECTION LIMIT ")
	s.lockOut(alter+"1", alter+s.dialect("0", "-1"))
}

func (s *site) changePassword() {
	alter := s.dialect("ALTER USER "+mySQLAccount+" IDENTIFIED BY ", "ALTER ROLE nacos PASSWORD ")
	s.lockOut(alter+"'rotated'", alter+"'"+s.settings["db.password.0"]+"'")
}

// lockOut changes the nodes' account for a while, and closes their connections.
func (s *site) lockOut(change, revert string) {
	s.administer(s.db, change)
	if s.database == database.PostgreSQL {
		s.administer(s.db, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'nacos'")
	} else {
		db := s.db.DB("")
		for _, id := range cells(s.t, db, "SELECT id FROM information_schema.processlist WHERE user = 'app'") {
			_, _ = db.ExecContext(s.t.Context(), "KILL "+id) // the connection may have closed
		}
		noError(s.t, db.Close())
	}
	sleep(faultDuration)
	s.administer(s.db, revert)
}

// switchOver promotes the standby, and leaves the former primary stopped, as for patching.
func (s *site) switchOver() {
	if standby, ok := s.replica.(*postgres.Server); ok {
		s.db.Kill() // replication is synchronous
		standby.Promote()
		s.db, s.replica = s.replica, s.db
	} else {
		s.swapRoles()
		sleep(faultDuration)
		s.replica.Kill()
	}
	s.w.verifyAfterFailover()
}

// swapRoles is a planned switchover on MySQL. The former primary becomes the replica.
func (s *site) swapRoles() {
	s.detachReplica()
	s.db, s.replica = s.replica, s.db
	s.asMySQL(s.replica).Follow(s.asMySQL(s.db))
	s.setReadOnly(s.db, "OFF")
}

// detachReplica leaves both MySQL servers read-only, with the same data.
func (s *site) detachReplica() {
	s.setReadOnly(s.db, "ON")
	s.asMySQL(s.replica).Detach(s.asMySQL(s.db))
}

func (s *site) switchOverAndBack() {
	for range 2 {
		s.swapRoles()
		s.w.verifyAfterFailover()
	}
}

// failOverAndReturn promotes the replica after a crash. The former primary then boots with its old
// data, and is writable, as MySQL is by default.
func (s *site) failOverAndReturn() {
	s.detachReplica() // the workload tolerates no lost write
	s.db.Kill()
	s.db, s.replica = s.replica, s.db
	s.setReadOnly(s.db, "OFF")
	s.w.verifyAfterFailover()
	m := s.newModel("PROMOTED")
	m.create(3)

	s.replica.Restart()
	old := s.replica.DB(databaseName)
	s.l.waitUntil("the nodes have connected to the former primary", func() string {
		if ids := cells(s.t, old, "SELECT id FROM information_schema.processlist WHERE user = 'app'"); len(ids) < siteSize {
			return fmt.Sprint("connections: ", ids)
		}
		return ""
	})
	s.replace(0)
	m.verify()
	if problem := s.l.usesDatabase("127.0.0.1:" + portOf(s.db)); problem != "" {
		s.t.Errorf("a node has left the promoted host: %s", problem)
	}
}

func (s *site) setReadOnly(db database.Server, value string) {
	if s.database == database.PostgreSQL {
		s.administer(db, "ALTER SYSTEM SET default_transaction_read_only = "+value, "SELECT pg_reload_conf()")
		return
	}
	s.administer(db, "SET GLOBAL read_only = "+value)
}

func (s *site) leaveReadOnly() {
	s.setReadOnly(s.db, "ON")
	s.awaitSymptom("database_down", true)
	s.setReadOnly(s.db, "OFF")
}

func (s *site) leaveReadLock() {
	run, end := s.openSession()
	defer end()
	run(s.dialect("FLUSH TABLES WITH READ LOCK", "BEGIN; LOCK TABLE config_info IN EXCLUSIVE MODE"))
	s.awaitSymptom("database_down", true)
}

// editInBulk leaves it to the periodic scan to find the changes.
func (s *site) editInBulk() {
	m := s.newModel("BULK")
	names := m.create(10 * manyConfigs)
	sleep(2 * time.Second) // modification times are whole seconds
	m.moveRows(names[:manyConfigs]...)
	m.editRows(true, mainVersions(names[manyConfigs:])...)
	m.verify()
}

// purgeConfigs deletes the newest configs together with their history, as for a leaked secret.
func (s *site) purgeConfigs() {
	m := s.newModel("PURGED")
	names := m.create(3)
	sleep(5 * time.Second) // the nodes read new history rows every 2 s, and no API reports it
	m.transact("DELETE FROM config_info"+m.where(names...), "DELETE FROM his_config_info"+m.where(names...))
	m.forgetHistory()
	for _, v := range mainVersions(names) { // each deletion is recorded without content
		delete(m.served, v)
		m.minRecords[revision{v.name, ""}], m.maxRecords[revision{v.name, ""}] = 1, 1
	}
	m.rescan(s.nodes[0])
	m.verify()
}

// purgeHistoryBehindNode removes the evidence of deletions that a stopped node has missed.
func (s *site) purgeHistoryBehindNode() {
	m := s.newModel("MISSED")
	names := m.create(manyConfigs)
	s.stop(s.nodes[2])
	for _, v := range mainVersions(names) {
		m.remove(s.nodes[0], v)
	}
	s.execute("TRUNCATE TABLE his_config_info")
	s.start(s.nodes[2])
	m.awaitClients()
}

// deleteByAccident runs a DELETE without WHERE, which also hits the configs of the workload.
func (s *site) deleteByAccident() {
	m := s.newModel("ACCIDENT")
	for _, name := range m.create(manyConfigs) {
		m.held[name] = true
	}
	s.w.gate.shut(s.t) // a deletion with SQL is not an operation of a linearizable history
	defer s.w.gate.open()
	s.execute("DELETE FROM config_info")
	s.awaitSymptom("configs_vanished", true)
	m.verify()
	m.verifyBackups(s.l.running()...)
	m.writeBack(s.nodes[1])
	m.verify()
}

// retireNamespace deletes a namespace and its configs. A node that is new to the hold ends it.
func (s *site) retireNamespace() {
	m := s.newModel("RETIRED")
	m.deleteRows(m.create(manyConfigs)...)
	s.execute("DELETE FROM tenant_info WHERE tenant_id = '" + m.namespace + "'")
	m.rescan(s.nodes[0])
	s.awaitSymptom("configs_vanished", true)
	s.replace(2)
	m.verify()
	m.accept(s.nodes[2])
	m.verify()
}

// restoreWith returns an operation that undoes a bad import by loading a dump.
func restoreWith(load func(s *site, dump string)) func(*site) {
	return func(s *site) {
		m := s.newModel("RESTORED")
		names := m.create(manyConfigs)
		s.w.gate.shut(s.t) // the workload tolerates no lost write; the probe continues to publish
		defer s.w.gate.open()
		before, tables := m.takeDump(), s.tables()
		sleep(time.Second) // changes_lost needs a dump that is older than the writes; see restoreImmediately
		m.publish(s.nodes[0], version{name: names[0]})
		m.create(manyConfigs)
		load(s, before.dump)
		m.revertTo(before)
		m.verify()
		if got := s.tables(); !slices.Equal(got, tables) {
			s.t.Errorf("tables after the restore: got %v, want %v", got, tables)
		}
		s.awaitSymptom("changes_lost", true)
		s.resolve(s.nodes[1], "dismiss")
		s.extendRestore(restoreTime)
	}
}

// restoreImmediately dumps, writes and loads without a pause. That can look like a deletion, so the nodes
// may hold the new configs and report no lost changes. The content must survive either way.
func (s *site) restoreImmediately() {
	m := s.newModel("IMMEDIATE")
	names := m.create(1)
	s.w.gate.shut(s.t)
	defer s.w.gate.open()
	before := m.takeDump()
	m.publish(s.nodes[0], version{name: names[0]})
	m.create(manyConfigs)
	s.loadOffline(before.dump)
	s.resolve(s.nodes[0], "accept")
	m.revertTo(before)
	m.verify()
	s.resolve(s.nodes[1], "dismiss")
	s.extendRestore(restoreTime)
}

// loadSlowly pauses before the rows of the history, as if that table were large.
func (s *site) loadSlowly(dump string) {
	at := strings.Index(dump, s.dialect("INSERT INTO `his_config_info`", "COPY public.his_config_info "))
	if at < 0 {
		s.t.Fatal("the dump has no history")
	}
	s.load(dump[:at] + s.dialect("DO SLEEP(8);\n", "SELECT pg_catalog.pg_sleep(8);\n") + dump[at:])
}

// loadRowByRow fills config_info without a lock, for longer than writes pause without progress. The
// probe's config comes last, so a publish would break the load.
func (s *site) loadRowByRow(dump string) {
	var rows strings.Builder
	for i := range 30 {
		fmt.Fprintf(&rows, "INSERT INTO config_info (data_id, group_id, content) VALUES ('row-%d', 'FILLER', 'x'); DO SLEEP(1);\n", i)
	}
	const lock = "LOCK TABLES `config_info` WRITE;\n"
	head, tail, found := strings.Cut(dump, lock)
	if !found {
		s.t.Fatal("the dump does not lock config_info")
	}
	s.load(head + rows.String() + lock + "DELETE FROM config_info WHERE group_id = 'FILLER';\n" + tail)
}

func (s *site) loadIntoNewDatabase(dump string) {
	s.db.Create(databaseName)
	sleep(faultDuration)
	s.load(dump)
}

func (s *site) loadOffline(dump string) {
	nodes := s.l.running()
	s.stop(nodes...)
	s.load(dump)
	s.start(nodes...)
}
