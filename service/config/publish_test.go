package config_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestPublishRejectsInvalidInput(t *testing.T) {
	s := newService(t)
	long := func(n int) string { return strings.Repeat("x", n) }
	ok := config.Key{Group: "g", DataID: "d"}
	for _, c := range []struct {
		p    config.Publish
		code service.Code
		msg  string
	}{
		{config.Publish{Key: config.Key{Group: "g"}, Content: "x"}, service.BadParam, "invalid dataId : "},
		{config.Publish{Key: config.Key{Group: "g", DataID: "a/b"}, Content: "x"}, service.BadParam, "invalid dataId : a/b"},
		{config.Publish{Key: config.Key{DataID: "d"}, Content: "x"}, service.BadParam, "invalid group : "},
		{config.Publish{Key: config.Key{Tenant: "a b", Group: "g", DataID: "d"}, Content: "x"}, service.BadParam, "invalid tenant"},
		{config.Publish{Key: ok, Content: " \n"}, service.BadParam, "content is blank :  \n"},
		{config.Publish{Key: ok, Content: "x", Tag: "a/b"}, service.BadParam, "invalid tag : a/b"},
		{config.Publish{Key: ok, Content: "x", Tag: long(17)}, service.BadParam, "too long tag, over 16"},
		{config.Publish{Key: ok, Content: "x", Tags: new("1,2,3,4,5,6")}, service.BadParam, "too much config_tags, over 5"},
		{config.Publish{Key: ok, Content: "x", Tags: new(long(65))}, service.BadParam, "too long tag, over 64"},
		{config.Publish{Key: ok, Content: "x", Desc: new(long(129))}, service.BadParam, "too long desc, over 128"},
		{config.Publish{Key: ok, Content: "x", Use: new(long(33))}, service.BadParam, "too long use, over 32"},
		{config.Publish{Key: ok, Content: "x", Effect: new(long(33))}, service.BadParam, "too long effect, over 32"},
		{config.Publish{Key: ok, Content: "x", Schema: new(long(32769))}, service.BadParam, "too long schema, over 32768"},
		{config.Publish{Key: config.Key{Group: "g", DataID: long(256)}, Content: "x"}, service.BadParam, "too long dataId, over 255"},
		{config.Publish{Key: config.Key{Group: long(129), DataID: "d"}, Content: "x"}, service.BadParam, "too long group, over 128"},
		{config.Publish{Key: ok, Content: "x", AppName: new(long(129))}, service.BadParam, "too long appName, over 128"},
	} {
		err := s.Publish(context.Background(), c.p)
		e, _ := errors.AsType[*service.Error](err)
		if e == nil || e.Code != c.code || (c.msg != "" && e.Msg != c.msg) {
			t.Errorf("%+v: %v, want %q", c.p.Key, err, c.msg)
		}
	}
	if n := s.Cache().Len(); n != 0 {
		t.Errorf("%d configs after refusals", n)
	}
}

func TestCompareAndSet(t *testing.T) {
	s := newService(t)
	ctx := context.Background()
	for _, c := range []struct {
		p  config.Publish
		ok bool
	}{
		{config.Publish{Content: "a", CASMD5: "0"}, true},
		{config.Publish{Content: "b", CASMD5: "wrong"}, false},
		{config.Publish{Content: "b", CASMD5: "0cc175b9c0f1b6a831c399e269772661"}, true},
		{config.Publish{Content: "beta", BetaIPs: "10.0.0.1", CASMD5: "of nothing"}, true},
		{config.Publish{Content: "beta 2", BetaIPs: "10.0.0.1", CASMD5: "wrong"}, false},
		{config.Publish{Content: "beta 2", BetaIPs: "10.0.0.1", CASMD5: "987bcab01b929eb2c07877b224215c92"}, true},
	} {
		c.p.Key = app
		err := s.Publish(ctx, c.p)
		if (err == nil) != c.ok || (err != nil && service.CodeOf(err) != service.Stale) {
			t.Errorf("%q on %q: %v", c.p.Content, c.p.CASMD5, err)
		}
	}
}

