// Package site serves a web front end: either the console embedded in the binary, or a directory
// that replaces it.
package site

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/pharos-registry/pharos/middleware"
)

// Site serves a front end from memory. Asset URLs contain a digest of all files, so they change
// with every build and browsers can cache them indefinitely.
type Site struct {
	load        func() // must be called before reading the fields below
	files       map[string]*file
	buildDigest string
}

// file is a static file and its response metadata.
type file struct {
	raw         []byte
	contentType string
	etag        string // empty if the content differs in every response

	once    sync.Once
	gzipped []byte // compressed content, created on first use
}

// ErrNoIndex is returned if a front end has no index.html.
var ErrNoIndex = errors.New("index.html not found")

const indexName = "index.html"

// The asset directory in the file system, and the URL prefix that replaces it in the served page.
const (
	assetsDir       = "assets/"
	versionedPrefix = "a/" // followed by the build digest and a slash
)

// New returns a Site for fsys, which must not change. The files are read on first use, because most
// servers never serve the console.
func New(fsys fs.FS) (*Site, error) {
	if _, err := fs.Stat(fsys, indexName); err != nil {
		return nil, errors.Join(ErrNoIndex, err)
	}
	s := &Site{}
	s.load = sync.OnceFunc(func() { s.read(fsys) })
	return s, nil
}

// read loads all readable files, computes the build digest, and rewrites the asset URLs in
// index.html.
func (s *Site) read(fsys fs.FS) {
	s.files = map[string]*file{}
	_ = fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error { // the callback never returns an error
		if err != nil || d.IsDir() {
			return nil //nolint:nilerr // skip unreadable entries
		}
		if raw, err := fs.ReadFile(fsys, name); err == nil {
			s.files[name] = newFile(name, raw)
		}
		return nil
	})
	digest := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		_, _ = fmt.Fprintf(digest, "%s %s\n", name, s.files[name].etag) // writing to a hash cannot fail
	}
	s.buildDigest = hex.EncodeToString(digest.Sum(nil)[:6])
	if index := s.files[indexName]; index != nil {
		page := bytes.ReplaceAll(index.raw, []byte("./"+assetsDir), []byte("./"+versionedPrefix+s.buildDigest+"/"))
		s.files[indexName] = newFile(indexName, page)
	}
}

func newFile(name string, raw []byte) *file {
	sum := sha256.Sum256(raw)
	return &file{raw: raw, contentType: contentTypeOf(name), etag: `"` + hex.EncodeToString(sum[:12]) + `"`}
}

// contentTypeOf returns the content type of a file. Common types bypass the system MIME table,
// because some systems map .js to text/plain, which browsers do not run under nosniff.
func contentTypeOf(name string) string {
	switch path.Ext(name) {
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".html":
		return "text/html; charset=utf-8"
	case ".json", ".map":
		return "application/json"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	case ".txt":
		return "text/plain; charset=utf-8"
	}
	if t := mime.TypeByExtension(path.Ext(name)); t != "" {
		return t
	}
	return "application/octet-stream"
}

// Build returns the digest of all files.
func (s *Site) Build() string {
	s.load()
	return s.buildDigest
}

// contentSecurityPolicy returns a policy that allows only same-origin resources and data URLs for
// images and fonts. The nonce permits the style sheet that the code editor generates.
func contentSecurityPolicy(nonce string) string {
	styles := "style-src 'self'"
	if nonce != "" {
		styles += " 'nonce-" + nonce + "'"
	}
	return "default-src 'self'; script-src 'self'; " + styles + "; img-src 'self' data:; font-src 'self' data:; " +
		"connect-src 'self'; worker-src 'self'; object-src 'none'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'"
}

// noncePlaceholder in index.html is replaced with a new nonce in each response.
const noncePlaceholder = "%nonce%"

// permissionsPolicy disables browser features that the console does not use.
const permissionsPolicy = "accelerometer=(), camera=(), geolocation=(), gyroscope=(), magnetometer=(), microphone=(), payment=(), usb=()"

// Serve serves the named file, or index.html if name is empty. If the file does not exist, it
// writes nothing and returns false.
func (s *Site) Serve(w http.ResponseWriter, r *http.Request, name string) bool {
	s.load()
	if name == "" {
		name = indexName
	}
	immutable := false
	if rest, ok := strings.CutPrefix(name, versionedPrefix); ok {
		build, asset, _ := strings.Cut(rest, "/")
		name, immutable = assetsDir+asset, build == s.buildDigest
		if !immutable && s.files[name] != nil && path.Ext(name) == ".js" {
			// A page from an earlier build must not load scripts from this one.
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, "this file belongs to a different console version; reload the page", http.StatusGone)
			return true
		}
	}
	f := s.files[name]
	if f == nil {
		return false
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", contentSecurityPolicy(""))
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Permissions-Policy", permissionsPolicy)
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" { // browsers warn about this header over plain HTTP
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
	}
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Frame-Options", "DENY") // for browsers without frame-ancestors support
	h.Set("Cache-Control", "no-cache")
	if immutable {
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	if name == indexName {
		nonce := rand.Text()
		h.Set("Content-Security-Policy", contentSecurityPolicy(nonce))
		f = &file{raw: bytes.ReplaceAll(f.raw, []byte(noncePlaceholder), []byte(nonce)), contentType: f.contentType}
	}
	f.send(w, r)
	return true
}

// minCompressBytes is the size that a file must exceed to be compressed.
const minCompressBytes = 1024

func (f *file) send(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	if f.etag != "" {
		h.Set("ETag", f.etag)
		if matchesETag(r.Header.Get("If-None-Match"), f.etag) {
			w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	h.Set("Vary", "Accept-Encoding")
	body := f.raw
	if f.etag != "" && len(f.raw) > minCompressBytes && middleware.AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		f.once.Do(f.compress)
		if len(f.gzipped) < len(f.raw) {
			body = f.gzipped
			h.Set("Content-Encoding", "gzip")
		}
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(http.StatusOK) // the router has already set 404
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // the client may have disconnected
	}
}

func (f *file) compress() {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err == nil {
		_, err = z.Write(f.raw)
	}
	if err == nil {
		err = z.Close()
	}
	f.gzipped = b.Bytes()
	if err != nil { // writing to a buffer cannot fail
		f.gzipped = f.raw
	}
}

// matchesETag reports whether an If-None-Match header contains etag.
func matchesETag(header, etag string) bool {
	for part := range strings.SplitSeq(header, ",") {
		if strings.TrimPrefix(strings.TrimSpace(part), "W/") == etag {
			return true
		}
	}
	return false
}
