package mask

import (
	"encoding/json"
	"encoding/xml"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// markedSecret matches the secrets of a test input, which are written between « and ».
var markedSecret = regexp.MustCompile(`(?s)«(.*?)»`)

func withoutMarks(input string) string { return markedSecret.ReplaceAllString(input, "$1") }
func masked(input string) string       { return markedSecret.ReplaceAllString(input, Token) }

// checkMarked checks that exactly the marked parts of input are hidden.
func checkMarked(t *testing.T, m *Masker, input string) {
	t.Helper()
	if got := m.Hide("", withoutMarks(input)).Shown; got != masked(input) {
		t.Errorf("Hide(%q)\n got %q\nwant %q", withoutMarks(input), got, masked(input))
	}
}

func connectionStrings() []string {
	return []string{
		"mongodb://shop:«hunter2»@db1:27017,db2:27017/shop?replicaSet=rs0&appName=a@b",
		"redis://:«hunter2»@cache:6379/0",
		"rediss://«hunter2»@cache:6379",
		"redis://:«one»@a:6379,redis://:«two»@b:6379",
		"amqp://guest:«p@ss:w/o?r#d»@mq/vhost",
		"amqp://guest:«123456»@[::1]:5672",
		"amqp://guest:«two words»@mq",
		"amqp://guest:«密码&<'x»@mq",
		"smtp://ann@example.com:«hunter2»@mail:587",
		"postgresql+psycopg2://app:«p%40ss»@/shop?host=/run/postgresql",
		"mongodb://${USER:shop}:«${PASSWORD:hunter2}»@${HOST:db}/shop",
		"https://x-access-token:«hunter2»@token-service:8443/@scope/package",
		"https://«0123456789abcdef0123456789»@git.example.com/shop.git",
		"jdbc:mysql://db:3306/shop?user=app&password=«hunter2»&useSSL=true",
		"jdbc:mysql://db/shop?password=«a&b;c»&trustCertificateKeyStorePassword=«two»",
		"jdbc:mysql://(host=db,password=«hunter2»,user=app)/shop",
		"https://hooks.example.com/send?access_token=«hunter2»&format=json",
		"https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=«693a91f6-7aoc»&debug=1",
		"https://open.feishu.cn/open-apis/bot/v2/hook/«693a91f6-7aoc»",
		"https://open.larksuite.com/open-apis/bot/v2/hook/«${BOT:693a91f6}»",
		"https://hooks.slack.com/services/«T01/B02/hunter2»",
		"jdbc:sqlserver://db:1433;user=app@db;password=«hunter2»;encrypt=true",
		"jdbc:sqlserver://db;password={«a;b=c}}d»};encrypt=true",
		"jdbc:db2://db:50000/shop:user=app;password=«hunter2»;",
		"Server=db;User Id=app;Pwd=«a b»;Initial Catalog=shop",
		"jdbc:sqlserver://db;password=«a:b@c»",
		"Password=«hunter2»;Data Source=db",
		"AccountName=shop;AccountKey=«aGk/+A==»;EndpointSuffix=example.com",
		"cache:6379,password=«hunter2»,ssl=true",
		"host=db user=app password=«hunter2» dbname=shop",
		"host=db password='«a b=c»' dbname=shop",
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="app" password="«a b;c»";`,
		"-Xmx1g -Dmail.pass=«hunter2» -Dmail.host=mail",
		"app:«hunter2»@tcp(db:3306)/shop?parseTime=true",
		"app:«p@ss:w/ord»@unix(/run/mysql.sock)/shop",
		"app:«p@ss:12»@tcp(db)/shop",
		"app:«two words»@tcp(db)/shop",
		"app:«hunter2»@(db:3306)/shop",
		"app:«hunter2»@/shop",
		"app:«hunter2»@db:3306/shop",
		"jdbc:oracle:thin:scott/«tiger»@ORCL",
		"jdbc:oracle:thin:scott/«ti@ger»@//db:1521/shop",
		"scott/«tiger»@db:1521/shop",
		"scott/«tiger»@(DESCRIPTION=(ADDRESS=(HOST=db)))",
		"sqlplus -S scott/«tiger»@ORCL",

		// These have no password.
		"http://token-service:8080/users/@me?mail=ann@example.com",
		"http://${HOST:localhost}:${PORT:8080}/a?mail=ann@example.com",
		"http://[::1]:8080/@me",
		"http://shop.example.sk:8080/webhook/orders?key=1",
		"https://open.feishu.cn/open-apis/bot/v2/hook/${BOT}",
		"http://host:@server.port@/a",
		"mongodb://shop:${MONGO_PW}@db/shop",
		"ssh://git@git.example.com:2222/shop.git",
		"git@git.example.com:shop/orders.git",
		"postgres://app:@db/shop",
		"jdbc:oracle:thin:@db:1521:shop",
		"jdbc:oracle:thin:@//db:1521/shop",
		"jdbc:mysql://db/shop?allowPublicKeyRetrieval=true&bypass=1",
		"registry:5000/shop:1.2@sha256:12ab",
		"actions/checkout@v4",
		"sip:ann@pbx:5060",
	}
}

// TestConnectionStrings embeds each string in every format. The masked document must equal the
// document that is written with the token as the password, so it is also valid.
func TestConnectionStrings(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	encode := func(marshal func(any) ([]byte, error), v any) string {
		b, err := marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	quoted := func(s string) string { return encode(json.Marshal, s) }
	simple := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	for name, write := range map[string]func(string) string{
		"properties": func(s string) string { return "a=1\ndb.url=" + s + "\nb=2\n" },
		"CRLF":       func(s string) string { return "db.url = " + s + "\r\nb = 2\r\n" },
		"YAML":       func(s string) string { return "db:\n  url: " + s + "\n  b: 2\n" },
		"single-quoted YAML": func(s string) string {
			return "url: '" + strings.ReplaceAll(s, "'", "''") + "' # ask ann@example.com\n"
		},
		"YAML flow list": func(s string) string { return `urls: ["` + simple.Replace(s) + `", "ann@example.com"]` },
		"TOML":           func(s string) string { return "[db]\nurl = \"" + simple.Replace(s) + "\"\nb = 2\n" },
		"JSON":           func(s string) string { return `{"url":` + quoted(s) + `,"b":"ann@example.com"}` },
		"XML":            func(s string) string { return "<db><url>" + xmlText.Replace(s) + "</url><b>ann@example.com</b></db>" },
		"XML attribute": func(s string) string {
			return `<db url="` + strings.ReplaceAll(xmlText.Replace(s), `"`, "&quot;") + `" b="ann@example.com"/>`
		},
		"CDATA":   func(s string) string { return "<url><![CDATA[" + s + "]]></url>" },
		"comment": func(s string) string { return "db:\n#  url: " + s + "\n  b: 2\n" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, s := range connectionStrings() {
				checkMarked(t, m, write(s))
			}
		})
	}
}

