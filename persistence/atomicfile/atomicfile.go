// Package atomicfile replaces files atomically. Readers see either the old or the new content, even
// after a crash.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// Write atomically replaces the file at path with content. Only the owner can read the new file.
func Write(path string, content []byte) error { return WriteIf(path, content, nil) }

// WriteIf atomically replaces the file at path with content. Before the replacement, it calls
// prepare, if not nil, with the path of the temporary file. prepare may change that file's mode or
// owner, or return an error to abort.
func WriteIf(path string, content []byte, prepare func(candidate string) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // a pattern such as "include *.conf" must not match it
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // already renamed on success
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil && prepare != nil {
		err = prepare(f.Name())
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err == nil {
		_ = SyncDir(dir) // the file is already replaced
	}
	return err
}

// SyncDir makes a directory's entries durable. It does nothing on Windows, and fails on some network
// file systems.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // Windows cannot sync a read-only handle
		return nil
	}
	d, err := os.Open(dir) //nolint:gosec // the caller has just written there
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
