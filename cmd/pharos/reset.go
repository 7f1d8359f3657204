package main

import (
	"context"
	"crypto/rand"
	"errors"
	"os"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/internal/offline"
)

// resetPassword resets an administrator's password while the server is stopped. Standard output
// receives only the generated password, so that a script can capture it.
func resetPassword(ctx context.Context, c *cli.Call) (err error) {
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	password, generated := rand.Text(), !cli.Flag[bool](c, "password-stdin")
	if !generated {
		if password, err = c.ReadNewPassword(ctx); err != nil {
			return err
		}
	}
	handOver := offline.HandOver(&l.Settings)
	defer func() { err = errors.Join(err, handOver()) }()
	if err := datadir.UseTemp(l.Settings.Data.Dir); err != nil {
		return err
	}
	log, err := logging.Open(l.Settings.Log, os.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	result, err := offline.ResetPassword(ctx, &l.Settings, log.Logger, c.Arg(0), password)
	switch {
	case result.User == "":
		return err
	case result.Pending:
		c.Notef("Stored a password reset for %s. Start this node: the reset takes effect on all nodes once it reaches a quorum.", result.User)
	default:
		c.Notef("Reset the password of %s. You can start the server now.", result.User)
	}
	if result.Promoted {
		c.Notef("No local administrator could log in, so the reset makes %s an administrator.", result.User)
	}
	if result.Promoted && result.Replaced {
		c.Notef("This replaces the previous password of %s. Update the applications that log in as this user.", result.User)
	}
	if result.Enabled {
		c.Notef("The user %s was disabled, and the reset enables it.", result.User)
	}
	switch warning, err := offline.ValidTokensWarning(ctx, &l.Settings, result.User); {
	case err != nil:
		c.Notef(`Warning: the user's named tokens stay valid, and could not be listed (%v); start the server, and run "pharos token list"`, err)
	case warning != "":
		c.Notef("Warning: %s", warning)
	}
	if generated {
		c.Notef("The new password is shown only once:")
		err = errors.Join(err, c.Printf("%s\n", password))
	}
	return err
}