var xmlText = strings.NewReplacer("&", "&amp;", "<", "&lt;")

func TestConnectionStringSyntax(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	for _, input := range []string{
		`url=mongodb\://shop\:«hunter2»@db\:27017/shop`,
		`url=jdbc\:mysql\://db/shop?password\=«hunter2»&useSSL\=true`,
		"url=redis://:«hun\\\n  ter2»@cache\nb=2\n",
		"jaas=Module required \\\n  username=\"app\" \\\n  password=\"«hunter2»\";\nb=2\n",
		"url: jdbc:mysql://db/shop?password=«one\n  two»\nb: 2\n",
		`url=https\://qyapi.weixin.qq.com/cgi-bin/webhook/send?key\=«hunter2»`,
		"app:\n  url: 'https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=«hunter2»&debug=1'\n",
		"url=https://hooks.slack.com/services/«T01/\\\n  B02/hunter2»\nb=2\n",
		`{"url":"https:\/\/hooks.slack.com\/services\/«T01\/B02\/hunter2»"}`,
		`url = "https:\/\/open.feishu.cn\/open-apis\/bot\/v2\/hook\/«hunter2»"`,
		"url: http://host:port # ask ann@example.com\n",
		"password=«a;host=b&token=c d=e»\n",
		"password: «redis://:a@b»\n",
		`- "DB_PASSWORD=«a;b=c»"`,
		`<db user="app" password="«hunter2»" host="db"/>`,
		`{"url":"\ud83d\ude00 redis:\/\/:«\u0070\"w»@cache"}`,
		`{"redis://:«hunter2»@cache":1}`,
		"{\n  // comment\n  \"url\": \"redis:\\/\\/:«hunter2»@cache\"\n}",
	} {
		checkMarked(t, m, input)
	}
}

// FuzzURLPassword checks that a URL password is hidden whatever it contains, and that the
// masked document is still valid.
func FuzzURLPassword(f *testing.F) {
	for _, s := range []string{"hunter2", "p@ss", `a"b'c`, "a #b", "<&>", `\`, "a/b?c=d"} {
		f.Add(s)
	}
	m := newTestMasker(f)
	// Such a password makes the URL ambiguous: it reads as another URL, or as a host and its query.
	ambiguous := regexp.MustCompile(`://|@.*[\s?;&]|[^ -~]`)
	f.Fuzz(func(t *testing.T, password string) {
		if ambiguous.MatchString(password) || len(password) > 40 {
			return
		}
		type document struct{ URL string }
		in := document{"amqp://app:QzQ" + password + "QzQ@mq/shop"}
		for _, format := range []struct {
			marshal   func(any) ([]byte, error)
			unmarshal func([]byte, any) error
		}{{json.Marshal, json.Unmarshal}, {yaml.Marshal, yaml.Unmarshal}, {xml.Marshal, xml.Unmarshal}} {
			text, err := format.marshal(in)
			if err != nil {
				t.Fatal(err)
			}
			shown := m.Hide("", string(text)).Shown
			if err := format.unmarshal([]byte(shown), new(document)); err != nil || strings.Contains(shown, "QzQ") {
				t.Errorf("Hide(%q) = %q, parse error %v", text, shown, err)
			}
		}
	})
}
