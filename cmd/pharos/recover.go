package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/internal/offline"
)

// recoverNode makes this node the only cluster member after a permanent loss of quorum. Without
// --yes, it only prints what it would do.
func recoverNode(ctx context.Context, c *cli.Call) (err error) {
	index, err := strconv.ParseUint(cmp.Or(cli.Flag[string](c, "last-index"), "0"), 10, 64)
	if err != nil {
		return cli.Usagef("invalid --last-index %q; use the index that \"pharos recover\" prints without --yes", cli.Flag[string](c, "last-index"))
	}
	l, err := loadSettings(c)
	if err != nil {
		return err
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
	r, err := offline.NewRescue(ctx, l.Settings, log.Logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	found, err := r.Inspect()
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(c.Stdout, "this node is %s; last log index %d, term %d; cluster members:\n", r.ID(), found.LastIndex, found.LastTerm)
	for _, s := range found.Servers {
		state := "unreachable"
		switch {
		case s.ID == r.ID():
			state = "this node"
		case r.Answers(ctx, s.Addr):
			state = "reachable"
		}
		_, _ = fmt.Fprintf(c.Stdout, "  %s at %s: %s\n", s.ID, s.Addr, state)
	}
	last := strconv.FormatUint(found.LastIndex, 10)
	if !cli.Flag[bool](c, "yes") {
		_, err = fmt.Fprintln(c.Stdout, "Nothing was changed. Run this command on every surviving node. On the node with the highest last log index, run:\n"+
			"  pharos recover --yes --last-index "+last+" (with the same flags as this run)\n"+
			"That node becomes the only voter. Writes that reached only the failed nodes are lost. Move the data directory of\n"+
			"every other node aside before you start it: a node that returns with its old log could form a second cluster.")
		return err
	}
	if err := r.Run(ctx, index); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Stdout, "this node is now the only voter; start it first, then move the data directories of the other nodes aside and start them")
	return err
}
