package settings_test

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

func TestMembers(t *testing.T) {
	const conf = "conf/cluster.conf"
	tests := []struct {
		name       string
		conf, file string
		args, env  []string
		standalone bool
		members    []string
		confFile   string
	}{
		{name: "nobody named", standalone: true},
		{name: "mode said", args: []string{"--mode", "cluster"}},
		{name: "image's mode", env: []string{"MODE=cluster"}},
		{name: "nacos.standalone=false", file: "nacos.standalone=false"},
		{name: "a list in the file", file: "nacos.member.list=a:1,b:2", members: []string{"a:1", "b:2"}},
		{name: "cluster.conf before a list in the file", conf: "a:1\n", file: "nacos.member.list=b:2", confFile: conf},
		{name: "a list in the environment before cluster.conf", conf: "a:1\n", env: []string{"NACOS_SERVERS=b:2 c:3"}, members: []string{"b:2", "c:3"}},
		{name: "cluster.conf of comments alone", conf: "# it is\n#example\n\n", standalone: true},
		{name: "standalone said outranks members", conf: "a:1\n", args: []string{"--mode=standalone"}, standalone: true, confFile: conf},
		{name: "join", args: []string{"--join", "a:1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			if tt.conf != "" {
				write(t, dir, conf, tt.conf)
			}
			if tt.file != "" {
				write(t, dir, "conf/application.properties", tt.file)
			}
			l, err := settings.Load(tt.args, tt.env)
			if err != nil {
				t.Fatal(err)
			}
			c := l.Settings.Cluster
			if c.Standalone != tt.standalone || c.ConfFile != tt.confFile {
				t.Errorf("standalone %t, cluster.conf %q; want %t, %q", c.Standalone, c.ConfFile, tt.standalone, tt.confFile)
			}
			if diff := cmp.Diff(tt.members, c.MemberList); diff != "" {
				t.Errorf("members (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDataSources(t *testing.T) {
	const image = "MYSQL_SERVICE_"
	tests := []struct {
		name, file string
		env        []string
		want       []settings.DataSource
	}{
		{name: "no platform", file: "db.num=1\ndb.url.0=nonsense\n"},
		{name: "unresolved, and no platform", file: "db.num=1\ndb.url.0=jdbc:mysql://${MYSQL_SERVICE_HOST}:3306/x\n"},
		{
			name: "one user for all",
			file: "spring.datasource.platform=mysql\ndb.num=2\ndb.url.0=jdbc:mysql://a:1/x\ndb.url.1=jdbc:mysql://b/x?y=z\ndb.user=u\ndb.password=p\n",
			want: []settings.DataSource{{URL: "jdbc:mysql://a:1/x", User: "u", Password: "p"}, {URL: "jdbc:mysql://b/x?y=z", User: "u", Password: "p"}},
		},
		{
			name: "a user each, by brackets",
			file: "spring.sql.init.platform=mysql\ndb.num=2\ndb.url[0]=jdbc:mysql://a/x\ndb.url[1]=jdbc:mysql://b/x\ndb.user[0]=u\ndb.user[1]=v\ndb.password[0]=p\ndb.password[1]=q\n",
			want: []settings.DataSource{{URL: "jdbc:mysql://a/x", User: "u", Password: "p"}, {URL: "jdbc:mysql://b/x", User: "v", Password: "q"}},
		},
		{
			name: "container image",
			env:  []string{"SPRING_DATASOURCE_PLATFORM=mysql", image + "HOST=db", image + "PORT=tcp://10.0.0.2:3306", image + "DB_NAME=nacos", image + "USER=u", image + "PASSWORD=p", image + "DB_PARAM=useSSL=true"},
			want: []settings.DataSource{{URL: "jdbc:mysql://db:3306/nacos?useSSL=true", User: "u", Password: "p"}},
		},
		{
			name: "container image's own file",
			file: "spring.sql.init.platform=${SPRING_DATASOURCE_PLATFORM:}\ndb.num=${MYSQL_DATABASE_NUM:1}\n" +
				"db.url.0=jdbc:mysql://${MYSQL_SERVICE_HOST}:${MYSQL_SERVICE_PORT:3306}/${MYSQL_SERVICE_DB_NAME}?${MYSQL_SERVICE_DB_PARAM:a=b&c=d}\n" +
				"db.user.0=${MYSQL_SERVICE_USER}\ndb.password.0=${MYSQL_SERVICE_PASSWORD}\n",
			env:  []string{"SPRING_DATASOURCE_PLATFORM=mysql", image + "HOST=db", image + "DB_NAME=nacos", image + "USER=u", image + "PASSWORD=p", image + "DB_PARAM=e=f"},
			want: []settings.DataSource{{URL: "jdbc:mysql://db:3306/nacos?e=f", User: "u", Password: "p"}},
		},
		{
			name: "what Kubernetes sets for a service named mysql",
			file: "spring.sql.init.platform=mysql\ndb.num=1\ndb.url.0=jdbc:mysql://a/x\ndb.user.0=u\ndb.password.0=p\n",
			env:  []string{image + "HOST=10.96.0.12", image + "PORT=3306", image + "PORT_MYSQL=3306", "MYSQL_PORT=tcp://10.96.0.12:3306"},
			want: []settings.DataSource{{URL: "jdbc:mysql://a/x", User: "u", Password: "p"}},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			l := mustLoad(t, tt.file, nil, tt.env)
			if diff := cmp.Diff(tt.want, l.Settings.Storage.Sources); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestAuthModes(t *testing.T) {
	for _, tt := range []struct {
		file               string
		client, management settings.AuthMode
	}{
		{"", settings.AuthLocal, settings.AuthEnforce},
		{"nacos.core.auth.enabled=", settings.AuthLocal, settings.AuthEnforce},
		{"nacos.core.auth.enabled=true", settings.AuthEnforce, settings.AuthEnforce},
		{"nacos.core.auth.enabled=false", settings.AuthOff, settings.AuthOff},
		{"nacos.core.auth.enabled=false\nnacos.core.auth.admin.enabled=true", settings.AuthOff, settings.AuthEnforce},
		{"nacos.core.auth.console.enabled=false", settings.AuthLocal, settings.AuthEnforce},
		{"nacos.core.auth.console.enabled=false\nnacos.core.auth.admin.enabled=false", settings.AuthLocal, settings.AuthOff},
		{"nacos.core.auth.enabled=false\npharos.auth.mode=observe", settings.AuthObserve, settings.AuthEnforce},
	} {
		a := mustLoad(t, tt.file, nil, nil).Settings.Auth
		if a.Client() != tt.client || a.Management() != tt.management {
			t.Errorf("%q: SDKs %s, management %s; want %s, %s", tt.file, a.Client(), a.Management(), tt.client, tt.management)
		}
	}
}

// Servers on one machine may differ only in --port and --data, so a conflict with the default
// console port must not prevent startup.
func TestDefaultConsolePortMayConflict(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, port := range []string{"7080", "8080", "9080"} {
		if _, err := settings.Load([]string{"--port", port}, nil); err != nil {
			t.Errorf("--port %s: %v", port, err)
		}
	}
}

// The Nacos Helm chart configures cluster members with only these three variables, and the image's
// README documents MEMBER_LIST.
func TestContainerVariables(t *testing.T) {
	chart := []string{"SERVICE_NAME=nacos-hs", "POD_NAMESPACE=prod", "DOMAIN_NAME=cluster.local"}
	l := mustLoad(t, "", nil, chart)
	if c := l.Settings.Cluster; c.Standalone || !c.Pods || c.DNS != "nacos-hs.prod.svc.cluster.local" {
		t.Errorf("the chart's variables: standalone %t, pods %t, DNS %q", c.Standalone, c.Pods, c.DNS)
	}
	for _, env := range [][]string{chart[:2], chart[1:], append(chart, "MODE=standalone")} {
		if c := mustLoad(t, "", nil, env).Settings.Cluster; !c.Standalone {
			t.Errorf("%q make a cluster of %q", env, c.DNS)
		}
	}
	l = mustLoad(t, "", nil, []string{"MEMBER_LIST=10.0.0.1:8848?raft_port=8807,10.0.0.2", "DB_POOL_CONNECTION_TIMEOUT=20000"})
	if c := l.Settings.Cluster; c.Standalone || len(c.MemberList) != 2 {
		t.Errorf("MEMBER_LIST: standalone %t, members %q", c.Standalone, c.MemberList)
	}
	if got := l.Settings.Storage.Pool.ConnectionTimeout; got != 20*time.Second {
		t.Errorf("DB_POOL_CONNECTION_TIMEOUT: %v", got)
	}
	l = mustLoad(t, "", nil, []string{"PHAROS_DATA_SERVICE_HOST=10.0.0.1", "PHAROS_DATA_SERVICE_PORT_HTTP=80", "PHAROS_DATA_PORT_80_TCP_ADDR=10.0.0.1"})
	if len(l.Ignored) > 0 {
		t.Errorf("complained of what Kubernetes sets: %q", l.Ignored)
	}
}

// A file in any common encoding is either read correctly or rejected with a reason.
func TestFileEncodings(t *testing.T) {
	wide := func(s string, order binary.AppendByteOrder) string {
		b := order.AppendUint16(nil, 0xFEFF)
		for _, u := range utf16.Encode([]rune(s)) {
			b = order.AppendUint16(b, u)
		}
		return string(b)
	}
	const text = "server.port=9001\nnacos.core.auth.enabled=true\npharos.cluster.secret=grün 配置\n"
	for name, file := range map[string]string{
		"UTF-8":                        text,
		"UTF-8 with a byte-order mark": "\uFEFF" + text,
		"UTF-16, little-endian":        wide(text, binary.LittleEndian),
		"UTF-16, big-endian":           wide(text, binary.BigEndian),
		"a comment in Latin-1":         "# gr\xfcn\n" + text,
		"GBK comments":                 "# \xc5\xe4\xd6\xc3\r\n! \xd5\x5c\r\n" + text,
	} {
		t.Run(name, func(t *testing.T) {
			s := mustLoad(t, file, nil, nil).Settings
			if s.Server.Port != 9001 || s.Auth.Client() != settings.AuthEnforce || s.Cluster.Secret != "grün 配置" {
				t.Errorf("port %d, auth %v, secret %q", s.Server.Port, s.Auth.Client(), s.Cluster.Secret)
			}
		})
	}
	utf16File := wide(text, binary.LittleEndian)
	for file, want := range map[string]error{
		utf16File[2:]:                          textutil.ErrNUL,
		utf16File[:len(utf16File)-1]:           textutil.ErrDamaged,
		text + "pharos.cluster.join=gr\xfcn\n": textutil.ErrNotUTF8,
		text + "a=b\\\n  \xc5\xe4\n":           textutil.ErrNotUTF8,
	} {
		if _, err := load(t, file, nil, nil); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", file, err, want)
		}
	}
}

func TestYAMLAllowsGBKOnlyInComments(t *testing.T) {
	path := filepath.Join(t.TempDir(), "application.yml")
	for value, want := range map[string]error{"a # \xc5\xe4": nil, "\xc5\xe4": textutil.ErrNotUTF8} {
		write(t, filepath.Dir(path), filepath.Base(path), "# \xc5\xe4\xd6\xc3\nnacos.core.auth.ldap.basedc: dc="+value+"\n")
		if _, err := settings.Load([]string{"--config", path}, nil); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", value, err, want)
		}
	}
}

func TestYAMLErrorsNameTheLineAndTheCause(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "application.YML", "server:\n\tport: 9001\n") // the extension can have any case
	_, err := settings.Load([]string{"--config", filepath.Join(dir, "application.YML")}, nil)
	if err == nil || !strings.Contains(err.Error(), "line 2: invalid YAML: indent with spaces") {
		t.Errorf("got %v", err)
	}
}

func TestMisnamedFilesAreReported(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	write(t, dir, "conf/application.properties.txt", "server.port=9001\n")
	write(t, dir, "conf/cluster.conf.txt", "10.0.0.1\n")
	l, err := settings.Load(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(l.Ignored, "; "); !strings.Contains(got, "application.properties.txt (the file must be named application.properties)") || !strings.Contains(got, "cluster.conf.txt") {
		t.Errorf("ignored: %q", got)
	}
}
