package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// restore fills the storage of a new server from a backup.
func restore(ctx context.Context, in invocation) (err error) {
	take := func(flag string) bool {
		n := len(in.args)
		in.args = slices.DeleteFunc(in.args, func(a string) bool { return a == flag })
		return len(in.args) < n
	}
	r := node.Restore{KeepMySQL: take("--keep-mysql"), WithoutKeys: take("--without-keys")}
	if len(in.args) == 0 || strings.HasPrefix(in.args[0], "-") {
		return cli.Usagef("allowed is: pharos restore BACKUP [--keep-mysql] [--without-keys] [flags of the server]")
	}
	l, err := settings.Load(in.args[1:], in.environment)
	if err != nil {
		return err
	}
	handOver := node.HandOver(&l.Settings)
	defer func() { err = errors.Join(err, handOver()) }()
	if err := node.UseTemp(l.Settings); err != nil {
		return err
	}
	r.Settings, r.From = &l.Settings, in.args[0]
	m, err := r.Run(ctx)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(in.stdout, "Restored: %s\nStart this node first, then any others with empty data directories.\n", m)
	return err
}
