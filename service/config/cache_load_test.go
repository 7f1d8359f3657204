package config_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// TestLoad checks that a newly loaded Service has the same configs as the Service that published
// them.
func TestLoad(t *testing.T) {
	db, err := persistence.Open(t.TempDir() + "/pharos.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	s := newServiceOn(t, db)
	const n = 1100 // more than a page
	var writers sync.WaitGroup
	for w := range 20 {
		writers.Go(func() {
			for i := w; i < n; i += 20 {
				k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
				publish(t, s, config.Publish{Key: k, Content: fmt.Sprint("v", i), EncryptedKey: "k"})
				if i%100 == 0 {
					publish(t, s, config.Publish{Key: k, Content: "blue", Tag: "blue"})
				}
			}
		})
	}
	writers.Wait()
	publish(t, s, config.Publish{Key: config.Key{Group: "g", DataID: "com.alibaba.nacos.meta.switch"}, Content: "MIN_LONG_POOLING_TIMEOUT=1"})
	again := newServiceOn(t, db)
	if again.Cache().Len() != s.Cache().Len() {
		t.Fatalf("%d configs, not %d", again.Cache().Len(), s.Cache().Len())
	}
	if *again.Switches() != *s.Switches() {
		t.Errorf("switches %+v, not %+v", again.Switches(), s.Switches())
	}
	for i := range n {
		k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
		for _, tag := range []string{"", "blue"} {
			a, b := read(t, s, k, "", "", tag), read(t, again, k, "", "", tag)
			if string(a.Content) != string(b.Content) || a.MD5 != b.MD5 || a.Type != b.Type || a.EncryptedKey != b.EncryptedKey || a.Modified != b.Modified || a.Gray != b.Gray {
				t.Fatalf("%v %q: %+v, not %+v", k, tag, b, a)
			}
		}
	}
}

// seedRows inserts the configs d1 to dN, whose metadata varies, and returns a connection for further
// edits.
func seedRows(t *testing.T, path string, n int) *sql.DB {
	t.Helper()
	raw, err := sql.Open("sqlite3", "file:"+path+"?_pragma=busy_timeout(60000)")
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, raw.Close()) })
	_, err = raw.ExecContext(t.Context(), fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		INSERT INTO config_info (data_id, group_id, tenant_id, md5, content, gmt_create, gmt_modified, type, c_desc)
		SELECT 'd' || i, 'g', 't' || (i %% 2), '%s', 'x', 1, 1, iif(i %% 3, 'yaml', NULL), i / 2 FROM n;
		INSERT INTO config_tags_relation (id, tag_name, data_id, group_id) SELECT id, data_id, data_id, 'g' FROM config_info WHERE id %% 7 = 0`, n, config.Digest("x")))
	st.Must(t, err)
	return raw
}

func TestLoadMetadataOfSeveralPages(t *testing.T) {
	const n = 3000 // ends exactly with a page
	path := filepath.Join(t.TempDir(), "pharos.db")
	db := openAt(t, path)
	seedRows(t, path, n)
	s := newServiceOn(t, db)
	st.Equal(t, "configs", len(s.Configs(nil)), n)
	for _, x := range s.Configs(nil) {
		id := x.About().ID
		want := config.About{ID: id, Desc: strconv.FormatInt(id/2, 10), Typed: id%3 != 0}
		if id%7 == 0 {
			want.Tags = x.Key.DataID
		}
		st.Equal(t, x.Key.DataID, *x.About(), want)
	}
	for want := n; want < n+2; want++ {
		got := 0
		s.Cache().Frequent(nil, config.ColumnGroup, func(_ string, configs int) bool { got += configs; return true })
		st.Equal(t, "configs in the groups of all namespaces", got, want)
		publish(t, s, config.Publish{Key: app, Content: "x"})
	}
}

func TestChangesDuringLoad(t *testing.T) {
	first, second := config.Key{Tenant: "t1", Group: "g", DataID: "d1"}, config.Key{Tenant: "t0", Group: "g", DataID: "d2"}
	path := filepath.Join(t.TempDir(), "pharos.db")
	s := newServiceOn(t, openAt(t, path))
	raw := seedRows(t, path, 2001) // the last page is read after the changes
	var changed atomic.Bool
	s.Cache().OnChange(func(config.Key) {
		if changed.CompareAndSwap(false, true) {
			publish(t, s, config.Publish{Key: second, Content: "new"})
			_, err := raw.ExecContext(t.Context(), "UPDATE config_info SET id = 5000 WHERE id = 1")
			st.Must(t, err)
		}
	})
	st.Must(t, s.Load(t.Context()))
	st.Equal(t, "ID of a config that was created again", s.Copy(first, "").About.ID, 5000)
	st.Equal(t, "MD5 of a config that was published after its row was read", s.MD5(second, ""), config.Digest("new"))
}

// openTwice returns two handles of one database file. Neither observes the commits of the other.
func openTwice(t *testing.T) (local, external *persistence.DB) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pharos.db")
	return openAt(t, path), openAt(t, path)
}

func openAt(t *testing.T, path string) *persistence.DB {
	t.Helper()
	db, err := persistence.Open(path)
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, db.Close()) })
	return db
}

// servedContent returns the content that a client without a tag and a client with the tag "blue"
// receive. A hyphen stands for a missing config.
func servedContent(t *testing.T, s *config.Service, k config.Key) string {
	t.Helper()
	content := func(tag string) string {
		if r := read(t, s, k, "", "", tag); r != nil {
			return string(r.Content)
		}
		return "-"
	}
	return content("") + " " + content("blue")
}

// TestReloadSeesOtherWriters changes the database without the service's knowledge, as a Raft
// snapshot or another program does.
func TestReloadSeesOtherWriters(t *testing.T) {
	local, external := openTwice(t)
	s, other := newServiceOn(t, local), newServiceOn(t, external)
	put := func(content, tag string) func(config.Key) error {
		return func(k config.Key) error {
			return other.Publish(t.Context(), config.Publish{Key: k, Content: content, Tag: tag})
		}
	}
	remove := func(tag string) func(config.Key) error {
		return func(k config.Key) error { return other.Remove(t.Context(), k, tag, config.Author{}) }
	}
	for method, reload := range map[string]func(context.Context, config.Key) error{
		"Load": func(ctx context.Context, _ config.Key) error { return s.Load(ctx) },
		"Compare": func(ctx context.Context, k config.Key) error {
			_, err := s.Compare(ctx, []config.Key{k})
			return err
		},
	} {
		for name, c := range map[string]struct {
			changes []func(config.Key) error
			want    string
		}{
			"unchanged":      {nil, "main canary"},
			"main-changed":   {[]func(config.Key) error{put("new", "")}, "new canary"},
			"canary-changed": {[]func(config.Key) error{put("new", "blue")}, "main new"},
			"canary-removed": {[]func(config.Key) error{remove("blue")}, "main main"},
			"config-removed": {[]func(config.Key) error{remove("")}, "- -"},
			"only-a-canary":  {[]func(config.Key) error{remove(""), put("new", "blue")}, "- new"},
		} {
			t.Run(method+"/"+name, func(t *testing.T) {
				k := config.Key{Group: method, DataID: name}
				publish(t, s, config.Publish{Key: k, Content: "main"})
				publish(t, s, config.Publish{Key: k, Content: "canary", Tag: "blue"})
				var plain countingListener
				blue := countingListener{viewer: config.Viewer{Tag: "blue"}}
				s.Cache().WatchAny(new(config.Waiter), k, &plain)
				s.Cache().WatchAny(new(config.Waiter), k, &blue)
				cached := s.Cache().Get(k)
				for _, change := range c.changes {
					st.Must(t, change(k))
				}
				st.Equal(t, "cache unchanged before the reload", s.Cache().Get(k) == cached, true)

				st.Must(t, reload(t.Context(), k))
				st.Equal(t, "notified", plain.notified.Load()+blue.notified.Load() > 0, c.changes != nil)
				st.Equal(t, "content", servedContent(t, s, k), c.want)
			})
		}
	}
}

// Rows that an operator edited by hand must not prevent startup or serve the wrong content.
func TestLoadManuallyEditedRows(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pharos.db")
	db := openAt(t, path)
	raw, err := sql.Open("sqlite3", "file:"+path+"?_pragma=busy_timeout(60000)")
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, raw.Close()) })
	writer := newServiceOn(t, db)
	for name, c := range map[string]struct{ update, want string }{
		"main-without-md5":   {"config_info SET content = 'edited', md5 = NULL", "edited canary"},
		"canary-without-md5": {"config_info_gray SET content = 'edited', md5 = NULL", "main edited"},
		"malformed-rule":     {"config_info_gray SET gray_rule = '{'", "main main"},
		"unknown-rule":       {`config_info_gray SET gray_rule = '{"type":"future","version":"9","expr":"blue","priority":1}'`, "main main"},
	} {
		t.Run(name, func(t *testing.T) {
			k := config.Key{Group: "g", DataID: name}
			publish(t, writer, config.Publish{Key: k, Content: "main"})
			publish(t, writer, config.Publish{Key: k, Content: "canary", Tag: "blue"})
			_, err := raw.ExecContext(t.Context(), "UPDATE "+c.update+" WHERE data_id = ?", name)
			st.Must(t, err)

			s := newServiceOn(t, db)
			st.Equal(t, "content", servedContent(t, s, k), c.want)
			r := read(t, s, k, "", "", "blue")
			st.Equal(t, "MD5", r.MD5, config.Digest(string(r.Content)))
			stale, err := s.Compare(t.Context(), []config.Key{k})
			st.Must(t, err)
			st.Equal(t, "stale configs", stale, 0)
		})
	}
}
