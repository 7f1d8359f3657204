package backup

import (
	"fmt"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// editedDatabase is a server with the configs G/1 to G/12 and H/a, which are also in the directory t.
// The file "at" holds a time between their creation and any later change.
type editedDatabase struct {
	*manual.Shell

	t  *testing.T
	db database.Server
}

func startEditedDatabase(t *testing.T, db database.Server) editedDatabase {
	t.Helper()
	s := server.Start(t, server.Options{Settings: db.Settings(db.Create("nacos")), Args: []string{"--set", "nacos.core.auth.enabled=true"}})
	e := editedDatabase{manual.AfterQuickStart(t, s), t, db}
	e.Run(`$ mkdir -p t/{G,H}; echo 1 | tee t/G/{1..12} >t/H/a; pharos config apply t -y &>/dev/null; date -u +%FT%TZ >before`)
	e.Await(`$ [ $(date -u +%FT%TZ) != $(cat before) ] && date -u +%FT%TZ >at && echo later
later
$ [ $(date -u +%FT%TZ) != $(cat at) ] && echo later
later`)
	return e
}

func (e editedDatabase) exec(statement string) {
	e.t.Helper()
	if _, err := e.db.DB("nacos").ExecContext(e.t.Context(), statement); err != nil {
		e.t.Fatal(err)
	}
}

func (e editedDatabase) awaitRows(from string, want int) {
	e.t.Helper()
	pool := e.db.DB("nacos")
	wait.Equal(e.t, "rows of "+from, want, func() (n int) {
		if err := pool.QueryRowContext(e.t.Context(), "SELECT COUNT(*) FROM "+from).Scan(&n); err != nil {
			e.t.Fatal(err)
		}
		return n
	})
}

// awaitHistoryRead waits until the server has read the history rows so far. No API reports that, so it
// creates, updates and deletes a config as a Nacos server would, and waits for each change to be served.
// The first poll of a server only finds the end of the history, the second reads rows, and the third
// shows that the second has finished. The rows are backdated, so that the doctor sees no other writer.
func (e editedDatabase) awaitHistoryRead() {
	e.t.Helper()
	for _, step := range []struct{ change, op, replaced, served string }{
		{"INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('marker', 'M', '', 'a')", "I", "a", "a"},
		{"UPDATE config_info SET content = 'b' WHERE data_id = 'marker'", "U", "a", "b"},
		{"DELETE FROM config_info WHERE data_id = 'marker'", "D", "b", "config data not exist"},
	} {
		e.exec(fmt.Sprintf("BEGIN; %s; INSERT INTO his_config_info (id, data_id, group_id, tenant_id, op_type, content, md5, gmt_modified) "+
			"VALUES (0, 'marker', 'M', '', '%s', '%s', MD5('%[3]s'), '2020-01-01 00:00:00'); COMMIT", step.change, step.op, step.replaced))
		e.Await(`$ curl -s --oauth2-bearer "$TOKEN" "$PHAROS_SERVER/v1/cs/configs?dataId=marker&group=M"` + "\n" + step.served)
	}
}

const (
	deleteGroupG = "DELETE FROM config_info WHERE group_id = 'G'"
	recordedSQL  = "his_config_info WHERE src_user = '(SQL)'"
)

func TestHeldConfigsCanBeSavedAndStoredAgain(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testSavingHeldConfigs)
}

func testSavingHeldConfigs(t *testing.T, db database.Server) {
	t.Helper()
	e := startEditedDatabase(t, db)
	e.exec(deleteGroupG)
	// The backup does not wait for the hold to start.
	e.Run(`$ pharos backup save b.zip; pharos storage restore b.zip --data new | grep Restored
Saved: …configs: 13,…
Restored: …configs: 13,…
$ { pharos backup create >name; pharos config export dir; pharos config export g.zip -g G; } 2>/dev/null; diff -r t dir
$ pharos config apply t -y
Warning: some configs in this namespace have vanished from the database…"pharos database write-back --dry-run".
Plan: 0 to create, 0 to update, 0 to delete, 13 unchanged.
$ pharos backup restore G/1 --from $(cat name) --dry-run 2>&1 | grep -c 'stores it again'
1`)
	for _, command := range []string{"database write-back", "backup restore --from $(cat name)", "backup restore --at $(cat at)", "config import g.zip"} {
		e.exec(deleteGroupG)
		e.Run(`$ pharos database missing | grep Configs:
Configs: 12, listeners: 0
$ pharos ` + command + ` -y &>out || cat out; pharos database missing
No data is held.
No lost changes are reported.`)
		e.awaitRows("config_info WHERE content LIKE '1_'", 13)
	}
}

