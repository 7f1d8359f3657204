package persistence_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
)

// openBeforeNacos25 returns a database whose history table has no ext_info.
func openBeforeNacos25(t *testing.T, s database.Server, name string) *persistence.DB {
	t.Helper()
	s.Create(name)
	schema := filepath.Join("testdata", "postgresql", "plugin-2.2.sql")
	if database.Of(s) == database.MariaDB {
		schema = filepath.Join("testdata", "mysql", "nacos-2.0.3.sql")
	}
	s.Load(name, schema)
	return openExternal(t, optionsFor(s, name, ""))
}

// expectNotes compares the notes of the group NOTES, oldest first.
func expectNotes(t *testing.T, db *persistence.DB, want ...string) {
	t.Helper()
	var got []string
	for _, h := range slices.Backward(must(db.HistoryPage(t.Context(), persistence.HistoryFilter{}, 1000))(t)) {
		var ext struct {
			Note    string
			Message string `json:"change_message"`
		}
		if h.ExtInfo != nil {
			if err := json.Unmarshal([]byte(*h.ExtInfo), &ext); err != nil {
				t.Fatal(err)
			}
		}
		if h.Group == "NOTES" {
			got = append(got, h.DataID+":"+ext.Note+ext.Message)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("notes are %q, want %q", got, want)
	}
}

func TestNotesBeforeNacos25(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		db := openBeforeNacos25(t, s, "notes")
		key := func(name string) persistence.ConfigKey { return persistence.ConfigKey{Group: "NOTES", DataID: name} }
		publish := func(name, content, note string) persistence.Op {
			return persistence.PublishConfig{ConfigKey: key(name), Content: content, MD5: digest(content), Time: now, Note: note}
		}
		mustApply(t, db, publish("a", "1", "创建 🚀"))
		mustApply(t, db, publish("a", "2", ""))
		mustApply(t, db, publish("a", "3", "update"))
		mustApply(t, db, persistence.ConfigBatch{Time: now, Ops: []persistence.Op{publish("a", "4", "one"), publish("b", "1", ""), publish("c", "1", "two")}})
		mustApply(t, db, persistence.RemoveConfig{ConfigKey: key("c"), Time: now, Message: "approved"})
		all := []string{"a:创建 🚀", "a:", "a:update", "a:one", "b:", "c:two", "c:approved"}
		expectNotes(t, db, all...)

		path := filepath.Join(t.TempDir(), "image.db")
		if err := persistence.WriteImage(t.Context(), path, newReplica(t), db); err != nil {
			t.Fatal(err)
		}
		image := must(persistence.OpenImage(path, nil))(t)
		expectNotes(t, image.DB, all...)
		if err := image.DB.Close(); err != nil {
			t.Fatal(err)
		}

		target := openBeforeNacos25(t, s, "target")
		history := must(db.Histories(t.Context(), []persistence.ConfigKey{key("a")}, 100, 1<<20))(t)
		mustApply(t, target, persistence.ImportHistory{ConfigKey: key("a"), Rows: history[0]})
		expectNotes(t, target, all[:4]...)

		// After a dump is restored, another change can have the ID of a note.
		mustExec(t, s, "target", "UPDATE his_config_info SET gmt_create = '2001-01-01 00:00:00'")
		expectNotes(t, target, "a:", "a:", "a:", "a:")
		mustExec(t, s, "target", "DROP TABLE pharos_history_notes")
		mustApply(t, target, publish("d", "1", "the change is written without its note"))

		cleaner := persistence.HistoryCleaner{DB: db, Write: db.Apply, Keep: 1}
		if err := cleaner.Run(t.Context(), now.Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
		expectNotes(t, db, "a:one", "b:", "c:approved")
		if rows := tableRows(t, s.DB("notes"), "pharos_history_notes", nil); len(rows) != 2 {
			t.Errorf("the notes after a purge are %q, want 2", rows)
		}

		mustExec(t, s, "notes", "ALTER TABLE his_config_info ADD publish_type varchar(50), ADD gray_name varchar(50), ADD ext_info text")
		upgraded := openExternal(t, optionsFor(s, "notes", ""))
		mustApply(t, upgraded, publish("b", "2", "upgraded"))
		expectNotes(t, upgraded, "a:one", "b:", "c:approved", "b:upgraded")
	})
}
