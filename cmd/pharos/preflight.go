package main

import (
	"cmp"
	"context"
	"errors"
	"flag"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/doctor"
)

// preflight is the doctor for a server that does not run. It takes the server's flags.
func preflight(ctx context.Context, in invocation) error {
	var found doctor.Findings
	switch l, err := settings.Load(in.args, in.environment); {
	case errors.Is(err, flag.ErrHelp):
		return err
	case err != nil:
		found.Add("settings_invalid", "", "error", err.Error())
	default:
		found = node.Preflight(ctx, l)
	}
	return cmp.Or(cli.PrintFindings(in.stdout, found), cli.Verdict(found))
}
