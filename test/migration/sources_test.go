package migration

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

func longHistory() map[string]string {
	return map[string]string{"nacos.config.retention.days": "36500"}
}

// Databases written by real Nacos servers are migrated to an empty MySQL database and compared with
// SQL queries.
func TestDatabases(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t, mariadb.Plain()...)
	for _, version := range need.Size([]string{"2.5.1"}, []string{"2.5.1", "2.0.3", "3.0.3"}) {
		t.Run(version, func(t *testing.T) {
			suffix := strings.ReplaceAll(version, ".", "")
			old, moved := db.Create("old"+suffix), db.Create("moved"+suffix)
			db.Load(old, filepath.Join(server.Root(), "persistence/testdata/mysql/nacos-"+version+".sql"))
			_, err := db.DB(old).ExecContext(t.Context(), "UPDATE users SET enabled = 0 WHERE username <> 'nacos' ORDER BY username LIMIT 1")
			must(t, err)
			source, target := db.Settings(old), db.Settings(moved)
			maps.Copy(target, longHistory())
			fresh := start(t, target).withAdmin()
			d := newWorkspace(t, "PHAROS_SERVER="+fresh.URL(""), "PHAROS_PASSWORD="+password, "PHAROS_DB_PASSWORD="+source["db.password.0"])
			d.run("migrate --from "+source["db.url.0"]+" --db-user "+source["db.user.0"], 0, "kept: user nacos: differs in password", ", gray ")

			const key = "NULLIF(NULLIF(tenant_id, 'public'), ''), group_id, data_id, MD5(content)"
			for _, query := range []string{
				key + ", md5, NULLIF(c_desc, ''), NULLIF(app_name, '')) FROM config_info",
				key + ", op_type, gmt_modified, src_user) FROM his_config_info WHERE (tenant_id, group_id, data_id) IN" +
					" (SELECT tenant_id, group_id, data_id FROM config_info WHERE tenant_id <> '' OR DATABASE() NOT LIKE '%old303%')",
				"data_id, tag_name) FROM config_tags_relation", "tenant_id, tenant_name) FROM tenant_info",
				"username, password, enabled) FROM users WHERE username <> 'nacos'", "username, role) FROM roles", "role, resource, action) FROM permissions",
			} {
				want, got := queryRows(t, db, old, query), queryRows(t, db, moved, query)
				if lost := slices.DeleteFunc(slices.Clone(want), func(row string) bool { return slices.Contains(got, row) }); len(lost) > 0 || len(want) == 0 {
					t.Errorf("%s: of %d rows these are lost: %q", query, len(want), lost)
				}
			}
		})
	}
}

func queryRows(t *testing.T, db *mariadb.Server, name, query string) (all []string) {
	t.Helper()
	rows, err := db.DB(name).QueryContext(t.Context(), "SELECT CONCAT_WS('|', "+query)
	must(t, err)
	defer func() { must(t, rows.Close()) }()
	for rows.Next() {
		all = append(all, "")
		must(t, rows.Scan(&all[len(all)-1]))
	}
	must(t, rows.Err())
	return all
}

// testdata/derby was exported from Nacos 2.5.1 as the manual describes.
func TestExports(t *testing.T) {
	t.Parallel()
	const content = "a: \"中\",\r\nb: 2\n"
	fresh := start(t, longHistory()).withAdmin()
	d := newWorkspace(t, "PHAROS_SERVER="+fresh.URL(""), "PHAROS_PASSWORD="+password)
	must(t, os.CopyFS(d.dir, os.DirFS("testdata")))
	d.run("migrate --from derby", 0, "equal: namespace 1, config 2, gray 2, user 1, role 2, permission 1")
	fresh.awaitConfig("app.yaml&tenant=shop", content)
	fresh.awaitConfig("app.yaml&tenant=shop&tag=blue", "tagged")
	checkContains(t, fresh.do("GET /v1/cs/history?search=accurate&tenant=shop&group=DEFAULT_GROUP&dataId=app.yaml"), `"opType":"U"`)
	checkContains(t, fresh.do("POST /v1/auth/login?username=ann&password=annpass1"), "accessToken")
	if user := fresh.do("GET /v3/admin/core/transfer/record?kind=user&name=ann"); strings.Contains(user, "$2") {
		t.Errorf("a hash is answered: %s", user)
	}

	d.write("zips/copy/export.zip", fresh.do("GET /v1/cs/configs?exportV2=true&tenant=shop&ids="))
	d.run("migrate --from zips", 0, "not transferred: config history, config rollouts", "equal: namespace 1, config 1")
	fresh.awaitConfig("app.yaml&tenant=copy", content)
	fresh.awaitConfig("app.yaml&tenant=shop", content) // kept, although this export does not contain it

	d.write("derby/config_info.csv", `1,"cut off`)
	d.run("migrate --from derby", 1, "config_info.csv")
}
