package dbsync_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/internal/historytail"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func execSQL(t *testing.T, raw *sql.DB, statement string) {
	t.Helper()
	if _, err := raw.ExecContext(t.Context(), statement); err != nil {
		t.Fatal(err)
	}
}

// awaitEverywhere waits until every node serves content to a client at ip, under the content's MD5.
func awaitEverywhere(t *testing.T, nodes []*node, k config.Key, ip, content string) {
	t.Helper()
	want := ""
	if content != "" {
		want = config.Digest(content)
	}
	for _, n := range nodes {
		wait.Equal(t, "MD5 of "+content, want, func() string { return n.config.Cache().Get(k).MD5(config.Viewer{IP: ip}) })
		if got := n.content(k, ip); got != content {
			t.Fatalf("a node serves %q, want %q", got, content)
		}
	}
}

// Edits with SQL leave the md5 column stale and add no history. They still reach every node.
func TestEditsWithSQL(t *testing.T) {
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		const betaIP = "192.0.2.7"
		start := func(t *testing.T, set func(*dbsync.Options)) ([]*node, *sql.DB) {
			t.Helper()
			nodes, _, raw := startNodes(t, s, 2, set)
			nodes[0].publish(app, "main")
			if err := nodes[0].config.Publish(t.Context(), config.Publish{Key: app, Content: "beta", BetaIPs: betaIP}); err != nil {
				t.Fatal(err)
			}
			awaitEverywhere(t, nodes, app, betaIP, "beta")
			return nodes, raw
		}
		t.Run("any change of the time is found by the scan", func(t *testing.T) {
			nodes, raw := start(t, func(o *dbsync.Options) { o.Scan = 50 * time.Millisecond })
			for _, at := range []string{"2037-01-01 00:00:00", "2020-01-01 00:00:01", "2020-01-01 00:00:00"} {
				execSQL(t, raw, "UPDATE config_info SET content = 'main "+at+"', gmt_modified = '"+at+"'")
				awaitEverywhere(t, nodes, app, "", "main "+at)
				execSQL(t, raw, "UPDATE config_info_gray SET content = 'beta "+at+"', gmt_modified = '"+at+"'")
				awaitEverywhere(t, nodes, app, betaIP, "beta "+at)
			}
			other := config.Key{Group: "G", DataID: "other"}
			execSQL(t, raw, "INSERT INTO config_info (id, data_id, group_id, tenant_id, content, gmt_modified) VALUES (9000, 'other', 'G', '', 'new', '2010-05-05 00:00:00')")
			awaitEverywhere(t, nodes, other, "", "new")
			execSQL(t, raw, "DELETE FROM config_info WHERE id = 9000")
			awaitEverywhere(t, nodes, other, "", "")
		})
		t.Run("content alone is found by the full comparison", func(t *testing.T) {
			nodes, raw := start(t, func(o *dbsync.Options) { o.Full = 50 * time.Millisecond })
			execSQL(t, raw, "UPDATE config_info SET content = 'MAIN'")
			awaitEverywhere(t, nodes, app, "", "MAIN")
			execSQL(t, raw, "UPDATE config_info_gray SET content = 'BETA'")
			awaitEverywhere(t, nodes, app, betaIP, "BETA")
		})
		t.Run("a reload on one node reaches the others", func(t *testing.T) {
			nodes, raw := start(t, func(*dbsync.Options) {})
			execSQL(t, raw, "UPDATE config_info SET content = 'MAIN'")
			if err := nodes[1].config.Load(t.Context()); err != nil {
				t.Fatal(err)
			}
			awaitEverywhere(t, nodes, app, "", "MAIN")
		})
	})
}

// Idle nodes transfer no content, even if the md5 column is stale and the time is in the future.
func TestIdleNodesTransferNoContent(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	nodes, _, raw := startNodes(t, s, 2, func(o *dbsync.Options) {
		o.Poll, o.Scan, o.Full = 100*time.Millisecond, 100*time.Millisecond, 100*time.Millisecond
	})
	nodes[0].publish(app, "old")
	const size = 2 << 20
	execSQL(t, raw, "UPDATE config_info SET content = REPEAT('x', 2 << 20), gmt_modified = '2037-01-01 00:00:00'")
	awaitEverywhere(t, nodes, app, "", strings.Repeat("x", size))
	// The local copies may still be copying the edit, so retry until a period is quiet. Each period
	// spans the queries of several scans and comparisons.
	wait.True(t, "a period without content", func() bool {
		before := s.BytesSent()
		wait.True(t, "queries", func() bool { return s.BytesSent()-before > size/16 })
		return s.BytesSent()-before < size
	})
}

