package storage

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// Release 66254ba misdetected a Nacos 2 database as Nacos 3 because of a single stray row. The
// current version must start on such a database and report the mistake, and the suggested fix must
// work.
func TestLayoutMisdetectedByEarlierRelease(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	db, old := mariadb.Start(t), server.Release(t, "66254ba")
	for _, version := range []string{"2.0.3", "2.5.1"} {
		t.Run(version, func(t *testing.T) {
			name := db.Create("nacos")
			db.Load(name, filepath.Join(server.Root(), "persistence/testdata/mysql/nacos-"+version+".sql"))
			run := func(statement string) {
				if _, err := db.DB(name).ExecContext(t.Context(), statement); err != nil {
					t.Fatal(err)
				}
			}
			run("INSERT INTO config_info (data_id, group_id, tenant_id, content, md5, gmt_create, gmt_modified, src_user) VALUES" +
				" ('app', 'G', '', 'real', MD5('real'), '2020-01-01', '2020-01-01', 'ann'), ('app', 'G', 'public', 'stray', MD5('stray'), '2019-01-01', '2019-01-01', 'bob')")
			set := db.Settings(name)
			set["nacos.core.auth.enabled"] = "false"
			s := server.Start(t, server.Options{Binary: old, Settings: set})
			c := clientOf(s)
			c.checkContent(t, "app", "stray")
			status, body := c.publishWithRetry(t.Context(), "since", "kept")
			c.checkResponse(t, "publish", http.StatusOK, "true", status, body)

			restart := func(change func(*server.Options), app string, mistaken, hidden bool) {
				s.Stop()
				s.Change(change)
				s.Launch()
				s.WaitReady(wait.Limit)
				c.checkContent(t, "app", app)
				c.checkContent(t, "since", "kept")
				status, report := c.send(t, apiRequest{method: http.MethodGet, path: "/v3/admin/core/doctor"})
				if status != http.StatusOK || strings.Contains(report, `"check":"layout_mistaken"`) != mistaken || strings.Contains(report, `"check":"rows_hidden"`) != hidden {
					t.Fatalf("want layout_mistaken %v and rows_hidden %v: %d %s", mistaken, hidden, status, report)
				}
			}
			restart(func(o *server.Options) { o.Binary = "" }, "stray", true, true)
			restart(func(*server.Options) { s.Dir = t.TempDir() }, "stray", true, true)
			restart(func(o *server.Options) { o.Settings["pharos.db.layout"] = "2" }, "real", false, true)
			run("DELETE FROM config_info WHERE tenant_id = 'public'")
			restart(func(*server.Options) {}, "real", false, false)
		})
	}
}

func (c client) checkContent(t *testing.T, dataID, content string) {
	t.Helper()
	status, body := c.get(t.Context(), dataID)
	c.checkResponse(t, dataID, http.StatusOK, content, status, body)
}
