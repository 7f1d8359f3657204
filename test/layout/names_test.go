package layout_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// unportableNames returns the paths that differ from an earlier path only in case, or that Windows
// or a Go module zip does not allow. It skips data, tools and build output.
func unportableNames(t *testing.T, root fs.FS) (names []string) {
	t.Helper()
	illegal := regexp.MustCompile(`(?i)[^\pL0-9 !#$%&()+,.=@\[\]^_{}~-]|[. ]$|^(con|prn|aux|nul|com[1-9]|lpt[1-9])(\.|$)`)
	skipped := []string{".git", ".bin", "bin", "data", "dist", "test/.cache"}
	seen := map[string]bool{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() && (slices.Contains(skipped, name) || d.Name() == "node_modules" || d.Name() == "target") {
			return fs.SkipDir
		}
		folded := strings.ToLower(name)
		if seen[folded] || illegal.MatchString(d.Name()) {
			names = append(names, name)
		}
		seen[folded] = true
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestNamesArePortable(t *testing.T) {
	for _, name := range unportableNames(t, os.DirFS("../..")) {
		t.Errorf("rename %s: the name is illegal or collides with another on macOS, on Windows or in a Go module zip", name)
	}
}

func TestUnportableNamesAreFound(t *testing.T) {
	want := []string{"Aux.go", "a:b", "docs/security.md", "end.", "it's", "ui"}
	files := fstest.MapFS{"UI/a": {}, "console.go": {}, "docs/SECURITY.md": {}, "data/a:b": {}, "配置.md": {}}
	for _, name := range want {
		files[name] = &fstest.MapFile{}
	}
	if got := unportableNames(t, files); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
