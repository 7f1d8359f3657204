package mask_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/mask"
)

func newDefaultMasker(tb testing.TB) *mask.Masker {
	tb.Helper()
	m, err := mask.New(mask.DefaultKeys())
	if err != nil {
		tb.Fatal(err)
	}
	return m
}

func TestFill(t *testing.T) {
	const twoItems = "db:\n- name: a\n  pool: 1\n  password: one\n- name: b\n  pool: 2\n  password: two\n"
	m := newDefaultMasker(t)
	for _, c := range []struct{ title, name, current, file, want, wantError string }{
		{title: "an edit beside a secret", name: "a.yml", current: "password: x # note\npool: 1\n", file: "password: §\npool: 2\n", want: "password: x # note\npool: 2\n"},
		{title: "a rotation that added quotes", name: "a.yml", current: "password: 'p: x'\n", file: "password: §\n", want: "password: 'p: x'\n"},
		{title: "a rotation that removed quotes", name: "a.yml", current: "password: x\n", file: "password: \"§\"\n", want: "password: x\n"},
		{title: "another host in a URL", name: "a.yml", current: "url: mysql://u:p@ss@a/db\n", file: "url: mysql://u:§@b/db\n", want: "url: mysql://u:p@ss@b/db\n"},
		{title: "short and Chinese names", name: "a.properties", current: "sk=x\n密码=y\nappKey=z\n", file: "appKey=§\n密码=§\nsk=§\n", want: "appKey=z\n密码=y\nsk=x\n"},
		{
			title: "reordered bot URLs", name: "a.yml",
			current: "a: https://h/webhook/send?key=x\nb: https://h/bot/v2/hook/y\nc: https://hooks.slack.com/services/T/B/z\n",
			file:    "c: https://hooks.slack.com/services/§\nb: https://h/bot/v2/hook/§\na: https://h/webhook/send?key=§&debug=1\n",
			want:    "c: https://hooks.slack.com/services/T/B/z\nb: https://h/bot/v2/hook/y\na: https://h/webhook/send?key=x&debug=1\n",
		},
		{title: "a rotation that quoted a URL", name: "a.yml", current: "url: \"mysql://u:a\\\\b@a/db\"\n", file: "url: mysql://u:§@a/db\n", want: "url: \"mysql://u:a\\\\b@a/db\"\n"},
		{title: "a requoted and edited URL", name: "a.yml", current: "url: mysql://u:a\\b@a/db\n", file: "url: \"mysql://u:§@b/db\"\n", wantError: "other quotes"},
		{title: "a comment after the mask", name: "a.yml", current: "password: x # old\n", file: "password: § # new\n", want: "password: x # new\n"},
		{title: "one key of a secret object", name: "a.yml", current: "token:\n  header: A\n  secret: x\n", file: "token:\n  header: B\n  secret: §\n", want: "token:\n  header: B\n  secret: x\n"},
		{title: "a key that is not recognized as secret", name: "a.properties", current: "salt=x\n", file: "salt=§\na=1\n", want: "salt=x\na=1\n"},
		{
			title: "reordered and edited items", name: "a.yml", current: twoItems,
			file: "db:\n- name: b\n  pool: 1\n  password: §\n- name: a\n  pool: 2\n  password: §\n",
			want: "db:\n- name: b\n  pool: 1\n  password: two\n- name: a\n  pool: 2\n  password: one\n",
		},
		{title: "a renamed item", name: "a.yml", current: twoItems, file: "db:\n- name: c\n  pool: 1\n  password: §\n", wantError: `"db[0].password" matches no secret`},
		{title: "a copied item", name: "a.yml", current: "db:\n- host: a\n  password: x\n", file: "db:\n- host: a\n  password: §\n- host: a\n  password: §\n", wantError: "matches no secret"},
		{title: "one of two equal items", name: "a.yml", current: "db:\n- password: x\n- password: y\n", file: "db:\n- password: §\n", wantError: "matches several"},
		{title: "equal items and another edit", name: "a.yml", current: "db:\n- password: x\n- password: y\n", file: "db:\n- password: §\n- password: §\na: 1\n", want: "db:\n- password: x\n- password: y\na: 1\n"},
		{title: "swapped passwords in one value", name: "a.yml", current: "u: redis://:x@a,redis://:y@b\n", file: "u: redis://:§@b,redis://:§@a\n", wantError: "matches several"},
		{
			title: "reordered profiles", name: "a.yml", current: "spring.profiles: dev\npassword: x\n---\nspring.profiles: prod\npassword: y\n",
			file: "spring.profiles: prod\npassword: §\na: 1\n---\nspring.profiles: dev\npassword: §\n", want: "spring.profiles: prod\npassword: y\na: 1\n---\nspring.profiles: dev\npassword: x\n",
		},
		{title: "documents without profiles", name: "a.yml", current: "s:\n  a: 1\n---\ns:\n  b: 1\n  password: x\n", file: "s:\n  b: 2\n  password: §\n", want: "s:\n  b: 2\n  password: x\n"},
		{title: "a syntax error", name: "a.json", current: `{"url": "mysql://u:x@a"}`, file: "{\n  \"url\": \"mysql://u:§@a\",\n}", wantError: "invalid JSON"},
		{title: "a block that is masked as a whole", name: "a.yml", current: "token:\n  secret: x\n", file: "token:\n  §\na: 1\n", want: "token:\n  secret: x\na: 1\n"},
		{title: "a new key", name: "a.yml", current: "password: x\n", file: "password: §\ntoken: §\n", wantError: `"token" matches no secret`},
		{title: "a key before a mask in a flow mapping", name: "a.yml", current: "db: {password: x, port: 1}\n", file: "db: {ssl: true, password: §}\n", want: "db: {ssl: true, password: x, port: 1}\n"},
		{title: "a key after a mask in a flow mapping", name: "a.yml", current: "db: {password: x, port: 1}\n", file: "db: {password: §, ssl: true}\n", wantError: "would be lost"},
		{title: "all keys of a flow mapping", name: "a.yml", current: "db: {password: x, port: 1}\n", file: "db: {password: §, port: 2}\n", want: "db: {password: x, port: 2}\n"},
		{title: "a new config", name: "a.yml", file: "password: §\n", wantError: "pharos config set-secret"},
		{title: "text added to a mask", name: "a.properties", current: "password=x\n", file: "password=§(new)\n", wantError: "matches no secret"},
		{title: "a secret moved into view", name: "a.yml", current: "url: mysql://u:x@a\n", file: "url: see § here\n", wantError: "not masked"},
		{title: "content that is already masked", name: "a.yml", current: "password: '§'\n", file: "password: §\n", want: "password: '§'\n"},
	} {
		t.Run(c.title, func(t *testing.T) {
			tokens := strings.NewReplacer("§", mask.Token)
			got, err := m.Fill("", c.name, tokens.Replace(c.file), tokens.Replace(c.current))
			if got != tokens.Replace(c.want) || (err == nil) != (c.wantError == "") || !strings.Contains(fmt.Sprint(err), c.wantError) {
				t.Errorf("got %q and the error %v, want %q and the error %q", got, err, c.want, c.wantError)
			}
		})
	}
}

