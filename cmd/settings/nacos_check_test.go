package settings_test

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// The rows follow distribution/bin/startup.sh of Nacos, and build/bin/docker-startup.sh,
// build/conf/application.properties and build/Dockerfile of its images from 1.4 to 3.2.
func TestNacosMigrationWarnings(t *testing.T) {
	const (
		mysql   = "MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos;"
		cluster = "MODE=cluster;NACOS_SERVERS=a b c;"
		login   = "nacos.core.auth.enabled=true"
		url     = "db.url.0=jdbc:mysql://db/nacos"
	)
	for _, tt := range []struct{ env, file, content, sign, ignored string }{
		// Storage.
		{env: mysql + cluster, sign: "MYSQL_SERVICE_HOST"},
		{env: mysql, sign: "SPRING_DATASOURCE_PLATFORM=mysql"},
		{env: mysql + "MODE=standalone"},
		{env: mysql + cluster + "EMBEDDED_STORAGE=embedded"},
		{env: mysql + cluster + "SPRING_DATASOURCE_PLATFORM=mysql"},
		{env: cluster + "MYSQL_SERVICE_HOST=10.96.0.12"},
		{env: cluster + "MYSQL_MASTER_SERVICE_HOST=db;MYSQL_MASTER_SERVICE_DB_NAME=nacos", sign: "MYSQL_MASTER_SERVICE_HOST"},
		{env: cluster, file: "conf/application.properties", content: url, sign: "application.properties:1"},
		{env: cluster, file: "conf/application.properties", content: "db.url.0=jdbc:mysql://${MYSQL_SERVICE_HOST}/x"},
		{file: "conf/application.properties", content: url},
		{env: cluster + "DB_URL_0=jdbc:postgresql://db/nacos", sign: "SPRING_DATASOURCE_PLATFORM=postgresql"},
		{env: cluster + "DB_URL_0=jdbc:postgresql://db/nacos;SPRING_DATASOURCE_PLATFORM=postgresql"},
		{file: "conf/application.properties", content: "nacos.plugin.datasource." + url, sign: "Nacos 3.3", ignored: "nacos.plugin.datasource.db.url.0"},
		{file: "data/derby-data/service.properties", sign: "derby-data"},
		{env: "PHAROS_DATA=elsewhere", file: "data/derby-data/service.properties", sign: "derby-data"},
		{env: "JAVA_OPT=-Dnacos.home=old", file: "old/data/derby-data/service.properties", sign: "derby-data"},
		{env: "PHAROS_DATA_IGNORE_DERBY=true", file: "data/derby-data/service.properties"},
		{env: mysql + "SPRING_DATASOURCE_PLATFORM=mysql", file: "data/derby-data/service.properties"},
		{env: "JAVA_OPT=-Dspring.datasource.platform=mysql", sign: "spring.sql.init.platform"},
		{env: cluster + "JAVA_OPT_EXT=--" + url, sign: "db.url.0"},
		{env: mysql + "SPRING_DATASOURCE_PLATFORM=mysql;JAVA_OPT=-Ddb.password=hush", sign: "db.password.0"},
		{env: cluster + "JAVA_OPT=-Dnacos.standalone=true", sign: "nacos.standalone"},
		{env: "JAVA_OPT=-Dnacos.member.list=a,b,c", sign: "nacos.member.list"},
		{env: "BASE_DIR=old", file: "old/data/derby-data/service.properties", sign: "derby-data"},
		{env: "NACOS_DEPLOYMENT_TYPE=console", sign: "environment NACOS_DEPLOYMENT_TYPE"},
		{env: "JAVA_OPT=-Dnacos.deployment.type=console", sign: "JAVA_OPT"},
		{file: "conf/application.properties", content: "nacos.deployment.type=console", sign: "application.properties:1"},
		{env: "NACOS_DEPLOYMENT_TYPE=server", file: "conf/application.properties", content: "nacos.deployment.type=console"},
		{env: "NACOS_DEPLOYMENT_TYPE=merged"},
		{file: "plugins/peer-finder/plugin.sh", sign: "peer-finder"},
		{env: "MODE=standalone", file: "plugins/peer-finder/plugin.sh"},
		{env: "SERVICE_NAME=a;POD_NAMESPACE=b;DOMAIN_NAME=c", file: "plugins/peer-finder/plugin.sh"},

		// Authentication.
		{env: "CUSTOM_NACOS_MEMORY=-Xmx1g -D" + login, sign: "CUSTOM_NACOS_MEMORY"},
		{env: "JAVA_OPT=-Xss1m -D" + login, sign: "JAVA_OPT"},
		{env: "JAVA_OPT_EXT=--" + login, sign: "JAVA_OPT_EXT"},
		{env: "JAVA_TOOL_OPTIONS=-D" + login, sign: "JAVA_TOOL_OPTIONS"},
		{env: "JDK_JAVA_OPTIONS='-D" + login + "'", sign: "JDK_JAVA_OPTIONS"},
		{env: "_JAVA_OPTIONS=-D" + login, sign: "_JAVA_OPTIONS"},
		{env: `SPRING_APPLICATION_JSON={"nacos":{"core.auth":{"enabled":true}}}`, sign: "SPRING_APPLICATION_JSON"},
		{file: "init.d/custom.properties", content: login, sign: "custom.properties:1"},
		{file: "init.d/application.properties", content: login, sign: "init.d"},
		{file: "conf/custom.properties", content: login, sign: "custom.properties:1"},
		{file: "conf/custom.properties", content: `a=\u12`, sign: "cannot be read"},
		{env: "JAVA_OPT=-D" + login, file: "conf/application.properties", content: "nacos.core.auth.enabled=false", sign: "JAVA_OPT"},
		{env: "JAVA_OPT=-Dnacos.core.auth.system.type=ldap", sign: "system.type"},
		{env: "JAVA_OPT=-Dnacos.core.auth.default.token.secret.key=hush", sign: "secret.key"},
		{env: "JAVA_OPT=-Dnacos.remote.server.rpc.tls.mutualAuthEnable=true", sign: "mutualAuthEnable"},
		{env: "NACOS_AUTH_ENABLE=true;JAVA_OPT=-D" + login},
		{env: "PHAROS_NACOS_CORE_AUTH_ENABLED=false;JAVA_OPT=-D" + login},

		// Additional settings files.
		{env: "BASE_DIR=old", file: "old/conf/application.properties", content: login, sign: "BASE_DIR"},
		{env: "BASE_DIR=old;PHAROS_CONFIG=old/conf", file: "old/conf/application.properties"},
		{env: "BASE_DIR=.", file: "conf/application.properties"},
		{env: "JAVA_OPT_EXT=--spring.config.name=prod", sign: "spring.config.name"},
		{env: "SPRING_CONFIG_NAME=application,custom"},
		{env: "JAVA_OPT_EXT=--spring.config.additional-location=/etc/nacos/", sign: "additional-location"},
		{env: "SPRING_CONFIG_LOCATION=/etc/nacos/", sign: "SPRING_CONFIG_LOCATION"},
		{env: "SPRING_PROFILES_ACTIVE=prod", file: "conf/application-prod.properties", sign: "spring.profiles.active"},
		{env: "SPRING_PROFILES_ACTIVE=prod"},

		// Settings that grant no extra access when ignored.
		{env: "NACOS_AUTH_ALLOW_ANONYMOUS_AI_ENABLED=true", ignored: "ANONYMOUS_AI"},
		{env: "NACOS_EXT_PLUGIN_DIRS=/plugins", ignored: "NACOS_EXT_PLUGIN_DIRS"},

		// Settings that affect neither storage nor authentication.
		{env: "JAVA_OPT=-Xmx2g --add-opens=java.base/java.lang=ALL-UNNAMED -Dnacos.standalone=true -Dnacos.member.list= -D --", ignored: "nacos.standalone"},
		{env: "JAVA_OPT=-Dnacos.core.auth.enabled=false", ignored: "JAVA_OPT"},
		{env: "JAVA_OPT=-Dserver.port=8858", ignored: "JAVA_OPT"},
		{env: "JVM_XMS=1g;NACOS_DEBUG=y;BASE_DIR=/home/nacos;NACOS_USER=nacos"},
		{file: "init.d/custom.properties", content: "management.endpoints.web.exposure.include=*"},
	} {
		t.Run(tt.env+" "+tt.file, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			if tt.file != "" {
				write(t, dir, tt.file, tt.content)
			}
			l, err := settings.Load(nil, strings.Split(tt.env, ";"))
			if err != nil {
				t.Fatal(err)
			}
			var signs []string
			for _, s := range l.Former {
				signs = append(signs, s.What, s.Cure)
			}
			got := strings.Join(signs, "\n")
			if (got == "") != (tt.sign == "") || !strings.Contains(got, tt.sign) || strings.Contains(got, "hush") {
				t.Errorf("signs %q, want %q", got, tt.sign)
			}
			if !strings.Contains(strings.Join(l.Ignored, "\n"), tt.ignored) {
				t.Errorf("ignored %q, want %q", l.Ignored, tt.ignored)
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
		{env: "NACOS_AUTH_SYSTEM_TYPE=oidc"},
		{env: "SPRING_DATASOURCE_PLATFORM=oracle;DB_URL_0=jdbc:oracle:thin:@db:1521:XE"},
		{env: "SPRING_DATASOURCE_PLATFORM=postgresql"},
		{env: "SPRING_DATASOURCE_PLATFORM=postgresql;MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos"},
		{env: "SPRING_DATASOURCE_PLATFORM=mysql;DB_URL_0=jdbc:postgresql://db/nacos"},
		{env: "SPRING_DATASOURCE_PLATFORM=mysql;MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos;MYSQL_DATABASE_NUM=2"},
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
