package keypaths_test

import (
	"errors"
	"testing"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

func TestSet(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format, text, key, value, want string
		err                            error
	}{
		{"yaml", "", "db.password", "a #b", "db:\n  password: \"a #b\"\n", nil},
		{"yaml", "# none", "password", "123", "# none\npassword: \"123\"\n", nil},
		{"yaml", "db:\n  user: a # me\nb: 1\n", "db.auth.token", "x", "db:\n  user: a # me\n  auth:\n    token: x\nb: 1\n", nil},
		{"yaml", "db:\n  accessKey: 1 # old\n", "db.access-key", "007", "db:\n  accessKey: \"007\" # old\n", nil},
		{"yaml", "a.b:\n  c: 1\n", "a.b.password", "x\ny", "a.b:\n  c: 1\n  password: \"x\\ny\"\n", nil},
		{"yaml", "password:\n", "password", "x", "password: x\n", nil},
		{"yaml", "db: {user: a}\n", "db.password", "x,y", "db: {user: a, password: \"x,y\"}\n", nil},
		{"yaml", "l:\n  - name: a\n", "l[0].password", "x", "l:\n  - name: a\n    password: x\n", nil},
		{"yaml", "a: 1\n---\npassword: b\n", "password", "x", "a: 1\n---\npassword: x\n", nil},
		{"yaml", "a: 1\n---\nb: 1\n", "#2.password", "x", "a: 1\n---\nb: 1\npassword: x\n", nil},
		{"yaml", "password: a\n---\npassword: b\n", "#1.password", "x", "password: x\n---\npassword: b\n", nil},
		{"yaml", "password: a\n---\npassword: b\n", "password", "x", "", keypaths.ErrSeveralDocuments},
		{"yaml", "db:\n  user: a\n", "db", "x", "", keypaths.ErrUnsafe},
		{"yaml", "db: 1\n", "db.password", "x", "", keypaths.ErrUnsafe},
		{"yaml", "l:\n  - a\n", "l[5]", "x", "", keypaths.ErrUnsafe},
		{"yaml", "a: [", "password", "x", "", keypaths.ErrUnread},
		{"properties", "", "db.password", `a\é`, "db.password=a\\\\\\u00e9\n", nil},
		{"properties", "a=1\r\n", "password", " x", "a=1\r\npassword=\\ x\r\n", nil},
		{"properties", "password=a\npassword=b", "password", "x", "password=x\npassword=x", nil},
		{"properties", "a=1\n#---\nb=2\n", "password", "x", "a=1\npassword=x\n#---\nb=2\n", nil},
		{"json", "", "db.password", `a"b`, "{\"db\": {\"password\": \"a\\\"b\"}}\n", nil},
		{"json", "{\n  \"a\": 1\n}", "password", "1", "{\n  \"a\": 1,\n  \"password\": \"1\"\n}", nil},
		{"json", `{"password": null}`, "password", "x", `{"password": "x"}`, nil},
	} {
		if got, err := keypaths.Set(c.format, c.text, c.key, c.value); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("Set(%q, %q) = %q, %v; want %q, %v", c.text, c.key, got, err, c.want, c.err)
		}
	}
}
