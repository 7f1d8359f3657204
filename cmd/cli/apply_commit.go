package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	files "github.com/pharos-registry/pharos/service/config/apply"
)

const allowOlderFlagName = "allow-older"

// readCommit returns the commit of a revision, which may have the form COMMIT:PATH. It returns nil for the ID of a tree.
func readCommit(ctx context.Context, dir, revision string) (*files.Commit, error) {
	name, _, _ := strings.Cut(strings.TrimSuffix(revision, "^{tree}"), ":")
	found, err := findCommits(ctx, dir, []string{revision, name})
	if len(found) == 0 {
		return nil, err
	}
	out, err := git(ctx, dir, "", "-c", "log.showSignature=false", "log", "-1", "--format=%ct", found[0], "--")
	if err != nil {
		return nil, err
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(out), 10, 48)
	if err != nil {
		return nil, fmt.Errorf("commit %.12s has an invalid time: %w", found[0], err)
	}
	return &files.Commit{ID: found[0], Time: seconds * 1000}, nil
}

// findCommits returns the IDs of the revisions that are commits of the repository. It does not fetch.
func findCommits(ctx context.Context, dir string, revisions []string) ([]string, error) {
	if len(revisions) == 0 {
		return nil, nil
	}
	out, err := gitWith(ctx, []string{"GIT_NO_LAZY_FETCH=1"}, dir, strings.Join(revisions, "^{commit}\n")+"^{commit}\n", []string{"cat-file", "--batch-check=%(objectname)"})
	return slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return !files.IsCommitID(line) }), err
}

// relateCommits returns how each of the recorded commits is related to the commit id.
func relateCommits(ctx context.Context, dir, id string, recorded []string) (map[string]files.Relation, error) {
	relations := map[string]files.Relation{}
	for _, other := range recorded {
		relations[other] = files.Unrelated
	}
	present, err := findCommits(ctx, dir, recorded)
	if len(present) == 0 {
		return relations, err
	}
	list := func(options ...string) ([]string, error) {
		out, err := git(ctx, dir, strings.Join(present, "\n")+"\n^"+id+"\n", slices.Concat([]string{"rev-list", "--stdin"}, options)...)
		return strings.Fields(out), err
	}
	unreachable, err := list()
	descendants, pathErr := list("--ancestry-path")
	for _, other := range present {
		if slices.Contains(descendants, other) {
			relations[other] = files.Descendant
		} else if !slices.Contains(unreachable, other) {
			relations[other] = files.Ancestor
		}
	}
	return relations, errors.Join(err, pathErr)
}

// readSource relates a commit to the commits that the server has recorded for the namespace.
func readSource(ctx context.Context, c *Call, commit files.Commit) (*files.Source, error) {
	recorded, err := c.Client.AppliedCommits(ctx, c.Namespace)
	if errors.Is(err, client.ErrNotFound) {
		c.Notef("Warning: this server does not record commits, so an older commit can replace a later one; upgrade the server.")
	} else if err != nil {
		return nil, err
	}
	source := &files.Source{Commit: commit, AllowOlder: c.isOn(allowOlderFlagName)}
	source.Known, err = relateCommits(ctx, c.Args[0], commit.ID, mapSlice(recorded, func(x files.Commit) string { return x.ID }))
	return source, err
}

// attachCommit adds the commit in --git to the options of each job.
func attachCommit(ctx context.Context, c *Call, jobs []*applyJob) error {
	commit, err := readCommit(ctx, c.Args[0], Flag[string](c, "git"))
	if commit == nil {
		return err
	}
	note := commitNote(ctx, c.Args[0], commit.ID, Flag[string](c, "note"))
	for _, j := range jobs {
		j.options.Note = note
		if j.options.Source, err = readSource(ctx, j.c, *commit); err != nil {
			return j.inNamespace(err)
		}
	}
	return nil
}
