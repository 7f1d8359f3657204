package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// treeSource holds the files and errors found in a directory or commit. Directory paths end with a
// slash.
type treeSource struct {
	group     string // the only group to read; empty means all
	forMirror bool   // only GROUP/NAME paths are configs; other files are ignored

	files   fileTree
	filter  stray.Filter
	skipped map[string]string // skip reason by path
	missing map[string]string // why a path seems not to be checked out; the key "" covers all paths
	unread  map[string]string // Git object IDs of skipped files, by path
	faults  textfile.Faults
	size    int64 // total bytes in files

	hasAttributes bool // the commit has a .gitattributes
}

func newTreeSource(group string) *treeSource {
	return &treeSource{group: group, files: fileTree{}, skipped: map[string]string{}, missing: map[string]string{}, unread: map[string]string{}}
}

// skipReason returns the path prefix that causes name to be skipped, and the reason. Both are empty
// if name is included.
func (s *treeSource) skipReason(name string) (at, reason string) {
	at, reason = s.filter.Why(name)
	if reason != "" {
		return at, reason
	}
	end := 0
	for part := range strings.SplitAfterSeq(name, "/") {
		end += len(part)
		if strings.HasPrefix(part, ".") {
			return name[:end], "the name starts with a dot"
		}
	}
	return "", ""
}

// isOutsideGroup reports whether a path belongs to a group other than s.group.
func (s *treeSource) isOutsideGroup(name string) bool {
	group, _, below := strings.Cut(name, "/")
	return below && s.group != "" && group != s.group
}

// skip reports whether a path is excluded. It records the reason, except for paths in other groups
// and for metadata files.
func (s *treeSource) skip(name string) bool {
	if s.isOutsideGroup(name) {
		return true
	}
	at, reason := s.skipReason(name)
	if reason != "" && !isMetadataFile(at) {
		s.skipped[at] = reason
	}
	return reason != ""
}

// isMetadataFile reports whether a path is the ignore file or Git metadata, which are skipped
// without a message.
func isMetadataFile(name string) bool {
	return name == stray.IgnoreFile || strings.HasPrefix(path.Base(name), ".git")
}

func (s *treeSource) addError(name, cause string) {
	s.faults = append(s.faults, textfile.Fault{File: name, Cause: cause})
}

// recordError records err for a file and reports whether err is non-nil.
func (s *treeSource) recordError(name string, err error) bool {
	if e, ok := errors.AsType[*fs.PathError](err); ok { // drop the system call name from the message
		err = e.Err
	}
	s.faults = append(s.faults, fileErrors(name, err)...)
	return err != nil
}

func fileErrors(name string, err error) textfile.Faults {
	if all, ok := errors.AsType[textfile.Faults](err); ok || err == nil {
		return all
	}
	if one, ok := errors.AsType[textfile.Fault](err); ok {
		return textfile.Faults{one}
	}
	return textfile.Faults{{File: name, Cause: err.Error()}}
}

// rejectIfTooDeep reports whether a path is nested too deeply, and if so records an error for the
// topmost offending directory.
func (s *treeSource) rejectIfTooDeep(name string) bool {
	parts := strings.SplitAfterN(name, "/", 3)
	if len(parts) == 3 {
		s.addError(parts[0]+parts[1], "files are nested too deeply (a config path is GROUP/NAME or NAME); move them, or add the directory to "+stray.IgnoreFile)
	}
	return len(parts) == 3
}

// checkTreeFile rejects a file that cannot be published byte for byte, or that is a Git LFS
// pointer.
func checkTreeFile(name, content string) error {
	if strings.HasPrefix(content, "version https://git-lfs.github.com/spec/") && strings.Contains(content, "\noid sha256:") {
		return textfile.Fault{File: name, Line: 1, Cause: "the file is a Git LFS pointer; run \"git lfs pull\", then apply the checkout"}
	}
	if !utf8.ValidString(content) {
		if _, err := textfile.Text(name, []byte(content)); err != nil {
			return err
		}
		return textfile.Fault{File: name, Line: 1, Cause: "the file is UTF-16; save it as UTF-8"} // config content is never transcoded
	}
	return checkContent(content)
}

// configs returns the valid files keyed by GROUP/NAME, and records errors for the others.
func (s *treeSource) configs() fileTree {
	out := fileTree{}
	for file, content := range s.files {
		name := file
		if !strings.Contains(file, "/") {
			name = cmp.Or(s.group, defaultGroup) + "/" + file
		}
		if _, twice := s.files[name]; twice && name != file {
			s.addError(file, "this file and "+name+" define the same config; remove one of them")
		} else if !s.recordError(file, checkTreeFile(file, content)) {
			out[name] = content
		}
	}
	return out
}

// candidatePaths returns the paths where a config's file may be.
func (s *treeSource) candidatePaths(name string) []string {
	if group, dataID, _ := strings.Cut(name, "/"); group == cmp.Or(s.group, defaultGroup) {
		return []string{name, dataID}
	}
	return []string{name}
}

// isIgnored reports whether a config's file would be skipped, in which case its absence does not
// imply a deletion.
func (s *treeSource) isIgnored(name string) bool {
	return slices.ContainsFunc(s.candidatePaths(name), func(place string) bool {
		_, reason := s.skipReason(place)
		return reason != ""
	})
}

// checkDeletion records an error if a config's file may be absent only because it is not checked
// out. The error keeps --prune from deleting that config.
func (s *treeSource) checkDeletion(name string) {
	for _, place := range append(s.candidatePaths(name), path.Dir(name)+"/", "") {
		if reason, ok := s.missing[place]; ok {
			s.addError(cmp.Or(place, "."), reason+", so --prune could delete configs whose files are only missing from this checkout; "+
				"check out the path, or add it to "+stray.IgnoreFile+"; to delete the configs, remove the path with git rm or rmdir")
			return
		}
	}
}

// reportSkipped prints the skipped paths with their reasons.
func (s *treeSource) reportSkipped(c *Call) {
	all := maps.Clone(s.skipped)
	maps.Copy(all, s.missing)
	delete(all, "")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c.Notef("Skipped %s: %s.", name, all[name])
	}
}

var errNoConfigFiles = errors.New("no config files found")

// readTree reads a directory, from the working tree or from the revision in --git.
func readTree(ctx context.Context, c *Call, dir string) (s *treeSource, err error) {
	s = newTreeSource(c.Group)
	if c.flagGiven("git") {
		err = s.readGit(ctx, dir, Flag[string](c, "git"))
	} else {
		err = s.readDir(ctx, dir)
	}
	if err != nil {
		return nil, err
	}
	s.reportSkipped(c)
	if len(s.files) == 0 && len(s.faults) == 0 { // with --prune, a wrong path would empty the namespace
		return nil, fmt.Errorf("%w in %s", errNoConfigFiles, dir)
	}
	return s, nil
}
