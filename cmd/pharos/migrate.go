package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/logging"
	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/persistence"
)

// migrate copies the configs, namespaces, users and quotas of the data directory to the
// configured external database. The server that uses the directory must be stopped.
func migrate(ctx context.Context, c *cli.Call) (err error) {
	move := persistence.Move
	if cli.Flag[bool](c, "again") {
		move = persistence.MoveAgain
	}
	l, err := load(c)
	if err != nil {
		return err
	}
	if !l.Settings.Storage.External() {
		return cli.Usagef("there is no external database to bring the rows to: give the settings that the server is to start with (spring.sql.init.platform=mysql or postgresql, and db.*); to move from another server, run pharos migrate --from")
	}
	handOver := node.HandOver(&l.Settings)
	defer func() { err = errors.Join(err, handOver()) }()
	if err := node.UseTemp(l.Settings); err != nil {
		return err
	}
	log, err := logging.Open(l.Settings.Log, os.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	from, release, err := node.OpenEmbedded(l.Settings, log.Logger) //nolint:contextcheck // a file is opened as a whole
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	o, err := node.External(l.Settings)
	if err != nil {
		return err
	}
	o.Log = log.Logger
	to, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	m, err := move(ctx, from, to, time.Now())
	if err != nil {
		return fmt.Errorf("%w; what was brought over so far stays, run the command again to go on", err)
	}
	_, err = fmt.Fprint(c.Stdout, movedText(m))
	return err
}

func movedText(m persistence.Moved) string {
	if !m.Earlier.IsZero() {
		return "nothing was copied: these rows were brought over at " + m.Earlier.Format(time.RFC3339) + ", from this or another node\n" +
			"--again copies them all the same, and so brings back the users, permissions and configs that were deleted since\n"
	}
	text := fmt.Sprintf("brought over: %d configs, %d gray copies, %d rows of history, %d namespaces, %d users, %d roles, %d permissions\n"+
		"were there already and stay as they are there: %d configs, %d gray copies, %d namespaces, %d users\n",
		m.Configs, m.Grays, m.History, m.Tenants, m.Users, m.Roles, m.Permissions, m.Kept.Configs, m.Kept.Grays, m.Kept.Tenants, m.Kept.Users)
	if m.Denied != "" {
		text += "left out, as the database user may not create tables: " + m.Denied + "\n" +
			"grant CREATE and run the command with --again before the start; other nodes may not know of this move, so run it on none of them\n"
	}
	return text
}
