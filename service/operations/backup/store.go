package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Store stores backup files by name. It is safe for concurrent use.
type Store interface {
	// Put stores a file atomically.
	Put(ctx context.Context, name string, r *io.SectionReader, sha256 []byte) error
	// Get opens a file. It returns fs.ErrNotExist if the file does not exist.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	List(ctx context.Context) ([]File, error)
	Delete(ctx context.Context, name string) error
	// String returns the location, without credentials.
	String() string
}

// File is a backup in a store.
type File struct {
	Name      string    `json:"name"`
	Size      int64     `json:"size"`
	Created   time.Time `json:"created"`
	Scheduled bool      `json:"scheduled"`      // scheduled backups are subject to retention
	Node      string    `json:"node,omitempty"` // a node whose directory has the file; set only by Service.ListAll
}

// Backup file names are time layouts, formatted with the creation time in UTC.
const (
	manualLayout    = "pharos-20060102-150405.000.zip"
	scheduledLayout = "pharos-20060102-150405.000-auto.zip"
)

// isSafeName reports whether s can be used in a file path or URL without escaping.
func isSafeName(s string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return s != "" && s[0] != '.' && len(s) <= 200 && strings.Trim(s, allowed) == ""
}

func checkName(name string) error {
	if !isSafeName(name) || !strings.HasSuffix(name, ".zip") {
		return service.Errorf(service.BadParam, "backup name must end with .zip and is limited to 200 letters, digits, dots, underscores and hyphens").
			Because("backup_name").At("name")
	}
	return nil
}

func notFoundError(store Store, name string) error {
	return service.Errorf(service.NotFound, "backup %s not found in %s", name, store).Because("backup_missing", "name", name)
}

// download copies a backup to w and returns its SHA-256.
func download(ctx context.Context, w io.Writer, store Store, name string) (string, error) {
	if err := checkName(name); err != nil {
		return "", err
	}
	r, err := store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", notFoundError(store, name)
	} else if err != nil {
		return "", err
	}
	defer closeQuietly(r)
	return copyHashed(ctx, w, r)
}

// Directory is a Store in a local directory, which is created on the first Put.
type Directory string

// partialFilePattern matches the names of files that are still being written.
const partialFilePattern = ".pharos-*.part"

// Put implements Store.
func (d Directory) Put(_ context.Context, name string, r *io.SectionReader, _ []byte) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	return WriteFile(filepath.Join(string(d), name), func(f *os.File) error {
		_, err := io.Copy(f, r)
		return err
	})
}

// WriteFile atomically creates a file that only its owner can read. The file appears at path only
// if write succeeds. WriteFile also removes old partial files that killed processes left in the
// directory.
func WriteFile(path string, write func(*os.File) error) error {
	dir := filepath.Dir(path)
	leftovers, _ := fs.Glob(os.DirFS(dir), partialFilePattern)
	for _, name := range leftovers {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && time.Since(info.ModTime()) > Timeout {
			_ = os.Remove(filepath.Join(dir, name))
		}
	}
	f, err := os.CreateTemp(dir, partialFilePattern)
	if err != nil {
		return err
	}
	defer removeTemp(f)
	if err := errors.Join(write(f), f.Close()); err != nil {
		return err
	}
	return persistence.Rename(f.Name(), path)
}

// Get implements Store.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.DirFS(string(d)).Open(name)
}

// List implements Store.
func (d Directory) List(context.Context) (all []File, _ error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			all = append(all, File{Name: e.Name(), Size: info.Size(), Created: info.ModTime().UTC()})
		}
	}
	return all, err
}

// Delete implements Store.
func (d Directory) Delete(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}

// String implements Store.
func (d Directory) String() string { return string(d) }
