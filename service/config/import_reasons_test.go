package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
)

func TestImportNamesTheCauseOfARejection(t *testing.T) {
	const item = "- dataId: a\n  group: g\n"
	var long strings.Builder // is parsed in chunks
	for i := range 20_000 {
		fmt.Fprintf(&long, "- dataId: d%d\n  group: g\n", i)
	}
	file := entry{"g/a", "1"}
	withMetadata := func(list string) []byte { return archive(t, file, entry{".metadata.yml", "metadata:\n" + list}) }
	s := newService(t)
	for want, zip := range map[string][]byte{
		"not a ZIP archive":                               []byte("\x1f\x8b\x08 a tar.gz file"),
		"a.yaml: the file is not in a group folder":       archive(t, entry{"a.yaml", "1"}),
		"dev/g/a: the path has more folders":              archive(t, entry{"conf/dev/g/a", "1"}, entry{"conf/prod/g/a", "1"}),
		"g/?.yaml has a name that is not UTF-8":           archive(t, file, entry{"g/\xb6\xa9\xb5\xa5.yaml", "1"}),
		"g/a: empty":                                      archive(t, entry{"g/a", " "}),
		"g/a is in the archive more than once":            archive(t, file, entry{`g\a`, "2"}),
		".meta.yml is in the archive more than once":      archive(t, file, entry{".meta.yml", ""}, entry{".meta.yml", ""}),
		".meta.yml:2: g.a.app is listed more than once":   archive(t, file, entry{".meta.yml", "g.a.app=x\r\ng.a.app=y"}),
		".meta.yml:3: expected a line":                    archive(t, file, entry{".meta.yml", "g.a.app=x\r\n\r\ng.b.app"}),
		".metadata.yml:4: g/a is listed more than once":   withMetadata(item + item),
		".metadata.yml:4: invalid YAML":                   withMetadata(item + "   type: text\n"),
		".metadata.yml:40002: the item needs both a data": withMetadata(long.String() + "- group: g\n"),
	} {
		if _, err := importArchive(t.Context(), s, zip, config.Skip, allowAll); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestImportIgnoresAReadmeBesideTheGroupFolders(t *testing.T) {
	const folder = "\xc5\xe4\xd6\xc3" // a name in GBK, which is harmless because no config gets it
	for _, zip := range [][]byte{
		archive(t, entry{"conf/README.md", "notes"}, entry{"conf/g/a", "1"}),
		archive(t, entry{"conf/notes.md", "notes"}, entry{"conf/g/a", "1"}, entry{"conf/g/.DS_Store", "1"}),
		archive(t, entry{folder + "/README.md", "notes"}, entry{folder + "/g/a", "1"}),
	} {
		s := newService(t)
		got, err := importArchive(t.Context(), s, zip, config.Skip, allowAll)
		if err != nil || got.Succeeded != 1 || got.UnrecognizedCount != 1 || s.MD5(config.Key{Group: "g", DataID: "a"}, "") == "" {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}
