package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"

	"golang.org/x/term"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// serve runs the server until ctx is canceled.
func serve(ctx context.Context, c *cli.Call) (err error) {
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	if err := datadir.UseTemp(l.Settings.Data.Dir); err != nil {
		return err
	}
	log, err := logging.Open(l.Settings.Log, os.Stderr)
	if err != nil { // report the other problems too
		return cmp.Or(node.Rehearse(ctx, l, node.RehearsalOptions{}).Err, err)
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	suspect, stock := l.SplitIgnored()
	if len(stock) > 0 {
		log.Info("ignoring settings that only Nacos needs", "file", l.File, "keys", stock)
	}
	if len(suspect) > 0 {
		log.Warn("ignoring unsupported settings", "file", l.File, "keys", suspect)
	}
	o := node.Options{Log: log.Logger, Level: log.Level, Version: currentVersion(), Loaded: l, CheckPorts: true, DelayStop: true}
	if l.Settings.Log.Format != settings.LogJSON && term.IsTerminal(int(os.Stderr.Fd())) {
		o.Terminal = os.Stderr
	}
	tune := sync.OnceFunc(func() { tuneMemory(ctx, c.Env) })
	for {
		n, err := node.New(l.Settings, o) //nolint:contextcheck // startup is not interruptible
		if err != nil {
			return err
		}
		n.AfterLoad(tune) // a low GOGC would slow the load, whose allocations are mostly live
		err = errors.Join(n.Run(ctx), n.Close())
		if ctx.Err() != nil {
			log.Info("server stopped")
			return err
		}
		if !errors.Is(err, node.ErrRepair) {
			return err
		}
	}
}
