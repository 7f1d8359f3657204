package storage

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/postgres"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const consoleAPI = "/v3/console/ext/"

// With a million history rows, only the indexes of Nacos and its socket timeout of 3 seconds, the
// console and the cleanup work, and nothing routine scans the table.
func TestMillionHistoryRows(t *testing.T) {
	need.Long(t)
	need.NotOn(t, "PostgreSQL delays the row counts of the connections that a pool keeps open", need.PgBouncer, need.Pgpool)
	server.OneNode(t, "restarts the server")
	t.Run("MariaDB", func(t *testing.T) {
		testMillionHistoryRows(t, mariadb.Start(t, "--innodb-buffer-pool-size=768M", "--loose-innodb-log-file-size=256M"))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		// An automatic analysis during a cleanup changes its query plans, which makes the counts depend on timing.
		testMillionHistoryRows(t, postgres.Start(t, "autovacuum=off"))
	})
}

func testMillionHistoryRows(t *testing.T, db database.Server) {
	t.Helper()
	const rows, configs, keep = 1_000_000, 500, 20
	set := db.Settings(db.Create("nacos"))
	set["db.url.0"] = strings.Replace(set["db.url.0"], "socketTimeout=120", "socketTimeout=3", 1) // in either unit
	set["pharos.config.history.versions"] = strconv.Itoa(keep)
	c := clientOf(server.Start(t, server.Options{Settings: set}))
	c.send(t, apiRequest{"POST", "/v1/auth/users/admin", "password=" + adminPassword})
	c.token = c.login(t, "password="+adminPassword)
	c.expect(t, "POST /v1/console/namespaces?customNamespaceId=prod&namespaceName=prod", "true")
	for _, name := range []string{"app&tenant=prod", "app&tenant=prod", "app", "app", "gone&tenant=prod"} {
		c.expect(t, "POST /v1/cs/configs?group=G&content=x&dataId="+name, "true")
	}
	c.expect(t, "DELETE /v1/cs/configs?group=G&dataId=gone&tenant=prod", "true")
	c.s.Stop()
	start := time.Now().Add(-rows * time.Second)
	database.DropOwnHistoryIndexes(t, db, "nacos")
	database.FillHistory(t, db, "nacos", rows, configs, start.Add(-time.Hour))

	measure := func(what string, limit int, work func()) int {
		before, began := rowsRead(t, db), time.Now()
		work()
		n := rowsRead(t, db) - before
		t.Logf("%s: %d rows in %s", what, n, time.Since(began).Round(time.Millisecond))
		if n > limit {
			t.Errorf("%s read %d rows, want at most %d", what, n, limit)
		}
		return n
	}
	serve := func(what string, limit int, work func()) {
		const startup = 200_000 // two followers of the history may each search its end for ID blocks
		measure(what, startup+limit, func() {
			c.s.Restart()
			work()
			c.s.Stop()
		})
	}
	serve("startup and a new namespace", rows/10, func() {
		c.expect(t, "POST /v1/console/namespaces?customNamespaceId=fresh&namespaceName=fresh", "true")
		c.command(t, server.Binary(t), "namespace", "delete", "fresh", "-y")
		c.expect(t, "POST /v1/console/namespaces?customNamespaceId=fresh&namespaceName=fresh", "true")
	})
	for _, namespace := range []string{"prod", "public", ""} {
		serve("the console in namespace "+namespace, rows/2, func() { c.visitConsole(t, namespace) })
	}
	serve("old changes of a quiet namespace", rows/5, func() {
		c.expect(t, "GET "+consoleAPI+"timeline?namespaceId=prod&name=gone", `"action":"delete"`)
		c.expect(t, "GET "+consoleAPI+"recycle?namespaceId=prod", `"items":[],"next":"99`)
		c.expect(t, "GET "+consoleAPI+"overview?namespaceId=prod", `"moreChanges":true`)
		c.expect(t, "GET /v3/admin/core/doctor", "ON his_config_info (tenant_id,nid)")
	})
	serve("a restore to the start of the history", 5*rows, func() {
		c.expect(t, fmt.Sprint("GET ", consoleAPI, "timemachine?namespaceId=prod&at=", start.UnixMilli()), `"app"`)
	})

	for _, column := range []string{"tenant_id", "op_type"} {
		_, err := db.DB("nacos").ExecContext(t.Context(), "CREATE INDEX idx_his_"+column+" ON his_config_info ("+column+", nid)")
		st.Must(t, err)
	}
	serve("the console with the advised indexes", rows/2, func() {
		c.visitConsole(t, "prod")
		c.visitConsole(t, "public")
		c.expect(t, "GET "+consoleAPI+"recycle?namespaceId=prod", `"gone"`)
	})
	database.DropOwnHistoryIndexes(t, db, "nacos")

	// A server first cleans up after ten minutes, so the test runs its cleaner directly.
	cleaner := persistence.HistoryCleaner{}
	connect := func() *persistence.DB {
		store, err := persistence.OpenExternal(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}}})
		st.Must(t, err)
		return store.DB
	}
	clean := func() {
		store := connect()
		cleaner.DB, cleaner.Write = store, store.Apply
		st.Must(t, errors.Join(cleaner.Run(t.Context(), start.Add(rows/2*time.Second)), store.Close()))
	}
	measure("the cleanup of half the rows by age", 2*rows, clean)
	cleaner.Keep = keep
	measure("the cleanup of the rest by versions", 4*rows, clean)
	if database.Of(db) == database.PostgreSQL {
		// Remove the index entries of the deleted rows, as autovacuum does between two cleanups.
		_, err := db.DB("nacos").ExecContext(t.Context(), "VACUUM ANALYZE his_config_info")
		st.Must(t, err)
	}
	catalog := measure("a connection", configs*keep, func() { st.Must(t, connect().Close()) }) // MySQL counts the rows of its catalog too
	measure("the next cleanup", catalog+configs*keep/4, clean)
	var left int
	st.Must(t, db.DB("nacos").QueryRowContext(t.Context(), "SELECT COUNT(*) FROM his_config_info WHERE data_id LIKE 'busy%'").Scan(&left))
	st.Equal(t, "remaining rows", left, configs*keep)
}

