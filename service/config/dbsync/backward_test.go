package dbsync_test

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/internal/historytail"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const manyConfigs = 14

func numbered(i int) config.Key { return config.Key{Group: "G", DataID: fmt.Sprint("c", i)} }

func pollOften(o *dbsync.Options) { o.Poll = 50 * time.Millisecond }

// site is a cluster with manyConfigs configs and an administrator, and a dump of its database.
type site struct {
	t       *testing.T
	raw     *sql.DB
	storage []persistence.ExternalOptions
	nodes   []*node
	net     *peertest.Network
}

func newSite(t *testing.T, db database.Server, n int) *site {
	t.Helper()
	name := db.Create("nacos")
	s := &site{t: t, raw: db.DB(name)}
	for range n {
		s.storage = append(s.storage, storageOf(t, db.Settings(name)))
	}
	s.restart(func(*dbsync.Options) {})
	for i := range manyConfigs {
		s.nodes[0].publish(numbered(i), "old")
	}
	_, err := s.nodes[0].auth.CreateAdmin(t.Context(), "a long password")
	st.Must(t, err)
	s.eachTable("UPDATE %s SET gmt_create = '2020-01-01', gmt_modified = '2020-01-01'", "config_info", "his_config_info")
	s.eachTable("CREATE TABLE dump_%s AS SELECT * FROM %[1]s")
	for i := range s.storage { // new local copies are complete, and do not remember the original times
		s.storage[i] = storageOf(t, db.Settings(name))
	}
	s.restart(pollOften)
	return s
}

// eachTable runs a statement on the given tables, or on all tables of the dump.
func (s *site) eachTable(format string, tables ...string) {
	if tables == nil {
		tables = []string{"config_info", "his_config_info", "roles", "users"}
	}
	for _, table := range tables {
		execSQL(s.t, s.raw, fmt.Sprintf(format, table))
	}
}

func (s *site) restart(set func(*dbsync.Options)) {
	for _, n := range s.nodes {
		n.stop()
	}
	s.nodes = nil
	s.net = peertest.NewNetwork()
	for i := range s.storage {
		s.nodes = append(s.nodes, startNodeOn(s.t, s.storage[i], s.net, i, len(s.storage), set))
	}
}

// expect reloads every node, and checks the numbers of held and served configs.
func (s *site) expect(held, served int) {
	s.t.Helper()
	for _, n := range s.nodes {
		st.Must(s.t, n.config.Load(s.t.Context()))
		st.Must(s.t, n.auth.Reload(s.t.Context()))
		wait.Equal(s.t, "held configs", held, func() int { return len(n.db.Missing().Configs) })
		got := 0
		for i := range manyConfigs {
			st.Must(s.t, n.refresh(s.t.Context(), numbered(i)))
			if n.content(numbered(i), "") != "" {
				got++
			}
		}
		st.Equal(s.t, "served configs", got, served)
		st.Equal(s.t, "has an administrator", n.auth.HasAdmin(), true)
	}
}

func (s *site) awaitLost(want ...string) {
	s.t.Helper()
	wait.Equal(s.t, "lost changes", fmt.Sprint(want), func() string {
		var names []string
		for _, k := range s.nodes[0].db.Missing().Lost {
			names = append(names, k.DataID)
		}
		slices.Sort(names)
		return fmt.Sprint(names)
	})
}

