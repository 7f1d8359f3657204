package config_test

import (
	"archive/zip"
	"bytes"
	"context"
	"database/sql"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
)

// discardWrites is an option for tests that exercise only archive parsing.
func discardWrites(o *config.Options) {
	o.Store = storetest.New(o.Store.DB, func(context.Context, persistence.Op) (persistence.Result, error) {
		return persistence.Result{Time: time.Now()}, nil
	})
}

// TestListAndExportBeyondMaxPageSize uses more configs than fit in one search page. The configs
// have no type, as in a database inherited from Nacos.
func TestListAndExportBeyondMaxPageSize(t *testing.T) {
	const many = 50_001
	path := filepath.Join(t.TempDir(), "pharos.db")
	db, err := persistence.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	rows, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	_, err = rows.ExecContext(t.Context(), `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < ?)
		INSERT INTO config_info (data_id, group_id, md5, gmt_create, gmt_modified, content) SELECT 'd' || i, 'g', 'c4ca4238a0b923820dcc509a6f75849b', 1, 1, '1' FROM n`, many)
	if err != nil {
		t.Fatal(err)
	}
	s := newServiceOn(t, db)
	if listed, err := s.OfNamespace(t.Context(), ""); err != nil || len(listed) != many {
		t.Errorf("%d configs of the namespace are listed: %v", len(listed), err)
	}
	asked := 0
	if _, err := s.Export(t.Context(), config.Export{}, func(config.Key) error { asked++; return nil }); err != nil || asked != many {
		t.Errorf("%d configs are exported: %v", asked, err)
	}
	var file bytes.Buffer
	exportArchive(t, s, &file, config.Export{DataID: "d1"}, true)
	z, err := zip.NewReader(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	meta, err := fs.ReadFile(z, ".metadata.yml")
	if err != nil || !strings.Contains(string(meta), " type: text\n") { // Nacos rejects metadata without a type
		t.Errorf("%s %v", meta, err)
	}
}

// declaredEntry is an archive entry that declares a size but has no content, so extracting it
// fails.
type declaredEntry struct {
	name    string
	bytes   uint64
	comment string
}

func archiveDeclaring(t *testing.T, all ...declaredEntry) []byte {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	w, err := z.Create("g/first")
	if err == nil {
		_, err = w.Write([]byte("text"))
	}
	for _, c := range all {
		if err == nil {
			_, err = z.CreateRaw(&zip.FileHeader{Name: c.name, Method: zip.Deflate, UncompressedSize64: c.bytes, Comment: c.comment})
		}
	}
	if err == nil {
		err = z.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestArchiveSizeLimits checks that an oversized archive is rejected from its directory alone, with
// the limit in the message, and that large archives within the limits are imported.
func TestArchiveSizeLimits(t *testing.T) {
	repeated := func(n int, c declaredEntry) []declaredEntry { return slices.Repeat([]declaredEntry{c}, n) }
	for want, file := range map[string][]byte{
		"g/a is 50000000 bytes, but a config file is limited to 41943040 bytes": archiveDeclaring(t, declaredEntry{name: "g/a", bytes: 50_000_000}),
		"larger than 8 GB when extracted":                                       archiveDeclaring(t, repeated(300, declaredEntry{name: "g/a", bytes: 30 << 20})...),
		"archive's metadata is 200000000 bytes":                                 archiveDeclaring(t, declaredEntry{name: ".metadata.yml", bytes: 200_000_000}),
		"file index is larger than 48 MB":                                       archiveDeclaring(t, repeated(800, declaredEntry{name: "g/a", comment: strings.Repeat("x", 65_535)})...),
	} {
		if _, err := importArchive(t.Context(), newService(t, discardWrites), file, config.Abort, allowAll); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	for name, file := range map[string][]byte{
		"many entries":         archiveDeclaring(t, repeated(50_001, declaredEntry{name: "top"})...),
		"what compresses well": archive(t, entry{"g/a", strings.Repeat("x", 10<<20)}),
	} {
		if got, err := importArchive(t.Context(), newService(t, discardWrites), file, config.Abort, allowAll); err != nil || got.Succeeded != 1 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestPreviewMemoryIsBounded checks that an import preview holds only one config's content at a
// time.
func TestPreviewMemoryIsBounded(t *testing.T) {
	s, all := newService(t), make([]entry, 8)
	for i := range all {
		all[i] = entry{"g/" + string(rune('a'+i)), strings.Repeat("x", 4<<20)}
	}
	file := archive(t, all...)
	clear(all)
	used := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before, seen := used(), 0
	_, err := s.ListArchive(t.Context(), "", bytes.NewReader(file), allowAll, func(*config.ArchiveItem) {
		seen++
		if seen == len(all) {
			if now := used(); now > before+16<<20 {
				t.Errorf("%d MB are in memory", (now-before)>>20)
			}
		}
	})
	if err != nil || seen != len(all) {
		t.Errorf("%d configs: %v", seen, err)
	}
}

// TestPreviewsShareMemory checks that the memory budget limits how many archives are open
// concurrently.
func TestPreviewsShareMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, file := newService(t), archiveDeclaring(t, declaredEntry{name: "g/large", bytes: 40 << 20}) // reserves three times this size
		preview := func(tell func(*config.ArchiveItem)) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := s.ListArchive(ctx, "", bytes.NewReader(file), allowAll, tell)
			return err
		}
		release := make(chan struct{})
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() { _ = preview(func(*config.ArchiveItem) { <-release }) })
		}
		synctest.Wait()
		if err := preview(func(*config.ArchiveItem) { t.Error("a third one is read") }); !service.Is(err, service.Unavailable) {
			t.Errorf("a third one: %v", err)
		}
		close(release)
		wg.Wait()
		read := false
		_ = preview(func(*config.ArchiveItem) { read = true }) // extracting the large entry fails
		if !read {
			t.Error("nothing was given back")
		}
	})
}
