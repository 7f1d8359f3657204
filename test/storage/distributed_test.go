package storage

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The database allocates IDs in blocks, and rejects every optional feature.
func TestDistributedDatabase(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "checks that one node detects ID blocks from its own writes")
	db := mariadb.Start(t)
	set := db.Proxy(db.Create("nacos"), mariadb.Reject("GET_LOCK", "READ ONLY", "innodb_lock_wait_timeout = CAST"))
	c := clientOf(server.Start(t, server.Options{Settings: set}))
	c.send(t, apiRequest{"POST", "/v1/auth/users/admin", "password=" + adminPassword})
	c.token = c.login(t, "password="+adminPassword)
	use := db.IDBlocks("nacos")
	var first time.Time
	for i, block := range []int{2, 0, 1, 0} {
		use(block)
		status, body := c.publish(t.Context(), "a", "v"+strconv.Itoa(i+1))
		c.checkResponse(t, "publish", http.StatusOK, "true", status, body)
		if i == 0 {
			first = time.Now()
			wait.True(t, "a later second", func() bool { return time.Now().Unix() > first.Unix() })
		}
	}
	for _, step := range []struct{ command, want string }{
		{"config rollback a -g G -y", "v3"},
		{"changes undo config-30003 config-4 config-5 -y", "v2"},
		{"backup restore -y --at " + first.UTC().Format(time.RFC3339Nano), "v1"},
		{"backup create", "v1"},
	} {
		c.command(t, server.Binary(t), strings.Fields(step.command)...)
		status, body := c.get(t.Context(), "a")
		c.checkResponse(t, step.command, http.StatusOK, step.want, status, body)
	}
	_, report := c.send(t, apiRequest{method: "GET", path: "/v3/admin/core/doctor"})
	for _, check := range []string{"history_ids_unordered", "no_transaction_timeout", "no_schema_lock", "no_read_only_transactions"} {
		if !strings.Contains(report, `"check":"`+check+`"`) {
			t.Errorf("the doctor does not report %s: %s", check, report)
		}
	}
}
