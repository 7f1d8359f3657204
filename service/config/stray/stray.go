// Package stray identifies the files in a directory tree or archive that are not configs. These are
// stray files, which operating systems, editors and merges leave behind, and files that an ignore
// file excludes.
package stray

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Filter holds the rules of an ignore file. The zero value excludes only stray files.
type Filter struct{ rules []rule }

// Why reports whether and why the filter excludes a path. It returns the excluded prefix, which is
// a parent directory or the whole path, and the reason. Both are empty if the path is included. A
// directory's path must end with a slash.
func (f Filter) Why(name string) (prefix, reason string) {
	parts := strings.Split(strings.TrimSuffix(name, "/"), "/")
	end := 0
	for i, part := range parts {
		end += len(part) + 1
		if reason := f.exclusionReason(parts[:i+1], end <= len(name)); reason != "" {
			return name[:min(end, len(name))], reason
		}
	}
	return "", ""
}

// exclusionReason returns why the last element of a path is excluded, or "" if it is included. The
// last matching rule wins, but a negated rule includes a stray file only if the rule explicitly
// matches a stray file name.
func (f Filter) exclusionReason(parts []string, dir bool) string {
	reason := strayReason(parts[len(parts)-1], dir)
	for _, r := range slices.Backward(f.rules) {
		switch {
		case !r.matches(parts, dir):
		case !r.negated:
			return r.reason
		case r.matchesStrayName:
			return ""
		default:
			return reason
		}
	}
	return reason
}

// System reports whether a file, or a directory that contains it, is operating system metadata such
// as .DS_Store.
func System(name string) bool {
	for part := range strings.SplitSeq(strings.ToLower(name), "/") {
		switch part {
		case ".ds_store", "__macosx", "icon\r", "thumbs.db", "ehthumbs.db", "desktop.ini", "$recycle.bin":
			return true
		}
		if strings.HasPrefix(part, "._") || strings.HasSuffix(part, ":zone.identifier") {
			return true
		}
	}
	return false
}

// mergeTempFile matches the temporary files of git mergetool, whose names contain its process ID.
var mergeTempFile = regexp.MustCompile(`._(BACKUP|BASE|LOCAL|REMOTE)_\d{3,}(\.[^.]+)?$`)

// strayReason describes the kind of stray file that base names, or returns "" for a regular name.
func strayReason(base string, dir bool) string {
	ext := strings.ToLower(path.Ext(base))
	switch {
	case System(base):
		return "operating system metadata"
	case slices.Contains([]string{".git", ".gitattributes", ".gitignore", ".gitkeep", ".gitmodules", ".github", ".hg", ".svn", ".idea", ".vscode"}, base):
		return "version control or IDE metadata"
	case dir:
		return ""
	case ext == ".orig", ext == ".rej", mergeTempFile.MatchString(base):
		return "probably a file left over from a merge"
	case ext == ".bak", ext == ".swp", ext == ".swo", strings.HasSuffix(base, "~"), strings.HasPrefix(base, "~$"), strings.HasPrefix(base, ".#"),
		strings.HasSuffix(base, "___jb_tmp___"), strings.HasSuffix(base, "___jb_old___"),
		strings.HasPrefix(base, "#") && strings.HasSuffix(base, "#"):
		return "probably an editor's backup or temporary file"
	}
	return ""
}
