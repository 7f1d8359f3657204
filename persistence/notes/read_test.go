package notes_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence/notes"
)

func open(t *testing.T, path string) *notes.Reader {
	t.Helper()
	r, err := notes.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Each yields every remaining key once, at the position of its last write.
func TestEach(t *testing.T) {
	f, path := createFile(t, "a=1", "b=2", "c=3", "d")
	appendRecords(t, f, "a=4", "b", "d=5", "d=6")
	var got []string
	err := open(t, path).Each(func(key, value []byte) { got = append(got, fmt.Sprintf("%s=%s", key, value)) })
	if all := strings.Join(got, " "); all != "c=3 a=4 d=6" || err != nil {
		t.Errorf("%s, %v", all, err)
	}
}

func TestFileShrinksWhileItIsRead(t *testing.T) {
	f, path := createFile(t, "a=1")
	first := f.Size()
	appendRecords(t, f, "b=2")
	r := open(t, path)
	if err := os.Truncate(path, first); err != nil {
		t.Fatal(err)
	}
	if err := r.Each(func(_, _ []byte) {}); err == nil {
		t.Error("the missing note is not reported")
	}
}

// Resume continues a torn file after its last complete frame.
func TestResume(t *testing.T) {
	f, path := createFile(t, "a=1")
	appendRecords(t, f, "b=2")
	if err := errors.Join(f.Close(), os.Truncate(path, f.Size()-1), os.WriteFile(path+".new", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := f.Resume(open(t, path)); err != nil {
		t.Fatal(err)
	}
	appendRecords(t, f, "c=3")
	if got, torn := read(t, path); got != "map[a:1 c:3]" || torn {
		t.Errorf("%s, torn %t", got, torn)
	}
	if _, err := os.Stat(path + ".new"); err == nil {
		t.Error("what a killed rewriting has left is still there")
	}
}

// Restarts do not raise the size at which a file counts as mostly outdated.
func TestFileSizeIsBoundedAcrossRestarts(t *testing.T) {
	f, path := createFile(t)
	for !appendRecords(t, f, "k="+strings.Repeat("x", 200_000)) {
		if err := f.Resume(open(t, path)); err != nil || f.Size() > 3<<20 {
			t.Fatalf("%d bytes, %v", f.Size(), err)
		}
	}
}
