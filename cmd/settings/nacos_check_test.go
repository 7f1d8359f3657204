package settings_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// A first startup fails if Nacos would use data or settings that Pharos cannot. Settings that change
// neither storage nor authentication are only listed.
func TestNacosMigrationWarnings(t *testing.T) {
	const derby = "data/derby-data/service.properties"
	for _, tt := range []struct {
		env           string
		files         files
		sign, ignored string
	}{
		// Storage.
		{env: mysqlEnv + clusterEnv + "SPRING_DATASOURCE_PLATFORM=derby", sign: "SPRING_DATASOURCE_PLATFORM=mysql"},
		{files: files{mainFile: databaseURL}, ignored: "only if spring.sql.init.platform is set"},
		{env: mysqlEnv + "SPRING_DATASOURCE_PLATFORM=mysql", files: files{mainFile: "db.url.1=jdbc:mysql://replica/nacos"}, ignored: "set db.num=2"},
		{files: files{mainFile: "nacos.plugin.datasource." + databaseURL}, sign: "application.properties:1"},
		{files: files{mainFile: "spring.datasource.url=jdbc:mysql://u:hush@db/nacos"}, sign: "application.properties:1"},
		{env: "MODE=standalone;PGSQL_URL=jdbc:postgresql://db/nacos", sign: "SPRING_DATASOURCE_PLATFORM=postgresql"},
		{env: "MODE=standalone;STORE=jdbc:postgresql://db/nacos", sign: "environment STORE"},
		{env: "MODE=standalone;STORE=jdbc:postgresql://db/nacos;EMBEDDED_STORAGE=embedded"},
		{env: "STORE=jdbc:postgresql://db/shop"},
		{files: files{derby: ""}, sign: "derby-data"},
		{env: "PHAROS_DATA=elsewhere", files: files{derby: ""}, sign: "derby-data"},
		{env: "JAVA_OPT=-Dnacos.home=old", files: files{"old/" + derby: ""}, sign: "derby-data"},
		{env: "BASE_DIR=old", files: files{"old/" + derby: ""}, sign: "derby-data"},
		{env: "PHAROS_DATA_IGNORE_DERBY=true", files: files{derby: ""}},
		{env: mysqlEnv + "SPRING_DATASOURCE_PLATFORM=mysql", files: files{derby: ""}},

		// Deployment.
		{env: "NACOS_DEPLOYMENT_TYPE=console", sign: "environment NACOS_DEPLOYMENT_TYPE"},
		{env: "JAVA_OPT=-Dnacos.deployment.type=console", sign: "JAVA_OPT"},
		{files: files{mainFile: "nacos.deployment.type=console"}, sign: "application.properties:1"},
		{env: "NACOS_DEPLOYMENT_TYPE=server", files: files{mainFile: "nacos.deployment.type=console"}},
		{files: files{"plugins/peer-finder/plugin.sh": ""}, sign: "peer-finder"},
		{env: "MODE=standalone", files: files{"plugins/peer-finder/plugin.sh": ""}},
		{env: "SERVICE_NAME=a;POD_NAMESPACE=b;DOMAIN_NAME=c", files: files{"plugins/peer-finder/plugin.sh": ""}},
		{files: files{mainFile: "server.ssl.key-store=nacos.p12"}, sign: "key store"},

		// Settings files that cannot be read, or whose precedence is unknown.
		{env: "BASE_DIR=old", files: files{"old/" + mainFile: loginOn, mainFile: ""}, sign: "BASE_DIR"},
		{env: "BASE_DIR=old;PHAROS_CONFIG=old/conf", files: files{"old/" + mainFile: ""}},
		{env: "SPRING_CONFIG_NAME=application,custom"},
		{env: "SPRING_CONFIG_LOCATION=/absent/", sign: "SPRING_CONFIG_LOCATION"},
		{files: files{mainFile: "spring.config.import=classpath:db.properties"}, sign: "classpath:db.properties"},
		{files: files{mainFile: "spring.config.import=optional:configserver:http://u:hush@config"}, sign: "configserver"},
		{files: files{mainFile: "spring.profiles.active=site"}, sign: "application-site.properties"},
		{files: files{mainFile: "spring.profiles.active=site\n" + databaseKeys}},
		{files: files{mainFile: "nacos.core.auth.enabled=false", "conf/custom.properties": loginOn}, sign: "custom.properties:1"},

		// Settings that grant no extra access when ignored.
		{env: "NACOS_AUTH_ALLOW_ANONYMOUS_AI_ENABLED=true", ignored: "ANONYMOUS_AI"},
		{env: "NACOS_AUTH_ENABLED=true", ignored: "NACOS_AUTH_ENABLED"},
		{env: "NACOS_EXT_PLUGIN_DIRS=/plugins", ignored: "NACOS_EXT_PLUGIN_DIRS"},
		{env: "JVM_XMS=1g;NACOS_DEBUG=y;BASE_DIR=/home/nacos;NACOS_USER=nacos"},
		{env: "PHAROS_TAKEOVER=false", ignored: "PHAROS_TAKEOVER"},
		{files: files{"init.d/custom.properties": "management.endpoints.web.exposure.include=*\nserver.prot=1"}, ignored: "server.prot (init.d/custom.properties:2)\nmanagement."},
	} {
		t.Run(fmt.Sprint(tt.env, tt.files), func(t *testing.T) {
			l := setup{tt.env, tt.files}.mustLoad(t)
			if got := join(l.Former); (got == "") != (tt.sign == "") || !strings.Contains(got, tt.sign) || strings.Contains(got, "hush") {
				t.Errorf("signs %q, want %q", got, tt.sign)
			}
			if got := strings.Join(l.Ignored, "\n"); !strings.Contains(got, tt.ignored) {
				t.Errorf("ignored %q, want %q", got, tt.ignored)
			}
		})
	}
}