func TestCompareAndSetAfterARemoval(t *testing.T) {
	s := newService(t)
	for md5, creates := range map[string]bool{md5A: false, "0": true, strings.Repeat("0", 32): true, "d41d8cd98f00b204e9800998ecf8427e": true} {
		publish(t, s, config.Publish{Key: app, Content: "a"})
		if err := s.Remove(t.Context(), app, "", config.Author{}); err != nil {
			t.Fatal(err)
		}
		err := s.Publish(t.Context(), config.Publish{Key: app, Content: "b", CASMD5: md5})
		if service.Is(err, service.Stale) == creates || (s.MD5(app, "") == md5B) != creates {
			t.Errorf("with %s: %v, and the digest is %q", md5, err, s.MD5(app, ""))
		}
	}
}

func TestReadSelectsCopy(t *testing.T) {
	s := newService(t)
	publish(t, s, config.Publish{Key: app, Content: "formal", Type: new("yaml")})
	publish(t, s, config.Publish{Key: app, Content: "beta", BetaIPs: "10.0.0.1,10.0.0.2"})
	publish(t, s, config.Publish{Key: app, Content: "blue", Tag: "blue"})
	for _, c := range []struct{ ip, asked, known, want string }{
		{"10.0.0.9", "", "", "formal"},
		{"10.0.0.2", "", "", "beta"},
		{"10.0.0.2", "blue", "", "beta"},
		{"10.0.0.9", "blue", "", "blue"},
		{"10.0.0.9", "", "blue", "blue"},
		{"10.0.0.9", "", "green", "formal"},
		{"10.0.0.9", "green", "blue", ""},
		{"", "", "", "formal"},
	} {
		got := ""
		if r := read(t, s, app, c.ip, c.asked, c.known); r != nil {
			got = string(r.Content)
			if r.Type != "yaml" {
				t.Errorf("%+v: type %q", c, r.Type)
			}
		}
		if got != c.want {
			t.Errorf("%+v: read %q", c, got)
		}
	}
	if err := s.Remove(context.Background(), app, "blue", config.Author{}); err != nil {
		t.Fatal(err)
	}
	if r := read(t, s, app, "", "blue", ""); r != nil {
		t.Errorf("the removed copy is read: %s", r.Content)
	}
	if err := s.RemoveBeta(context.Background(), app, config.Author{}); err != nil {
		t.Fatal(err)
	}
	if r := read(t, s, app, "10.0.0.1", "", ""); r == nil || string(r.Content) != "formal" {
		t.Errorf("after the beta: %v", r)
	}
}

func TestTooManyGrayCopies(t *testing.T) {
	s := newService(t, func(o *config.Options) { o.MaxGray = 2 })
	for i := range 2 {
		publish(t, s, config.Publish{Key: app, Content: "x", Tag: fmt.Sprint("t", i)})
	}
	err := s.Publish(context.Background(), config.Publish{Key: app, Content: "x", Tag: "t2"})
	if service.CodeOf(err) != service.GrayFull {
		t.Errorf("a third one: %v", err)
	}
	publish(t, s, config.Publish{Key: app, Content: "y", Tag: "t1"})
}

func TestHistory(t *testing.T) {
	s := newService(t)
	ctx := context.Background()
	publish(t, s, config.Publish{Key: app, Content: "one", By: config.Author{User: "u1", IP: "10.0.0.1"}})
	publish(t, s, config.Publish{Key: app, Content: "two", By: config.Author{User: "u2", IP: "10.0.0.2"}})
	if err := s.Remove(ctx, app, "", config.Author{User: "u3"}); err != nil {
		t.Fatal(err)
	}
	p, err := s.History(ctx, app, 1, 100)
	if err != nil || p.Total != 3 {
		t.Fatalf("%+v %v", p, err)
	}
	var got []string
	for _, h := range p.Items {
		v, err := s.Version(ctx, app, h.NID)
		if err != nil || v == nil {
			t.Fatal(v, err)
		}
		after := "-"
		if v.Op == "U" {
			a, err := s.ReplacedBy(ctx, v)
			if err != nil || a == nil {
				t.Fatal(a, err)
			}
			after = a.Content
		}
		got = append(got, v.Op+" "+v.Content+" by "+*v.SrcUser+" then "+after)
		if other, err := s.Version(ctx, config.Key{Group: "G", DataID: "other"}, h.NID); service.CodeOf(err) != service.Forbidden {
			t.Errorf("another config's row: %v %v", other, err)
		}
	}
	want := []string{"D two by u3 then -", "U one by u2 then two", "I one by u1 then -"}
	if !cmp.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, err := s.History(ctx, app, 0, 1); service.CodeOf(err) != service.BadParam {
		t.Errorf("page 0: %v", err)
	}
	if v, err := s.Version(ctx, app, 1<<40); v != nil || err != nil {
		t.Errorf("a row that is not there: %v %v", v, err)
	}
}

