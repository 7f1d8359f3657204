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
	ctx := untilSignal()
	p := cli.Process{Env: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	err := cli.Execute(ctx, os.Args[1:], p, commands()...)
	if err != nil && !errors.Is(err, cli.ErrFindings) {
		_, _ = os.Stderr.WriteString(cli.Report(err))
	}
	os.Exit(cli.ExitCode(err))
}

// untilSignal returns a context that the next SIGINT or SIGTERM cancels. A further signal kills the
// process immediately, unless untilSignal has been called again.
func untilSignal() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
}