func TestByKeyKeepsSettingsEditable(t *testing.T) {
	m := newDefaultMasker(t).ByKey()
	for current, want := range map[string]string{
		"sa-token:\n  # in seconds\n  timeout: 30\n  is-log: true\n  header: 'A'\n  jwt-secret-key: x\n  # password: y\nport: 80\n": "sa-token:\n  # in seconds\n  timeout: 30\n  is-log: true\n  header: 'A'\n  jwt-secret-key: §\n  # password: §\nport: 80\n",

		"credentials:\n  user: u\n  password: x\n  hosts:\n  - a\n": "credentials:\n  user: §\n  password: §\n  hosts:\n  - §\n",
		"sa-token:\n  token-name: A\n  is-concurrent: true\n":       "sa-token:\n  token-name: A\n  is-concurrent: true\n",
		"tokens:\n  opensesame: admin\n":                            "tokens:\n  §\n", // these keys may be secrets
		"tokens:\n  timeout: 5\n  x7Gk29q1: admin\n":                "tokens:\n  §\n",
	} {
		shown := m.Hide("", current).Shown
		if shown != strings.ReplaceAll(want, "§", mask.Token) {
			t.Errorf("got %q, want %q", shown, want)
		}
		addKey := func(text string) string {
			return strings.Replace(text, "  is-log", "  is-share: false\n  is-log", 1) + "a: 1\n"
		}
		if got, err := m.Fill("", "a.yml", addKey(shown), current); got != addKey(current) {
			t.Errorf("got %q and the error %v, want %q", got, err, addKey(current))
		}
	}
}

// account is an item of a generated config.
type account struct {
	host, password, urlPassword string
	pool                        int
}

// accountFormat writes a list of accounts. In item, %[1]s is the host, %[2]d the pool size, %[3]s and %[4]s
// the passwords, and %[5]d the position.
type accountFormat struct{ name, head, item, separator, tail string }

func (f accountFormat) write(accounts []account) string {
	items := make([]string, len(accounts))
	for i, a := range accounts {
		items[i] = fmt.Sprintf(f.item, a.host, a.pool, a.password, a.urlPassword, i)
	}
	return f.head + strings.Join(items, f.separator) + f.tail
}

