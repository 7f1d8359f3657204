package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/internal/offline"
	"github.com/pharos-registry/pharos/persistence"
)

// migrate copies the data directory's configs, canary versions, history, namespaces, accounts and
// quotas to the configured external database. The server that uses the directory must be stopped.
func migrate(ctx context.Context, c *cli.Call) (err error) {
	move := persistence.Move
	if cli.Flag[bool](c, "again") {
		move = persistence.MoveAgain
	}
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	if !l.Settings.Storage.External() {
		return cli.Usagef("no external database is configured; set spring.sql.init.platform (mysql or postgresql) and the db.* settings; to migrate from another server instead, run \"pharos migrate --from\"")
	}
	restoreFileOwner := offline.HandOver(&l.Settings)
	defer func() { err = errors.Join(err, restoreFileOwner()) }()
	if err := datadir.UseTemp(l.Settings.Data.Dir); err != nil {
		return err
	}
	log, err := logging.Open(l.Settings.Log, os.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	from, release, err := databases.OpenEmbedded(l.Settings, log.Logger) //nolint:contextcheck // opening the file is not interruptible
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	o, err := databases.External(l.Settings)
	if err != nil {
		return err
	}
	o.Log = log.Logger
	to, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	if !cli.Flag[bool](c, "again") && !cli.Flag[bool](c, "force") {
		if err := checkNoConflicts(ctx, from, to.DB); err != nil {
			return err
		}
	}
	ctx, stopProgress := showCopyProgress(ctx, c)
	m, err := move(ctx, from, to.DB, time.Now())
	stopProgress()
	if err != nil {
		return fmt.Errorf("%w; the data copied so far is kept (%s); run the command again to resume", err, formatCopied(m))
	}
	_, err = fmt.Fprint(c.Stdout, formatMigrationResult(m))
	return err
}

// checkNoConflicts returns an error if the server would have other content or passwords after the migration.
func checkNoConflicts(ctx context.Context, from, to *persistence.DB) error {
	const maxNames = 10
	names, err := persistence.MoveConflicts(ctx, from, to)
	if err != nil || len(names) == 0 {
		return err
	}
	if len(names) > maxNames {
		names = append(names[:maxNames], fmt.Sprintf("and %d more", len(names)-maxNames))
	}
	return cli.Exitf(cli.ExitConflict, "nothing was copied, because the database has other versions of: %s; "+
		"migrate to an empty database, or add --force to keep the database's versions", strings.Join(names, ", "))
}

func formatMigrationResult(m persistence.Moved) string {
	if !m.Earlier.IsZero() {
		return "nothing was copied: the data was already migrated at " + m.Earlier.Format(time.RFC3339) + ", from this or another node\n" +
			"add --again to copy it anyway; this recreates users, permissions and configs that were deleted after the migration\n"
	}
	text := fmt.Sprintf("copied: %s\nalready in the database and left unchanged: %d configs, %d config rollouts, %d namespaces, %d users\n",
		formatCopied(m), m.Kept.Configs, m.Kept.Grays, m.Kept.Tenants, m.Kept.Users)
	if m.Denied != "" {
		text += "skipped because the database user cannot create tables: " + m.Denied + "\n" +
			"grant CREATE and run this command with --again before you start the server; do not run it on other nodes, which may not detect this migration\n"
	}
	return text
}

func formatCopied(m persistence.Moved) string {
	return fmt.Sprintf("%d configs, %d config rollouts, %d history entries, %d namespaces, %d users, %d roles, %d permissions",
		m.Configs, m.Grays, m.History, m.Tenants, m.Users, m.Roles, m.Permissions)
}
