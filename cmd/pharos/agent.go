package main

import (
	"context"
	"errors"
	"fmt"
	"os"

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