func TestDatabaseGoesBackward(t *testing.T) {
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		t.Run("loading dump", func(t *testing.T) { newSite(t, db, 1).testLoadingDump() })
		t.Run("writes to held configs", func(t *testing.T) { newSite(t, db, 3).testWritesToHeldConfigs() })
		t.Run("lost changes", func(t *testing.T) { newSite(t, db, 1).testLostChanges() })
		t.Run("lost changes of locked rows", func(t *testing.T) { newSite(t, db, 1).testLostChangesOfLockedRows() })
		t.Run("undecryptable dump", func(t *testing.T) {
			need.Long(t)
			newSite(t, db, 1).testUndecryptableDump()
		})
		t.Run("restore during the first poll", func(t *testing.T) { newSite(t, db, 1).testRestoreDuringFirstPoll() })
		t.Run("deletions", func(t *testing.T) { newSite(t, db, 1).testDeletions() })
		t.Run("records", func(t *testing.T) { newSite(t, db, 3).testRecords() })
		t.Run("ways out of a hold", func(t *testing.T) { newSite(t, db, 2).testWaysOut() })
		t.Run("restore after a purge", func(t *testing.T) { newSite(t, db, 1).testRestoreAfterPurge() })
		t.Run("stale node", func(t *testing.T) { newSite(t, db, 2).testStaleNode() })
	})
}

func (s *site) testLoadingDump() {
	s.eachTable("TRUNCATE %s")
	s.expect(manyConfigs, manyConfigs)
	s.restart(pollOften)
	s.expect(manyConfigs, manyConfigs)
	s.eachTable("INSERT INTO %s SELECT * FROM dump_%[1]s WHERE data_id <> 'c0'", "config_info")
	s.expect(1, manyConfigs)
	s.eachTable("INSERT INTO %s SELECT * FROM dump_%[1]s", "his_config_info", "roles", "users")
	s.storage[0].Hold = time.Millisecond
	s.restart(pollOften)
	s.expect(0, manyConfigs-1)
}

func (s *site) testWritesToHeldConfigs() {
	ctx, n := s.t.Context(), s.nodes[0]
	s.eachTable("TRUNCATE %s", "config_info", "his_config_info")
	n.publish(app, "reuses an ID")
	s.expect(manyConfigs, manyConfigs)
	row, err := s.nodes[1].config.Detail(ctx, numbered(1))
	st.Must(s.t, err)
	st.Must(s.t, n.config.RemoveAll(ctx, []int64{row.ID}, config.Author{}, func(config.Key) error { return nil }))
	st.Must(s.t, n.config.Remove(ctx, numbered(2), "", config.Author{}))
	st.Must(s.t, n.config.Publish(ctx, config.Publish{Key: numbered(3), Content: "new", CASMD5: config.Digest("old")}))
	for i, want := range []string{"old", "", "", "new"} {
		awaitEverywhere(s.t, s.nodes, numbered(i), "", want)
	}
	s.expect(manyConfigs-3, manyConfigs-2)
}

// changeThree updates, creates and deletes a config.
func (s *site) changeThree() {
	n := s.nodes[0]
	n.publish(numbered(0), "new")
	n.publish(app, "new")
	st.Must(s.t, n.config.Remove(s.t.Context(), numbered(1), "", config.Author{}))
	s.awaitLost()
}

func (s *site) restoreConfigs() {
	execSQL(s.t, s.raw, "BEGIN; DELETE FROM config_info; INSERT INTO config_info SELECT * FROM dump_config_info; DELETE FROM his_config_info WHERE gmt_modified > '2020-01-02'; COMMIT")
}

// awaitThreeLost waits until the changes of changeThree are reversed, and checks that each is in the history
// before its reversal.
func (s *site) awaitThreeLost() {
	s.awaitLost("app", "c0", "c1")
	awaitEverywhere(s.t, s.nodes, numbered(0), "", "old")
	s.awaitHistory(numbered(0), "I:old U:old U*new")
	s.awaitHistory(numbered(1), "I:old D:old I*old")
	s.awaitHistory(app, "I:new D*new")
	_, versions, err := s.nodes[0].config.Releases(s.t.Context(), numbered(0), 1, 10)
	st.Must(s.t, err)
	st.Equal(s.t, "the lost version", []string{versions[1].User, versions[1].MD5}, []string{"(lost)", config.Digest("new")})
}

func (s *site) testLostChanges() {
	s.changeThree()
	s.restoreConfigs()
	s.awaitThreeLost()
	s.testLostWhileStopped()
}

func (s *site) testLostWhileStopped() {
	s.changeThree()
	s.nodes[0].stop()
	s.restoreConfigs()
	s.restart(pollOften)
	s.awaitThreeLost()
}

