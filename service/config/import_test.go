package config_test

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
)

// allowAll is a Permit that allows every config.
func allowAll(config.Key) error { return nil }

type entry struct{ name, text string }

// importArchive imports file into the public namespace.
func importArchive(ctx context.Context, s *config.Service, file []byte, policy config.Policy, authorize config.Permit) (*config.Imported, error) {
	return s.Import(ctx, "", bytes.NewReader(file), config.Importing{Policy: policy, May: authorize, By: config.Author{User: "u", IP: "10.0.0.1"}})
}

func archive(tb testing.TB, entries ...entry) []byte {
	tb.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, e := range entries {
		w, err := z.Create(e.name)
		if err == nil {
			_, err = io.WriteString(w, e.text)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

// entryNames returns the names of an archive's entries.
func entryNames(tb testing.TB, file []byte) []string {
	tb.Helper()
	z, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		tb.Fatal(err)
	}
	var out []string
	for _, f := range z.File {
		out = append(out, f.Name)
	}
	return out
}

// exportArchive writes the configs selected by e to w.
func exportArchive(tb testing.TB, s *config.Service, w io.Writer, e config.Export, v2 bool) {
	tb.Helper()
	x, err := s.Export(tb.Context(), e, allowAll)
	if err == nil {
		err = x.WriteTo(tb.Context(), w, v2, nil)
	}
	if err != nil {
		tb.Fatal(err)
	}
}

func TestImport(t *testing.T) {
	named := func(id string) []config.Named { return []config.Named{{DataID: id, Group: "g"}} }
	const meta = "metadata:\n- appName: shop\n  dataId: a.yaml\n  group: g\n  type: yaml\n- dataId: b\n  desc: 'it''s: b'\n  group: g\n  type: text\n"
	for name, c := range map[string]struct {
		file   []byte
		policy config.Policy
		want   *config.Imported
		err    error
	}{
		"second format": {
			file: archive(t, entry{"g/a.yaml", "a: 1"}, entry{"g/b", "b"}, entry{".metadata.yml", meta}),
			want: &config.Imported{Succeeded: 2},
		},
		"first format": {
			file: archive(t, entry{"g/a.yaml", "a: 1"}, entry{".meta.yml", "g.a~yaml.app=shop\r\n"}),
			want: &config.Imported{Succeeded: 1},
		},
		"no metadata": {file: archive(t, entry{"g/a.yaml", "a: 1"}), want: &config.Imported{Succeeded: 1}},
		"aborted": {
			file: archive(t, entry{"g/new", "n"}, entry{"g/there", "x"}, entry{"g/last", "l"}), policy: config.Abort,
			want: &config.Imported{Succeeded: 1, Skipped: 1, Failed: named("there"), SkippedData: named("last")},
		},
		"skipped": {
			file: archive(t, entry{"g/there", "x"}, entry{"g/last", "l"}), policy: config.Skip,
			want: &config.Imported{Succeeded: 1, Skipped: 1, SkippedData: named("there")},
		},
		"overwritten": {file: archive(t, entry{"g/there", "x"}), policy: config.Overwrite, want: &config.Imported{Succeeded: 1}},
		"strangers": {
			file: archive(t, entry{"g/a.yaml", "a: 1"}, entry{"g/c", "c"}, entry{"top", "x"}, entry{"g/../b", "x"}, entry{"g/a b", "x"}, entry{".metadata.yml", meta}),
			want: &config.Imported{Succeeded: 1, UnrecognizedCount: 5, Unrecognized: []config.Entry{
				{File: "g/c", Reason: config.SkipUnlisted},
				{File: "top", Reason: config.SkipNoGroup},
				{File: "g/../b", Reason: config.SkipNested},
				{File: "g/a b", Reason: config.SkipInvalidName},
				{File: "g/b", Reason: config.SkipMissing},
			}},
		},
		"not an archive":      {file: []byte("nothing of the kind"), err: config.ErrNoConfigs},
		"empty":               {file: archive(t), err: config.ErrNoConfigs},
		"metadata is no list": {file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "metadata: 7"}), err: config.ErrMetadata},
		"metadata lacks type": {file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "metadata:\n- dataId: a\n  group: g\n"}), want: &config.Imported{Succeeded: 1}},
		"metadata lacks name": {file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "metadata:\n- group: g\n"}), err: config.ErrMetadata},
		"metadata unfolds": {
			file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "metadata:\n- &x {dataId: a, group: g, type: text}\n- *x\n"}), err: config.ErrMetadata,
		},
		"metadata without keys": {file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "- a\n"}), err: config.ErrMetadata},
		"item that is a text":   {file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "metadata:\n- a\n"}), err: config.ErrMetadata},
		"null and fields of others": {
			file: archive(t, entry{"g/a", "a"}, entry{".metadata.yml", "x:\n- {dataId: a, group: g, type: text, appName: null, configTags: [t], desc: ~}\n"}),
			want: &config.Imported{Succeeded: 1},
		},
		"line without equals": {file: archive(t, entry{"g/a", "a"}, entry{".meta.yml", "g.a.app shop"}), err: config.ErrMetadata},
		"line without value":  {file: archive(t, entry{"g/a", "a"}, entry{".meta.yml", "g.a.app="}), err: config.ErrMetadata},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t)
			publish(t, s, config.Publish{Key: config.Key{Group: "g", DataID: "there"}, Content: "old"})
			if c.policy == "" {
				c.policy = config.Abort
			}
			got, err := importArchive(context.Background(), s, c.file, c.policy, allowAll)
			if !errors.Is(err, c.err) || (c.err == nil && err != nil) {
				t.Fatalf("error %v, want %v", err, c.err)
			}
			sameReason := func(a, b config.Entry) bool { return a.File == b.File && a.Reason == b.Reason }
			if !cmp.Equal(got, c.want, cmp.Comparer(sameReason)) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