// A history row that no node has polled yet does not count as the record of a later, similar change.
func TestRepeatedChangesAreRecordedBetweenPolls(t *testing.T) {
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		nodes, _, raw := startNodes(t, db, 2, func(*dbsync.Options) {})
		type step struct{ action, history string }
		const rename = "UPDATE config_info SET data_id = '%' WHERE data_id = '%-source'"
		const remove = "DELETE FROM config_info WHERE data_id = '%'"
		edit := func(content string) string {
			return "UPDATE config_info SET content = '" + content + "' WHERE data_id = '%'"
		}
		insert := func(name, content string) string {
			return "INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('" + name + "', 'G', '', '" + content + "')"
		}
		for name, steps := range map[string][]step{
			"moved-twice":  {{insert("%-source", "a"), ""}, {rename, "I*a"}, {"remove", "D:a"}, {insert("%-source", "b"), ""}, {rename, "I*b"}},
			"name-reused":  {{"publish", "I:a"}, {"remove", "D:a"}, {insert("%-source", "b"), ""}, {rename, "I*b"}},
			"edited-back":  {{"publish", "I:a"}, {edit("b"), "U*a"}, {edit("a"), "U*b"}, {edit("c"), "U*a"}},
			"deleted-anew": {{"publish", "I:a"}, {remove, "D*a"}, {insert("%", "b"), ""}, {remove, "D*b"}},
		} {
			t.Run(name, func(t *testing.T) {
				s := &site{t: t, nodes: nodes, raw: raw}
				k, history := config.Key{Group: "G", DataID: name}, ""
				for _, step := range steps {
					switch step.action {
					case "publish":
						s.nodes[0].publish(k, "a")
						awaitEverywhere(t, s.nodes, k, "", "a")
					case "remove":
						st.Must(t, s.nodes[0].config.Remove(t.Context(), k, "", config.Author{}))
						awaitEverywhere(t, s.nodes, k, "", "")
					default:
						s.exec(strings.ReplaceAll(step.action, "%", name))
					}
					history = strings.TrimSpace(history + " " + step.history)
					s.awaitHistory(k, history)
				}
			})
		}
	})
}

// One scan finds edits all over the table. Each is recorded once, unless its history was purged.
func TestBulkEdit(t *testing.T) {
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		s := &site{t: t}
		s.nodes, _, s.raw = startNodes(t, db, 1, func(*dbsync.Options) {})
		n := s.nodes[0]
		const purged = 2
		ids := []int{127, 256, 383, 512, 4000, 9000, 9300}
		cursor, err := historytail.End(t.Context(), n.db)
		st.Must(t, err)
		for i, id := range ids {
			n.publish(numbered(i), fmt.Sprint("old", i))
			execSQL(t, s.raw, fmt.Sprintf("UPDATE config_info SET id = %d WHERE data_id = 'c%d'", id, i))
		}
		st.Must(t, n.config.Load(t.Context()))
		// Only a history that the node has read can be purged.
		batch, err := cursor.Read(t.Context(), n.db)
		st.Must(t, err)
		tail := persistence.HistoryTail{Rows: batch.Rows, Last: batch.Rows[len(batch.Rows)-1], Unread: cursor.Unread()}
		st.Must(t, n.db.Sync(t.Context(), persistence.SyncScope{History: &tail}))
		execSQL(t, s.raw, fmt.Sprintf("DELETE FROM his_config_info WHERE data_id = 'c%d'", purged))
		execSQL(t, s.raw, "UPDATE config_info SET content = 'new', gmt_modified = '2037-01-01 00:00:00'")
		st.Must(t, n.db.Sync(t.Context(), persistence.SyncScope{Modified: true}))
		for i := range ids {
			st.Equal(t, "served MD5", n.db.Served()[numbered(i)], config.Digest("new"))
		}
		wait.Equal(t, "records", len(ids)-1, func() (count int) { // a read would record its config alone
			st.Must(t, s.raw.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM his_config_info WHERE src_user = '(SQL)'").Scan(&count))
			return count
		})
		for i := range ids {
			if i != purged {
				s.awaitHistory(numbered(i), fmt.Sprintf("I:old%d U*old%[1]d", i))
			}
		}
	})
}

// Nodes that find a change at the same time record it once, even if there is no history row to lock.
func TestFirstRecordIsAddedOnce(t *testing.T) {
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		s := &site{t: t}
		s.nodes, _, s.raw = startNodes(t, db, 3, func(*dbsync.Options) {})
		for i := range 5 {
			s.exec(fmt.Sprintf("DELETE FROM his_config_info; INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('c%d', 'G', '', 'old')", i))
			s.exec("UPDATE config_info SET content = 'new'")
			s.awaitHistory(numbered(i), "U*old")
		}
	})
}

// SQL replaces a publish, and a node that has heard of neither writes next.
func TestVersionThatOnlyOneNodeServedIsRecorded(t *testing.T) {
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		name := db.Create("nacos")
		s := &site{t: t, raw: db.DB(name)}
		for range 2 {
			s.nodes = append(s.nodes, startNodeOn(t, storageOf(t, db.Settings(name)), peertest.NewNetwork(), 0, 1, func(*dbsync.Options) {}))
		}
		s.nodes[0].publish(app, "first")
		execSQL(t, s.raw, "UPDATE config_info SET content = 'edited'")
		var written persistence.Event
		s.nodes[1].db.Watch(func(e *persistence.Event) {
			if e.Cause == persistence.Committed && e.Kind == persistence.MainChanged {
				written = *e
			}
		})
		s.nodes[1].publish(app, "second")
		st.Equal(t, "the report is applied", s.nodes[0].tracker.ApplyReported(&written), true)
		s.awaitHistory(app, "I:first U:edited U*first")
	})
}
