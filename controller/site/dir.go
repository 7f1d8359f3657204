package site

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
)

// Dir serves a front end from a directory, reading it on every request. It is used for a
// replacement console and during development. Files outside the directory are never served, even
// through symbolic links.
type Dir struct{ root *os.Root }

// OpenDir opens the front end in the named directory, which must contain index.html.
func OpenDir(name string) (*Dir, error) {
	root, err := os.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	if _, err := root.Stat(indexName); err != nil {
		return nil, errors.Join(ErrNoIndex, err, root.Close())
	}
	return &Dir{root}, nil
}

// Close closes the directory.
func (d *Dir) Close() error { return d.root.Close() }

// Build returns "", because the files can change at any time.
func (*Dir) Build() string { return "" }

// Serve serves the named file, or index.html if name is empty. If the file does not exist, it
// writes nothing and returns false. It sets no Content-Security-Policy, because a third-party front
// end may load anything.
func (d *Dir) Serve(w http.ResponseWriter, r *http.Request, name string) bool {
	if name == "" {
		name = indexName
	}
	if !fs.ValidPath(name) || isHidden(name) {
		return false
	}
	f, err := d.root.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // read-only file
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "SAMEORIGIN")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-cache")
	h.Set("Content-Type", contentTypeOf(name))
	http.ServeContent(w, r, path.Base(name), info.ModTime(), io.ReadSeeker(f))
	return true
}

// isHidden reports whether any path element begins with a dot. Such files are not served.
func isHidden(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if strings.HasPrefix(part, ".") {
			return true
		}
	}
	return false
}
