package settings_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

func TestOnlyProductionNeedsAnAuthChoice(t *testing.T) {
	for env, want := range map[string]bool{
		"":                                  false,
		"NACOS_SERVERS=a b;MODE=standalone": false,
		mysqlEnv + "MODE=standalone":        false,

		"NACOS_SERVERS=a b":        true,
		"MODE=cluster":             true,
		"PHAROS_JOIN=a":            true,
		"PHAROS_CLUSTER_DNS=nodes": true,
		"NACOS_CORE_MEMBER_LOOKUP_TYPE=address-server": true,
		"SERVICE_NAME=a;POD_NAMESPACE=b;DOMAIN_NAME=c": true,
		mysqlEnv: true,

		// These settings say nothing about clients.
		mysqlEnv + "NACOS_AUTH_ADMIN_PASSWORD=first-Lamp-17":                     true,
		mysqlEnv + "NACOS_AUTH_ADMIN_ENABLE=true;NACOS_AUTH_CONSOLE_ENABLE=true": true,
		mysqlEnv + "NACOS_PLUGIN_AUTH_TYPE=nacos":                                true,
		mysqlEnv + "NACOS_AUTH_ENABLE=;PHAROS_AUTH_MODE=":                        true,

		mysqlEnv + "NACOS_AUTH_ENABLE=true":     false,
		mysqlEnv + "NACOS_AUTH_ENABLE=false":    false,
		clusterEnv + "PHAROS_AUTH_MODE=observe": false,
	} {
		if got := (setup{env: env}).mustLoad(t).Settings.NeedsAuthChoice(); got != want {
			t.Errorf("%s: got %t, want %t", env, got, want)
		}
	}
}

func TestAuthChoicesHaveTheFormOfTheInstallation(t *testing.T) {
	const (
		enforceLine = `"nacos.core.auth.enabled=true" to ` + mainFile
		observeLine = `"pharos.auth.mode=observe" to ` + mainFile
	)
	for _, tt := range []struct {
		name string
		setup
		enforce, observe string
	}{
		{"file", setup{"MODE=standalone", files{mainFile: databaseKeys}}, enforceLine, observeLine},
		{"imported file", setup{files: files{mainFile: "spring.config.import=db.properties", "conf/db.properties": databaseKeys}}, enforceLine, observeLine},
		{"only cluster.conf", setup{files: files{"conf/cluster.conf": "a\nb\n"}}, enforceLine, observeLine},
		{
			"YAML",
			setup{files: files{"conf/application.yml": "nacos.member.list: a,b"}},
			`"nacos.core.auth.enabled: true" to conf/application.yml`, `"pharos.auth.mode: observe" to conf/application.yml`,
		},
		{"variables", setup{mysqlEnv, files{mainFile: "server.port=8848"}}, "variable NACOS_AUTH_ENABLE=true", "variable PHAROS_AUTH_MODE=observe"},
		{"JVM option", setup{env: "JAVA_OPT=-Dnacos.member.list=a,b"}, "-Dnacos.core.auth.enabled=true to JAVA_OPT", "variable PHAROS_AUTH_MODE=observe"},
	} {
		t.Run(tt.name, func(t *testing.T) { checkAuthChoices(t, tt.mustLoad(t), tt.enforce, tt.observe) })
	}
	t.Run("flag", func(t *testing.T) {
		checkAuthChoices(t, mustLoad(t, "", []string{"--join", "a"}, nil), "--set nacos.core.auth.enabled=true", "--set pharos.auth.mode=observe")
	})
}

func checkAuthChoices(t *testing.T, l *settings.Loaded, enforce, observe string) {
	t.Helper()
	got := filepath.ToSlash(l.AuthChoiceError().Error())
	if !l.Settings.NeedsAuthChoice() || !strings.Contains(got, enforce) || !strings.Contains(got, observe) {
		t.Errorf("got %q, want %q and %q", got, enforce, observe)
	}
}
