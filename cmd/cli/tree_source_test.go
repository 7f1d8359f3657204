package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestAllTreeErrorsAreReported(t *testing.T) {
	s := newTreeSource("")
	s.files = fileTree{
		"a": "1", "DEFAULT_GROUP/a": "\ufeff2\r\n", "G/wide": "\xff\xfea\x00", "G/gbk": "a\n\xc5\xe4\xd6\xc3", "G/blank": "\n",
		"G/lfs": "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n",
	}
	if got := s.configs(); len(got) != 1 || got["DEFAULT_GROUP/a"] != "\ufeff2\r\n" {
		t.Errorf("the configs are %q", got)
	}
	for _, want := range []string{
		"a: this file and DEFAULT_GROUP/a define the same config", "G/wide:1: the file is UTF-16", "G/gbk:2: the file is not UTF-8", "G/blank: config content cannot be empty", "G/lfs:1: the file is a Git LFS pointer",
	} {
		if got := fmt.Sprint(s.faults.Err()); !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestExportStaysInItsDirectory(t *testing.T) {
	if err := (fileTree{"../a": "1"}).write(t.TempDir() + "/out"); err == nil {
		t.Error("a config of the group .. was exported")
	}
}

func TestNextBatch(t *testing.T) {
	a, b := client.ConfigKey{DataID: "a"}, client.ConfigKey{DataID: "b"}
	for next, want := range map[client.ChangeEntry]int{
		{ConfigKey: b, At: 900}: 2, {ConfigKey: a}: 1, {ConfigKey: b, User: "ann"}: 1, {ConfigKey: b, Note: "why"}: 1,
		{ConfigKey: b, Approver: "ann"}: 1, {ConfigKey: b, At: 61_000}: 1,
	} {
		if got := len(nextBatch([]client.ChangeEntry{{ConfigKey: a}, next})); got != want {
			t.Errorf("%+v: %d publishes", next, got)
		}
	}
}
