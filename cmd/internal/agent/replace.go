package agent

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// replaceFile replaces a file atomically, following symbolic links. It preserves the owner and, if
// mode is 0, the mode; a new file defaults to 0600. If accept is not nil, it is called with the
// temporary file and may reject it.
func replaceFile(path string, content []byte, mode os.FileMode, accept func(candidate string) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // the file's own mode protects it
		return err
	}
	return atomicfile.WriteIf(path, content, func(candidate string) error {
		if old, err := os.Stat(path); err == nil {
			mode = cmp.Or(mode, old.Mode().Perm())
			preserveOwner(candidate, old)
		}
		if err := os.Chmod(candidate, cmp.Or(mode, 0o600)); err != nil || accept == nil {
			return err
		}
		return accept(candidate)
	})
}
