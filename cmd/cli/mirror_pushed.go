package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/stray"
	"github.com/pharos-registry/pharos/service/textfile"
)

// gitNotePrefix precedes the commit ID in the note of a change published from Git.
const gitMark = " (Git "

// publishPushed publishes all changes pushed since the mirror's last commit and returns
// errPublished, or publishes none and returns the reason. The mirror's own commits are never
// published, which prevents loops.
func (m *mirror) takePushed(ctx context.Context, pending []client.TimelineEntry) (refusal string, _ error) {
	b := m.branch
	if b.mine == b.tip {
		return "", nil
	}
	if b.mine == "" {
		return "", m.mayAdopt()
	}
	commits, err := b.git(ctx, "rev-list", b.mine+".."+b.tip, "--")
	if err != nil {
		return "", err
	}
	var changes []client.Change
	var faults textfile.Faults
	last := lastOf(pending)
	for _, name := range pathsOf(m.configs, b.base) {
		now, want, base := m.configs[name], b.files[name], b.base[name]
		ours := last[name] != nil && cameFrom(last[name].Note, commits)
		if ours { // published by an earlier round that then failed to push
			base = now.Content
		}
		if want == base || want == now.Content || digest(want) == now.MD5 {
			continue
		}
		faults = append(faults, faultsAbout(name, m.objection(name, now.Content != base || last[name] != nil && !ours))...)
		c := client.Change{Expect: cmp.Or(now.MD5, client.Absent), Content: want, Type: typeOf(name), Remove: want == ""}
		c.Group, c.DataID, _ = strings.Cut(name, "/")
		changes = append(changes, c)
	}
	if len(faults) > 0 {
		return strings.ReplaceAll(faults.Error(), "\n", "; "), nil
	}
	return m.publish(ctx, changes)
}

// checkAdoption prevents a mirror that targets the wrong repository from deleting its files.
func (m *mirror) mayAdopt() error {
	for _, name := range pathsOf(m.branch.files, tree{}) {
		if m.configs[name].Content == "" {
			return Usagef("the branch contains %s, which is not a config on the server; publish the files with \"pharos config apply\", add them to %s, or select another branch with --branch",
				name, stray.IgnoreFile)
		}
	}
	return nil
}

// noteNamesCommit reports whether a change's note refers to one of the commits.
func cameFrom(note, commits string) bool {
	return slices.ContainsFunc(strings.Fields(commits), func(id string) bool { return strings.Contains(note, fmt.Sprintf("%s%.12s ", gitMark, id)) })
}

// checkPublishable returns the reason that a pushed file cannot be published, or nil.
func (m *mirror) objection(name string, conflict bool) error {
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

func (m *mirror) publish(ctx context.Context, changes []client.Change) (refusal string, _ error) {
	if len(changes) == 0 {
		return "", nil
	}
	about, err := m.branch.git(ctx, "log", "-1", "--format=%an%n%s", m.branch.tip, "--")
	if err != nil {
		return "", err
	}
	author, subject, _ := strings.Cut(strings.ToValidUTF8(about, "?"), "\n")
	note := fmt.Sprintf("%.300s%s%.12s by %.100s)", cmp.Or(subject, "Commit"), gitMark, m.branch.tip, author)
	skipped, err := m.c.Client.Apply(ctx, m.c.Namespace, changes, client.Consent{Confirm: Flag[string](m.c, "confirm"), Note: note, Unchecked: unchecked(m.c)})
	// Only errors in the files cause a revert. After any other failure, the next round tries again.
	e, refused := errors.AsType[*client.Error](err)
	switch {
	case refused && slices.Contains([]string{"invalid", contentFault, "masked", "too_large", "review_required"}, e.Key):
		return e.Msg, nil
	case err != nil:
		return "", err
	case len(skipped) == len(changes):
		return strings.Join(skipped, "; "), nil
	}
	m.c.Notef("Published %.12s; changed configs: %d.", m.branch.tip, len(changes)-len(skipped))
	return "", errPublished
}
