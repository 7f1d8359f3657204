package notes_test

import (
	"iter"
	"maps"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/persistence/notes"
)

func TestSaveJSON(t *testing.T) {
	for _, tt := range []struct {
		name    string
		changed any
		want    string
		fails   bool
	}{
		{"a value replaces the old value", 2, "map[a:2 b:1]", false},
		{"null deletes the key", nil, "map[b:1]", false},
		{"an encoding error keeps the old value", math.NaN(), "map[a:1 b:1]", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, path := createFile(t, "a=1")
			err := f.SaveJSON(func(bool) iter.Seq2[string, any] { return maps.All(map[string]any{"a": tt.changed, "b": 1}) })
			if got, _ := read(t, path); got != tt.want || (err != nil) != tt.fails {
				t.Errorf("got %s and error %v, want %s", got, err, tt.want)
			}
		})
	}
}

// A Save that cannot replace the file leaves no temporary file, and the next Save writes all
// records.
func TestSaveRecoversFromFailedRename(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notes")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	f := notes.New(path)
	defer func() { _ = f.Close() }()
	values := func(all bool) iter.Seq2[string, []byte] {
		if all {
			return records("a=1", "b=2")
		}
		return records("b=2")
	}
	if err := f.Save(values); err == nil {
		t.Error("Save replaced a directory")
	}
	if _, err := os.Stat(path + ".new"); err == nil {
		t.Error("the temporary file remains")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := f.Save(values); err != nil {
		t.Fatal(err)
	}
	if got, _ := read(t, path); got != "map[a:1 b:2]" {
		t.Errorf("got %s, want all records", got)
	}
}
