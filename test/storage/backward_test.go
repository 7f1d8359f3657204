package storage

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The server reports a vanished config while it is held, and as lost when the hold has ended.
func TestEmptiedDatabaseIsReported(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t)
	set := db.Settings(db.Create("nacos"))
	set["pharos.db.hold-time"] = "5s"
	s := server.Start(t, server.Options{Settings: set})
	c := clientOf(s)
	c.send(t, apiRequest{"POST", "/v1/auth/users/admin", "password=first-Lamp-17"})
	c.token = c.login(t, "password=first-Lamp-17")
	status, body := c.publish(t.Context(), "a", "v1")
	c.checkResponse(t, "publish", http.StatusOK, "true", status, body)
	run := func(statements string) {
		if _, err := db.DB("nacos").ExecContext(t.Context(), statements); err != nil {
			t.Fatal(err)
		}
	}
	run("INSERT INTO config_info (data_id, group_id, content) VALUES ('b', 'G', 'x'); INSERT INTO his_config_info (id, data_id, group_id, content, op_type) VALUES (0, 'b', 'G', 'x', 'I')")
	wait.True(t, "a poll", func() bool { _, body := c.get(t.Context(), "b"); return body == "x" })
	run("BEGIN; DELETE FROM his_config_info; DELETE FROM config_info; COMMIT")
	for _, check := range []string{"configs_vanished", "changes_lost"} {
		wait.True(t, check, func() bool {
			_, report := c.send(t, apiRequest{method: "GET", path: "/v3/admin/core/doctor"})
			return strings.Contains(report, `"check":"`+check+`"`) && strings.Contains(report, "public/G/a")
		})
	}
	manual.NewShell(t, s, "PHAROS_USER=nacos", "PHAROS_PASSWORD=first-Lamp-17").Run(`$ pharos database dismiss -y >/dev/null; pharos doctor -o json | grep changes_lost | wc -l
The changes_lost alarm will end. No config will change.
The lost changes were dismissed.
0`)
}
