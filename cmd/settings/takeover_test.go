package settings_test

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

const (
	privateSecret = "cXVpZXQgaGFyYm9yIGxpZ2h0cywgc2V2ZW4gZ3VsbHMgYW5kIGEgYmVsbA=="

	mainFile     = "conf/application.properties"
	mysqlEnv     = "MYSQL_SERVICE_HOST=db;MYSQL_SERVICE_DB_NAME=nacos;"
	clusterEnv   = "MODE=cluster;NACOS_SERVERS=a b c;"
	loginOn      = "nacos.core.auth.enabled=true"
	databaseURL  = "db.url.0=jdbc:mysql://db/nacos"
	databaseKeys = "spring.sql.init.platform=mysql\n" + databaseURL + "\n"
)

type files map[string]string

// setup is the environment and the files of a Nacos server. Variables are separated by ";".
type setup struct {
	env   string
	files files
}

// load reads the setup in a new directory.
func (s setup) load(t *testing.T) (*settings.Loaded, error) {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir)
	for name, content := range s.files {
		write(t, dir, name, content)
	}
	return settings.Load(nil, strings.Split(s.env, ";"))
}

func (s setup) mustLoad(t *testing.T) *settings.Loaded {
	t.Helper()
	l, err := s.load(t)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// describe summarizes the storage and the authentication of a server.
func describe(l *settings.Loaded) string {
	s := &l.Settings
	parts := []string{"embedded"}
	if s.Storage.External() {
		parts = nil
	}
	for _, src := range s.Storage.Sources {
		url, _, _ := strings.Cut(strings.TrimPrefix(src.URL, "jdbc:"), "?")
		parts = append(parts, strings.TrimSpace(url+" "+src.User+" "+src.Password))
	}
	for _, p := range []struct {
		name string
		is   bool
	}{
		{"cluster", !s.Cluster.Standalone},
		{"clients", s.Auth.Client() == settings.AuthEnforce},
		{"console", s.Auth.ConsoleAPI() == settings.AuthEnforce && s.Auth.AdminAPI() == settings.AuthEnforce},
		{"ldap " + s.Auth.LDAP.UserDN, s.Auth.SystemType == "ldap"},
	} {
		if p.is {
			parts = append(parts, p.name)
		}
	}
	return strings.Join(parts, ", ")
}

func join(signs ...[]settings.Sign) string {
	var all []string
	for _, s := range slices.Concat(signs...) {
		all = append(all, s.What, s.Cure)
	}
	return strings.Join(all, "\n")
}

// A server uses the storage and the authentication that Nacos would use, whether or not it has run
// before. The rows follow the start scripts and settings files of Nacos and its images from 1.1 to 3.3.
func TestTakeover(t *testing.T) {
	const (
		db      = "mysql://db/nacos"
		imageDB = "mysql://db:3306/nacos"
		logins  = "embedded, clients, console"
	)
	for _, tt := range []struct {
		name string
		setup
		want string // the result of describe
	}{
		{"cluster without a platform", setup{env: mysqlEnv + clusterEnv}, imageDB + ", cluster"},
		{"default mode of the image", setup{env: mysqlEnv}, imageDB},
		{"standalone without a platform", setup{env: mysqlEnv + "MODE=standalone"}, "embedded"},
		{"embedded cluster", setup{env: mysqlEnv + clusterEnv + "EMBEDDED_STORAGE=embedded"}, "embedded, cluster"},
		{"Kubernetes service named mysql", setup{env: clusterEnv + "MYSQL_SERVICE_HOST=10.96.0.12"}, "embedded, cluster"},
		{"cluster.conf", setup{files: files{mainFile: databaseURL, "conf/cluster.conf": "a\nb\n"}}, db + ", cluster"},
		{"undefined placeholder", setup{clusterEnv, files{mainFile: "db.url.0=jdbc:mysql://${MYSQL_SERVICE_HOST}/x"}}, "embedded, cluster"},
		{"quoted empty platform", setup{files: files{mainFile: `spring.datasource.platform=${SPRING_DATASOURCE_PLATFORM:""}`}}, "embedded"},
		{
			"image 1.1",
			setup{env: clusterEnv + "MYSQL_DATABASE_NUM=2;MYSQL_MASTER_SERVICE_HOST=db;MYSQL_MASTER_SERVICE_DB_NAME=nacos;MYSQL_MASTER_SERVICE_USER=u;MYSQL_SLAVE_SERVICE_HOST=copy"},
			imageDB + " u, mysql://copy:3306/nacos u, cluster",
		},
		{"image 2.0.3 repeats its URL", setup{env: mysqlEnv + "MYSQL_DATABASE_NUM=2"}, imageDB + ", " + imageDB},
		{"image with a platform", setup{env: mysqlEnv + "SPRING_DATASOURCE_PLATFORM=mysql;MYSQL_SERVICE_USER=u;MYSQL_DATABASE_NUM=1"}, imageDB + " u"},
		{"mounted file replaces the image's", setup{"MYSQL_SERVICE_HOST=unused;MYSQL_SERVICE_DB_NAME=x", files{mainFile: databaseKeys}}, db},
		{"empty platform variable", setup{"SPRING_DATASOURCE_PLATFORM=", files{mainFile: databaseKeys}}, db},
		{
			"empty placeholder before the older name",
			setup{files: files{mainFile: "spring.sql.init.platform=${PLATFORM:}\nspring.datasource.platform=mysql\n" + databaseURL}},
			db,
		},
		{"PostgreSQL plugin", setup{env: "SPRING_DATASOURCE_PLATFORM=postgres;DB_URL_0=jdbc:postgresql://db/n"}, "postgresql://db/n"},
		{"URL without an index", setup{env: clusterEnv + "DB_URL=jdbc:postgresql://db/n;DB_USER=u"}, "postgresql://db/n u, cluster"},
		{"list of URLs", setup{clusterEnv, files{mainFile: "db.num=2\ndb.url=jdbc:mysql://a,b/n,jdbc:mysql://c/n"}}, "mysql://a,b/n, mysql://c/n, cluster"},
		{
			"names of Nacos 3.3",
			setup{files: files{mainFile: "nacos.plugin.datasource-dialect.type=mysql\nnacos.plugin.datasource." + databaseURL + "\nnacos.plugin.datasource.db.user=u\ndb.user=old\n" +
				"nacos.plugin.auth.type=ldap\nnacos.plugin.auth.ldap.user-dn=cn=x"}},
			db + " u, console, ldap cn=x",
		},

		{"profile in the file", setup{files: files{mainFile: "spring.profiles.active=a,b", "conf/application-a.properties": databaseKeys + "db.user=a", "conf/application-b.yml": "db.user: b"}}, db + " b"},
		{"profile in a variable", setup{"SPRING_PROFILES_ACTIVE=prod", files{"conf/application-prod.properties": loginOn}}, logins},
		{"profile without a file", setup{env: "SPRING_PROFILES_ACTIVE=prod"}, "embedded"},
		{"profile group", setup{files: files{mainFile: "spring.profiles.active=${ENV:prod}\nspring.profiles.group.prod=db", "conf/application-db.properties": databaseKeys}}, db},
		{"profile of standalone mode", setup{"MODE=standalone", files{"conf/application-standalone.properties": databaseKeys}}, db},
		{
			"documents",
			setup{files: files{mainFile: "spring.profiles.active=prod\n#---\nspring.config.activate.on-profile=prod & !(eu | us)\n" + databaseKeys +
				"#---\nspring.config.activate.on-profile=test\ndb.url.0=jdbc:mysql://test/nacos"}},
			db,
		},
		{
			"YAML",
			setup{files: files{"conf/application.yml": "spring:\n  application:\n    name: @artifactId@\n  sql.init.platform: mysql\nshared: &shared\n  user: u\n  password: other\n" +
				"db:\n  <<: *shared\n  password: 007\n  url:\n    - jdbc:mysql://db/nacos\n---\nspring.profiles: test\ndb.user: test"}},
			db + " u 007",
		},
		{"quoted index", setup{files: files{mainFile: "spring.config.import=db.properties", "conf/db.properties": "spring.sql.init.platform=mysql\ndb.url.'0'=jdbc:mysql://db/nacos"}}, db},
		{
			"a list is replaced as a whole",
			setup{files: files{mainFile: databaseKeys + "db.user.0=main\nspring.config.import=optional:file:absent.yml,file:./site[.yaml]", "site": "db.user: site"}},
			db + " site",
		},
		{"circular imports", setup{files: files{mainFile: "spring.config.import=classpath:b.properties", "conf/b.properties": "spring.config.import=application.properties\n" + loginOn}}, logins},
		{"configuration tree", setup{files: files{mainFile: databaseKeys + "db.user=u\nspring.config.import=configtree:secrets/", "secrets/db/password": "p\n"}}, db + " u p"},
		{"other name", setup{"JAVA_OPT_EXT=--spring.config.name=prod", files{"conf/prod.properties": loginOn}}, logins},
		{"other location", setup{"SPRING_CONFIG_ADDITIONAL_LOCATION=file:etc/", files{"etc/application.properties": loginOn, mainFile: "nacos.core.auth.enabled=false"}}, logins},
		{"--config replaces the location", setup{"PHAROS_CONFIG=my.conf;SPRING_CONFIG_LOCATION=/absent/", files{"my.conf": loginOn}}, logins},
		{"BASE_DIR", setup{"BASE_DIR=old", files{"old/conf/application.properties": loginOn}}, logins},
		{"init.d", setup{files: files{"init.d/custom.properties": loginOn}}, logins},
		{"custom.properties", setup{files: files{"conf/custom.properties": loginOn}}, logins},

		{"JAVA_OPT", setup{"JAVA_OPT=-Xss1m -D -- -D" + loginOn, files{mainFile: "nacos.core.auth.enabled=false"}}, logins},
		{"JAVA_OPT_EXT", setup{env: "JAVA_OPT_EXT=--" + loginOn + ";JAVA_OPT=-Dnacos.core.auth.enabled=false"}, logins},
		{"JDK_JAVA_OPTIONS", setup{env: "JDK_JAVA_OPTIONS='-D" + loginOn + "'"}, logins},
		{"JSON", setup{env: `SPRING_APPLICATION_JSON={"nacos":{"core.auth":{"enabled":true}}}`}, logins},
		{"variable named like a property", setup{env: loginOn}, logins},
		{"lower-case variable", setup{env: "nacos_core_auth_enabled=true"}, logins},
		{"the start script's option is last", setup{env: "NACOS_AUTH_ENABLE=true;JAVA_OPT=-Dnacos.core.auth.enabled=false"}, logins},
		{"PHAROS_ variables win", setup{env: "PHAROS_NACOS_CORE_AUTH_ENABLED=false;JAVA_OPT=-D" + loginOn}, "embedded"},
		{"standalone as an option", setup{env: clusterEnv + "JAVA_OPT=-Dnacos.standalone=true"}, "embedded"},
		{"members as an option", setup{env: "JAVA_OPT=-Dnacos.member.list=a,b,c"}, "embedded, cluster"},

		{"Nacos 3 protects its console", setup{files: files{mainFile: "nacos.server.main.port=8848\nnacos.core.auth.enabled=false"}}, "embedded, console"},
		{"variables of Nacos 3", setup{env: "FUNCTION_MODE=microservice;NACOS_AUTH_ENABLE=false"}, "embedded, console"},
		{"Nacos 3 with its console open", setup{env: "NACOS_AUTH_CONSOLE_ENABLE=false;NACOS_AUTH_ADMIN_ENABLE=false"}, "embedded"},
		{"Nacos 2", setup{files: files{mainFile: "server.servlet.contextPath=/nacos\nnacos.core.auth.enabled=false"}}, "embedded"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := tt.mustLoad(t)
			if got := describe(l); got != tt.want || join(l.Former, l.Warnings) != "" {
				t.Errorf("got %q, want %q; warnings: %s", got, tt.want, join(l.Former, l.Warnings))
			}
			write(t, ".", "data/pharos.db", "")
			l, err := settings.Load(nil, strings.Split(tt.env+";PHAROS_TAKEOVER=false", ";"))
			if err != nil || describe(l) != tt.want {
				t.Errorf("with existing data: got %q, want %q; error: %v", describe(l), tt.want, err)
			}
		})
	}
}

