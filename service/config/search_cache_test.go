package config_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/test/support/need"
)

// cachedAndUncached returns two services on one database. The first searches its cache. The second
// has Options.Shared set, so it queries the database.
func cachedAndUncached(tb testing.TB) (memory, rows *config.Service, db *persistence.DB) {
	tb.Helper()
	db, err := persistence.Open(tb.TempDir() + "/pharos.db")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = db.Close() })
	memory = newServiceOn(tb, db)
	rows = newServiceOn(tb, db, func(o *config.Options) { o.Shared = true })
	return memory, rows, db
}

// listedRow holds the fields of a search result that the tests compare.
type listedRow struct {
	Key                        config.Key
	ID                         int64
	Content, MD5, App, Key2    string
	Type                       *string
	Modified                   time.Time
	Total                      int64
	Err                        string
	Desc, User, Tags, TypeText string
}

func listedRows(p config.RowPage, err error) []listedRow {
	out := []listedRow{{Total: p.Total}}
	if err != nil {
		out[0].Err = err.Error()
	}
	for i := range p.Items {
		r := &p.Items[i]
		out = append(out, listedRow{
			Key: r.ConfigKey, ID: r.ID, Content: r.Content, MD5: r.MD5, App: r.AppName, Key2: r.EncryptedDataKey, Type: r.Type, Modified: r.Modified,
			Desc: text(r.Desc), User: text(r.SrcUser),
		})
	}
	return out
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func pickOne[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// TestCacheSearchMatchesDatabase applies random writes, and compares the results of searching the
// cache and the database.
func TestCacheSearchMatchesDatabase(t *testing.T) {
	memory, rows, db := cachedAndUncached(t)
	r := rand.New(rand.NewPCG(1, 9))
	names := []string{"app.yaml", "APP.yaml", "app-1.yaml", "a_b", "a%b", "äpp.yaml", "配置.yaml", "app[1].yaml", "a", "app.yaml.bak"}
	tags := []string{"", "core", "core,eu", "eu,core,x", "x", "Core"}
	key := func() config.Key {
		return config.Key{Tenant: pickOne(r, "", "dev", "dev-2", "d_v"), Group: pickOne(r, "G", "g", "DEFAULT_GROUP"), DataID: pickOne(r, names...)}
	}
	for range need.Size(200, 400) {
		k := key()
		switch r.IntN(10) {
		case 0:
			if _, err := db.Apply(context.Background(), persistence.RemoveConfig{ConfigKey: k, Time: time.Now()}); err != nil && !errors.Is(err, persistence.ErrNotFound) {
				t.Fatal(err)
			}
		case 1:
			_, err := db.Apply(context.Background(), persistence.PublishGray{ConfigKey: k, Name: "tag_blue", Rule: persistence.TagRule("blue"), Content: "gray", Time: time.Now()})
			if err != nil {
				t.Fatal(err)
			}
		case 2:
			_, err := db.Apply(context.Background(), persistence.UpdateMetadata{ConfigKey: k, Tags: new(pickOne(r, tags...)), Desc: new(pickOne(r, "", "new"))})
			if err != nil && memory.MD5(k, "") != "" {
				t.Fatal(err)
			}
		default:
			// Write directly, because an inherited database may contain keys that the service would
			// reject.
			content := pickOne(r, "n: 1", "N: 1\nport: 80%", "a_b *", "内容") + strconv.Itoa(r.IntN(3))
			p := persistence.PublishConfig{ConfigKey: k, Content: content, MD5: fmt.Sprintf("%032x", len(content)), SrcUser: pickOne(r, nil, new("li")), Time: time.Now()}
			if r.IntN(2) == 0 {
				p.Tags, p.AppName, p.Desc = new(pickOne(r, tags...)), new(pickOne(r, "", "order", "Order", "order ")), new(pickOne(r, "", "what it is"))
			}
			p.Type = pickOne(r, nil, new("yaml"), new("json"), new(""))
			if _, err := db.Apply(context.Background(), p); err != nil {
				t.Fatal(err)
			}
		}
		compareSearches(t, r, memory, rows)
	}
	again := newServiceOn(t, db)
	for range need.Size(60, 300) {
		compareSearches(t, r, again, rows)
	}
}

func compareSearches(t *testing.T, r *rand.Rand, memory, rows *config.Service) {
	t.Helper()
	pattern := func() string {
		return pickOne(r, "", "", "app.yaml", "*app*", "a*", "*.yaml", "a%", "_pp.yaml", `a\_b`, `a\%b`, "%", "a*l*", "*[1]*", "APP*", "?", "a**", `*\`, "_____yaml", "*_配_*", "*p_y*")
	}
	q := config.Search{
		Tenant: pickOne(r, "", "dev", "d_v", "dev*"), DataID: pattern(), Group: pickOne(r, "", "", "G", "*g*", "DEFAULT_GROUP"), Blur: r.IntN(3) > 0,
		AppName: pickOne(r, "", "", "", "order", "order "), TagPatterns: r.IntN(2) == 0,
	}
	if r.IntN(4) == 0 {
		q.Types = pickOne(r, []string{"yaml"}, []string{"json", "text"}, []string{"", "none"})
	}
	if r.IntN(3) == 0 {
		q.Tags = pickOne(r, []string{"core"}, []string{"core", "eu"}, []string{"c*", "x "}, []string{"_u"})
	}
	if r.IntN(4) == 0 {
		q.Detail = pickOne(r, "1", "n:", "80%", "*", "_", "内", "N*80", `\`)
	}
	pageNo, size := 1+r.IntN(3), pickOne(r, 1, 3, 10, 500)
	want, got := listedRows(rows.Search(context.Background(), q, pageNo, size)), listedRows(memory.Search(context.Background(), q, pageNo, size))
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%+v, page %d of %d: -database +memory\n%s", q, pageNo, size, d)
	}
	if r.IntN(20) > 0 {
		return
	}
	a, err := rows.OfNamespace(context.Background(), q.Tenant)
	if err != nil {
		t.Fatal(err)
	}
	b, err := memory.OfNamespace(context.Background(), q.Tenant)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(listedRows(config.RowPage{Items: a}, nil), listedRows(config.RowPage{Items: b}, nil)); d != "" {
		t.Fatalf("namespace %q: -database +memory\n%s", q.Tenant, d)
	}
}

// TestCachedMetadata checks the cached tags and other metadata after publishes, a metadata update
// and a restart.
func TestCachedMetadata(t *testing.T) {
	memory, _, db := cachedAndUncached(t)
	k := config.Key{Group: "g", DataID: "d"}
	author := config.Author{User: "li"}
	publish(t, memory, config.Publish{Key: k, Content: "1", Tags: new("a,b,"), Desc: new("first"), AppName: new("order"), By: author})
	publish(t, memory, config.Publish{Key: k, Content: "2", Desc: new("second"), By: config.Author{User: "wang"}}) // retains the tags and the application name
	check := func(s *config.Service, want config.About) {
		t.Helper()
		tenant := ""
		found := s.Configs(&tenant)
		if len(found) != 1 {
			t.Fatalf("%d configs", len(found))
		}
		if d := cmp.Diff(want, *found[0].About()); d != "" {
			t.Error(d)
		}
	}
	want := config.About{ID: 1, AppName: "order", User: "wang", Desc: "second", Tags: "a,b", Typed: true}
	check(memory, want)
	check(newServiceOn(t, db), want)
	if _, err := db.Apply(context.Background(), persistence.UpdateMetadata{ConfigKey: k, Tags: new("c"), Desc: new("third")}); err != nil {
		t.Fatal(err)
	}
	want.Desc, want.Tags = "third", "c"
	check(memory, want)
	check(newServiceOn(t, db), want)
	if c := read(t, memory, k, "", "", ""); c == nil || string(c.Content) != "2" {
		t.Errorf("the content is %v", c)
	}
}

// TestExternalMetadataUpdate changes only a config's metadata, bypassing the service.
func TestExternalMetadataUpdate(t *testing.T) {
	local, external := openTwice(t)
	s := newServiceOn(t, local, func(o *config.Options) { o.Shared = true })
	k := config.Key{Group: "g", DataID: "d"}
	publish(t, s, config.Publish{Key: k, Content: "1"})
	var e countingListener
	s.Cache().WatchAny(new(config.Waiter), k, &e)
	if _, err := external.Apply(t.Context(), persistence.UpdateMetadata{ConfigKey: k, Tags: new("new"), Desc: new("edited")}); err != nil {
		t.Fatal(err)
	}
	old := s.Cache().Get(k).Formal.About
	if old.Tags != "" {
		t.Fatal("the service saw the update before Load")
	}
	if err := s.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := s.Cache().Get(k).Formal.About; got.Tags != "new" || got.Desc != "edited" {
		t.Errorf("metadata after Load = %+v", got)
	}
	if old.Tags != "" {
		t.Error("the cached item was modified in place")
	}
	if e.notified.Load() != 0 {
		t.Error("a client was notified of a metadata change")
	}
}

// FuzzPattern compares in-memory content matching with SQLite's.
func FuzzPattern(f *testing.F) {
	for _, s := range []string{"*a*", "a_c", `a\%`, "%", "", "[a]", "a*b*c", `\`, "é_", "**", "_*_"} {
		f.Add(s, "abc", true)
		f.Add(s, "a%b[a]c", false)
	}
	memory, rows, _ := cachedAndUncached(f)
	k := config.Key{Group: "g", DataID: "d"}
	f.Fuzz(func(t *testing.T, detail, content string, blur bool) {
		if len(detail) > 50 || len(content) > 200 || strings.TrimSpace(content) == "" || strings.ContainsRune(content+detail, 0) || !utf8.ValidString(detail) || !utf8.ValidString(content) {
			return
		}
		publish(t, memory, config.Publish{Key: k, Content: content})
		q := config.Search{Detail: detail, Blur: blur}
		want, got := listedRows(rows.Search(t.Context(), q, 1, 10)), listedRows(memory.Search(t.Context(), q, 1, 10))
		if d := cmp.Diff(want, got); d != "" {
			t.Fatalf("%q in %q: -database +memory\n%s", detail, content, d)
		}
	})
}

// serviceWithConfigs returns a service with n configs in one namespace.
func serviceWithConfigs(b *testing.B, n int) *config.Service {
	b.Helper()
	s := newService(b, func(o *config.Options) { o.CountUsage = false })
	body := strings.Repeat("key: value\n", 50)
	for i := range n {
		publish(b, s, config.Publish{
			Key: config.Key{Group: fmt.Sprint("GROUP_", i%20), DataID: fmt.Sprintf("config-%06d.yaml", i)}, Content: body, AppName: new(fmt.Sprint("app-", i%100)), Tags: new("core,eu"),
		})
	}
	b.ResetTimer()
	return s
}

func BenchmarkSearch(b *testing.B) {
	s := serviceWithConfigs(b, 12_000)
	for name, q := range map[string]config.Search{
		"all": {}, "blur": {Blur: true, DataID: "*0119*"}, "application": {AppName: "app-3"}, "tag": {Tags: []string{"core"}}, "content": {Detail: "lacking"},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := s.Search(b.Context(), q, 1, 10); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
