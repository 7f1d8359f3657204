package cli

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/pharos-registry/pharos/service/config/stray"
)

// maxTreeDepth limits directory traversal, which symbolic links could make endless.
const maxTreeDepth = 16

// readDir reads the files in a directory, and finds the paths that Git has not checked out.
func (s *treeSource) readDir(ctx context.Context, dir string) error {
	if err := s.readFiles(ctx, dir); err != nil {
		return err
	}
	s.findMissing(ctx, dir, "")
	return ctx.Err()
}

// readFiles reads the files in a directory. It rejects links that point outside it, because in an
// untrusted repository they could publish the user's own files.
func (s *treeSource) readFiles(ctx context.Context, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	files := root.FS()
	s.readIgnoreFile(files)
	if len(s.faults) > 0 { // Stop, or ignored files could be published.
		return s.faults.Err()
	}
	return s.addDir(ctx, files, "")
}

func (s *treeSource) readIgnoreFile(files fs.FS) {
	if _, err := fs.Lstat(files, stray.IgnoreFile); errors.Is(err, fs.ErrNotExist) {
		return
	}
	switch info, err := fs.Stat(files, stray.IgnoreFile); {
	case s.recordError(stray.IgnoreFile, err): // Stat failed, and the error is recorded
	case !info.Mode().IsRegular() || info.Size() > maxInputBytes:
		s.addError(stray.IgnoreFile, "not a regular file, or too large")
	default:
		b, err := fs.ReadFile(files, stray.IgnoreFile)
		if err == nil {
			s.filter, err = stray.Parse(b)
		}
		s.recordError(stray.IgnoreFile, err)
	}
}

// addDir reads a directory, or the root if dir is "". It returns only fatal errors and records the
// others.
func (s *treeSource) addDir(ctx context.Context, files fs.FS, dir string) error {
	entries, err := fs.ReadDir(files, path.Clean(dir))
	if s.recordError(cmp.Or(dir, "."), err) {
		return nil
	}
	depth := strings.Count(dir, "/") // 0 for the root, 1 for a group's directory
	faultsBefore := len(s.faults)
	if depth == 1 && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != ".git" && !stray.System(e.Name()) }) {
		s.missing[dir] = "the directory is empty"
	}
	for _, e := range entries {
		if err := s.addEntry(ctx, files, dir+e.Name()); err != nil {
			return err
		}
		if depth > 1 && len(s.faults) > faultsBefore { // report a too deeply nested directory only once
			break
		}
	}
	return ctx.Err()
}

// addEntry reads a file, or a directory with its contents, unless it is skipped. It returns only
// fatal errors and records the others.
func (s *treeSource) addEntry(ctx context.Context, files fs.FS, name string) error {
	info, err := fs.Stat(files, name)
	if err == nil && info.IsDir() {
		name += "/"
		if s.skip(name) || (strings.Count(name, "/") > maxTreeDepth && s.rejectIfTooDeep(name)) {
			return nil
		}
		return s.addDir(ctx, files, name)
	}
	switch {
	case s.skip(name), s.rejectIfTooDeep(name):
		return nil
	case err != nil:
		if _, linkErr := fs.ReadLink(files, name); linkErr == nil {
			err = errors.New("the symbolic link is broken or points outside the directory; replace it with a copy, or add it to " + stray.IgnoreFile)
		}
		s.recordError(name, err)
		return nil
	case !info.Mode().IsRegular():
		s.addError(name, "not a regular file; remove it, or add it to "+stray.IgnoreFile)
		return nil
	}
	s.size += info.Size()
	if s.size > maxInputBytes {
		return errTooLarge
	}
	if b, err := fs.ReadFile(files, name); !s.recordError(name, err) {
		s.files[name] = string(b)
	}
	return nil
}

// findMissing uses Git to find the submodules and files that are not checked out in a group's
// directory, or in the root if group is "". top is the root's path, and a nonempty group ends with a slash.
func (s *treeSource) findMissing(ctx context.Context, top, group string) {
	dir := filepath.Join(top, group)
	repository := findGitDir(dir)
	if repository == "" {
		return
	}
	listing, err := git(ctx, dir, "", "-c", "core.fsmonitor=false", "ls-files", "-z", "-t", "--stage")
	_, sparseErr := os.Stat(filepath.Join(repository, "info", "sparse-checkout"))
	// In a linked worktree, .git is a file, so Stat cannot tell whether the checkout is sparse.
	mayBeSparse := sparseErr == nil || errors.Is(sparseErr, syscall.ENOTDIR)
	if err != nil && mayBeSparse {
		s.missing[group] = "the checkout may be sparse, and Git cannot list it (" + err.Error() + ")"
	}
	for entry := range strings.SplitSeq(listing, "\x00") {
		meta, name, _ := strings.Cut(entry, "\t") // meta holds the status, mode and other fields
		name = group + name
		// Git lists a submodule with the mode 160000, and a file outside a sparse checkout with the status S.
		// addDir has already put the empty group directories in s.missing.
		switch submodule := strings.Contains(meta, " 160000 "); {
		case submodule && pathExists(top, name+"/.git") && s.missing[name+"/"] == "":
			// The submodule is checked out. If it is a group's directory, search it too.
			if group == "" && !s.skip(name+"/") {
				s.findMissing(ctx, top, name+"/")
			}
		case submodule && (s.missing[name+"/"] != "" || !pathExists(top, name)):
			s.markMissing(name+"/", "the submodule is not checked out")
		case strings.HasPrefix(meta, "S ") && !pathExists(top, name):
			s.markSparse(top, name)
		}
	}
}

// markSparse records a file that the sparse checkout excludes. If the file's group directory is absent,
// it records the whole directory instead.
func (s *treeSource) markSparse(top, name string) {
	if name == stray.IgnoreFile {
		s.addError(name, "the file is excluded from the sparse checkout; check it out, or use --git")
	}
	if group, _, below := strings.Cut(name, "/"); below && !pathExists(top, group) {
		name = group + "/"
	}
	s.markMissing(name, "the path is excluded from the sparse checkout")
}

func (s *treeSource) markMissing(name, reason string) {
	if !s.skip(name) {
		s.missing[name] = reason
	}
}

func pathExists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}

// findGitDir returns the path of the .git entry in dir or an ancestor, or "" if there is none.
func findGitDir(dir string) string {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for last := ""; err == nil && dir != last; last, dir = dir, filepath.Dir(dir) {
		if pathExists(dir, ".git") {
			return filepath.Join(dir, ".git")
		}
	}
	return ""
}