// TestImportOfHostileMetadata imports metadata that would cost a naive parser quadratic time and
// memory. It measures allocations, which do not depend on machine load.
func TestImportOfHostileMetadata(t *testing.T) {
	const (
		size     = 20_000
		maxBytes = 64 << 20 // bytes; a quadratic parser allocates 1 GB or more
	)
	var keys strings.Builder
	for i := range size {
		fmt.Fprintf(&keys, "k%d: v\n", i)
	}
	for name, meta := range map[string]string{
		"lists in lists":  "metadata:\n- dataId: " + strings.Repeat("[", size),
		"items in items":  strings.Repeat("- ", size),
		"maps in maps":    strings.Repeat("{a: ", size),
		"keys":            keys.String(),
		"millions of all": "metadata: [" + strings.Repeat("a,", 2_000_000) + "]",
	} {
		t.Run(name, func(t *testing.T) {
			s, file := newService(t), archive(t, entry{"g/a", "a"}, entry{".metadata.yml", meta})
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := importArchive(t.Context(), s, file, config.Abort, allowAll)
			runtime.ReadMemStats(&after)
			if !errors.Is(err, config.ErrMetadata) {
				t.Errorf("error %v", err)
			}
			if used := after.TotalAlloc - before.TotalAlloc; used > maxBytes {
				t.Errorf("%d MB were allocated", used>>20)
			}
		})
	}
}

func TestImportStoresMetadata(t *testing.T) {
	s := newService(t)
	ctx := context.Background()
	const meta = "metadata:\n- appName: shop\n  dataId: a.yaml\n  desc: \"two\\nlines\"\n  group: g\n  type: yaml\n"
	if _, err := importArchive(ctx, s, archive(t, entry{"g/a.yaml", "a: 1"}, entry{".metadata.yml", meta}), config.Abort, allowAll); err != nil {
		t.Fatal(err)
	}
	r, err := s.Detail(ctx, config.Key{Group: "g", DataID: "a.yaml"})
	if err != nil || r == nil {
		t.Fatal(r, err)
	}
	if r.AppName != "shop" || *r.Type != "yaml" || *r.Desc != "two\nlines" || *r.SrcUser != "u" || *r.SrcIP != "10.0.0.1" {
		t.Errorf("got %+v", r)
	}
}

func TestImportAuthorizesEveryConfig(t *testing.T) {
	s := newService(t)
	denied := service.Errorf(service.Forbidden, "no")
	_, err := importArchive(context.Background(), s, archive(t, entry{"g/a", "a"}, entry{"g/b", "b"}), config.Abort, func(k config.Key) error {
		if k.DataID == "b" {
			return denied
		}
		return nil
	})
	if !errors.Is(err, denied) {
		t.Fatalf("error %v", err)
	}
	if it := s.Cache().Get(config.Key{Group: "g", DataID: "a"}); it != nil {
		t.Error("a part was published")
	}
}

