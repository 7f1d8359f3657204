package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// gitNotePrefix precedes the commit ID in the note of a change published from Git.
const gitNotePrefix = " (Git "

// publishPushed publishes the changes pushed since the mirror's last commit. It returns
// errPublished if it published any, or the reason if it rejected them. If the mirror has no commit
// yet, it publishes nothing and only checks that it can adopt the branch. The mirror's own commits
// are never published, which prevents loops.
func (m *gitMirror) publishPushed(ctx context.Context, pending []client.ChangeEntry) (rejection string, _ error) {
	b := m.branch
	if b.lastMirrorCommit == b.tip {
		return "", nil
	}
	if b.lastMirrorCommit == "" {
		return "", m.checkAdoption()
	}
	commits, err := b.git(ctx, "rev-list", b.lastMirrorCommit+".."+b.tip, "--")
	if err != nil {
		return "", err
	}
	var changes []client.Change
	var faults textfile.Faults
	last := latestByPath(pending)
	for _, name := range sortedKeys(m.configs, b.base) {
		// Compare three versions of the config.
		now := m.configs[name] // on the server
		want := b.files[name]  // at the branch's tip
		base := b.base[name]   // at the mirror's last commit
		publishedByMirror := last[name] != nil && noteNamesCommit(last[name].Note, commits)
		if publishedByMirror { // published by an earlier round that then failed to push
			base = now.Content
		}
		if want == base || want == now.Content || textutil.MD5(want) == now.MD5 || (publishedByMirror && noteNamesCommit(last[name].Note, b.tip)) {
			continue
		}
		changedOnServer := !m.hasContent(&now, base) || (last[name] != nil && !publishedByMirror && !m.keepsSecrets(name, want))
		faults = append(faults, fileErrors(name, m.checkPublishable(name, changedOnServer))...)
		c := client.Change{Expect: cmp.Or(now.MD5, client.Absent), Content: want, Type: inferType(name), Remove: want == ""}
		c.Group, c.DataID, _ = strings.Cut(name, "/")
		changes = append(changes, c)
	}
	if len(faults) > 0 {
		return strings.ReplaceAll(faults.Error(), "\n", "; "), nil
	}
	return m.publish(ctx, changes)
}

// checkAdoption runs before the mirror's first commit to an existing branch. It fails if the branch
// has a file without a config, so that a mirror of the wrong repository does not delete its files.
func (m *gitMirror) checkAdoption() error {
	for _, name := range sortedKeys(m.branch.files, fileTree{}) {
		if m.configs[name].Content == "" {
			return Usagef("the branch contains %s, which is not a config on the server; publish the files with \"pharos config apply\", add them to %s, or select another branch with --branch",
				name, stray.IgnoreFile)
		}
	}
	return nil
}

// noteNamesCommit reports whether a change's note refers to one of the commits.
func noteNamesCommit(note, commits string) bool {
	return slices.ContainsFunc(strings.Fields(commits), func(id string) bool { return strings.Contains(note, fmt.Sprintf("%s%.12s ", gitNotePrefix, id)) })
}

// checkPublishable returns the reason that a pushed file cannot be published, or nil. conflict says
// whether the config has also changed on the server since the mirror's last commit.
func (m *gitMirror) checkPublishable(name string, conflict bool) error {
	switch content, exists := m.branch.files[name]; {
	case !Flag[bool](m.c, "two-way"):
		return errors.New("publishing pushed changes requires --two-way")
	case conflict:
		return errors.New("the config was also modified on the server, and the server's version takes precedence")
	case exists:
		return checkTreeFile(name, content)
	case !Flag[bool](m.c, "prune"):
		return errors.New("deleting a config requires --prune")
	}
	return nil
}

// publish applies pushed changes to the server. It returns errPublished if any were applied, or the
// reason if the server rejected the files.
func (m *gitMirror) publish(ctx context.Context, changes []client.Change) (rejection string, _ error) {
	if len(changes) == 0 {
		return "", nil
	}
	note := commitNote(ctx, m.branch.dir, m.branch.tip, "")
	skipped, err := m.c.Client.Apply(ctx, m.c.Namespace, changes, client.Consent{Confirm: Flag[string](m.c, "confirm"), Note: note, Unchecked: skipsValidation(m.c)})
	// Only errors in the files cause a revert. After any other failure, the next round tries again.
	e, rejected := errors.AsType[*client.Error](err)
	switch {
	case rejected && slices.Contains([]string{"invalid", invalidContentKey, "masked", "too_large", "review_required"}, e.Key):
		return e.Msg, nil
	case err != nil:
		return "", err
	case len(skipped) == len(changes):
		return strings.Join(skipped, "; "), nil
	}
	m.c.Notef("Published %.12s; changed configs: %d.", m.branch.tip, len(changes)-len(skipped))
	return "", errPublished
}
