package server

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

// releases lists the commits of the earlier releases, oldest first:
//
//	0.1.0  7206d32
//	0.2.0  66254ba
//	0.3.0  9ade551c
//	0.4.0  0250c2ae
//	0.5.0  3fe7b132
//	0.6.0  3aabae08
//	0.7.0  4b5239a0
//	0.8.0  2113016b
//	0.9.0  aaec9b6f
//
// Upgrades are tested from each of them. The Makefile and scripts/bench/run parse the
// declaration, so it must stay on one line and contain only commits.
const releases = "7206d32 66254ba 9ade551c 0250c2ae 3fe7b132 3aabae08 4b5239a0 2113016b aaec9b6f"

// Releases returns the releases that upgrades are tested from. PHAROS_OLD_BINARY (a file) or else
// PHAROS_OLD_REF (a commit or tag) replaces the list with a single release.
func Releases() []string {
	if path := os.Getenv("PHAROS_OLD_BINARY"); path != "" {
		return []string{filepath.Base(path)}
	}
	if ref := os.Getenv("PHAROS_OLD_REF"); ref != "" {
		return []string{ref}
	}
	return strings.Fields(releases)
}

// RequiresFullStop reports whether commit is a release before the previous one, whose nodes cannot be in a
// cluster with this build.
func RequiresFullStop(commit string) bool {
	all := strings.Fields(releases)
	return slices.Contains(all[:len(all)-1], commit)
}

// Release returns the path of the binary for one of Releases. The build is cached per user and
// shared between checkouts, because a commit never changes.
func Release(tb testing.TB, commit string) string {
	tb.Helper()
	need.Process(tb)
	need.Full(tb)
	if path := os.Getenv("PHAROS_OLD_BINARY"); path != "" {
		if _, err := os.Stat(path); err != nil {
			tb.Fatalf("PHAROS_OLD_BINARY: %v", err)
		}
		return path
	}
	// Without --git-dir, a source archive would use the history of an enclosing repository.
	out, err := exec.CommandContext(tb.Context(), "git", "-C", Root(), "--git-dir=.git", "rev-parse", "--verify", "--quiet", commit+"^{commit}").Output()
	if err != nil {
		if commit == os.Getenv("PHAROS_OLD_REF") {
			tb.Fatalf("PHAROS_OLD_REF: git finds no commit %s: %v", commit, err)
		}
		need.Missing(tb, "git and a clone with the commit "+commit+" (git fetch --unshallow)")
	}
	path, err := buildRelease(tb, strings.TrimSpace(string(out)))
	if err != nil {
		tb.Fatalf("build the release %s: %v", commit, err)
	}
	return path
}

// buildRelease builds the binary of a commit from an export of its files, unless it is cached.
func buildRelease(tb testing.TB, hash string) (string, error) {
	tb.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = filepath.Join(Root(), ".bin") // the user has no home directory
	}
	path := filepath.Join(cache, "pharos-test", "pharos-"+hash+"-"+runtime.GOARCH)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", fmt.Errorf("make its folder: %w", err)
	}
	unlock, err := lock(path + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if os.Getenv("CGO_ENABLED") != "0" { // compiling every dependency again could exceed the default timeout of go test
		need.Missing(tb, "the binaries of earlier releases (make stress NAME=upgrade builds them)")
	}
	dir := tb.TempDir()
	files, unfinished := filepath.Join(dir, "files.tar"), fmt.Sprint(path, ".", os.Getpid())
	for _, step := range [][]string{
		{"git", "-C", Root(), "archive", "-o", files, hash},
		{"tar", "-xf", files},
		// The dependencies are in the build cache, given the environment's GOFLAGS. The release's
		// own packages are not, and compile much faster without optimization.
		{
			"go", "build", "-gcflags", "github.com/pharos-registry/pharos/...=-N -l -dwarf=false",
			"-ldflags", "-s -w -X main.stamped=old-" + hash[:7], "-o", unfinished, "./cmd/pharos",
		},
	} {
		cmd := exec.CommandContext(tb.Context(), step[0], step[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0") // link statically, as the release did
		if out, err := cmd.CombinedOutput(); err != nil {
			_ = os.Remove(unfinished)
			return "", fmt.Errorf("%s: %w\n%s", step[0], err, out)
		}
	}
	if err := os.Rename(unfinished, path); err != nil {
		return "", errors.Join(err, os.Remove(unfinished))
	}
	return path, nil
}
