package atomicfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

func TestWriteIfReplacesFileOrChangesNothing(t *testing.T) {
	errRejected := errors.New("rejected")
	for _, tt := range []struct {
		name, target string
		prepare      func(string) error
		content      string
		err          error
	}{
		{"success", "file", nil, "new", nil},
		{"prepare rejects the file", "file", func(string) error { return errRejected }, "old", errRejected},
		{"the temporary file disappears", "file", os.Remove, "old", fs.ErrNotExist},
		{"the directory is missing", filepath.Join("missing", "file"), nil, "old", fs.ErrNotExist},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "file")
			if err := atomicfile.Write(path, []byte("old")); err != nil {
				t.Fatal(err)
			}
			if err := atomicfile.WriteIf(filepath.Join(dir, tt.target), []byte("new"), tt.prepare); !errors.Is(err, tt.err) {
				t.Errorf("got error %v, want %v", err, tt.err)
			}
			if got, err := os.ReadFile(path); err != nil || string(got) != tt.content {
				t.Errorf("got content %q and error %v, want %q", got, err, tt.content)
			}
			if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
				t.Errorf("got files %v and error %v, want no temporary file", files, err)
			}
		})
	}
}
