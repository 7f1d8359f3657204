package mask

import (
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
	for path := range strings.FieldsSeq(`mail.pass app.minio_pass app.DB_PASS app.dbPass app.pass2 ssl.storepass proxy.pass
		security.encodeKey api-encrypt.request-key api-encrypt.response-key encrypt.key jwt.key app.signing-key app.AES_KEY app.aeskey
		sm4.key wx.mchKey wx.apiV3Key app.master-key api.key`) {
		check(path, "«hunter2»")
	}
	for path := range strings.FieldsSeq(`cache.bypass cache.byPass ftp.passive ui.compass gateway.pass-through exam.passRate app.passport
		rabbit.routing-key cache.key redis.key-prefix table.primaryKey idempotent.request-key rsa.public-key jwt.header-key design.key
		zoo.monkey api-encrypt.algorithm`) {
		check(path, "visible")
	}
	for _, input := range []string{
		"requirepass «hunter2»\nport 6379\n",
		"location / {\n  proxy_pass http://backend;\n}\n",
		"<property name='db.password'\n  value='«hunter2»'/>\n<property name='host' value='db'/>",
	} {
		checkMarked(t, m, input)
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
