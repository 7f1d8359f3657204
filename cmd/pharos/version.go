package main

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// release is the version of Pharos. It is defined only here; scripts/package reads this line.
const release = "0.10.0"

//nolint:gochecknoglobals // set by the linker
var (
	// stamped, if set with -X main.stamped=1.2.3, overrides the whole version string.
	stamped string
	// commit is the source revision, followed by ".dirty" if there were uncommitted changes.
	// scripts/build sets it, because Go does not record the revision in a linked Git worktree.
	commit string
)

// printVersion prints the version of this build and the Nacos version that it is compatible with.
func printVersion(_ context.Context, c *cli.Call) error {
	_, err := fmt.Fprintf(c.Stdout, "pharos %s (%s, %s/%s), compatible with Nacos %s\n",
		currentVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH, admin.Compatible)
	return err
}

// currentVersion returns the version of this build.
func currentVersion() string {
	info, _ := debug.ReadBuildInfo()
	return buildVersion(stamped, commit, info)
}

// buildVersion returns override if it is set. Otherwise it returns the release, with the commit
// as build metadata if it is known, such as 1.2.3+1a2b3c4d. Nodes compare the whole string, so the
// commit distinguishes two builds of the same release. info can be nil.
func buildVersion(override, revision string, info *debug.BuildInfo) string {
	if override != "" {
		return override
	}
	if revision == "" && info != nil {
		revision = recordedCommit(info)
	}
	if revision == "" {
		return release
	}
	return release + "+" + revision
}

// recordedCommit returns the commit that Go recorded, in the format that scripts/build uses, or "".
func recordedCommit(info *debug.BuildInfo) string {
	var hash, dirty string
	// "go install" of an untagged commit records it only in the module's pseudo-version.
	if m := regexp.MustCompile(`\d{14}-([0-9a-f]{12})`).FindStringSubmatch(info.Main.Version); m != nil {
		hash = m[1]
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			hash = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	if hash == "" {
		return ""
	}
	return fmt.Sprintf("%.8s%s", hash, dirty)
}
