package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/mask"
)

func limitFlag(f *flag.FlagSet) {
	f.Uint("limit", 50, "maximum `number` of entries to show, newest first; 0 shows all")
}

// applyLimit truncates a list to --limit entries, and prints a note if it drops any. A limit of 0
// keeps all entries.
func applyLimit[T any](c *Call, all []T) []T {
	limit := Flag[uint](c, "limit")
	if limit == 0 || uint(len(all)) <= limit {
		return all
	}
	c.Notef("Showing only the newest %d; use --limit to see more.", limit)
	return all[:limit]
}

func localTime(unixMilli int64) string { return time.UnixMilli(unixMilli).Format(time.DateTime) }

func historyOf(c *Call) client.ChangeHistory {
	return client.ChangeHistory{Client: c.Client, Namespace: c.Namespace}
}

// listVersions lists the versions of the config named by the first argument. The config may have
// been deleted.
func listVersions(ctx context.Context, c *Call) ([]client.Version, error) {
	k := configKey(c, c.Args[0])
	all, err := historyOf(c).Versions(ctx, k.Group, k.DataID)
	if all, err = checkEmptyList(ctx, c, all, err); err == nil && len(all) == 0 {
		_, err = c.Client.Config(ctx, k) // the config may exist although its history has expired
	}
	return all, err
}

// namedVersion reads the version with the given name, such as "h12" or "12".
func namedVersion(ctx context.Context, c *Call, all []client.Version, name string) (client.Version, error) {
	i := slices.IndexFunc(all, func(v client.Version) bool { return v.Name == name || v.NID == name })
	if i < 0 {
		return client.Version{}, Exitf(ExitNotFound, "%s has no version %q; run \"pharos config history %s\" to list its versions", c.Args[0], name, sameTarget(c))
	}
	return historyOf(c).Version(ctx, all[i].ChangeEntry)
}

func showHistory(ctx context.Context, c *Call) error {
	all, err := listVersions(ctx, c)
	switch {
	case err != nil:
		return err
	case len(c.Args) > 1:
		return showVersion(ctx, c, all)
	case Flag[bool](c, "diff"):
		return showDiffs(ctx, c, applyLimit(c, all))
	}
	return Table(c, applyLimit(c, all), "VERSION\tTIME\tUSER\tCHANGE\tNOTE", func(v client.Version) []any {
		return []any{v.Name, localTime(v.At), cmp.Or(v.User, "-"), changeLabel(&v), cmp.Or(v.Note, "-")}
	})
}

func changeLabel(v *client.Version) string {
	words := map[string]string{"create": "created", "publish": "changed", "remove": "deleted", "gray": "rollout", "gray_remove": "rollout ended", "baseline": "earlier content"}
	if v.Current && v.Gray == "" {
		return cmp.Or(words[v.Kind], v.Kind) + " (current)"
	}
	return cmp.Or(words[v.Kind], v.Kind)
}

// versionText returns the content that a version published or, for a removal, the removed content.
// It fails if the published content is no longer in the history.
func versionText(v *client.Version) (content, md5 string, err error) {
	switch {
	case strings.HasSuffix(v.Kind, "remove") && v.Previous != "":
		return v.Previous, v.PreviousMD5, nil
	case v.Content == "":
		err = Exitf(ExitNotFound, "the content of version %s is no longer in the history", v.Name)
	}
	return v.Content, v.MD5, err
}

func showVersion(ctx context.Context, c *Call, all []client.Version) error {
	v, err := namedVersion(ctx, c, all, c.Args[1])
	if err != nil {
		return err
	}
	content, _, err := versionText(&v)
	if err != nil {
		return err
	}
	if Flag[bool](c, "diff") {
		diff, err := maskedDiff(ctx, c, pathOf(v.ConfigKey), v.Previous, v.MarkedContent())
		if err != nil {
			return err
		}
		return printDiff(c, diff)
	}
	return c.Print(v, func() error { return c.Printf("%s", content) })
}

func showDiffs(ctx context.Context, c *Call, all []client.Version) error {
	type row struct {
		client.Version

		Diff string `json:"diff"`
	}
	d, err := newDiffer(ctx, c)
	if err != nil {
		return err
	}
	var text strings.Builder
	rows := make([]row, len(all))
	for i, v := range withProgress(c, "Read", all) {
		full, err := historyOf(c).Version(ctx, v.ChangeEntry)
		if err != nil {
			return err
		}
		rows[i].Version = v
		if _, _, lost := versionText(&full); lost == nil {
			rows[i].Diff = d.diff(pathOf(v.ConfigKey), full.Previous, full.MarkedContent())
		}
		head := strings.Join([]string{v.Name, localTime(v.At), cmp.Or(v.User, "-"), changeLabel(&v), v.Note}, "  ")
		fmt.Fprintf(&text, "# %s\n%s", strings.TrimSpace(Printable(head)), rows[i].Diff)
	}
	return c.Print(rows, func() error { return c.Printf("%s", escapeControls(text.String())) })
}