func TestAcceptedConfigsCanBeRestored(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testAcceptingDatabase)
}

func testAcceptingDatabase(t *testing.T, db database.Server) {
	t.Helper()
	e := startEditedDatabase(t, db)
	e.exec(deleteGroupG)
	e.Run(`$ pharos database accept --dry-run -o json >preview; echo $?
Clients will stop receiving the held data. Configs will be deleted, and can be restored.
Dry run: nothing was changed.
7
$ pharos doctor | grep -o 'Missing .* public/G/1,'
Missing configs (12): public/G/1,`)
	e.exec("DELETE FROM config_info")
	e.exec("DELETE FROM his_config_info WHERE data_id = '3'")
	e.Run(`$ pharos api /v3/console/ext/database/accept -f expect=$(grep -oE '[0-9a-f]{32}' preview) 2>&1 | grep -o 'changed since the preview' | uniq
changed since the preview
$ pharos database accept -y 2>/dev/null | grep Configs:; pharos config list -o name 2>/dev/null
Configs: 13, listeners: 0`)
	e.awaitRows(recordedSQL, 13)
	e.Run(`$ pharos api /v3/console/ext/recycle | grep -o '(SQL)' | wc -l
13
$ pharos config rollback G/1 -y >/dev/null; pharos backup restore --at $(cat at) -y >/dev/null; pharos config apply t -y
Restored version h….
Restored.
Plan: 0 to create, 0 to update, 0 to delete, 13 unchanged.`)
}

func TestChangesMadeWithSQLCanBeUndone(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testUndoingSQL)
}

func testUndoingSQL(t *testing.T, db database.Server) {
	t.Helper()
	e := startEditedDatabase(t, db)
	const look = "$ pharos database missing >/dev/null; pharos config get G/1 >/dev/null"
	for round, command := range []string{"changes undo $(pharos changes --by '(SQL)' -o name)", "backup restore --at $(cat at) --prune"} {
		e.exec("UPDATE config_info SET content = 'edited' WHERE data_id = '1'")
		e.exec("UPDATE config_info SET group_id = 'moved' WHERE data_id = '2'")
		e.exec("DELETE FROM config_info WHERE data_id = '3'")
		e.Run(look)
		e.awaitRows(recordedSQL, 4*(round+1))
		e.Run(`$ pharos ` + command + ` -y &>out || cat out; pharos config apply t --prune --dry-run
Plan: 0 to create, 0 to update, 0 to delete, 13 unchanged.`)
	}

	// A config that is deleted together with its history leaves no content to publish.
	e.awaitHistoryRead() // otherwise, the server cannot tell the purge from a restore
	e.exec("DELETE FROM his_config_info WHERE data_id = '4'")
	e.exec("DELETE FROM config_info WHERE data_id = '4'")
	e.Run(look)
	e.awaitRows(recordedSQL, 9)
	e.Run(`$ pharos changes undo $(pharos changes G/4 --by '(SQL)' -o name) -y 2>&1 | tail -1
…G/4 was deleted with SQL together with its history…
$ pharos config rollback G/4 -y 2>&1 | tail -1
…is no longer in the history
$ pharos backup restore --at $(cat at) -y 2>/dev/null | grep -c unknown
1
$ pharos doctor -o json | grep other_writer | wc -l
0`)
	e.awaitRows("config_info", 12)
}

func TestNothingIsMissingFromEmbeddedStorage(t *testing.T) {
	t.Parallel()
	manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true})).Run(`$ for verb in accept write-back dismiss; do pharos database $verb || echo failed; done
No data is held.
No data is held.
No lost changes are reported.
$ pharos database accept -n public 2>&1 | grep -c 'applies to all namespaces'
1`)
}