// A node records changes without locking their configs, so it can neither wait for a DBA's
// transaction nor deadlock with it.
func (s *site) testLostChangesOfLockedRows() {
	s.changeThree()
	s.nodes[0].stop()
	s.restoreConfigs()
	tx, err := s.raw.BeginTx(s.t.Context(), nil)
	st.Must(s.t, err)
	_, err = tx.ExecContext(s.t.Context(), "UPDATE config_info SET content = 'uncommitted'")
	st.Must(s.t, err)
	s.restart(pollOften)
	s.awaitThreeLost()
	st.Must(s.t, tx.Rollback())
}

// A dump can bring back content that none of the node's keys decrypts. The history must not show it
// as an empty config, and must still record the other changes.
func (s *site) testUndecryptableDump() {
	s.changeThree()
	execSQL(s.t, s.raw, "UPDATE dump_config_info SET content = '"+seal.Prefix+"unknown' WHERE data_id = 'c1'")
	s.restoreConfigs()
	s.awaitHistory(numbered(0), "I:old U:old U*new")
	s.awaitHistory(app, "I:new D*new")
	s.exec("UPDATE config_info SET content = 'edited' WHERE data_id = 'c2'") // recorded after the restore
	s.awaitHistory(numbered(2), "I:old U*old")
	s.awaitHistory(numbered(1), "I:old")
}

// restoringSource restores the database after it has listed the IDs of the history rows.
type restoringSource struct {
	*persistence.DB

	restore func()
}

func (r restoringSource) HistoryIDs(ctx context.Context, last int64, until time.Time, limit int) ([]int64, error) {
	defer r.restore()
	return r.DB.HistoryIDs(ctx, last, until, limit)
}

// The node never learns the time of the last row. The dump's old rows must not count as unread.
func (s *site) testRestoreDuringFirstPoll() {
	s.restart(func(*dbsync.Options) {})
	s.changeThree()
	ctx, db := s.t.Context(), s.nodes[0].db
	end, err := historytail.End(ctx, restoringSource{db.DB, s.restoreConfigs})
	st.Must(s.t, err)
	last := persistence.Change{NID: end.Row, Modified: time.UnixMilli(end.RowTime)}
	st.Must(s.t, db.Sync(ctx, persistence.SyncScope{History: &persistence.HistoryTail{Last: last, Unread: end.Unread(), Rewound: true}}))
	s.awaitLost("app", "c0", "c1")
	s.testLostWhileStopped()
}

// Deletions with history, a few deletions with SQL, and a purge are neither held nor lost.
func (s *site) testDeletions() {
	s.nodes[0].publish(numbered(0), "new")
	s.nodes[0].publish(numbered(1), "new")
	s.nodes[0].stop()
	execSQL(s.t, s.raw, "DELETE FROM his_config_info WHERE data_id = 'c0'; INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, op_type) "+
		"SELECT id, data_id, group_id, tenant_id, content, 'D' FROM config_info WHERE data_id NOT IN ('c0', 'c1', 'c2'); DELETE FROM config_info WHERE data_id <> 'c0'")
	s.restart(pollOften)
	s.expect(0, 1)
	for _, content := range []string{"a", "b"} { // the second poll shows that the first has finished
		execSQL(s.t, s.raw, "DELETE FROM config_info WHERE data_id = 'c99'; INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('c99', 'G', '', '"+content+"'); "+
			"INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, op_type) VALUES (0, 'c99', 'G', '', '', 'I')")
		s.nodes[0].awaitContent(numbered(99), "", content)
	}
	s.awaitLost()
	s.eachTable("DELETE FROM %s", "users", "roles")
	st.Must(s.t, s.nodes[0].auth.Reload(s.t.Context()))
	st.Equal(s.t, "has an administrator", s.nodes[0].auth.HasAdmin(), false)
	st.Equal(s.t, "setup needs the code", s.nodes[0].auth.SetupState().NeedsCode, true)
}