func TestQuotas(t *testing.T) {
	s := newService(t, func(o *config.Options) { o.CheckQuotas, o.Quotas.Group, o.Quotas.Tenant, o.MaxSize = true, 2, 1, 10 })
	ctx := context.Background()
	in := func(tenant string, i int) config.Key {
		return config.Key{Tenant: tenant, Group: "g", DataID: fmt.Sprint("d", i)}
	}
	for _, c := range []struct {
		k       config.Key
		content string
		want    service.Code
	}{
		{in("", 0), "x", 0},
		{in("", 0), strings.Repeat("x", 11), service.OverSize},
		{in("", 1), "x", 0},
		{in("", 2), "x", service.OverGroup},
		{in("", 1), "y", 0},
		{in("dev", 0), "x", 0},
		{in("dev", 1), "x", service.OverTenant},
	} {
		err := s.Publish(ctx, config.Publish{Key: c.k, Content: c.content})
		if (err == nil && c.want != 0) || (err != nil && service.CodeOf(err) != c.want) {
			t.Errorf("%v: %v, want code %d", c.k, err, c.want)
		}
	}
	if err := s.SetCapacity(ctx, config.CapacityOf{Name: "g"}, config.CapacityChange{Quota: new(int64(3))}); err != nil {
		t.Fatal(err)
	}
	publish(t, s, config.Publish{Key: in("", 2), Content: "x"})
	got, err := s.Capacity(ctx, config.CapacityOf{Name: "g"})
	if err != nil || got.Quota != 3 || got.Usage != 3 || got.MaxSize != 10 {
		t.Errorf("capacity %+v %v", got, err)
	}
}

func TestSwitches(t *testing.T) {
	s := newService(t)
	w := s.Switches()
	if got := w.Wait(30_000_000_000).String(); got != "29.5s" {
		t.Errorf("30 s is %s", got)
	}
	if got := w.Wait(10_000_000_000).String(); got != "10s" {
		t.Errorf("10 s is %s", got)
	}
	k := config.Key{Tenant: "any", Group: "any", DataID: "com.alibaba.nacos.meta.switch"}
	publish(t, s, config.Publish{Key: k, Content: "# a comment\nfixedDelayTime=1000\nMIN_LONG_POOLING_TIMEOUT = 2000\nunknown=1\nisFixedPolling=false\nno line\nfixedPollingInertval=abc"})
	w = s.Switches()
	if got := w.Wait(30_000_000_000).String(); got != "29s" {
		t.Errorf("30 s is %s", got)
	}
	if got := w.Wait(1).String(); got != "2s" {
		t.Errorf("nothing is %s", got)
	}
	publish(t, s, config.Publish{Key: k, Content: "isFixedPolling=true\nfixedPollingInertval=15000"})
	w = s.Switches()
	if !w.Fixed || w.Wait(30_000_000_000).String() != "15s" {
		t.Errorf("fixed: %+v", w)
	}
	if err := s.Remove(context.Background(), k, "", config.Author{}); err != nil {
		t.Fatal(err)
	}
	w = s.Switches()
	if w.Fixed {
		t.Error("the switches stay when their config goes")
	}
}

