package stray

import (
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// IgnoreFile is the name of the ignore file in the root of a directory tree or archive.
const IgnoreFile = ".pharosignore"

// Limits of an ignore file.
const (
	MaxIgnoreFile = 64 << 10 // bytes
	maxRules      = 500
)

// rule is one pattern line of an ignore file.
type rule struct {
	segments         []segment
	onlyDirs         bool
	negated          bool // the line starts with "!"
	matchesStrayName bool // the pattern explicitly matches a stray file name, as "*.bak" does and "shop/*" does not
	reason           string
}

// segment matches one path element or, if it is "**", any number of them.
type segment struct {
	pattern    service.Pattern
	doubleStar bool
}

// Parse parses an ignore file. The syntax is that of .gitignore, without "?", "[…]" and escapes
// other than a leading "\#". The returned error lists the invalid lines.
func Parse(b []byte) (Filter, error) {
	if len(b) > MaxIgnoreFile {
		return Filter{}, textfile.Faults{{File: IgnoreFile, Cause: fmt.Sprintf("the file is larger than %d KiB; use fewer patterns", MaxIgnoreFile>>10)}}
	}
	text, err := textfile.Text(IgnoreFile, b)
	if err != nil {
		return Filter{}, err
	}
	var f Filter
	var faults textfile.Faults
	for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if len(f.rules) == maxRules {
			return f, append(faults, textfile.Fault{File: IgnoreFile, Line: i + 1, Cause: fmt.Sprintf("the file is limited to %d patterns; use the wildcard * to combine them", maxRules)})
		}
		if cause := checkPattern(line); cause != "" {
			faults = append(faults, textfile.Fault{File: IgnoreFile, Line: i + 1, Cause: cause})
			continue
		}
		r := newRule(line)
		r.reason = fmt.Sprintf("ignored by line %d of %s", i+1, IgnoreFile)
		f.rules = append(f.rules, r)
	}
	return f, faults.Err()
}

// checkPattern returns why a line is invalid, or "" if it is valid. Unsupported syntax is rejected
// because the pattern would silently match nothing, and the files that it should exclude would be
// published.
func checkPattern(line string) string {
	switch pattern := strings.TrimPrefix(line, "!"); {
	case strings.ContainsRune(line, 0):
		return "invalid UTF-8; save the file as UTF-8"
	case strings.ContainsAny(pattern, "?["):
		return "? and [ ] are not supported; use * or list each name on its own line"
	case strings.Contains(strings.TrimPrefix(pattern, `\#`), `\`):
		return `\ is not supported; separate directories with /`
	case strings.Contains(pattern, " #"), strings.Contains(pattern, "\t#"):
		return "a comment must be on its own line"
	case strings.HasPrefix(pattern, "./"), strings.HasPrefix(pattern, "../"):
		return "a pattern cannot start with ./ or ../; start it with / to match from the top-level directory"
	}
	return ""
}

func newRule(line string) (r rule) {
	line, r.negated = strings.CutPrefix(line, "!")
	line, r.onlyDirs = strings.CutSuffix(strings.TrimPrefix(line, `\`), "/")
	if !strings.Contains(line, "/") {
		line = "**/" + line
	}
	if strings.HasSuffix(line, "/**") { // match the contents, but not the directory itself
		line += "/*"
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(line, "/"), "/") {
		r.segments = append(r.segments, segment{service.NewPattern(part), part == "**"})
		r.matchesStrayName = strayReason(part, r.onlyDirs) != "" // the last segment decides
	}
	return r
}

// matches reports whether r matches the path elements in parts. It backtracks only to the last
// "**", so it runs in O(segments × parts) time.
func (r rule) matches(parts []string, dir bool) bool {
	if r.onlyDirs && !dir {
		return false
	}
	s := 0         // the next segment to match
	lastStar := -1 // the index of the last "**" segment so far, or -1
	starEnd := 0   // the index of the first part that this "**" does not consume
	for p := 0; p < len(parts); {
		switch {
		case s < len(r.segments) && r.segments[s].doubleStar:
			lastStar = s
			starEnd = p
			s++
		case s < len(r.segments) && r.segments[s].pattern.Match(parts[p]):
			s, p = s+1, p+1
		case lastStar < 0:
			return false
		default: // let the last "**" consume one more part, and try again
			starEnd++
			s, p = lastStar+1, starEnd
		}
	}
	return s == len(r.segments)
}