// TestExportRoundTrip exports configs whose descriptions need quoting, and imports them into
// another service.
func TestExportRoundTrip(t *testing.T) {
	for _, v2 := range []bool{false, true} {
		t.Run(fmt.Sprint("v2=", v2), func(t *testing.T) {
			from, to := newService(t), newService(t)
			ctx := context.Background()
			texts := []string{"", "plain words", "it's: #tricky", "null", "true", "two\nlines\ttab", "zweitausend – ü", "\"quoted\" \\", "- list", "123", " lead", "trail ", "\u2028x\x7f"}
			for i, text := range texts {
				typ := "yaml"
				app := fmt.Sprint("app", i)
				publish(t, from, config.Publish{Key: config.Key{Group: "g", DataID: fmt.Sprintf("d.%d", i)}, Content: "content " + text, AppName: &app, Desc: &text, Type: &typ})
			}
			var b bytes.Buffer
			exportArchive(t, from, &b, config.Export{Group: "g"}, v2)
			got, err := importArchive(ctx, to, b.Bytes(), config.Abort, allowAll)
			if err != nil || got.Succeeded != len(texts) {
				t.Fatalf("%+v %v", got, err)
			}
			for i, text := range texts {
				r, err := to.Detail(ctx, config.Key{Group: "g", DataID: fmt.Sprintf("d.%d", i)})
				if err != nil || r == nil {
					t.Fatal(r, err)
				}
				if r.Content != "content "+text || r.AppName != fmt.Sprint("app", i) {
					t.Errorf("%q: content %q, app %q", text, r.Content, r.AppName)
				}
				if ((v2 || strings.TrimSpace(text) != "") && *r.Desc != text) || *r.Type != "yaml" {
					t.Errorf("%q: desc %q, type %q", text, *r.Desc, *r.Type)
				}
			}
		})
	}
}

// TestArchivePreservesAllMetadata checks that every metadata field survives an export and an
// import.
func TestArchivePreservesAllMetadata(t *testing.T) {
	for _, v2 := range []bool{false, true} {
		t.Run(fmt.Sprint("v2=", v2), func(t *testing.T) {
			from, to := newService(t), newService(t)
			keys := []config.Key{{Group: "..", DataID: "."}, {Group: "G", DataID: "cipher-aes-a.yaml"}, {Group: "G", DataID: "marked"}}
			for _, k := range keys {
				publish(t, from, config.Publish{
					Key: k, Content: "\ufeffa=b", AppName: new("a=b"), Tags: new("x,y"), Type: new("toml"), Desc: new("d=e\n+"), Use: new("u"), Effect: new("e"),
					Schema: new("{}"), EncryptedKey: "a2V5==",
				})
			}
			var b bytes.Buffer
			exportArchive(t, from, &b, config.Export{}, v2)
			for _, name := range entryNames(t, b.Bytes()) {
				if !filepath.IsLocal(name) || filepath.Clean(name) != name {
					t.Errorf("who unpacks it gets a file elsewhere: %s", name)
				}
			}
			if got, err := importArchive(t.Context(), to, b.Bytes(), config.Abort, allowAll); err != nil || got.Succeeded != len(keys) || got.UnrecognizedCount > 0 {
				t.Fatalf("%+v %v", got, err)
			}
			for _, k := range keys {
				old, err := from.Detail(t.Context(), k)
				if err != nil {
					t.Fatal(err)
				}
				now, err := to.Detail(t.Context(), k)
				if err != nil || now == nil {
					t.Fatalf("%v: %v %v", k, now, err)
				}
				now.ID, now.Created, now.Modified, now.SrcUser, now.SrcIP = old.ID, old.Created, old.Modified, old.SrcUser, old.SrcIP
				if d := cmp.Diff(old, now); d != "" {
					t.Errorf("%v (-exported +imported):\n%s", k, d)
				}
			}
		})
	}
}

