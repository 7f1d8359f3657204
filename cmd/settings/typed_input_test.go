package settings_test

import (
	"strings"
	"testing"
)

func TestSettingsAsPeopleTypeThem(t *testing.T) {
	const yml, logins, db = "conf/application.yml", "embedded, clients, console", "mysql://db:3306/nacos"
	for _, tt := range []struct {
		name string
		setup
		want, note string
	}{
		{"address as host mode", setup{env: "PREFER_HOST_MODE=10.0.0.1"}, "embedded", `PREFER_HOST_MODE="10.0.0.1"`},
		{"platform empty", setup{env: "SPRING_DATASOURCE_PLATFORM=empty"}, "embedded", "SPRING_DATASOURCE_PLATFORM"},
		{"platform empty in a placeholder", setup{"SPRING_DATASOURCE_PLATFORM=empty", files{mainFile: "spring.sql.init.platform=${SPRING_DATASOURCE_PLATFORM}"}}, "embedded", "PLATFORM"},
		{"platform empty in a cluster", setup{env: mysqlEnv + clusterEnv + "SPRING_DATASOURCE_PLATFORM=empty"}, db + ", cluster", "PLATFORM"},
		{"unknown storage", setup{env: mysqlEnv + "EMBEDDED_STORAGE=mysql"}, db, "EMBEDDED_STORAGE"},
		{"unknown function", setup{env: "FUNCTION_MODE=config,naming"}, "embedded", "FUNCTION_MODE"},
		{"unknown mode with members", setup{env: "MODE=ha;NACOS_SERVERS=a b c"}, "embedded, cluster", `MODE="ha"`},

		{"no-break space after a colon", setup{files: files{yml: "nacos.core.auth:\n  enabled:\u00a0true"}}, logins, ""},
		{"no-break spaces as indentation", setup{files: files{yml: "nacos.core.auth:\n\u00a0\u00a0enabled: true"}}, logins, ""},
		{"no-break spaces in properties", setup{files: files{mainFile: "nacos.core.auth.enabled\u00a0=\u00a0true"}}, logins, ""},
		{"no-break space before a comment", setup{files: files{mainFile: "\u00a0#" + loginOn}}, "embedded", ""},
		{"zero-width space in a name", setup{files: files{mainFile: "\u200b" + loginOn}}, "embedded", "invisible character U+200B"},
		{"no-break space in a password", setup{mysqlEnv, files{yml: "db.user: u\ndb.password: a:\u00a0b"}}, db + " u a:\u00a0b", ""},
		{"CR in cluster.conf", setup{files: files{"conf/cluster.conf": "# nodes\ra\rb\r"}}, "embedded, cluster", ""},
		{"CR between documents", setup{files: files{mainFile: loginOn + "\r#---\rspring.profiles=test\r"}}, logins, ""},
		{"trailing spaces", setup{env: "MYSQL_SERVICE_HOST=db ;MYSQL_SERVICE_PORT= ;MYSQL_SERVICE_DB_NAME=nacos\r"}, db, ""},
		{"trailing spaces in a placeholder", setup{"HOST=db ", files{mainFile: "spring.sql.init.platform=mysql\ndb.url.0=jdbc:mysql://${HOST}:3306/nacos"}}, db, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := tt.mustLoad(t)
			if got := describe(l); got != tt.want || len(l.Former) > 0 {
				t.Errorf("got %q, want %q; fatal: %v", got, tt.want, l.Former)
			}
			if got := strings.Join(l.Ignored, "\n"); (got == "") != (tt.note == "") || !strings.Contains(got, tt.note) {
				t.Errorf("notes %q, want %q", got, tt.note)
			}
		})
	}
}

// Releases up to 0.5.0 read this file as one comment.
func TestClusterConfWithCRKeepsTheMembersOfAnExistingServer(t *testing.T) {
	const db = "data/pharos.db"
	for _, tt := range []struct {
		name string
		setup
		standalone, applied bool
	}{
		{"standalone data", setup{files: files{db: ""}}, true, false},
		{"members in the settings file", setup{files: files{mainFile: "nacos.member.list=x,y"}}, false, false},
		{"conversion to a cluster", setup{"MODE=cluster", files{db: ""}}, false, true},
		{"restart of a cluster node", setup{files: files{db: "", "data/raft/log": ""}}, false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.files["conf/cluster.conf"] = "# nodes\ra\rb\r"
			l := tt.mustLoad(t)
			c, noted := l.Settings.Cluster, strings.Contains(strings.Join(l.Ignored, "\n"), "CR line ends")
			if c.Standalone != tt.standalone || (c.ConfFile != "") != tt.applied || noted == tt.applied {
				t.Errorf("standalone %t, cluster.conf %q, notes %q", c.Standalone, c.ConfFile, l.Ignored)
			}
		})
	}
}
