package config_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func readOffline(t *testing.T, entries ...entry) ([]*config.Publish, error) {
	t.Helper()
	file := archive(t, entries...)
	z, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	st.Must(t, err)
	return config.ReadArchive(z, "dev", 1<<20)
}

// An offline read has no report of skipped entries, so it must not return a part of an archive.
func TestReadArchiveRejectsIncompleteArchives(t *testing.T) {
	const metadata = "metadata:\n- dataId: a\n  group: G\n"
	for name, entries := range map[string][]entry{
		"file without metadata": {{".metadata.yml", metadata}, {"G/a", "1"}, {"G/b", "2"}},
		"metadata without file": {{".metadata.yml", metadata + "- dataId: b\n  group: G\n"}, {"G/a", "1"}},
		"malformed metadata":    {{".metadata.yml", "metadata: ["}, {"G/a", "1"}},
		"oversized content":     {{".metadata.yml", metadata}, {"G/a", strings.Repeat("x", 1<<20+1)}},
	} {
		if all, err := readOffline(t, entries...); err == nil {
			t.Errorf("%s: read %d configs without an error", name, len(all))
		}
	}
}

// Metadata of more than 256 KB is parsed in chunks, which must not split or drop an item.
func TestReadArchiveWithLargeMetadata(t *testing.T) {
	const configs = 300
	for name, indent := range map[string]string{"flush list": "", "indented list": "  "} {
		var metadata strings.Builder
		metadata.WriteString("metadata:\n")
		var entries []entry
		for i := range configs {
			fmt.Fprintf(&metadata, "%[1]s- dataId: d%[2]d\n%[1]s  ignored: |\n%[1]s    - %[3]s\n%[1]s  group: G\n%[1]s  type: yaml\n", indent, i, strings.Repeat("x", 1000))
			entries = append(entries, entry{fmt.Sprint("G/d", i), fmt.Sprint("d", i)})
		}
		all, err := readOffline(t, append(entries, entry{".metadata.yml", metadata.String()})...)
		st.Must(t, err)
		st.Equal(t, name, len(all), configs)
		for _, p := range all {
			st.Equal(t, name, []any{p.Key, p.Type}, []any{config.Key{Tenant: "dev", Group: "G", DataID: p.Content}, new("yaml")})
		}
	}
}