// Unsupported Nacos options must be rejected rather than misinterpreted.
func TestUnsupportedNacosOptionsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tt := range []struct{ args, env string }{
		{args: "-p embedded"},
		{args: "-c a:8848,b:8848"},
		{args: "-d console"},
		{args: "-s nacos-server"},
		{env: "FUNCTION_MODE=ai"},
		{env: "MODE=single"},
		{env: "PHAROS_MODE=ha;NACOS_SERVERS=a b c"},
		{env: "NACOS_AUTH_SYSTEM_TYPE=oidc"},
		{env: "SPRING_DATASOURCE_PLATFORM=oracle;DB_URL_0=jdbc:oracle:thin:@db:1521:XE"},
		{env: "SPRING_DATASOURCE_PLATFORM=postgresql"},
		{env: "SPRING_DATASOURCE_PLATFORM=postgresql;MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos"},
		{env: "SPRING_DATASOURCE_PLATFORM=mysql;DB_URL_0=jdbc:postgresql://db/nacos"},
		{env: "SPRING_DATASOURCE_PLATFORM=mysql;MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos;MYSQL_DATABASE_NUM=3"},
	} {
		if _, err := settings.Load(strings.Fields(tt.args), strings.Split(tt.env, ";")); err == nil {
			t.Errorf("%s%s is accepted", tt.args, tt.env)
		}
	}
}

func TestNacosTimeZone(t *testing.T) {
	image := "Asia/Shanghai"
	if name, _ := time.Now().Zone(); name != "UTC" { // as with a mounted /etc/localtime
		image = ""
	}
	for env, want := range map[string]string{
		"":                                       "",
		"TIME_ZONE=Asia/Shanghai":                image,
		"TIME_ZONE=Asia/Shanghai;TZ=UTC":         "",
		"TZ=UTC;JAVA_OPT=-Duser.timezone=GMT+08": "GMT+08",
	} {
		if got := mustLoad(t, "", nil, strings.Split(env, ";")).Settings.Storage.Zone; got != want {
			t.Errorf("%s: %q, want %q", env, got, want)
		}
	}
}
