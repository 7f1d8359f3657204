package persistence_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A Nacos 2.0 to 2.4 database that was upgraded to 2.5 has both canary schemas. Newer rows in the
// legacy tables are migrated, and writes update both.
func TestBothGrayModels(t *testing.T) {
	s := mariadb.Start(t)
	name := s.Create("nacos")
	s.Load(name, filepath.Join("testdata", "mysql", "nacos-2.0.3.sql"))
	raw := s.DB(name)
	for _, q := range []string{
		"CREATE TABLE config_info_gray (id bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY, data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, content longtext NOT NULL, md5 varchar(32), src_user text, src_ip varchar(100), " +
			"gmt_create datetime(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3), gmt_modified datetime(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3), app_name varchar(128), tenant_id varchar(128) DEFAULT '', gray_name varchar(128) NOT NULL, gray_rule text NOT NULL, " +
			"encrypted_data_key varchar(256) NOT NULL DEFAULT '', UNIQUE KEY (data_id, group_id, tenant_id, gray_name)) ENGINE=InnoDB DEFAULT CHARSET=utf8",
		"INSERT INTO config_info_gray (data_id, group_id, content, md5, gmt_modified, gray_name, gray_rule) VALUES ('lamp', 'shade', 'newer', 'm', '2025-01-01', 'tag_amber', '{}')",
	} {
		if _, err := raw.ExecContext(t.Context(), q); err != nil {
			t.Fatal(err)
		}
	}
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, name)}})
	lamp := persistence.ConfigKey{Group: "shade", DataID: "lamp"}
	g := must(db.GraysOf(t.Context(), lamp))(t)
	if len(g) != 3 || g[0].Name != "beta" || g[0].Rule != persistence.BetaRule("198.51.100.1,198.51.100.2").String() || *g[0].SrcUser != "nacos_auto_migrate" ||
		g[1].Content != "newer" || g[2].Content != "blue copy 蓝" || g[2].Modified.Year() != 2021 {
		t.Errorf("%+v", g)
	}
	op := persistence.PublishGray{ConfigKey: lamp, Writer: writer("ann"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "b", MD5: digest("b")}
	mustApply(t, db, op)
	if n := countRows(t, raw, "config_info_beta", "data_id = 'lamp' AND beta_ips = '10.0.0.1' AND content = 'b' AND src_user = 'ann'"); n != 1 {
		t.Errorf("%d rows in the table for beta", n)
	}
	mustApply(t, db, persistence.RemoveGray{ConfigKey: lamp, Writer: writer("ann"), Name: "tag_blue-2"})
	if n := countRows(t, raw, "config_info_tag", "data_id = 'lamp'") + countRows(t, raw, "config_info_gray", "data_id = 'lamp'"); n != 1+2 {
		t.Errorf("%d rows left", n)
	}
	alone := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, name)}, OneGrayModel: true})
	op.Content, op.MD5 = "c", digest("c")
	mustApply(t, alone, op)
	if n := countRows(t, raw, "config_info_beta", "data_id = 'lamp' AND content = 'b'"); n != 1 {
		t.Errorf("the table for beta was touched")
	}
}

// DATETIME columns use serverTimezone, regardless of the session's and the process's time zones.
func TestTimeZone(t *testing.T) {
	s := mariadb.Start(t)
	name := s.Create("nacos")
	src := jdbcSource(s, name)
	src.URL += "&serverTimezone=Asia/Shanghai"
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}})
	mustApply(t, db, publish("a", "one"))
	shanghai := must(time.LoadLocation("Asia/Shanghai"))(t)
	if n := countRows(t, s.DB(name), "config_info", "gmt_modified = '"+now.In(shanghai).Format(time.DateTime)+"'"); n != 1 {
		t.Error("the row has another wall clock")
	}
	if c := must(db.Config(t.Context(), key("a")))(t); !c.Modified.Equal(now) {
		t.Errorf("%v, want %v", c.Modified, now)
	}
}

// Content in MySQL is encrypted by Reseal and remains readable.
func TestSealedMySQL(t *testing.T) {
	s := mariadb.Start(t)
	name := s.Create("nacos")
	s.Load(name, filepath.Join("testdata", "mysql", "nacos-2.5.1.sql"))
	o := persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, name)}, Keys: newKeyring(t, false, "k"), LocalCopy: filepath.Join(t.TempDir(), "copy.db")}
	db := openExternal(t, o)
	if r := must(db.Reseal(t.Context()))(t); r.Rows != 55+9+97 || r.Failed != 0 {
		t.Errorf("%+v", r)
	}
	if n := countRows(t, s.DB(name), "config_info", "content NOT LIKE 'pharos:sealed:v1:k:%'"); n != 0 {
		t.Errorf("%d rows in the clear", n)
	}
	n := readRecording(t, "2.5.1")
	n.checkConfigs(t, db)
	n.checkHistory(t, db)
}

// Reseal also encrypts the local copy, which then needs only the newest key.
func TestResealEncryptsLocalCopy(t *testing.T) {
	s := mariadb.Start(t)
	path := filepath.Join(t.TempDir(), "copy.db")
	o := persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}, LocalCopy: path}
	in := func(keys *seal.Keyring, fn func(*persistence.DB)) {
		t.Helper()
		o.Keys = keys
		db := must(openTracked(t.Context(), o))(t)
		fn(db.DB)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	const plain = "password=the quick brown fox"
	in(nil, func(db *persistence.DB) {
		mustApply(t, db, publish("a", plain+strings.Repeat(".", 20_000)))
		mustApply(t, db, persistence.PublishGray{ConfigKey: key("a"), Writer: writer("ann"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: plain, MD5: digest(plain)})
		mustApply(t, db, persistence.CreateUser{Name: "u", Password: "p"})
		mustApply(t, db, persistence.CreateTenant{ID: "dev", Name: "Dev", Time: now})
		wait.True(t, "the copy is complete", func() bool { return persistence.LocalCopyHas(db, key("a"), "beta", "u", "dev") })
	})
	in(newKeyring(t, false, "k"), func(db *persistence.DB) { must(db.Reseal(t.Context()))(t) })
	wantNoPlaintext(t, path, plain)
	in(newKeyring(t, false, "new", "k"), func(db *persistence.DB) { must(db.Reseal(t.Context()))(t) })
	s.Kill()
	in(newKeyring(t, false, "new"), func(db *persistence.DB) {
		if c := must(db.Config(t.Context(), key("a")))(t); c == nil || c.Err != nil || !strings.HasPrefix(c.Content, plain) {
			t.Errorf("from the copy, without the old key: %+v", c)
		}
	})
}