// rollbackTarget reads the version named by the second argument. By default, it reads the latest
// version whose content differs from md5, the current content's digest, and skips canary versions.
func rollbackTarget(ctx context.Context, c *Call, all []client.Version, md5 string) (client.Version, error) {
	if len(c.Args) > 1 {
		return namedVersion(ctx, c, all, c.Args[1])
	}
	i := slices.IndexFunc(all, func(v client.Version) bool {
		if v.Kind == "remove" {
			return v.PreviousMD5 != md5
		}
		return !strings.HasPrefix(v.Kind, "gray") && v.MD5 != md5
	})
	if i < 0 {
		suggestRolloutUndo(ctx, c)
		return client.Version{}, Exitf(ExitNotFound, "%s has no earlier version to restore", c.Args[0])
	}
	return historyOf(c).Version(ctx, all[i].ChangeEntry)
}

// suggestRolloutUndo mentions "rollout rollback" if the config has a rollout. It is called when a
// restore finds nothing to do.
func suggestRolloutUndo(ctx context.Context, c *Call) {
	k := configKey(c, c.Args[0])
	if x, _ := c.Client.Rollouts().Config(ctx, k); x.Name != "" { // best effort; only used for the note
		c.Notef("This config has a rollout. %s", undoRolloutHint(c, service.Subject{Namespace: k.Namespace, Group: k.Group, Name: k.DataID}))
	}
}

func restoreFlags(f *flag.FlagSet) {
	combineFlags(yesFlag, changeRequestFlags, atFlag, earlierSecretsFlags)(f)
	f.Bool("prune", false, "with --at, also delete configs that were created since then")
	f.Bool("dry-run", false, "preview the restore without applying it; exit code 7 if there are changes")
}

// restoreConfigs restores one version of a config or, with --at, the state at an earlier time.
func restoreConfigs(ctx context.Context, c *Call) error {
	switch byTime := c.flagGiven("at"); {
	case byTime && (len(c.Args) > 1 || Flag[string](c, "at") == ""):
		return Usagef("--at requires a time, and cannot be combined with VERSION")
	case byTime:
		return restoreBackup(ctx, c)
	case len(c.Args) == 0:
		return Usagef("missing argument NAME; to restore all configs of the namespace, add --at TIME")
	case c.isOn("prune"):
		return Usagef("--prune requires --at")
	}
	return restoreVersion(ctx, c)
}

func restoreVersion(ctx context.Context, c *Call) error {
	current, err := c.Client.Config(ctx, configKey(c, c.Args[0])) // read first, so that a concurrent change causes a conflict
	if errors.Is(err, client.ErrNotFound) {
		current = &client.Config{MD5: client.Absent}
	} else if err != nil {
		return err
	}
	all, err := listVersions(ctx, c)
	if err != nil {
		return err
	}
	v, err := rollbackTarget(ctx, c, all, current.MD5)
	if err != nil {
		return err
	}
	content, md5, err := versionText(&v)
	write := func(opts client.Consent) error {
		return historyOf(c).Restore(ctx, v.ChangeEntry, current.MD5, opts)
	}
	switch {
	case err != nil:
		return err
	case c.isOn("dry-run"):
		return runDryRun(c, write)
	case md5 == current.MD5:
		c.Notef("No changes.")
		suggestRolloutUndo(ctx, c)
		return nil
	}
	preview, mayBeRetry := optionalPreview, len(c.Args) == 1 && c.isOn("yes")
	if mayBeRetry {
		preview = guardPreview
	}
	p, err := preview(ctx, c, write)
	if err != nil {
		return err
	}
	if mayBeRetry && hasWarning(p, "undoes_rollback") { // a retry must not publish the bad version again
		return Exitf(ExitConflict, "nothing was written, because the last change already restored earlier content, and version %s would reverse it; "+
			`to restore this or an older version, find it with "pharos config history %s" and add VERSION`, v.Name, sameTarget(c))
	}
	if err := checkEarlierSecrets(c, p); err != nil {
		return err
	}
	if p != nil && len(p.EarlierSecrets) > 0 && c.isOn("keep-secrets") { // the result is not the content of the version
		if !hasEffects(p) {
			return c.reportSuccess(nil, "No changes.")
		}
		content = strings.ReplaceAll(*cmp.Or(p.Effects[0].After, &content), mask.NewToken, mask.Token)
	}
	return confirmVersion(ctx, c, &v, p, current.Content, content, write)
}

// confirmVersion shows the change from current to content, prompts for confirmation, and restores v.
func confirmVersion(ctx context.Context, c *Call, v *client.Version, p *service.Preview, current, content string, write writeFunc) error {
	if content == current && (p == nil || !isInteractiveReview(c)) { // a printed preview includes this note
		c.Notef(hiddenSecretsNote)
	}
	diff, err := maskedDiff(ctx, c, pathOf(v.ConfigKey), current, content)
	if err != nil {
		return err
	}
	if err := printBeforePrompt(c, p, diff); err != nil {
		return err
	}
	if err := promptToConfirm(ctx, c, "Restore version "+v.Name+" in namespace "+cmp.Or(c.Namespace, publicNamespace)+" on "+c.Server+"?"); err != nil {
		return err
	}
	return suggestRepair(ctx, c, p, c.reportSuccess(write(writeOptions(c)), "Restored version %s.", v.Name))
}
