package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"
)

// Owner describes the ownership of a file.
type Owner struct {
	UID, GID   int
	hardLinked bool // the file has more than one hard link
}

// ChownRootFiles changes the owner of root-owned files to o. It walks the top-level entries of dir
// for which include returns true. It does not follow symbolic links, and skips files with several
// hard links.
func (o Owner) ChownRootFiles(dir string, include func(name string) bool) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	err = fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		switch top, _, _ := strings.Cut(path, "/"); {
		case err != nil, path == ".":
			return err
		case !include(top) && d.IsDir():
			return fs.SkipDir
		case !include(top):
			return nil
		}
		info, err := root.Lstat(path)
		if err != nil {
			return err
		}
		if current := OwnerOf(info); current.UID != 0 || current.hardLinked {
			return nil
		}
		return root.Lchown(path, o.UID, o.GID)
	})
	return errors.Join(err, root.Close())
}
