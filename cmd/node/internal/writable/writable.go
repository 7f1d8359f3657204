// Package writable predicts whether files and directories can be created, without creating them.
package writable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
)

// CheckMkdirAll returns the error that os.MkdirAll would return.
func CheckMkdirAll(dir string) error {
	info, err := os.Stat(dir)
	switch parent := filepath.Dir(filepath.Clean(dir)); {
	case err == nil && info.IsDir():
		return nil
	case err == nil:
		return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOTDIR}
	case parent == dir:
		return err
	default:
		if err := CheckMkdirAll(parent); err != nil || !datadir.Exists(parent) {
			return err
		}
		return CheckCreate("mkdir", filepath.Clean(dir))
	}
}

// CheckOpenFile returns an error if path can be neither opened for writing nor created.
func CheckOpenFile(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return CheckCreate("open", path)
	case err == nil && info.Mode()&fs.ModeNamedPipe != 0: // closing it would end its reader
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0) //nolint:gosec // the path is a setting
	if err != nil {
		return err
	}
	return f.Close()
}

// CheckCreate returns the error that the operation op would get when it creates path.
func CheckCreate(op, path string) error {
	if err := checkWritable(filepath.Dir(path)); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}
