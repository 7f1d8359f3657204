package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/agent"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// runAgent runs the agent until ctx is canceled. With --check, it only validates the configuration
// file. With --create-token, it only creates the token for the Kubernetes sync.
func runAgent(ctx context.Context, c *cli.Call) error {
	f, err := agent.Read(ctx, c.Args[0], c.Getenv("PHAROS_PASSWORD"))
	if err == nil && cli.Flag[bool](c, "check") {
		err = f.Doubts()
	}
	if err != nil {
		return err
	}
	if cli.Flag[bool](c, "check") {
		_, err := fmt.Fprintf(c.Stdout, "valid: services %d, configs %d, DNS %t\n", len(f.Services), len(f.Configs), f.DNS != nil)
		return err
	}
	log, err := logging.Open(settings.Default().Log, os.Stderr)
	if err != nil {
		return err
	}
	o := agent.Options{Password: c.Getenv("PHAROS_PASSWORD"), Log: log.Logger}
	if cli.Flag[bool](c, "create-token") {
		err = agent.CreateSyncToken(ctx, f, c.Getenv("PHAROS_USER"), o)
	} else {
		err = agent.Run(ctx, f, o)
	}
	return errors.Join(err, log.Close())
}

// fillSecret is the command of the Job that the Helm chart renders if it has no cluster access.
func fillSecret(ctx context.Context, c *cli.Call) error {
	added, err := agent.FillSecret(ctx, c.Args[0], c.Args[1], func(name string) (string, bool) { return c.Getenv(name), true })
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "generated keys: %s\n", cmp.Or(strings.Join(added, ", "), "none"))
	return err
}
