package notes_test

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence/notes"
)

// records converts "key=value" strings to records. A string without "=" is a deletion.
func records(all ...string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, x := range all {
			key, value, hasValue := strings.Cut(x, "=")
			if b := []byte(value); (!hasValue && !yield(key, nil)) || (hasValue && !yield(key, b)) {
				return
			}
		}
	}
}

func read(t *testing.T, path string) (string, bool) {
	t.Helper()
	n, err := notes.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	if n.At.IsZero() && !n.Torn {
		t.Error("no time")
	}
	texts := map[string]string{}
	for k, v := range n.All {
		texts[k] = string(v)
	}
	return fmt.Sprint(texts), n.Torn
}

func createFile(t *testing.T, all ...string) (*notes.File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notes")
	f := notes.New(path)
	t.Cleanup(func() { _ = f.Close() })
	if err := f.Rewrite(records(all...)); err != nil {
		t.Fatal(err)
	}
	return f, path
}

func appendRecords(t *testing.T, f *notes.File, all ...string) (outdated bool) {
	t.Helper()
	outdated, err := f.Append(records(all...))
	if err != nil {
		t.Fatal(err)
	}
	return outdated
}

func TestLastValue(t *testing.T) {
	f, path := createFile(t, "a=1", "b=2", "c=")
	appendRecords(t, f, "a=3", "b", "d=4")
	appendRecords(t, f)
	if got, torn := read(t, path); got != "map[a:3 c: d:4]" || torn {
		t.Errorf("%s, torn %t", got, torn)
	}
}

// If the last frame is truncated or corrupted at any byte, the earlier content is still readable.
func TestTruncatedOrCorruptFrame(t *testing.T) {
	f, path := createFile(t, "a=1")
	whole := f.Size()
	appendRecords(t, f, "a=2", "b=3")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cut := filepath.Join(t.TempDir(), "cut")
	for n := whole; n < int64(len(b)); n++ {
		spoilt := append([]byte(nil), b...)
		spoilt[n] ^= 0x55
		for _, x := range [][]byte{b[:n], spoilt} {
			if err := os.WriteFile(cut, x, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, torn := read(t, cut); got != "map[a:1]" || torn != (n > whole || len(x) > int(n)) {
				t.Fatalf("%d bytes of %d: %s, torn %t", n, len(b), got, torn)
			}
		}
	}
}

func TestRejectsUnknownFormat(t *testing.T) {
	_, path := createFile(t, "a=1")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	later := append([]byte(nil), b...)
	later[len("pharos notes")]++
	for _, tt := range []struct {
		name string
		b    []byte
		want error
	}{
		{"empty", nil, notes.ErrForeign},
		{"text", []byte("once upon a time there was a file"), notes.ErrForeign},
		{"cut in its head", b[:5], notes.ErrForeign},
		{"later version", later, notes.ErrVersion},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "notes")
			if err := os.WriteFile(path, tt.b, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := notes.Read(path); !errors.Is(err, tt.want) {
				t.Errorf("%v", err)
			}
		})
	}
	if _, err := notes.Read(filepath.Join(t.TempDir(), "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v", err)
	}
}

// The file does not grow with the number of changes.
func TestFileSizeIsBounded(t *testing.T) {
	f, path := createFile(t)
	value, largest := strings.Repeat("x", 10_000), int64(0)
	for i := range 2000 {
		if appendRecords(t, f, fmt.Sprintf("k%d=%s", i%10, value)) {
			n, err := notes.Read(path)
			if err != nil {
				t.Fatal(err)
			}
			largest = max(largest, f.Size())
			if err := f.Rewrite(maps.All(n.All)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if largest == 0 || largest > 3<<20 {
		t.Errorf("it grew to %d bytes", largest)
	}
	if n, err := notes.Read(path); err != nil || len(n.All) != 10 {
		t.Errorf("%d keys, %v", len(n.All), err)
	}
}

// A failed Rewrite returns an error and leaves the old file usable.
func TestFailedRewriteKeepsOldFile(t *testing.T) {
	f, path := createFile(t, "a=1")
	if err := os.Mkdir(path+".new", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := f.Rewrite(records("a=2")); err == nil {
		t.Error("it was written")
	}
	appendRecords(t, f, "b=2")
	if got, _ := read(t, path); got != "map[a:1 b:2]" {
		t.Error(got)
	}
}

func FuzzRead(f *testing.F) {
	path := filepath.Join(f.TempDir(), "seed")
	if err := notes.New(path).Rewrite(records("a=1", "b=2")); err != nil {
		f.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "notes")
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		_, _ = notes.Read(path)
	})
}