func accountFormats() []accountFormat {
	const yamlItem = "- host: %[1]s\n  pool: %[2]d\n  password: %[3]s\n  url: mysql://u:%[4]s@%[1]s/db\n"
	const jsonItem = `{"host":"%[1]s","pool":%[2]d,"password":"%[3]s","url":"mysql://u:%[4]s@%[1]s/db"}`
	const xmlItem = "  <db>\n    <host>%[1]s</host>\n    <pool>%[2]d</pool>\n    <password>%[3]s</password>\n    <url>mysql://u:%[4]s@%[1]s/db</url>\n  </db>\n"
	return []accountFormat{
		{name: "a.yaml", head: "db:\n", item: yamlItem},
		{name: "crlf.yaml", head: "\ufeffdb:\r\n", item: strings.ReplaceAll(yamlItem, "\n", "\r\n")},
		{name: "block.yaml", head: "db:\n", item: "- host: %[1]s\n  # password: %[4]s\n  privateKey: |\n    %[3]s\n    %[4]s\n  pool: %[2]d\n"},
		{name: "settings.yaml", head: "db:\n", item: "- host: %[1]s\n  token:\n    timeout: %[2]d\n    secret: %[3]s\n    header: %[4]s\n"},
		{name: "yaml-without-type", head: "db:\n", item: yamlItem},
		{name: "a.json", head: "[\n", item: jsonItem, separator: ",\n", tail: "\n]\n"},
		{name: "json-without-type", head: `{"db":[`, item: jsonItem, separator: ",", tail: "]}"},
		{name: "a.properties", item: "db[%[5]d].host=%[1]s\ndb[%[5]d].pool=%[2]d\ndb[%[5]d].password=%[3]s\ndb[%[5]d].url=mysql://u:%[4]s@%[1]s/db\n"},
		{name: "a.toml", item: "[[db]]\nhost = \"%[1]s\"\npool = %[2]d\nurl = \"mysql://u:%[4]s@%[1]s/db\"\n[db.login]\npassword = \"%[3]s\"\n"},
		{name: "a.ini", item: "[%[1]s]\npool = %[2]d\npassword = %[3]s\nurl = mysql://u:%[4]s@%[1]s/db\n"},
		{name: "a.xml", head: "<all>\n", item: xmlItem, tail: "</all>\n"},
		{name: "a.html", head: "<body>\n", item: "  <form id=\"%[1]s\">\n    <p>%[2]d</p>\n    <input name=\"password\" value=\"%[3]s\"/>\n  </form>\n", tail: "</body>\n"},
		{name: "a.txt", item: "server %[1]s {\n  pool %[2]d\n  password \"%[3]s\"\n  url mysql://u:%[4]s@%[1]s/db\n}\n"},
		{name: "flat.txt", item: "host=%[1]s\npool=%[2]d\npassword=%[3]s\n"},
	}
}

func randomPassword(r *rand.Rand) string {
	letters := []rune("abcXYZ019$%^*_+.~é密")
	word := []rune{'p'}
	for range 6 + r.IntN(10) {
		word = append(word, letters[r.IntN(len(letters))])
	}
	return string(word)
}

// A repository holds the masked text, and the server's passwords may have been rotated since the export.
func TestFillKeepsEverySecretOrFails(t *testing.T) {
	m := newDefaultMasker(t).ByKey()
	for _, format := range accountFormats() {
		t.Run(format.name, func(t *testing.T) {
			for seed := range uint64(100) {
				r := rand.New(rand.NewPCG(seed, 1))
				stored := make([]account, 1+r.IntN(5))
				for i := range stored {
					stored[i] = account{fmt.Sprint("db", i), randomPassword(r), randomPassword(r), r.IntN(3)}
				}
				edited := slices.Clone(stored)
				r.Shuffle(len(edited), func(i, j int) { edited[i], edited[j] = edited[j], edited[i] })
				edited = edited[:1+r.IntN(len(edited))]
				for i := range edited {
					edited[i].pool += r.IntN(2)
				}
				flat := format.name == "flat.txt" // without structure, a new item looks like an edited one
				addsAccount := r.IntN(5) == 0 && !flat
				if addsAccount {
					edited = slices.Insert(edited, r.IntN(len(edited)), account{"new", randomPassword(r), randomPassword(r), 0})
				}
				want := format.write(edited)
				got, err := m.Fill("", format.name, m.Hide("", want).Shown, format.write(stored))
				_, rejected := errors.AsType[*mask.FillError](err)
				switch {
				case rejected && (addsAccount || flat):
				case err != nil || got != want:
					t.Fatalf("seed %d: got\n%s\nand the error %v, want\n%s", seed, got, err, want)
				}
			}
		})
	}
}

// Whatever a config contains, a line can be added before it, and no secret changes.
func FuzzFill(f *testing.F) {
	for _, format := range accountFormats() {
		f.Add(format.name, format.write([]account{{"a", "one", "two", 1}, {"b", "three", "four", 2}}))
	}
	m := newDefaultMasker(f).ByKey()
	f.Fuzz(func(t *testing.T, name, current string) {
		const line = "# an edit\n"
		if got, err := m.Fill("", name, line+m.Hide("", current).Shown, current); err == nil && got != line+current && !mask.Holds(current) {
			t.Errorf("got %q", got)
		}
	})
}

func BenchmarkFill(b *testing.B) {
	var settings strings.Builder
	for i := range 40 {
		fmt.Fprintf(&settings, "max-pool-size%d: value-%[1]d\nurl%[1]d: http://host/%[1]d?a=b\n", i)
	}
	m, current := newDefaultMasker(b), "db:\n  password: x\n  pool: 1\n"+settings.String()
	file := m.Hide("", current).Shown + "a: 1\n"
	for b.Loop() {
		if _, err := m.Fill("", "a.yaml", file, current); err != nil {
			b.Fatal(err)
		}
	}
}