// TestImportRepackedArchives imports archives that a user extracted, edited and zipped again.
func TestImportRepackedArchives(t *testing.T) {
	const meta = "metadata:\n- appName: shop\n  dataId: a.yaml\n  group: g\n"
	const utf16 = "\xff\xfea\x00:\x00 \x001\x00"
	for name, c := range map[string]struct {
		entries []entry
		refused string
	}{
		"folder around":        {entries: []entry{{"export/g/a.yaml", "a: 1"}, {"export/.metadata.yml", meta}}},
		"folders, no meta":     {entries: []entry{{"x/export/g/a.yaml", "a: 1"}, {"__MACOSX/x/export/g/._a.yaml", "x"}, {"x/.DS_Store", "x"}}},
		"dots":                 {entries: []entry{{"./g/a.yaml", "a: 1"}, {"./.metadata.yml", meta}}},
		"backslashes":          {entries: []entry{{`g\a.yaml`, "a: 1"}, {".metadata.yml", meta}}},
		"what systems add":     {entries: []entry{{"g/a.yaml", "a: 1"}, {"g/.DS_Store", "x"}, {"g/Thumbs.db", "x"}, {"g/desktop.ini", "x"}, {"__MACOSX/g/._a.yaml", "x"}}},
		"marks":                {entries: []entry{{"g/a.yaml", "\ufeffa: 1"}, {".metadata.yml", "\ufeff" + meta}}},
		"UTF-16":               {entries: []entry{{"g/a.yaml", utf16}, {".metadata.yml", meta}}},
		"first format, edited": {entries: []entry{{"g/a.yaml", "a: 1"}, {".meta.yml", "\ufeffg.a~yaml.app=shop\r\n \r\n\r\n"}}},
		"GBK":                  {entries: []entry{{"g/a.yaml", "\xc5\xe4\xd6\xc3: 1"}}, refused: "g/a.yaml is not UTF-8; save it as UTF-8"},
		"Windows-1252":         {entries: []entry{{"g/a.yaml", "caf\xe9: 1"}}, refused: "is not UTF-8"},
		"UTF-16, no mark":      {entries: []entry{{"g/a.yaml", utf16[2:]}}, refused: "is UTF-16"},
		"too long":             {entries: []entry{{"g/b", "b"}, {"g/a.yaml", strings.Repeat("x", 100_000)}}, refused: "maxContent"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, func(o *config.Options) { o.MaxContent = 10_000 })
			got, err := importArchive(t.Context(), s, archive(t, c.entries...), config.Abort, allowAll)
			if c.refused != "" {
				if unusable, ok := errors.AsType[*config.ArchiveError](err); !ok || !strings.Contains(unusable.Reason, c.refused) {
					t.Fatalf("error %v, want %q", err, c.refused)
				}
				if n := s.Cache().Len(); n != 0 {
					t.Errorf("%d configs were imported all the same", n)
				}
				return
			}
			if err != nil || got.Succeeded != 1 || got.UnrecognizedCount > 0 {
				t.Fatalf("%+v %v", got, err)
			}
			r, err := s.Detail(t.Context(), config.Key{Group: "g", DataID: "a.yaml"})
			if err != nil || r == nil || r.Content != "a: 1" || *r.Type != "yaml" {
				t.Errorf("%+v %v", r, err)
			}
		})
	}
}

func TestClone(t *testing.T) {
	s := newService(t)
	ctx := context.Background()
	publish(t, s, config.Publish{Key: app, Content: "a"})
	r, err := s.Detail(ctx, app)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Clone(ctx, "nowhere", []config.Chosen{{ID: r.ID}}, config.Abort, config.Author{}, allowAll, allowAll); !errors.Is(err, config.ErrNoNamespace) {
		t.Errorf("into a namespace that is not there: %v", err)
	}
	if _, err := s.Clone(ctx, "", nil, config.Abort, config.Author{}, allowAll, allowAll); !errors.Is(err, config.ErrNoneChosen) {
		t.Errorf("nothing chosen: %v", err)
	}
	got, err := s.Clone(ctx, "", []config.Chosen{{ID: r.ID, DataID: "copy"}}, config.Abort, config.Author{}, allowAll, allowAll)
	if err != nil || got.Succeeded != 1 {
		t.Fatalf("%+v %v", got, err)
	}
	if c := read(t, s, config.Key{Group: "G", DataID: "copy"}, "", "", ""); c == nil || string(c.Content) != "a" {
		t.Errorf("the copy is %v", c)
	}
}

func FuzzImport(f *testing.F) {
	f.Add(archive(f, entry{"g/a.yaml", "a: 1"}, entry{".metadata.yml", "metadata:\n- dataId: a.yaml\n  group: g\n  type: yaml\n"}))
	f.Add(archive(f, entry{"g/a.yaml", "a: 1"}, entry{".meta.yml", "g.a~yaml.app=shop\r\n"}))
	f.Add([]byte("PK\x05\x06"))
	s := newService(f, func(o *config.Options) {
		// What is read is what counts here; nothing is written.
		o.Store = storetest.New(o.Store.DB, func(context.Context, persistence.Op) (persistence.Result, error) {
			return persistence.Result{Time: time.Unix(0, 0)}, nil
		})
	})
	f.Fuzz(func(t *testing.T, file []byte) {
		out, err := importArchive(context.Background(), s, file, config.Overwrite, func(k config.Key) error { return config.CheckKey(k) })
		if err == nil && out.Succeeded == 0 {
			t.Fatalf("nothing was imported and nothing said: %+v", out)
		}
	})
}
