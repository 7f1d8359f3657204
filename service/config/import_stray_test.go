package config_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
)

func TestImportSkipsStrayFiles(t *testing.T) {
	s := newService(t, func(o *config.Options) { o.MaxContent = 100 })
	got, err := importArchive(t.Context(), s, archive(t,
		entry{"conf/.pharosignore", "docs/\r\n!kept.bak\r\n"}, entry{"conf/g/a", "a"}, entry{"conf/g/kept.bak", "a"}, entry{"conf/g/a.orig", "a"},
		entry{"conf/g/Thumbs.db", "\xd0\xcf"}, entry{"conf/docs/big.pdf", strings.Repeat("\xff", 1000)}, entry{"conf/README.md", "a"},
	), config.Abort, allowAll)
	const want = "[{g/a.orig: probably a file left over from a merge g/a.orig stray} {docs/big.pdf: ignored by line 1 of .pharosignore docs/big.pdf ignored}]"
	if err != nil || got.Succeeded != 2 || got.Unrecognized[0].File != "README.md" || fmt.Sprint(got.Unrecognized[1:]) != want {
		t.Errorf("%+v, %v", got, err)
	}
	_, err = importArchive(t.Context(), s, archive(t, entry{".pharosignore", "a?"}, entry{"g/b", "b"}), config.Abort, allowAll)
	if !strings.Contains(fmt.Sprint(err), ".pharosignore:1: ") {
		t.Errorf("a broken ignore file: %v", err)
	}
}

func TestArchiveKeepsConfigsWithStrayNames(t *testing.T) {
	from := newService(t)
	for _, name := range []string{"a.bak", "desktop.ini"} {
		publish(t, from, config.Publish{Key: config.Key{Group: "g", DataID: name}, Content: "a"})
	}
	for _, v2 := range []bool{false, true} {
		var b bytes.Buffer
		exportArchive(t, from, &b, config.Export{}, v2)
		if got, err := importArchive(t.Context(), newService(t), b.Bytes(), config.Abort, allowAll); err != nil || got.Succeeded != 2 {
			t.Errorf("v2=%v: %+v, %v", v2, got, err)
		}
	}
}
