package persistence_test

import (
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/inherited"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

func inheritedKey(dataID string) persistence.ConfigKey {
	return persistence.ConfigKey{Group: inherited.Group, DataID: dataID}
}

func publishAt(k persistence.ConfigKey, content string) persistence.PublishConfig {
	op := publish("", content)
	op.ConfigKey, op.Count = k, &persistence.Quotas{}
	return op
}

func publishTag(k persistence.ConfigKey, tag, content string) persistence.PublishGray {
	return persistence.PublishGray{ConfigKey: k, Writer: writer("ann"), Name: persistence.TagPrefix + tag, Rule: persistence.TagRule(tag), Content: content, MD5: digest(content)}
}

// checkInherited checks that db serves the data of the inherited database.
func checkInherited(t *testing.T, db *persistence.DB) {
	t.Helper()
	var got []inherited.Config
	for _, c := range must(db.ConfigPage(t.Context(), 0, 100, true))(t) {
		got = append(got, inherited.Config{Namespace: c.Tenant, DataID: c.DataID, Content: c.Content})
		if one := must(db.Config(t.Context(), c.ConfigKey))(t); one == nil || one.ID != c.ID || one.Modified.Unix() < 0 {
			t.Errorf("%v by name: %+v", c.ConfigKey, one)
		}
	}
	if d := cmp.Diff(inherited.Configs(), got); d != "" {
		t.Error(d)
	}
	if c := must(db.Config(t.Context(), inheritedKey("app.yaml")))(t); c.Tags == nil || *c.Tags != "core" {
		t.Errorf("tags: %v", c.Tags)
	}
	if g := must(db.GraysOf(t.Context(), inheritedKey("twin.yaml")))(t); len(g) != 2 || g[0].Content != "served: beta\n" || g[1].Content != "served: blue\n" {
		t.Errorf("canary versions: %+v", g)
	}
	if n := must(db.Tenants(t.Context()))(t); len(n) != 2 || n[0].Name != "生产环境" || n[1].ID != inherited.Unnamed {
		t.Errorf("namespaces: %+v", n)
	}
}

func TestInheritedDatabase(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	t.Run("reads, a backup and its restore", func(t *testing.T) {
		db := openExternal(t, optionsFor(s, inherited.Load(s), ""))
		checkInherited(t, db)
		if h := must(db.HistoryOf(t.Context(), inheritedKey("bare.properties"), 1, 10))(t); h.Total != 1 || h.Items[0].Op != "U" {
			t.Errorf("history: %+v", h)
		}
		if changes := must(db.HistoryIn(t.Context(), []persistence.IDRange{{First: 1, Last: math.MaxInt64}}, 10))(t); len(changes) != 2 {
			t.Errorf("changes: %+v", changes)
		}
		if usages := must(db.Usages(t.Context()))(t); len(usages) != 2 || must(db.Capacity(t.Context(), persistence.CapacityOf{}))(t) == nil {
			t.Errorf("usage: %v", usages)
		}
		if d := must(persistence.ExternalOf(db).Doubts(t.Context()))(t); d.Unserved != "6, 7" || !strings.Contains(d.CaseInsensitive, "config_info (utf8") {
			t.Errorf("doubts: %+v", d)
		}
		path := filepath.Join(t.TempDir(), "image.db")
		if err := persistence.WriteImage(t.Context(), path, open(t), db); err != nil {
			t.Fatal(err)
		}
		img := must(persistence.OpenImage(path, nil))(t)
		defer func() { _ = img.DB.Close() }()
		restored := openExternal(t, optionsFor(s, s.Create("restored"), ""))
		if err := img.Load(t.Context(), persistence.ExternalOf(restored), false, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		checkInherited(t, restored)
	})
	t.Run("writes", func(t *testing.T) {
		name := inherited.Load(s)
		db := openExternal(t, optionsFor(s, name, ""))
		op := publishAt(inheritedKey("bare.properties"), "timeout=5")
		op.SrcIP = "2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff"
		if res := mustApply(t, db, op); res.ID != 2 {
			t.Errorf("the row with a NULL tenant was not updated: %+v", res)
		}
		mustApply(t, db, publishAt(inheritedKey("new.yaml"), "a: 1"))
		if c := must(db.Config(t.Context(), inheritedKey("new.yaml")))(t); c.ID != 11 || c.Tags != nil {
			t.Errorf("a new config has the tags of a deleted one: %+v", c)
		}
		twin := inheritedKey("twin.yaml")
		mustApply(t, db, persistence.RemoveConfig{ConfigKey: twin, Writer: writer("ann"), Grays: true})
		if c, g := must(db.Config(t.Context(), twin))(t), must(db.GraysOf(t.Context(), twin))(t); c != nil || len(g) > 0 {
			t.Errorf("a repeated row is served after the deletion: %+v %+v", c, g)
		}
		mustApply(t, db, persistence.RemoveConfigs{IDs: []int64{9}, Writer: writer("ann")})
		mustApply(t, db, persistence.CreateTenant{ID: "other-kp", Name: "n", Time: now})
		mustApply(t, db, persistence.InitCapacity{Time: now})
		mustApply(t, db, persistence.CorrectUsage{Time: now})
		mustExec(t, s, name, "ALTER TABLE config_info ALTER reviewed_by DROP DEFAULT")
		if _, err := db.Apply(t.Context(), publishAt(inheritedKey("x"), "x")); !errors.Is(err, persistence.ErrValue) || !strings.Contains(persistence.Explanation(err), "reviewed_by") {
			t.Errorf("with an extra required column: %v", err)
		}
	})
	t.Run("the Nacos 3 layout copies the served rows", func(t *testing.T) {
		o := optionsFor(s, inherited.Load(s), "")
		o.Layout = "3"
		db := openExternal(t, o)
		for _, want := range inherited.Configs() {
			if c := must(db.Config(t.Context(), persistence.ConfigKey{Tenant: want.Namespace, Group: inherited.Group, DataID: want.DataID}))(t); c == nil || c.Content != want.Content {
				t.Errorf("%s: %+v", want.DataID, c)
			}
		}
	})
	t.Run("a dropped unique key", func(t *testing.T) {
		name := inherited.Load(s)
		mustExec(t, s, name, "ALTER TABLE config_info DROP KEY data_id; INSERT INTO config_info (data_id, group_id, content) VALUES ('app.yaml', 'DEFAULT_GROUP', 'later')")
		db := openExternal(t, optionsFor(s, name, ""))
		mustApply(t, db, publishAt(inheritedKey("App.yaml"), "other"))
		if c, n := must(db.Config(t.Context(), inheritedKey("app.yaml")))(t), must(db.CountOf(t.Context(), ""))(t); c.Content != "later" || n != 6 {
			t.Errorf("%d configs, and %+v", n, c)
		}
	})
	t.Run("the read cache serves an outage", func(t *testing.T) {
		o := optionsFor(s, inherited.Load(s), "")
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		if err := must(openTracked(t.Context(), o))(t).Close(); err != nil {
			t.Fatal(err)
		}
		s.Kill()
		checkInherited(t, openExternal(t, o))
	})
}

// An operation on a name never touches another name that the collation treats as equal.
func TestNamesAreExact(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	for collation, others := range map[string][]string{"utf8mb4_bin": {"app "}, "utf8mb4_unicode_ci": {"App", "äpp", "app "}} {
		t.Run(collation, func(t *testing.T) {
			name := s.Create("nacos")
			db, raw := openExternal(t, optionsFor(s, name, "")), s.DB(name)
			for table := range checksums(t, raw) {
				if table != "permissions" {
					runSQL(t, raw, "ALTER TABLE "+table+" CONVERT TO CHARACTER SET utf8mb4 COLLATE "+collation)
				}
			}
			app := persistence.ConfigKey{Tenant: "app", Group: "app", DataID: "app"}
			mustApply(t, db, persistence.CreateTenant{ID: "app", Name: "n", Time: now})
			mustApply(t, db, publishAt(app, "one"))
			mustApply(t, db, publishTag(app, "app", "canary"))
			before := checksums(t, raw)
			for _, other := range others {
				keys := []persistence.ConfigKey{{Tenant: other, Group: "app", DataID: "app"}, {Tenant: "app", Group: other, DataID: "app"}, {Tenant: "app", Group: "app", DataID: other}}
				collisions := []persistence.Op{
					publishTag(app, other, "x"),
					persistence.CreateTenant{ID: other, Name: "x", Time: now},
					persistence.UpdateCapacity{Of: persistence.CapacityOf{Tenant: true, Name: other}, Time: now, Quota: new(int64(1))},
				}
				misses := []persistence.Op{persistence.RemoveGray{ConfigKey: app, Writer: writer("ann"), Name: persistence.TagPrefix + other}}
				for _, k := range keys {
					collisions = append(collisions, publishAt(k, "x"), publishTag(k, "app", "x"))
					misses = append(misses, persistence.RemoveConfig{ConfigKey: k, Writer: writer("ann")}, persistence.UpdateMetadata{ConfigKey: k, Tags: new("x")},
						persistence.RemoveGray{ConfigKey: k, Writer: writer("ann"), Name: "tag_app"})
					if must(db.Config(t.Context(), k))(t) != nil || len(must(db.GraysOf(t.Context(), k))(t)) > 0 || must(db.HistoryOf(t.Context(), k, 1, 10))(t).Total > 0 {
						t.Errorf("%q reads another config", k)
					}
				}
				for _, op := range collisions {
					if _, err := db.Apply(t.Context(), op); !errors.Is(err, persistence.ErrValue) || !strings.Contains(persistence.Explanation(err), other+`" from the existing`) {
						t.Errorf("%T for %q: %v", op, other, err)
					}
				}
				for _, op := range misses {
					if _, err := db.Apply(t.Context(), op); !errors.Is(err, persistence.ErrNotFound) {
						t.Errorf("%T for %q: %v", op, other, err)
					}
				}
				mustApply(t, db, persistence.UpdateTenant{ID: other, Name: "x", Time: now})
				mustApply(t, db, persistence.RemoveTenant{ID: other})
				if must(db.Tenant(t.Context(), other))(t) != nil || must(db.CountOf(t.Context(), other))(t) > 0 || len(must(db.HistoryKeys(t.Context(), other))(t)) > 0 ||
					must(db.SearchConfigs(t.Context(), persistence.ConfigSearch{Tenant: other, Blur: true}, 1, 10))(t).Total > 0 ||
					must(db.Capacity(t.Context(), persistence.CapacityOf{Tenant: true, Name: other}))(t) != nil {
					t.Errorf("%q reads another namespace", other)
				}
			}
			if d := cmp.Diff(before, checksums(t, raw)); d != "" {
				t.Errorf("tables changed: %s", d)
			}
		})
	}
}

// Some PostgreSQL plugins store the public namespace as NULL, and char(10) pads op_type.
func TestNullTenant(t *testing.T) {
	t.Parallel()
	s := database.PostgreSQL.Start(t)
	name := s.Create("nacos")
	mustApply(t, openExternal(t, optionsFor(s, name, "")), publish("a", "one"))
	for _, table := range []string{"config_info", "his_config_info"} {
		mustExec(t, s, name, "ALTER TABLE "+table+" ALTER tenant_id DROP NOT NULL; UPDATE "+table+" SET tenant_id = NULL")
	}
	mustExec(t, s, name, "ALTER TABLE his_config_info ALTER op_type TYPE char(10); INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('a', 'G', NULL, 'later')")
	db := openExternal(t, optionsFor(s, name, ""))
	if rows := must(db.ConfigPage(t.Context(), 0, 10, true))(t); len(rows) != 1 || rows[0].Content != "later" {
		t.Errorf("configs: %+v", rows)
	}
	if mustApply(t, db, publish("a", "two")).Created {
		t.Error("the publish added a row")
	}
	if h := must(db.HistoryOf(t.Context(), key("a"), 1, 10))(t); h.Total != 2 || h.Items[0].Op != "U" || h.Items[1].Op != "I" {
		t.Errorf("history: %+v", h)
	}
}
