// Command pharos is a Nacos-compatible service registry and configuration center.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // an image made from scratch has no zones, and JDBC URLs and TZ name them

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/cmd/cli"
)

func main() {
	gin.SetMode(gin.ReleaseMode)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process immediately; see also node.Options.DelayStop
	p := cli.Process{Env: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	err := cli.Execute(ctx, os.Args[1:], p, commands()...)
	if err != nil && !errors.Is(err, cli.ErrFindings) {
		_, _ = os.Stderr.WriteString(cli.Report(err))
	}
	os.Exit(cli.ExitCode(err))
}
