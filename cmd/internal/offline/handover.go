package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service"
)

// HandOver returns a function that restores file ownership after an offline command. If root runs
// the command on another user's data directory, the function gives the new files to that user, so
// that the server can open them. Call HandOver first and the returned function last, even after a
// failure.
func HandOver(set *settings.Settings) func() error {
	dir := set.Data.Dir
	info, err := os.Stat(dir)
	if err != nil || os.Geteuid() != 0 || datadir.OwnerOf(info).UID == 0 {
		return func() error { return nil }
	}
	owner := datadir.OwnerOf(info)
	newLogs := slices.DeleteFunc([]string{set.Log.File, set.Auth.Audit.File}, func(file string) bool { return file == "" || datadir.Exists(file) })
	// Other programs may share the directory. Their files keep their owner.
	others, _ := fs.Glob(os.DirFS(dir), "*")
	others = slices.DeleteFunc(others, func(name string) bool {
		return strings.HasPrefix(name, "pharos.") || slices.Contains([]string{datadir.Raft, datadir.NodeID, datadir.Roster, datadir.RestoreMarker}, name)
	})
	return func() error {
		err := owner.ChownRootFiles(dir, func(name string) bool { return !slices.Contains(others, name) })
		for _, file := range newLogs {
			if datadir.Exists(file) {
				err = errors.Join(err, owner.ChownRootFiles(filepath.Dir(file), func(name string) bool { return name == filepath.Base(file) }))
			}
		}
		if err != nil {
			return fmt.Errorf("failed to change the owner of files created by root: %w; before you start the server, run: chown -R %d:%d %s", err, owner.UID, owner.GID, service.ShellWord(dir, "DIR"))
		}
		return nil
	}
}
