// Package badinput sends invalid requests to a running server. The server must report the error,
// change nothing and keep serving. The abuse benchmark in scripts/bench measures the memory use.
package badinput

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"fmt"
	"hash/crc32"
	"strings"
)

// Archive is a config import file that is malformed or decompresses to a very large size.
type Archive struct {
	Name   string
	Bytes  []byte
	Growth int // allowed growth of the server's memory, in MB
}

// Archives returns the invalid import files. large is the entry count of the archive with 20 MB
// entries, and empty is the entry count of the archive with empty entries.
func Archives(large, empty int) []Archive {
	const meta = ".metadata.yml"
	listing := func(dataID string) zipEntry { return zipEntry{name: meta, text: "metadata:\n" + metadataEntry(dataID)} }
	small := zipEntry{name: "G/a", text: "x"}
	return []Archive{
		{"not an archive", bytes.Repeat([]byte("x"), 1000), 64},
		{"cut short", buildZip(listing("a"), small)[:60], 64},
		{"an entry of 1 GB", buildZip(listing("a"), zerosEntry("G/a", 1<<10)), 128},
		{"metadata of 1 GB", buildZip(zerosEntry(meta, 1<<10)), 128},
		{fmt.Sprint(large, " entries of 20 MB"), buildZip(repeatEntry(large, zerosEntry("", 20))...), 320},
		{fmt.Sprint(empty, " empty entries"), buildZip(repeatEntry(empty, zipEntry{})...), 256},
		{"entries that climb out", buildZip(listing("../../../tmp/pharos-bad"), zipEntry{name: "G/../../../tmp/pharos-bad", text: "x"}), 64},
		{"metadata that is none", buildZip(zipEntry{name: meta, text: "][}{"}, small), 64},
		{"metadata of references", buildZip(zipEntry{name: meta, text: billionLaughsYAML()}, small), 64},
	}
}

// zipEntry is a file in a test archive.
type zipEntry struct {
	name, text string
	size       uint64 // uncompressed size if text is deflated, otherwise 0
	crc        uint32 // CRC-32 of the uncompressed data
}

func metadataEntry(dataID string) string {
	return "- dataId: " + dataID + "\n  group: G\n  type: text\n"
}

// buildZip returns an archive of files. It ignores errors, because it writes valid entries to
// memory.
func buildZip(files ...zipEntry) []byte {
	var buf bytes.Buffer
	z := zip.NewWriter(&buf)
	for _, f := range files {
		data := []byte(f.text)
		h := &zip.FileHeader{Name: f.name, CRC32: crc32.ChecksumIEEE(data), CompressedSize64: uint64(len(data)), UncompressedSize64: uint64(len(data))}
		if f.size > 0 {
			h.Method, h.CRC32, h.UncompressedSize64 = zip.Deflate, f.crc, f.size
		}
		w, _ := z.CreateRaw(h)
		_, _ = w.Write(data)
	}
	_ = z.Close()
	return buf.Bytes()
}

// repeatEntry returns a metadata file that lists n configs, followed by n copies of f.
func repeatEntry(n int, f zipEntry) []zipEntry {
	var meta strings.Builder
	meta.WriteString("metadata:\n")
	files := make([]zipEntry, n+1)
	for i := range n {
		id := fmt.Sprintf("bad-%d", i)
		meta.WriteString(metadataEntry(id))
		f.name = "G/" + id
		files[i+1] = f
	}
	files[0] = zipEntry{name: ".metadata.yml", text: meta.String()}
	return files
}

// billionLaughsYAML returns YAML that expands to billions of strings in a parser that does not
// limit alias expansion.
func billionLaughsYAML() string {
	var b strings.Builder
	b.WriteString("a: &a [x,x,x,x,x,x,x,x,x]\n")
	for c := 'b'; c < 'k'; c++ {
		fmt.Fprintf(&b, "%c: &%c [%s*%c]\n", c, c, strings.Repeat(fmt.Sprintf("*%c,", c-1), 8), c-1)
	}
	return b.String() + "metadata: *j\n"
}

// zerosEntry returns a deflated entry that holds the given number of megabytes of zeros. It
// compresses one megabyte and repeats the result, because compressing gigabytes would take a
// minute.
func zerosEntry(name string, megabytes int) zipEntry {
	var out bytes.Buffer
	mega := make([]byte, 1<<20)
	w, _ := flate.NewWriter(&out, flate.BestSpeed) // the level is valid, and writes to memory cannot fail
	_, _ = w.Write(mega)
	_ = w.Flush()
	blocks := out.String()
	out.Reset()
	_ = w.Close()
	f := zipEntry{name: name, text: strings.Repeat(blocks, megabytes) + out.String()}
	for range megabytes {
		f.size, f.crc = f.size+1<<20, crc32.Update(f.crc, crc32.IEEETable, mega)
	}
	return f
}
