package cli

import (
	"cmp"
	"context"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// stallUsage is the --timeout help text for commands whose requests have no total time limit.
// createClient recognizes these commands by this text.
const stallUsage = "abort a request that makes no progress for this long"

func longTimeoutFlag(f *flag.FlagSet) {
	timeout := f.Lookup("timeout")
	timeout.DefValue, timeout.Usage = backup.Timeout.String(), stallUsage
	_ = timeout.Value.Set(timeout.DefValue)
}

func atFlag(f *flag.FlagSet) {
	f.String("at", "", "earlier `time`, which needs no backup: 2006-01-02T15:04:05Z, '2006-01-02 15:04' (local time), or an age such as 90m or 2d")
}

func backupCommands() []*Command {
	from := combineFlags(longTimeoutFlag, func(f *flag.FlagSet) { f.String("from", "", "`name` of a backup stored on the server") })
	past := combineFlags(from, atFlag)
	return []*Command{
		{Name: "backup save", Args: "FILE", Summary: "Download a new or stored backup to a file", Flags: from, Run: saveBackup},
		{Name: "backup create", Summary: "Create a backup and store it on the server", Flags: longTimeoutFlag, Run: createBackup},
		{Name: "backup list", Summary: "List stored backups", Run: listBackups},
		{Name: "backup verify", Args: "[FILE]", Summary: "Verify the integrity of a backup file or a stored backup", Flags: from, Run: verifyBackup},
		{Name: "backup delete", Args: "BACKUP", Summary: "Delete a stored backup", Run: func(ctx context.Context, c *Call) error {
			return c.reportSuccess(backupsOf(c).Delete(ctx, c.Arg(0)), "backup %q deleted", c.Arg(0))
		}},
		{Name: "backup show", Args: "[NAME]", Summary: "Show a namespace or config as it was in a backup or at an earlier time", Flags: past, Run: showRestorePoint},
		{
			Name: "backup restore", Args: "[NAME]", Summary: "Restore a namespace, config or service from a backup", Run: restoreBackup,
			Flags: combineFlags(past, yesFlag, changeRequestFlags, earlierSecretsFlags, func(f *flag.FlagSet) {
				f.Bool("prune", false, "also delete items that were created after the restore point, except Dubbo metadata and MCP servers")
				f.Bool("dry-run", false, "print the changes without restoring; exit code 7 if there are changes")
			}),
		},
	}
}

func backupsOf(c *Call) client.Backups { return c.Client.Operations().Backups() }

func createBackup(ctx context.Context, c *Call) error {
	b, err := backupsOf(c).Create(ctx)
	if c.reportSuccess(err, "backup %q created", b.Name) != nil {
		return err
	}
	return c.Print(b, func() error { return c.Printf("%s\n", Printable(b.Name)) })
}

func listBackups(ctx context.Context, c *Call) error {
	all, missing, err := backupsOf(c).List(ctx)
	if err != nil {
		return err
	}
	for _, node := range missing {
		c.Notef("Warning: node %s did not report its backups, so the list may be incomplete.", Printable(node))
	}
	return Table(c, all, "NAME\tCREATED\tBYTES", func(b backup.File) []any { return []any{b.Name, b.Created.Format(time.RFC3339), b.Size} })
}

func checkBackup(ctx context.Context, file, temp string) (backup.Manifest, error) {
	a, err := backup.Open(ctx, file, temp, nil)
	if err != nil {
		return backup.Manifest{}, err
	}
	return a.Manifest, a.Close()
}

func saveBackup(ctx context.Context, c *Call) error {
	file := c.Arg(0)
	if file == "" || file == "-" {
		return Usagef("FILE must be a file path, not standard output, because the backup is verified after the download")
	}
	if _, err := os.Lstat(file); err == nil {
		return Exitf(ExitConflict, "%s already exists", file)
	}
	var m backup.Manifest
	err := backup.WriteFile(file, func(f *os.File) (err error) {
		if err = backupsOf(c).Save(ctx, io.MultiWriter(f, c.newProgress("Downloaded")), Flag[string](c, "from")); err == nil {
			m, err = checkBackup(ctx, f.Name(), filepath.Dir(file)) // a container may have no other writable directory
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.Print(m, func() error { return c.Printf("Saved: %s\n", &m) })
}

func verifyBackup(ctx context.Context, c *Call) (err error) {
	var m backup.Manifest
	switch name := Flag[string](c, "from"); {
	case (name == "") == (c.Arg(0) == ""):
		return Usagef("specify either FILE or --from, but not both")
	case name == "":
		m, err = checkBackup(ctx, c.Arg(0), "")
	default:
		m, err = backupsOf(c).Verify(ctx, name)
	}
	if err != nil {
		return err
	}
	return c.Print(m, func() error { return c.Printf("Intact: %s\n", &m) })
}

func parseRestorePoint(c *Call) (p client.Past, err error) {
	p = client.Past{Namespace: c.Namespace, Backup: flagOrZero[string](c, "from"), Group: c.Group, Name: c.Arg(0)}
	if p.Name != "" {
		p.Group = cmp.Or(p.Group, defaultGroup)
	}
	switch at := Flag[string](c, "at"); {
	case len(c.Args) > 0 && p.Name == "": // an unset script variable must not select everything
		err = Usagef("NAME must not be empty; omit it to select the whole namespace")
	case at == "" && p.Backup == "" && strings.EqualFold(filepath.Ext(c.Arg(0)), ".zip"):
		err = Usagef(notStoredFormat, c.Arg(0))
	case (at == "") == (p.Backup == ""):
		err = Usagef("specify either --from BACKUP or --at TIME, but not both")
	case at != "":
		p.At, err = parseTimeFlag("at", at)
	}
	return p, err
}

// notStoredFormat explains how to use a backup that is a local file.
const notStoredFormat = "%s is not a stored backup; copy the file to the server's backup location (pharos.backup.target, by default the backups folder in the data directory) " +
	"and pass its name to --from, or restore a whole server from the file with \"pharos storage restore\""

// viewRestorePoint compares a restore point with the current state. A service name may contain a
// slash, so p.Name is split into p.Group and p.Name only if nothing matches it literally.
func viewRestorePoint(ctx context.Context, c *Call, p *client.Past) (all []client.PastEntry, digest string, err error) {
	all, digest, err = backupsOf(c).View(ctx, *p)
	if group, name, splitErr := splitName(c, p.Name); len(all) == 0 && splitErr == nil && name != p.Name {
		p.Group, p.Name = group, name
		all, digest, err = backupsOf(c).View(ctx, *p)
	}
	return all, digest, withFileHint(ctx, c, err)
}

// withFileHint replaces a non-nil err with an explanation if --from names a local file that is not
// a stored backup. Otherwise it returns err.
func withFileHint(ctx context.Context, c *Call, err error) error {
	name := flagOrZero[string](c, "from")
	if _, statErr := os.Stat(name); err == nil || statErr != nil {
		return err
	}
	if all, _, listErr := backupsOf(c).List(ctx); listErr != nil || slices.ContainsFunc(all, func(b backup.File) bool { return b.Name == name }) {
		return err
	}
	return Exitf(ExitCode(err), notStoredFormat, name)
}

func printRestoreEntries(c *Call, all []client.PastEntry) error {
	return Table(c, all, "KIND\tGROUP\tNAME\tSINCE THEN", func(e client.PastEntry) []any {
		return []any{e.Kind, e.Group, strings.TrimSpace(e.Name + " " + e.Part), e.Since}
	})
}

func showRestorePoint(ctx context.Context, c *Call) error {
	p, err := parseRestorePoint(c)
	if err != nil {
		return err
	}
	if p.Name != "" {
		content, err := backupsOf(c).Content(ctx, p)
		if err != nil {
			return withFileHint(ctx, c, err)
		}
		return c.Print(map[string]string{"content": content}, func() error { return c.Printf("%s", content) })
	}
	all, _, err := viewRestorePoint(ctx, c, &p)
	if err != nil {
		return err
	}
	return printRestoreEntries(c, all)
}

func restoreBackup(ctx context.Context, c *Call) error {
	p, err := parseRestorePoint(c)
	if err != nil {
		return err
	}
	all, digest, err := viewRestorePoint(ctx, c, &p)
	if err != nil {
		return err
	}
	if len(all) == 0 && p.Group != "" {
		return Exitf(ExitNotFound, "no config or service has this group and name, either now or at the restore point")
	}
	prune, listed := Flag[bool](c, "prune"), len(all)
	all = slices.DeleteFunc(all, func(e client.PastEntry) bool { return e.SelfPublished })
	if prune && len(all) < listed {
		c.Notef(`Not deleted: %s that applications publish by themselves, such as Dubbo metadata; use "pharos config delete" for those.`, pluralize(int64(listed-len(all)), "config"))
	}
	if !prune && slices.ContainsFunc(all, func(e client.PastEntry) bool { return e.Since == "added" }) {
		c.Notef("Items created after the restore point are kept; add --prune to delete them.")
	}
	all = slices.DeleteFunc(all, func(e client.PastEntry) bool { return e.Since == "same" || (e.Since == "added" && !prune) })
	if len(all) == 0 {
		return c.Print(all, func() error {
			return c.Printf("Nothing to restore in namespace %s.\n", cmp.Or(c.Namespace, publicNamespace))
		})
	}
	if err := printRestoreEntries(c, all); err != nil {
		return err
	}
	return confirmRestore(ctx, c, func(opts client.Consent) error {
		skipped, err := backupsOf(c).Restore(ctx, p, digest, prune, opts)
		if len(skipped) > 0 {
			return Exitf(ExitConflict, "some items were restored, but these were skipped: %s", strings.Join(skipped, "; "))
		}
		return err
	})
}

// confirmRestore previews a restore, prompts for confirmation, and applies the restore. With
// --dry-run, it returns ErrFindings after the preview.
func confirmRestore(ctx context.Context, c *Call, write writeFunc) error {
	p, err := optionalPreview(ctx, c, write)
	if err = cmp.Or(err, appendPreview(c, p)); err != nil || Flag[bool](c, "dry-run") {
		noteEarlierSecrets(c, p)
		return cmp.Or(err, ErrFindings)
	}
	if err := checkEarlierSecrets(c, p); err != nil {
		return err
	}
	if err := promptToConfirm(ctx, c, "Restore these items in namespace "+cmp.Or(c.Namespace, publicNamespace)+" on "+c.Server+"?"); err != nil {
		return err
	}
	switch err = write(writeOptions(c)); {
	case ExitCode(err) == ExitUnavailable, err != nil && ctx.Err() != nil:
		c.Notef("The outcome is unknown: the server may still apply the changes. Run the command again to finish, or with --dry-run to check.")
	case err == nil:
		c.Notef("Restored.")
	}
	return suggestRepair(ctx, c, p, err)
}
