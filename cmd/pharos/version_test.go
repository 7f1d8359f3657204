package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/cli"
)

func TestBuildVersion(t *testing.T) {
	module := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version}, Settings: settings}
	}
	const pseudo = "v0.0.0-20260102030405-1a2b3c4d5e6f"
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "1a2b3c4d5e6f1a2b3c4d5e6f1a2b3c4d5e6f1a2b"}
	clean, dirty := debug.BuildSetting{Key: "vcs.modified", Value: "false"}, debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for _, tt := range []struct {
		name, stamped, commit string
		info                  *debug.BuildInfo
		want                  string
	}{
		{name: "no build information", want: release},
		{name: "go run, or a source archive", info: module("(devel)"), want: release},
		{name: "go build", info: module(pseudo, revision, clean), want: release + "+1a2b3c4d"},
		{name: "go build with changes", info: module(pseudo+"+dirty", revision, dirty), want: release + "+1a2b3c4d.dirty"},
		{name: "go build of a tag", info: module("v"+release, revision, clean), want: release + "+1a2b3c4d"},
		{name: "go build without commits", info: module("(devel)", dirty), want: release},
		{name: "go install of a commit", info: module(pseudo), want: release + "+1a2b3c4d"},
		{name: "go install of a tag", info: module("v" + release), want: release},
		{name: "make", commit: "99887766.dirty", info: module(pseudo, revision, clean), want: release + "+99887766.dirty"},
		{name: "make with VERSION", stamped: "v7.0.0-rc.1", commit: "99887766", info: module(pseudo, revision), want: "v7.0.0-rc.1"},
	} {
		if got := buildVersion(tt.stamped, tt.commit, tt.info); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Scripts read the version as the second word of the output.
func TestVersionOutput(t *testing.T) {
	var out strings.Builder
	if err := printVersion(t.Context(), &cli.Call{Stdout: &out}); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`^pharos ` + regexp.QuoteMeta(release) + `(\+\S+)? \(go.*\n$`).MatchString(out.String()) {
		t.Errorf("got %q, want one line with the version %s", out.String(), release)
	}
}

// scripts/package requires the release's section, which becomes the release notes.
func TestChangelogStartsWithRelease(t *testing.T) {
	page, err := os.ReadFile("../../docs/changelog.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := string(regexp.MustCompile(`(?m)^## \S+`).Find(page)); got != "## "+release {
		t.Errorf("the first section of docs/changelog.md is %q, want %q", got, "## "+release)
	}
}