// TestPublishRetainsOmittedMetadata checks that omitted fields retain their values, and that empty
// fields are cleared.
func TestPublishRetainsOmittedMetadata(t *testing.T) {
	s := newService(t)
	all := config.Publish{
		Key: app, Content: "a: 1", AppName: new("shop"), Tags: new("x,y"), Type: new("yaml"), Desc: new("d"), Use: new("u"), Effect: new("e"), Schema: new("s"),
	}
	metadata := func() string {
		r, err := s.Detail(t.Context(), app)
		if err != nil || r == nil {
			t.Fatal(r, err)
		}
		var text strings.Builder
		for _, f := range []*string{&r.AppName, r.Tags, r.Type, r.Desc, r.Use, r.Effect, r.Schema} {
			if f != nil {
				text.WriteString(*f)
			}
			text.WriteByte('|')
		}
		if c := s.Copy(app, ""); c.Type != *r.Type || (r.Desc != nil && c.About.Desc != *r.Desc) {
			t.Errorf("memory has %+v of %s", c, text.String())
		}
		return text.String()
	}
	publish(t, s, all)
	publish(t, s, config.Publish{Key: app, Content: "a: 2"})
	if got := metadata(); got != "shop|x,y|yaml|d|u|e|s|" {
		t.Errorf("after a publish that says nothing: %s", got)
	}
	publish(t, s, config.Publish{Key: app, Content: "a: 3", AppName: new(""), Tags: new(""), Type: new(""), Desc: new(""), Use: new(""), Effect: new(""), Schema: new("")})
	if got := metadata(); got != "||text|||||" {
		t.Errorf("after one that says all to be empty: %s", got)
	}
}

func TestTagsAreTrimmedAndDistinct(t *testing.T) {
	s := newService(t)
	expect := func(want string) {
		t.Helper()
		r, err := s.Detail(t.Context(), app)
		if err != nil || r == nil || r.Tags == nil || *r.Tags != want || s.Copy(app, "").About.Tags != want {
			t.Fatalf("stored %+v, error %v; want the tags %q", r, err, want)
		}
	}
	publish(t, s, config.Publish{Key: app, Content: "a: 1", Tags: new("red, blue,,red ,blue,red")})
	expect("red,blue")
	if err := s.Describe(t.Context(), app, nil, new(" green,green")); err != nil {
		t.Fatal(err)
	}
	expect("green")
	publish(t, s, config.Publish{Key: app, Content: "a: 2", Tags: new("red, blue"), ExactTags: true})
	expect("red, blue")
}

func TestPublishRejectsNonUTF8(t *testing.T) {
	s := newService(t)
	for content, want := range map[string]string{"\xc5\xe4\xd6\xc3": "not UTF-8", "caf\xe9": "not UTF-8", "\xff\xfea\x00": "not UTF-8", "a\x00b\x00c\x00": "UTF-16"} {
		if err := s.Publish(t.Context(), config.Publish{Key: app, Content: content}); !service.Is(err, service.BadParam) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

// TestGrayCopiesAreRemovedWithConfig checks that gray copies stay removed after a restart,
// including orphans that earlier releases left in the database.
func TestGrayCopiesAreRemovedWithConfig(t *testing.T) {
	db, err := persistence.Open(t.TempDir() + "/pharos.db")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	s := newServiceOn(t, db)
	old, later := config.Key{Group: "G", DataID: "old"}, config.Key{Group: "G", DataID: "later"}
	for _, k := range []config.Key{app, old, later} {
		publish(t, s, config.Publish{Key: k, Content: "formal"})
		publish(t, s, config.Publish{Key: k, Content: "beta", BetaIPs: "10.0.0.1"})
	}
	if err := s.Remove(t.Context(), app, "", config.Author{}); err != nil {
		t.Fatal(err)
	}
	for _, k := range []config.Key{old, later} { // remove only the formal copy, as earlier releases did
		if _, err := db.Apply(t.Context(), persistence.RemoveConfig{ConfigKey: k, Time: time.Now().Add(time.Second)}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.Apply(t.Context(), persistence.PublishGray{
		ConfigKey: later, Time: time.Now().Add(time.Minute), Name: persistence.BetaName, Rule: persistence.BetaRule("10.0.0.1"), Content: "new",
	}); err != nil {
		t.Fatal(err)
	}
	again := newServiceOn(t, db)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- again.Run(ctx) }()
	for k, want := range map[config.Key]bool{app: false, old: false, later: true} {
		if c := again.Copy(k, persistence.BetaName); (c != nil) != want {
			t.Errorf("%s: the copy is %v after a restart", k.DataID, c)
		}
	}
	wait.True(t, "Run removes the row", func() bool {
		g, err := db.Gray(ctx, old, persistence.BetaName)
		return g == nil && err == nil
	})
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
