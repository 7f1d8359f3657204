package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// gitEntry is a file, symbolic link or submodule in a commit. A submodule's name ends with a slash.
type gitEntry struct {
	name, object string
	size         int
	regular      bool
}

func listGit(ctx context.Context, dir, revision string) (all []gitEntry, _ error) {
	listing, err := git(ctx, dir, "", "ls-tree", "-r", "-l", "-z", "--end-of-options", revision)
	for entry := range strings.SplitSeq(listing, "\x00") {
		meta, name, _ := strings.Cut(entry, "\t")
		f := strings.Fields(meta) // mode, type, object, size
		if len(f) != 4 {
			continue
		}
		if f[1] == "commit" {
			name += "/"
		}
		size, _ := strconv.Atoi(f[3]) // submodules have no size
		all = append(all, gitEntry{name, f[2], size, strings.HasPrefix(f[0], "100")})
	}
	return all, err
}

// readGit reads the files under dir at a revision. It uses plumbing commands because git archive
// applies attributes that drop or rewrite files.
func (s *treeSource) readGit(ctx context.Context, dir, revision string) error {
	all, err := listGit(ctx, dir, revision)
	if err != nil {
		return err
	}
	if err := s.readGitIgnoreFile(ctx, dir, all); err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e gitEntry) bool { return !s.includeEntry(e) })
	if s.size > maxInputBytes {
		return errTooLarge
	}
	if s.files, err = readBlobs(ctx, dir, all); err != nil || (s.forMirror && !s.hasAttributes) {
		return err
	}
	faults, err := findPathsWithGitFilter(ctx, dir, revision, sortedKeys(s.files, fileTree{}))
	for _, f := range faults {
		delete(s.files, f.File)
	}
	s.faults = append(s.faults, faults...)
	return err
}

func (s *treeSource) readGitIgnoreFile(ctx context.Context, dir string, all []gitEntry) error {
	i := slices.IndexFunc(all, func(e gitEntry) bool { return e.name == stray.IgnoreFile })
	if i < 0 {
		return nil
	}
	if !all[i].regular || all[i].size > maxInputBytes {
		return textfile.Faults{{File: stray.IgnoreFile, Cause: "not a regular file, or too large"}}
	}
	t, err := readBlobs(ctx, dir, all[i:i+1])
	if err == nil {
		s.filter, err = stray.Parse([]byte(t[stray.IgnoreFile]))
	}
	return err
}

// includeEntry reports whether to read an entry and, if not, records the reason.
func (s *treeSource) includeEntry(e gitEntry) bool {
	s.hasAttributes = s.hasAttributes || path.Base(e.name) == ".gitattributes"
	switch {
	case s.skip(e.name), s.forMirror && e.regular && !isMirrorPath(e.name):
		s.unread[e.name] = e.object
	case !e.regular && s.forMirror:
		s.addError(e.name, "symbolic links and submodules cannot be mirrored; remove it, or add it to "+stray.IgnoreFile)
	case !e.regular:
		s.addError(e.name, "symbolic links and submodules cannot be read with --git; apply a checkout instead, or add it to "+stray.IgnoreFile)
	case !s.rejectIfTooDeep(e.name):
		s.size += int64(e.size)
		return true
	}
	return false
}

func readBlobs(ctx context.Context, dir string, all []gitEntry) (fileTree, error) {
	objects := mapSlice(all, func(e gitEntry) string { return e.object })
	blobs, err := git(ctx, dir, strings.Join(objects, "\n"), "cat-file", "--batch=%(objectname)")
	if err != nil {
		return nil, err
	}
	t := fileTree{}
	for _, e := range all {
		rest, ok := strings.CutPrefix(blobs, e.object+"\n")
		if !ok || len(rest) <= e.size {
			return nil, fmt.Errorf("the content of %s is missing from the Git repository", e.name)
		}
		t[e.name], blobs = rest[:e.size], rest[e.size+1:]
	}
	return t, nil
}

// findPathsWithGitFilter returns an error for each path that has a Git filter attribute at a
// revision. It loads the revision into a temporary index, because Git before 2.40 cannot read
// attributes from a commit.
func findPathsWithGitFilter(ctx context.Context, dir, revision string, names []string) (faults textfile.Faults, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	temp, err := os.MkdirTemp("", "pharos-index-*")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	index, err := filepath.Abs(filepath.Join(temp, "index"))
	if err != nil {
		return nil, err
	}
	run := func(stdin string, args ...string) (string, error) {
		whole := []string{"-c", "core.sparseCheckout=false", "-c", "core.splitIndex=false", "-c", "core.fsmonitor=false", "-c", "submodule.recurse=false"}
		return gitWith(ctx, []string{"GIT_INDEX_FILE=" + index}, dir, stdin, slices.Concat(whole, args))
	}
	if _, err := run("", "read-tree", "--end-of-options", revision); err != nil {
		return nil, err
	}
	out, err := run(strings.Join(names, "\x00")+"\x00", "check-attr", "--cached", "-z", "--stdin", "filter")
	for f := range slices.Chunk(strings.Split(out, "\x00"), 3) { // path, attribute, value
		if len(f) == 3 && !slices.Contains([]string{"unspecified", "unset", "set", ""}, f[2]) {
			faults = append(faults, textfile.Fault{File: f[0], Cause: "the file uses the Git filter " + f[2] +
				", so commits do not contain its real content; publish it from a checkout with \"pharos config apply\", or add it to " + stray.IgnoreFile})
		}
	}
	return faults, err
}

func git(ctx context.Context, dir, stdin string, args ...string) (string, error) {
	return gitWith(ctx, nil, dir, stdin, args)
}

func gitWith(ctx context.Context, env []string, dir, stdin string, args []string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", dir}, args...)...) //nolint:gosec // runs on the user's repository
	cmd.Stdin, cmd.Env = strings.NewReader(stdin), append(cmd.Environ(), env...)
	cmd.WaitDelay = time.Minute // an ssh child process may outlive git
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("git: %s", cmp.Or(strings.TrimSpace(string(e.Stderr)), e.Error()))
	}
	return string(out), err
}
