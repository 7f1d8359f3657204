package mask_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/mask"
)

func TestCompareSecrets(t *testing.T) {
	t.Parallel()
	m, err := mask.New(mask.DefaultKeys())
	if err != nil {
		t.Fatal(err)
	}
	// In keys, "!" marks a secret whose address or user changes too.
	for _, c := range []struct{ title, name, current, restored, keys, kept string }{
		{"rotated", "a.yml", "password: new-1\npool: 0\n", "password: old-1\npool: 5\n", "password", "password: new-1\npool: 5\n"},
		{"unchanged", "a.yml", "password: 'old-1'\npool: 0\n", "password: old-1\npool: 5\n", "", "password: old-1\npool: 5\n"},
		{"added since", "a.yml", "password: new-1\npool: 0\n", "pool: 5\n", "", "pool: 5\n"},
		{"removed since", "a.yml", "pool: 0\n", "password: old-1\n", "", "password: old-1\n"},
		{"comment", "a.yml", "# password: new-1\na: 1\n", "# password: old-1\na: 2\n", "", "# password: old-1\na: 2\n"},
		{"placeholder since", "a.yml", "password: ${PW}\na: 1\n", "password: old-1\na: 2\n", "password", "password: ${PW}\na: 2\n"},
		{"empty before", "a.yml", "password: new-1\na: 1\n", "password:\na: 2\n", "password", "password: new-1\na: 2\n"},
		{"quotes", "a.yml", "password: \"n #1\"\n", "password: old-1\na: 2\n", "password", "password: \"n #1\"\na: 2\n"},
		{"spelling", "a.yml", "db:\n  accessKey: new-1\n", "db.access-key: old-1\n", "db.accessKey!", "db.access-key: new-1\n"},
		{"user", "a.yml", "db:\n  user: b\n  password: new-1\n", "db:\n  user: a\n  password: old-1\n", "db.password!", "db:\n  user: a\n  password: new-1\n"},
		{
			"other host", "a.yml", "db:\n  user: a\n  password: new-1\nmq:\n  host: b\n", "db:\n  user: a\n  password: old-1\nmq:\n  host: a\n", "db.password",
			"db:\n  user: a\n  password: new-1\nmq:\n  host: a\n",
		},
		{"URL option", "a.yml", "url: redis://u:new-1@h/0?ssl=true\n", "url: redis://u:old-1@h/0\n", "url", "url: redis://u:new-1@h/0\n"},
		{"URL host", "a.yml", "url: redis://u:new-1@b/0\n", "url: redis://u:old-1@a/0\n", "url!", "url: redis://u:new-1@a/0\n"},
		{"JDBC", "a.properties", "url=jdbc:mysql://h/d?password=new-1&a=1\n", "url=jdbc:mysql://h/d?a=2&password=old-1\n", "url", "url=jdbc:mysql://h/d?a=2&password=new-1\n"},
		{"numbered", "a.properties", "db.url.0=b\ndb.password.0=new-1\n", "db.url.0=a\ndb.password.0=old-1\n", "db.password.0!", "db.url.0=a\ndb.password.0=new-1\n"},
		{"JSON", "a.json", `{"password": "n\"1", "a": 1}`, `{"a": 2, "password": "old-1"}`, "password", `{"a": 2, "password": "n\"1"}`},
		{"flow", "a.yml", "db: {password: new-1, pool: 0}\n", "db: {password: old-1, pool: 5}\n", "db.password", "db: {password: new-1, pool: 5}\n"},
		{
			"reordered list", "a.yml", "l:\n- name: b\n  password: new-2\n- name: a\n  password: old-1\n", "l:\n- name: a\n  password: old-1\n- name: b\n  password: old-2\n",
			"l[0].password", "l:\n- name: a\n  password: old-1\n- name: b\n  password: new-2\n",
		},
		{"other item", "a.yml", "l:\n- host: b\n  password: new-1\n", "l:\n- host: a\n  password: old-1\n", "l[0].password!", "l:\n- host: a\n  password: new-1\n"},
		{"ambiguous", "a.yml", "l:\n- host: c\n  password: new-1\n", "l:\n- host: a\n  password: old-1\n- host: b\n  password: old-2\n", "l[0].password!", ""},
		{"would be exposed", "a.yml", "password: ${x}\nx: new-1\n", "x: old-1\n", "x", ""},
		{"block", "a.yml", "secret: |\n  new\n  two\na: 1\n", "secret: |\n  old\n  two\na: 2\n", "secret", "secret: |\n  new\n  two\na: 2\n"},
		{"TOML", "a.toml", "[db]\npassword = \"new-1\"\na = 1\n", "[db]\na = 2\npassword = \"old-1\"\n", "password", "[db]\na = 2\npassword = \"new-1\"\n"},
		{"XML", "a.xml", "<a>\n<password>new-1</password>\n<b>1</b>\n</a>", "<a>\n<password>old-1</password>\n</a>", "password", "<a>\n<password>new-1</password>\n</a>"},
		{"broken now", "a.yml", "password: new-1\na: [\n", "password: old-1\na: 2\n", "password", "password: new-1\na: 2\n"},
		{"whole config", "store.db.password", "new-1", "old-1", "store.db.password", "new-1"},
	} {
		got := m.CompareSecrets("", c.name, c.current, c.restored, nil)
		var keys []string
		for _, x := range got.Changes {
			keys = append(keys, x.Key+map[bool]string{true: "!"}[x.AccountChanges])
		}
		if strings.Join(keys, " ") != c.keys || got.Kept != c.kept {
			t.Errorf("%s: got keys %q and content %q, want %q and %q", c.title, keys, got.Kept, c.keys, c.kept)
		}
	}
}
