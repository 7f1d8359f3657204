package agent

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
)

// replace gives a file a new content in one step: readers, and a crash, find the old or the new
// one. The file keeps its owner, and its mode unless one is given; a new one gets 0600. A
// symbolic link is followed. accept, unless it is nil, sees the new file first and may refuse it.
func replace(path string, content []byte, mode os.FileMode, accept func(candidate string) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // the file's own mode protects it
		return err
	}
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // a name that "include *.conf" does not match
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // it has been renamed if all went well
	if old, err := os.Stat(path); err == nil {
		mode = cmp.Or(mode, old.Mode().Perm())
		keepOwner(f, old)
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chmod(cmp.Or(mode, 0o600)), f.Sync(), f.Close()); err == nil && accept != nil {
		err = accept(f.Name())
	}
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
