package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/offline"
)

// restore restores a backup into the empty storage of a new server.
func restore(ctx context.Context, c *cli.Call) (err error) {
	r := offline.Restore{KeepMySQL: cli.Flag[bool](c, "keep-database") || cli.Flag[bool](c, "keep-mysql"), WithoutKeys: cli.Flag[bool](c, "without-keys")}
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	handOver := offline.HandOver(&l.Settings)
	defer func() { err = errors.Join(err, handOver()) }()
	if err := datadir.UseTemp(l.Settings.Data.Dir); err != nil {
		return err
	}
	r.Settings, r.From = &l.Settings, c.Args[0]
	ctx, stopProgress := showCopyProgress(ctx, c)
	m, err := r.Run(ctx)
	stopProgress()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "Restored: %s\nStart this node first. Move the data directories of any other nodes aside before you start them.\n", m)
	return err
}
