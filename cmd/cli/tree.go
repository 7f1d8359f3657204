package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// fileTree maps paths to file content. A config's path is GROUP/NAME.
type fileTree map[string]string

func pathOf(k client.ConfigKey) string { return k.Group + "/" + k.DataID }

// isHidden reports whether any element of a path starts with a dot, like .git.
func isHidden(name string) bool { return strings.Contains("/"+name, "/.") }

// createDir creates the new directory dir with the files that fill writes. It does so atomically, because
// "config apply --prune" would treat a file missing from a partial export as a deletion.
func createDir(dir string, fill func(temp string) error) error {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil {
		return Exitf(ExitConflict, "%s already exists; specify a new directory", dir)
	}
	temp, err := os.MkdirTemp(filepath.Dir(dir), ".pharos-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	if err := fill(temp); err != nil {
		return err
	}
	return os.Rename(temp, dir)
}

// write saves the tree in the empty directory dir.
func (t fileTree) write(dir string) error {
	for name, content := range t {
		local, err := filepath.Localize(name)
		file := filepath.Join(dir, local)
		if _, statErr := os.Lstat(file); err != nil || isHidden(name) || statErr == nil { // names may differ only in case
			return fmt.Errorf("config %s cannot be saved under its name as a file; export to a .zip archive instead", name)
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			return err
		}
	}
	return t.writeIgnoreFile(dir)
}

// writeIgnoreFile writes an ignore file that makes "config apply" include the configs that it would
// skip by default because of their names. It writes nothing if there are no such configs.
func (t fileTree) writeIgnoreFile(dir string) error {
	var lines []byte
	for _, name := range sortedKeys(t, fileTree{}) {
		if at, reason := (stray.Filter{}).Why(name); reason != "" {
			lines = fmt.Appendf(lines, "!/%s\n", at)
		}
	}
	if lines == nil {
		return nil
	}
	return os.WriteFile(filepath.Join(dir, stray.IgnoreFile), lines, 0o600)
}
