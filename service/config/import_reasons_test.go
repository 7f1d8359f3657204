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
	zip := archive(t, entry{"conf/README.md", "notes"}, entry{"conf/g/a", "1"}, entry{"conf/g/b", "2"})
	got, err := importArchive(t.Context(), newService(t), zip, config.Skip, allowAll)
	if err != nil || got.Succeeded != 2 || got.UnrecognizedCount != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}
