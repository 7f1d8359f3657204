package main

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// config prints every setting with its value and where that came from. With a verb it is
// about the configs of a running server.
func config(ctx context.Context, in invocation) error {
	if len(in.args) > 0 && (!strings.HasPrefix(in.args[0], "-") || in.args[0] == "-h" || in.args[0] == "--help") {
		return remote(ctx, "config", in)
	}
	l, err := settings.Load(in.args, in.environment)
	if err != nil {
		return err
	}
	return l.Print(in.stdout)
}
