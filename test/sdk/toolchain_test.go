package sdk

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pharos-registry/pharos/test/support/need"
)

// language describes a client project in a subdirectory of this package.
type language struct {
	name  string
	tools []string // required executables

	usesGRPC      bool   // whether the SDK is 2.x and uses gRPC
	onlyByName    bool   // the project runs only in suites that name it
	sharedProject string // another project whose sources this project uses

	prepare [][]string                    // commands that install the pinned dependencies and compile
	command func(project string) []string // returns the command line for a built project
}

func languages() []language {
	maven := [][]string{{"mvn", "-q", "-B", "package"}}
	java := func(class string) func(string) []string {
		return func(project string) []string {
			classes := filepath.Join(project, "target", "classes") + string(os.PathListSeparator) + filepath.Join(project, "target", "lib", "*")
			return []string{"java", "-Xmx256m", "-cp", classes, class}
		}
	}
	// These flags match scripts/goenv, so the standard library and the SDKs are compiled once.
	compile := [][]string{{"go", "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-ldflags=-s -w", "-o", "sdkcheck", "."}}
	compiled := func(project string) []string { return []string{filepath.Join(project, "sdkcheck")} }
	python := func(project string) []string {
		return []string{filepath.Join(project, "venv", "bin", "python"), filepath.Join(project, "main.py")}
	}
	return []language{
		{name: "java", tools: []string{"java", "mvn"}, prepare: maven, command: java("sdkcheck.Main")},
		{name: "go", tools: []string{"go"}, prepare: compile, command: compiled},
		{name: "java2", tools: []string{"java", "mvn"}, usesGRPC: true, sharedProject: "java", prepare: maven, command: java("sdkcheck.Second")},
		{
			name: "spring", tools: []string{"java", "mvn"}, usesGRPC: true, onlyByName: true, command: java("sdkcheck.Application"),
			prepare: [][]string{{"mvn", "-q", "-B", "compile", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=target/lib"}},
		},
		{name: "go2", tools: []string{"go"}, usesGRPC: true, prepare: compile, command: compiled},
		{
			name: "node", tools: []string{"node", "npm"},
			prepare: [][]string{{"npm", "ci", "--no-audit", "--no-fund", "--loglevel=error"}},
			command: func(project string) []string { return []string{"node", filepath.Join(project, "main.js")} },
		},
		{
			name: "python", tools: []string{"python3"},
			prepare: [][]string{
				{"python3", "-m", "venv", "venv"},
				{"venv/bin/pip", "install", "--quiet", "--disable-pip-version-check", "--no-input", "--require-hashes", "-r", "requirements.txt"},
			},
			command: python,
		},
		{
			name: "python3", tools: []string{"python3"}, usesGRPC: true, onlyByName: true, sharedProject: "python",
			prepare: [][]string{
				{"python3", "-m", "venv", "venv"},
				{"venv/bin/pip", "install", "--quiet", "--disable-pip-version-check", "--no-input", "--no-compile", "--no-deps", "-r", "requirements.txt"},
			},
			command: python,
		},
	}
}

// ensureBuilt builds a copy of the project if necessary, and returns its directory. The copy is
// in the user's cache directory, keyed by a digest of the sources and tools, so all clones of the
// repository share it.
func (l language) ensureBuilt(t *testing.T) string {
	t.Helper()
	digest, files := sha256.New(), l.readSources(t)
	_, _ = fmt.Fprintln(digest, l.prepare)
	for _, tool := range l.tools {
		info, err := os.Stat(need.Program(t, tool))
		must(t, err)
		_, _ = fmt.Fprintln(digest, tool, info.ModTime().Unix())
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_, _ = fmt.Fprintf(digest, "%s %q\n", name, files[name].Data)
	}
	cache, err := os.UserCacheDir()
	must(t, err)
	link := filepath.Join(cache, "pharos", "sdk", fmt.Sprintf("%s-%.8x", l.name, digest.Sum(nil)))
	if _, err := os.Stat(link); err != nil {
		l.build(t, files, link)
	}
	return filepath.Join(link, l.name)
}

// build builds files in a new directory and then creates link, so that other processes never see a
// partial build. It cannot rename the directory instead, because a Python virtual environment
// embeds its path.
func (l language) build(t *testing.T, files fs.FS, link string) {
	t.Helper()
	t.Logf("preparing the %s client in %s", l.name, link)
	must(t, os.MkdirAll(filepath.Dir(link), 0o755))
	dir, err := os.MkdirTemp(filepath.Dir(link), filepath.Base(link)+".") //nolint:usetesting // the directory outlives the test
	must(t, err)
	defer func() {
		if linked, _ := os.Readlink(link); linked != dir { // the build failed, or a concurrent build finished first
			_ = os.RemoveAll(dir)
		}
	}()
	must(t, os.CopyFS(dir, files))
	for _, args := range l.prepare {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = filepath.Join(dir, l.name)
		cmd.Env = append(cmd.Environ(), "GOFLAGS=", "CGO_ENABLED=0", "MAVEN_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC "+os.Getenv("MAVEN_OPTS"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	if _, err := os.Stat(link); err != nil {
		_ = os.Remove(link) // remove a dangling link
	}
	if err := os.Symlink(dir, link); !errors.Is(err, fs.ErrExist) {
		must(t, err)
	}
}

// readSources reads the sources of the project and of the project that it shares sources with.
func (l language) readSources(t *testing.T) fstest.MapFS {
	t.Helper()
	files, dir := fstest.MapFS{}, os.DirFS(".")
	for project := range strings.FieldsSeq(l.name + " " + l.sharedProject) {
		must(t, fs.WalkDir(dir, project, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case slices.Contains([]string{"node_modules", "target", "__pycache__"}, d.Name()):
				return fs.SkipDir
			case !d.IsDir():
				files[path] = &fstest.MapFile{}
				files[path].Data, err = fs.ReadFile(dir, path)
			}
			return err
		}))
	}
	return files
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
