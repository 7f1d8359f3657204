package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const secretsFlagName = "secrets"

// secretsFlag declares --secrets if the command can print config content in a diff or a preview. Call it
// after the command has declared its own flags.
func (cmd *Command) secretsFlag(f *flag.FlagSet) {
	group, _, _ := strings.Cut(cmd.Name, " ")
	previews := f.Lookup("dry-run") != nil && slices.Contains([]string{"config", "rollout", "changes", "backup"}, group)
	compares := slices.Contains([]string{"diff", "edit", "compare"}, cmd.verb()) ||
		slices.Contains([]string{"config history", "config watch", "change-request get", "change-request approve"}, cmd.Name)
	if (previews || compares) && cmd.Name != "config replace" && cmd.Name != "config set-secret" { // these list only keys
		f.Bool(secretsFlagName, false, "show secrets instead of masking them, if you may see them")
	}
}

func maskedFlag(f *flag.FlagSet) {
	f.Bool("masked", false, "replace each secret with "+mask.Token+", which stands for the server's value when you publish the file")
}

// serverMasker returns a masker with the server's keywords.
func serverMasker(ctx context.Context, c *Call) (*mask.Masker, error) {
	if c.masker == nil {
		keys, err := c.Client.MaskKeys(ctx)
		if err != nil {
			return nil, err
		}
		if len(keys) == 0 {
			keys = mask.DefaultKeys()
		}
		m, err := mask.New(keys)
		if err != nil {
			return nil, err
		}
		c.masker = m.ByKey()
	}
	return c.masker, nil
}

// secretList names secrets by file and key, one file per line.
type secretList []string

func (l *secretList) add(file string, places []mask.Place) {
	var keys []string
	for _, p := range places {
		keys = append(keys, cmp.Or(p.Path, fmt.Sprint("line ", p.Line)))
	}
	if len(keys) > 0 {
		*l = append(*l, "  "+file+": "+strings.Join(slices.Compact(keys), ", "))
	}
}

// describe returns the lines of the sorted list under a heading, or nil if the list is empty.
func (l *secretList) describe(heading string) []string {
	if len(*l) == 0 {
		return nil
	}
	return append([]string{heading + ":"}, slices.Sorted(slices.Values(*l))...)
}

// differ formats diffs. The zero value shows secrets.
type differ struct{ masker *mask.Masker }

// newDiffer returns a differ that masks secrets, unless --secrets is given.
func newDiffer(ctx context.Context, c *Call) (differ, error) {
	if c.isOn(secretsFlagName) {
		return differ{}, nil
	}
	m, err := serverMasker(ctx, c)
	return differ{m}, err
}

func (d differ) hide(name, text string) string {
	if d.masker == nil {
		return text
	}
	return d.masker.Hide(name, text).Shown
}

// between returns the unified diff of two labeled texts, in which a changed secret is a changed line.
// Each label ends with the data ID.
func (d differ) between(beforeLabel, afterLabel, before, after string) string {
	if d.masker != nil && before != after {
		hiddenBefore, hiddenAfter := d.masker.Hide(beforeLabel, before), d.masker.Hide(afterLabel, after)
		after = hiddenAfter.Shown
		if before != "" {
			after = hiddenAfter.MarkChanges(hiddenBefore)
		}
		before = hiddenBefore.Shown
		if before == after { // secrets have only changed places
			return fmt.Sprintf("--- %s\n+++ %s\n%s\n", beforeLabel, afterLabel, hiddenSecretsNote)
		}
	}
	return udiff.Unified(beforeLabel, afterLabel, before, after)
}

// diff returns the unified diff of two versions of a file, or "" if they are equal.
func (d differ) diff(name, before, after string) string {
	return d.between("a/"+name, "b/"+name, before, after)
}

// maskedDiff is newDiffer and diff in one step.
func maskedDiff(ctx context.Context, c *Call, name, before, after string) (string, error) {
	d, err := newDiffer(ctx, c)
	if err != nil {
		return "", err
	}
	return d.diff(name, before, after), nil
}

// fillMasks returns the content that a file gives to a config. If the server masks that config for this user,
// the result can still have masks. Its error is a textfile.Fault.
func fillMasks(m *mask.Masker, current *client.Config, name, file string) (string, error) {
	content, err := m.Fill(current.Type, name, file, current.Content)
	if e, ok := errors.AsType[*mask.FillError](err); ok {
		if mask.Holds(current.Content) { // only the server can tell
			return file, nil
		}
		return "", textfile.Fault{File: name, Line: e.Line, Cause: e.Error()}
	}
	return content, err
}

// fillFromServer is like fillMasks, but first gets the masker if the file needs it.
func fillFromServer(ctx context.Context, c *Call, current *client.Config, name, file string) (string, error) {
	if !mask.Holds(file) {
		return file, nil
	}
	m, err := serverMasker(ctx, c)
	if err != nil {
		return "", err
	}
	return fillMasks(m, current, name, file)
}
