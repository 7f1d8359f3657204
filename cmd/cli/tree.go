package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

// tree has contents by their paths, which for configs are GROUP/NAME.
type tree map[string]string

func pathOf(k client.ConfigKey) string { return k.Group + "/" + k.DataID }

// hidden reports whether a part of a path begins with a dot, as .git does.
func hidden(name string) bool { return strings.Contains("/"+name, "/.") }

func tooDeep(name string) error {
	return fmt.Errorf("%s is too deep: a config is GROUP/NAME, or NAME", name)
}

// configs returns the configs of a group, "" is all, that a tree of files stands for.
func (t tree) configs(group string) (tree, error) {
	out := tree{}
	for file, content := range t {
		name := file
		if !strings.Contains(file, "/") {
			name = cmp.Or(group, defaultGroup) + "/" + file
		}
		switch err := checkContent(content); {
		case strings.Count(name, "/") > 1:
			return nil, tooDeep(file)
		case group != "" && path.Dir(name) != group:
			continue
		case err != nil:
			return nil, fmt.Errorf("%s: %w", file, err)
		case out[name] != "":
			return nil, fmt.Errorf("%s and %s are the same config: remove one", name, path.Base(name))
		}
		out[name] = content
	}
	return out, nil
}

// readDir reads the files of a directory. A link out of it is refused: in a repository of
// others it could publish the user's own files.
func readDir(dir string) (tree, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	t, room := tree{}, int64(maxInput)
	return t, t.add(root.FS(), ".", &room)
}

func (t tree) add(files fs.FS, name string, room *int64) error {
	info, err := fs.Stat(files, name)
	switch {
	case err != nil:
		return err
	case strings.Count(name, "/") > 1:
		return tooDeep(name)
	case info.IsDir():
		entries, err := fs.ReadDir(files, name)
		for _, e := range entries {
			if err == nil && !hidden(e.Name()) {
				err = t.add(files, path.Join(name, e.Name()), room)
			}
		}
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", name)
	}
	if *room -= info.Size(); *room < 0 {
		return errTooLarge
	}
	b, err := fs.ReadFile(files, name)
	t[name] = string(b)
	return err
}

// readGit reads the files below dir as they are in a revision. Unlike git archive, the plumbing
// applies no attributes that drop or rewrite files.
func readGit(ctx context.Context, dir, revision string) (tree, error) {
	listing, err := git(ctx, dir, "", "ls-tree", "-r", "-l", "-z", "--end-of-options", revision)
	if err != nil {
		return nil, err
	}
	var names, objects []string
	var sizes []int
	room := maxInput
	for entry := range strings.SplitSeq(listing, "\x00") {
		about, name, _ := strings.Cut(entry, "\t")
		f := strings.Fields(about) // mode, type, object, size
		if len(f) != 4 || hidden(name) {
			continue
		}
		size, err := strconv.Atoi(f[3])
		if err != nil || !strings.HasPrefix(f[0], "100") {
			return nil, fmt.Errorf("%s is a link or a submodule: apply a checkout instead", name)
		}
		if room -= size; room < 0 {
			return nil, errTooLarge
		}
		names, objects, sizes = append(names, name), append(objects, f[2]), append(sizes, size)
	}
	blobs, err := git(ctx, dir, strings.Join(objects, "\n"), "cat-file", "--batch=%(objectname)")
	if err != nil {
		return nil, err
	}
	t := tree{}
	for i, name := range names {
		rest, ok := strings.CutPrefix(blobs, objects[i]+"\n")
		if !ok || len(rest) <= sizes[i] {
			return nil, fmt.Errorf("git does not have the content of %s", name)
		}
		t[name], blobs = rest[:sizes[i]], rest[sizes[i]+1:]
	}
	return t, nil
}

func git(ctx context.Context, dir, stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", dir}, args...)...) //nolint:gosec // on the user's repository
	cmd.Stdin = strings.NewReader(stdin)
	cmd.WaitDelay = time.Minute // for an ssh that outlives git
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("git: %s", cmp.Or(strings.TrimSpace(string(e.Stderr)), e.Error()))
	}
	return string(out), err
}

// write creates a directory with all files or not at all, as apply --prune would take a
// missing file for a deletion.
func (t tree) write(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil {
		return Exitf(ExitConflict, "%s exists: name a new directory", dir)
	}
	temp, err := os.MkdirTemp(filepath.Dir(dir), ".pharos-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	for name, content := range t {
		local, err := filepath.Localize(name)
		file := filepath.Join(temp, local)
		if _, absent := os.Lstat(file); err != nil || hidden(name) || absent == nil { // names may differ only in case
			return fmt.Errorf("%s cannot be a file of a tree: export to a .zip instead", name)
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			return err
		}
	}
	return os.Rename(temp, dir)
}