func TestInvalidNacosSourcesAreRejected(t *testing.T) {
	for want, s := range map[string]setup{
		"nacos.core.auth.system.type": {files: files{mainFile: "nacos.plugin.auth.type=kerberos"}},
		"spring.sql.init.platform":    {files: files{mainFile: "nacos.plugin.datasource-dialect.type=oracle"}},
		"db.url.0":                    {env: clusterEnv + "DB_URL_0=jdbc:oracle:thin:@db:1521:XE"},
		"custom.properties: line 1":   {files: files{"conf/custom.properties": `a=\u12`}},
		"YAML nodes":                  {files: files{"conf/application.yml": "a: &a [*a]"}},
		"undefined placeholder":       {files: files{mainFile: "spring.config.import=${SITE}"}},
	} {
		if _, err := s.load(t); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}

func TestAmbiguousVersionWarns(t *testing.T) {
	const image = "NACOS_AUTH_TOKEN=" + privateSecret + ";"
	for env, want := range map[string]string{
		image:                             "",
		image + "NACOS_AUTH_ENABLE=false": "NACOS_AUTH_CONSOLE_ENABLE",
		image + "NACOS_AUTH_ENABLE=true":  "",
		image + "PHAROS_AUTH_MODE=off":    "",
	} {
		l := setup{env, files{mainFile: "nacos.core.auth.enable.userAgentAuthWhite=false"}}.mustLoad(t)
		if got := join(l.Warnings); (got == "") != (want == "") || !strings.Contains(got, want) || len(l.Former) > 0 {
			t.Errorf("%s: got %q, want %q", env, got, want)
		}
	}
}

func TestPublicSecretsAreIgnored(t *testing.T) {
	const token, key, value = "NACOS_AUTH_TOKEN=", "NACOS_AUTH_IDENTITY_KEY=k;", "NACOS_AUTH_IDENTITY_VALUE="
	stock := "SecretKey" + strings.Repeat("0123456789", 6)
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, tt := range []struct {
		env      string
		isPublic bool
	}{
		{env: token + privateSecret},
		{env: token + "SecretKey" + strings.Repeat("8351902746", 6)},
		{env: key + value + "my-secret-Zq81"},
		{env: token + stock, isPublic: true},
		{env: token + "your_auth_token", isPublic: true},
		{env: token + "c2hvcnQ=", isPublic: true},
		{env: token + stock[:59], isPublic: true},
		{env: token + encode(stock[:39]), isPublic: true},
		{env: token + encode(strings.Repeat("a", 32)), isPublic: true},
		{env: "NACOS_AUTH_IDENTITY_KEY=serverIdentity;" + value + "security", isPublic: true},
		{env: key, isPublic: true},
		{env: key + value + "security", isPublic: true},
		{env: key + value + "your_identity_value", isPublic: true},
		{env: key + value + "2xxx", isPublic: true},
	} {
		a := setup{env: tt.env}.mustLoad(t).Settings.Auth
		ignored := a.TokenSecret+a.IdentityKey+a.IdentityValue == ""
		if ignored != tt.isPublic || ignored != (a.PublicSecrets != "") {
			t.Errorf("%s: ignored %t, reported %q", tt.env, ignored, a.PublicSecrets)
		}
	}
	// The settings file of some images has this placeholder without a default.
	mustLoad(t, "nacos.core.auth.plugin.nacos.token.secret.key=${NACOS_AUTH_TOKEN}", nil, nil)
}

func TestAllInvalidValuesAreReported(t *testing.T) {
	_, err := load(t, "server.port=x\npharos.log.level=loud\npharos.tls.cert=a.pem\n", nil, nil)
	for _, want := range []string{"server.port", "pharos.log.level", "must be set together"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}

func TestNacos3Database(t *testing.T) {
	const off = "NACOS_AUTH_ENABLE=false;"
	for env, want := range map[string]settings.AuthMode{
		off:                          settings.AuthEnforce,
		off + "PHAROS_AUTH_MODE=off": settings.AuthOff,
		off + "NACOS_AUTH_CONSOLE_ENABLE=false;NACOS_AUTH_ADMIN_ENABLE=false": settings.AuthOff,
		"PHAROS_AUTH_MODE=observe": settings.AuthObserve,
	} {
		l := setup{env: env}.mustLoad(t)
		before := l.Settings.Auth.ConsoleAPI()
		l.ResolveNacosVersion(true, false)
		if l.Settings.Auth.ConsoleAPI() != before || (len(l.Skipped) > 0) != (before != want) {
			t.Errorf("%s, upgraded: the console has mode %s; warnings: %s", env, l.Settings.Auth.ConsoleAPI(), join(l.Skipped))
		}
		l = setup{env: env}.mustLoad(t)
		l.ResolveNacosVersion(true, true)
		if l.Settings.Auth.ConsoleAPI() != want || l.Settings.Auth.AdminAPI() != want || len(l.Skipped) > 0 {
			t.Errorf("%s, taken over: the console has mode %s, want %s; warnings: %s", env, l.Settings.Auth.ConsoleAPI(), want, join(l.Skipped))
		}
	}
}
