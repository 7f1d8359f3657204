package mask

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestKeyNames(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	check := func(path, value string) {
		parent, name, _ := strings.Cut(path, ".")
		for _, format := range []string{
			"PARENT.NAME=VALUE\nport=1\n",
			"PARENT:\n  NAME: VALUE\n  port: 1\n",
			"[PARENT]\nNAME = \"VALUE\"\nport = 1\n",
			`{"PARENT":{"NAME":"VALUE","port":1}}`,
			`[{"name":"PARENT.NAME","value":"VALUE"}]`,
			"- name: PARENT.NAME\n  value: VALUE\n- name: port\n  value: 1\n",
			`<property name="PARENT.NAME" value="VALUE"/><property name="port" value="1"/>`,
			`<entry key="PARENT.NAME">VALUE</entry>`,
			"<PARENT.NAME>VALUE</PARENT.NAME>",
		} {
			checkMarked(t, m, strings.NewReplacer("PARENT", parent, "NAME", name, "VALUE", value).Replace(format))
		}
	}
	var names struct{ Secret, Ordinary, Options []string } // the console's tests read the same file
	data, err := os.ReadFile("testdata/names.json")
	if err = errors.Join(err, json.Unmarshal(data, &names)); err != nil {
		t.Fatal(err)
	}
	for _, entry := range names.Secret {
		path, value, _ := strings.Cut(entry, "=")
		check(path, "«"+value+"»")
	}
	for _, entry := range names.Ordinary {
		path, value, _ := strings.Cut(entry, "=")
		check(path, value)
	}
	for _, entry := range names.Options {
		path, value, _ := strings.Cut(entry, "=")
		for _, format := range []string{"%s=%s\r\n", "a:\n  %s: %s # why\n", `{%q:%q}`, "<%s>%s</%[1]s>"} {
			checkMarked(t, m, fmt.Sprintf(format, path, value))
		}
	}
	for _, input := range []string{
		"timeout: redis://:«123456»@cache\n",
		`{"timeout":"redis://:«123456»@cache"}`,
		"token-ttl: «30 # password: old»\n",
		"token-ttl: «30 # why\n  hunter2»\n",
		"sk=«hunter2»\nak=visible\n",
		"run --sk «hunter2» --task visible\n",
		`<property id="task" name="db.pass" value="«hunter2»"/>`,
		"# 数据库密码\nhost: db # 不含密码\n# 令牌有效期（默认30分钟）\nport: 1\n",
		`\u5bc6\u7801=«hunter2»`,
		"requirepass «hunter2»\nport 6379\n",
		"location / {\n  proxy_pass http://backend;\n}\n",
		"<property name='db.password'\n  value='«hunter2»'/>\n<property name='host' value='db'/>",
	} {
		checkMarked(t, m, input)
	}
}

func TestOrdinaryTextNeedsOnlyThePrefilter(t *testing.T) {
	t.Parallel()
	const text = "task: 1\nDISK_SIZE: 2\nskip: true\nmaxSku: 3\nwebhook: http://host/hooks\n名称: 订单服务\n"
	if newTestMasker(t).mayHaveSecrets(text) {
		t.Errorf("%q passes the prefilter", text)
	}
}

func TestEnclosingSyntaxStaysVisible(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	for _, input := range []string{
		"env: [{token: «hunter2»}]\nport: 1\n",
		"db = { user = \"app\", password = \"«hunter2»\" }\n",
		"auth: \"${DB_PASSWORD:«hunter2»}\"\nport: 1\n",
		"password: «hunter2}»\n",
	} {
		checkMarked(t, m, input)
	}
}

func TestCommentedSecretKeepsNeighborsVisible(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	for _, input := range []string{
		"redis:\n#  password: «old»\n  host: cache\n  port: 6379\n",
		"redis:\n#  password:\n  host: cache\n",
		"redis:\n#password: «it's [old»\n  host: cache\n",
		"redis:\n# password: '«one\n# two»'\n  host: cache\n",
		"redis:\n#token «settings»\n  host: cache\n",
		"redis: # password: «none»\n  host: cache\n",
		"redis:\n#  password: «|\n#    old»\n#  port: 1\n  host: cache\n",
		"redis:\n#  tokens:\n«#  - old»\n  host: cache\n",
		"env:\n#- name: DB_PASSWORD\n#  value: «old»\n- name: HOST\n  value: db\n",
		"redis {\n// password = «old»\n  host = cache\n}\n",
		"[redis]\n;password=«old»\n  host=cache\n",
	} {
		checkMarked(t, m, input)
	}
}