// visitConsole sends the requests with which the console's pages load.
func (c client) visitConsole(t *testing.T, namespace string) {
	t.Helper()
	ago := func(d time.Duration) string { return strconv.FormatInt(time.Now().Add(-d).UnixMilli(), 10) }
	const config = "?groupName=G&dataId=app"
	pages := strings.Fields(`audit backups callers?serviceName=a capabilities clients cluster config/rollouts configs fleet health-map instances leader listeners
		login-policy me metrics namespace/policies overview pending prefs recycle releases services services/activity?serviceName=a sessions settings switches
		teams timeline timeline?name=app timeline?name=busy1 timeline?name=unknown timeline?user=nobody tokens topology search?kinds=deleted&q=gone`)
	pages = append(pages, "config"+config, "config/versions"+config, "config/convergence"+config, "config/usedby"+config,
		"config/version"+config+"&nid="+cmp.Or(map[string]string{"prod": "2"}[namespace], "4"), "config/versions?groupName=G&dataId=busy1",
		"timeline?from="+ago(2*time.Hour), "timeline?from="+ago(7*24*time.Hour), "timeline?from="+ago(244*time.Hour)+"&to="+ago(240*time.Hour),
		"marks?from="+ago(24*time.Hour)+"&to="+ago(0), "timemachine?at="+ago(30*time.Minute))
	for _, page := range pages {
		path, query, _ := strings.Cut(page, "?")
		if body := c.expect(t, "GET "+consoleAPI+path+"?namespaceId="+namespace+"&"+query, `"code":0`); strings.Contains(body, `"lacking":"`) {
			t.Errorf("%s is incomplete: %.300s", page, body)
		}
	}
	for _, path := range []string{"core/doctor", "governance/sla/list", "governance/rule/list", "governance/card/list", "governance/findings", "governance/alarm/list", "cs/history/list" + config + "&pageNo=1&pageSize=9"} {
		c.expect(t, "GET /v3/admin/"+path, `"code":0`)
	}
	c.expect(t, "GET /v1/cs/history/previous?group=G&dataId=app&tenant=prod&id=1", `"dataId":"app"`)
}

// expect sends a request such as "GET /path?query", which must succeed with a body that contains want.
func (c client) expect(t *testing.T, request, want string) string {
	t.Helper()
	method, target, _ := strings.Cut(request, " ")
	r := apiRequest{method: method, path: target}
	if method != http.MethodGet {
		r.path, r.form, _ = strings.Cut(target, "?")
	}
	status, body := c.send(t, r)
	if status != http.StatusOK || !strings.Contains(body, want) {
		t.Errorf("%s: %d %.300s, want %s", request, status, body, want)
	}
	return body
}

// rowsRead returns the database's count of rows read. Pharos must be disconnected, because
// PostgreSQL delays the counts of open connections. For the same reason, it ends the test's own
// connections, whose scans would otherwise be added to a later step.
func rowsRead(t *testing.T, s database.Server) (total int) {
	t.Helper()
	db := s.DB("nacos")
	if database.Of(s) == database.MariaDB {
		for _, kind := range []string{"key", "next", "prev", "rnd_next"} {
			var n int
			st.Must(t, db.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Handler_read_"+kind+"'").Scan(new(string), &n))
			total += n
		}
		return total
	}
	const otherConnections = " FROM pg_stat_activity WHERE usename = current_user AND pid <> pg_backend_pid()"
	_, err := db.ExecContext(t.Context(), "SELECT pg_terminate_backend(pid)"+otherConnections+" AND application_name NOT ILIKE 'pharos%'")
	st.Must(t, err)
	wait.Equal(t, "other connections", 0, func() (n int) {
		st.Must(t, db.QueryRowContext(t.Context(), "SELECT COUNT(*)"+otherConnections).Scan(&n))
		return n
	})
	st.Must(t, db.QueryRowContext(t.Context(), "SELECT seq_tup_read + (SELECT SUM(idx_tup_read) FROM pg_stat_user_indexes i WHERE i.relid = t.relid)"+
		" FROM pg_stat_user_tables t WHERE relname = 'his_config_info'").Scan(&total))
	return total
}
