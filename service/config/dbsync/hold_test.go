package dbsync_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// exec runs SQL, and lets all nodes look at the same time.
func (s *site) exec(statements string) {
	s.t.Helper()
	execSQL(s.t, s.raw, statements)
	errs := make(chan error)
	for _, n := range s.nodes {
		go func() { errs <- n.config.Load(s.t.Context()) }()
	}
	for range s.nodes {
		st.Must(s.t, <-errs)
	}
}

// awaitHistory waits for the history of k, oldest first. An asterisk marks a change made with SQL.
func (s *site) awaitHistory(k config.Key, want string) {
	s.t.Helper()
	for _, n := range s.nodes { // a read makes each node send its records
		_, err := n.db.Config(s.t.Context(), k)
		st.Must(s.t, err)
	}
	wait.Equal(s.t, "history of "+k.DataID, want, func() string {
		const query = "SELECT CONCAT(TRIM(op_type), CASE WHEN src_user = '(SQL)' THEN '*' ELSE ':' END, content) FROM his_config_info " +
			"WHERE data_id = '%s' AND group_id = '%s' ORDER BY nid LIMIT 1 OFFSET %d"
		var all []string
		for row := ""; s.raw.QueryRowContext(s.t.Context(), fmt.Sprintf(query, k.DataID, k.Group, len(all))).Scan(&row) == nil; {
			all = append(all, row)
		}
		return strings.Join(all, " ")
	})
}

// start starts the stopped node i.
func (s *site) start(i int) {
	s.nodes[i] = startNodeOn(s.t, s.storage[i], s.net, i, len(s.nodes), pollOften)
	st.Must(s.t, s.nodes[i].follower.Join(s.t.Context()))
}

func (s *site) testRecords() {
	s.exec("UPDATE config_info SET content = 'edited' WHERE data_id = 'c0'")
	s.awaitHistory(numbered(0), "I:old U*old")
	s.exec("DELETE FROM config_info WHERE data_id = 'c0'")
	s.awaitHistory(numbered(0), "I:old U*old D*edited")

	execSQL(s.t, s.raw, "UPDATE config_info SET content = 'unnoticed' WHERE data_id = 'c1'")
	s.nodes[1].publish(numbered(1), "published")
	s.awaitHistory(numbered(1), "I:old U*old U:unnoticed")

	s.exec("INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('c99', 'G', '', 'no history')")
	s.exec("DELETE FROM config_info WHERE data_id = 'c99'")
	s.awaitHistory(numbered(99), "D*no history")

	s.exec("UPDATE config_info SET src_ip = '192.0.2.1', c_desc = 'published by a client' WHERE data_id = 'c2'")
	s.exec("DELETE FROM his_config_info WHERE data_id = 'c2'; DELETE FROM config_info WHERE data_id = 'c2'")
	s.awaitHistory(numbered(2), "D*old") // no node remembers that history, so this is no purge

	s.exec("UPDATE config_info SET group_id = 'H'")
	s.expect(0, 0)
	s.awaitHistory(numbered(3), "I:old D*old")
	s.awaitHistory(config.Key{Group: "H", DataID: "c3"}, "I*old")
	s.awaitLost()
}

// Both ways out work twice, and from a node that has the held data only from its peer.
func (s *site) testWaysOut() {
	ctx := s.t.Context()
	for _, r := range []tracker.Resolution{tracker.WriteBack, tracker.WriteBack, tracker.AcceptDatabase} {
		execSQL(s.t, s.raw, "DELETE FROM config_info")
		if r == tracker.WriteBack {
			s.eachTable("DELETE FROM %s", "roles", "users")
		}
		page, err := s.nodes[0].config.Search(ctx, config.Search{Group: "G"}, 1, 100)
		st.Must(s.t, err)
		st.Equal(s.t, "listed configs", len(page.Items), manyConfigs)
		for i, n := range s.nodes {
			n.stop()
			s.storage[i].LocalCopy = filepath.Join(s.t.TempDir(), "copy.db")
			s.start(i)
			s.expect(manyConfigs, manyConfigs)
		}
		st.Must(s.t, s.nodes[1].follower.Resolve(ctx, r, persistence.Writer{}))
		s.expect(0, map[tracker.Resolution]int{tracker.WriteBack: manyConfigs}[r])
	}
	s.awaitHistory(numbered(0), "I:old U:old U:old D*old")
}

// A node that missed both deletions and their history follows its peer.
func (s *site) testStaleNode() {
	s.nodes[1].stop()
	for i := range manyConfigs - 1 {
		st.Must(s.t, s.nodes[0].config.Remove(s.t.Context(), numbered(i), "", config.Author{}))
	}
	execSQL(s.t, s.raw, "TRUNCATE his_config_info")
	s.start(1)
	s.expect(0, 1)
}

// Accounts and namespaces reach the watchers of every node, as they do with embedded storage.
func TestWatchSeesOtherNodes(t *testing.T) {
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		nodes, _, _ := startNodes(t, s, 2, func(*dbsync.Options) {})
		var seen sync.Map
		nodes[1].db.Watch(func(e *persistence.Event) { seen.Store(e.Kind, true) })
		for kind, op := range map[persistence.EventKind]persistence.Op{
			persistence.AccountsChanged:   persistence.CreateUser{Name: "ann", Password: "hash"},
			persistence.NamespacesChanged: persistence.CreateTenant{ID: "dev", Name: "dev", Time: time.Now()},
		} {
			_, err := nodes[0].db.Apply(t.Context(), op)
			st.Must(t, err)
			wait.True(t, fmt.Sprintf("the event of %T", op), func() bool { _, ok := seen.Load(kind); return ok })
		}
	})
}

// A restore records the changes that it undoes, but does not bring back a record that was purged.
func (s *site) testRestoreAfterPurge() {
	s.exec("UPDATE config_info SET content = 'redacted' WHERE data_id = 'c0'")
	s.awaitHistory(numbered(0), "I:old U*old")
	st.Must(s.t, s.nodes[0].config.Remove(s.t.Context(), numbered(1), "", config.Author{}))
	s.nodes[0].publish(numbered(2), "new")
	s.nodes[0].stop()
	execSQL(s.t, s.raw, "DELETE FROM his_config_info WHERE data_id = 'c0' OR gmt_modified > '2020-01-02'; "+
		"DELETE FROM config_info WHERE data_id <> 'c0'; INSERT INTO config_info SELECT * FROM dump_config_info WHERE data_id <> 'c0'")
	s.start(0)
	s.awaitHistory(numbered(2), "I:old U:old U*new")
	s.exec("UPDATE config_info SET content = 'edited' WHERE data_id = 'c2'")
	s.awaitHistory(numbered(2), "I:old U:old U*new U*old")
	s.awaitHistory(numbered(1), "I:old D:old I*old")
	s.awaitHistory(numbered(0), "")
}
