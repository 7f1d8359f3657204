package settings_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Settings that only Spring reads cause a warning, and do not stop the startup.
func TestSkippedSettingsAreNamed(t *testing.T) {
	const imports, other = "spring.config.import=optional:", "config/application.properties"
	for _, tt := range []struct {
		env   string
		files files
		want  string
	}{
		{files: files{other: loginOn}, want: "in " + other + ", which"},
		{files: files{"application.yml": "a: b"}, want: "application.yml"},
		{env: "SPRING_PROFILES_ACTIVE=prod", files: files{"config/a/application-prod.yaml": "a: b"}, want: "config/a/application-prod.yaml"},
		{env: "BASE_DIR=old", files: files{"old/" + other: loginOn}, want: "old/" + other},
		{env: "PHAROS_CONFIG=old/conf", files: files{"old/" + mainFile: "", "old/" + other: loginOn}, want: "old/" + other},
		{files: files{mainFile: imports + "configtree:m/*/", "m/auth/key": "true"}, want: "m/auth"},
		{files: files{mainFile: imports + "file:m/*/", "m/a/application.properties": loginOn}, want: "m/a/application.properties"},
		{env: "BASE_DIR=old", files: files{"old/" + mainFile: imports + "file:m/*/db.yml", "old/m/a/db.yml": "a: b"}, want: "old/m/a/db.yml"},
		{env: "SPRING_CONFIG_IMPORT=optional:file:${SITE}/", want: "${SITE}"},
		{env: "SPRING_PROFILES_INCLUDE=a", files: files{mainFile: "spring.profiles.include=a,b"}, want: "(application-b)"},
		{files: files{mainFile: "a=b\n#---\nspring.config.activate.on-cloud-platform=kubernetes"}, want: mainFile + ":3"},

		{files: files{mainFile: imports + "file:" + other, other: loginOn}},
		{files: files{mainFile: imports + "file:m/*/", "m/a/notes.txt": "", "m/..1/application.yml": "a: b"}},
		{files: files{"config/application-test.properties": loginOn}},
		{env: "PHAROS_CONFIG=my.conf", files: files{"my.conf": "", other: loginOn}},
		{env: "SPRING_CONFIG_LOCATION=conf/", files: files{mainFile: "", other: loginOn}},
	} {
		t.Run(fmt.Sprint(tt.env, tt.files), func(t *testing.T) {
			l := setup{tt.env, tt.files}.mustLoad(t)
			if got := filepath.ToSlash(join(l.Skipped)); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) || len(l.Former) > 0 {
				t.Errorf("warnings %q, want %q; fatal: %v", got, tt.want, l.Former)
			}
		})
	}
}

func TestSkippedDatabaseStopsTheFirstStartup(t *testing.T) {
	const other = "config/application.properties"
	for _, tt := range []struct {
		env   string
		files files
		want  string
	}{
		{files: files{other: databaseKeys}, want: other + ":2"},
		{files: files{"application.yml": "db:\n  url:\n  - jdbc:mysql://db/nacos"}, want: "application.yml"},
		{files: files{mainFile: databaseURL, other: "spring.datasource.platform=mysql"}, want: other + ":1"},

		{files: files{other: "spring.sql.init.platform=h2\nspring.datasource.url=jdbc:h2:mem:shop"}},
		{files: files{mainFile: databaseKeys, other: databaseKeys}},
		{env: "EMBEDDED_STORAGE=embedded", files: files{other: databaseKeys}},
	} {
		t.Run(fmt.Sprint(tt.env, tt.files), func(t *testing.T) {
			l := setup{tt.env, tt.files}.mustLoad(t)
			if got := filepath.ToSlash(join(l.Former)); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
				t.Errorf("fatal warnings %q, want %q", got, tt.want)
			}
		})
	}
}
