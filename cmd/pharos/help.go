package main

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// commandNames returns the commands that the help lists.
func commandNames(ctx context.Context) []string {
	var text strings.Builder
	_ = help(ctx, invocation{stdout: &text}) // to memory
	names := []string{"serve"}
	for _, m := range regexp.MustCompile(`(?m)^  pharos ([a-z]+( [a-z]+)?)`).FindAllStringSubmatch(text.String(), -1) {
		if !slices.Contains(names, m[1]) {
			names = append(names, m[1])
		}
	}
	return names
}

// complete prints the candidates for the last argument, for the scripts of "pharos completion".
func complete(ctx context.Context, in invocation) error {
	_, err := io.WriteString(in.stdout, strings.Join(append(cli.Complete(ctx, in.args, commandNames(ctx), in.process()), ""), "\n"))
	return err
}

// help prints the commands and flags.
func help(_ context.Context, in invocation) error {
	_, err := io.WriteString(in.stdout, `pharos is a service registry and configuration centre that speaks the protocols of Nacos.

  pharos [flags]           run the server
  pharos config [flags]    print every key, its value and where that came from
  pharos preflight [flags] say what would keep the server from starting, and what to do
  pharos agent FILE        register, configure and resolve for programs without an SDK; --check checks FILE
  pharos migrate [flags]   bring the embedded database's rows over to the MySQL of the settings, once (--again)
  pharos cluster status    ask all nodes of the cluster how they are
  pharos cluster remove A  take the member with the address A out of the cluster
  pharos recover [flags]   make this node a cluster of its own, after the majority was lost
  pharos ready [flags]     fail unless the server with these settings is ready; for health checks
  pharos restore BACKUP    fill the storage of a new server, named by its flags, from a backup
  pharos version           print the version
  pharos help              print this

Commands for a running server, each with its own -h:
`+cli.Help()+`
Flags of the server:
`+settings.FlagHelp()+`
Every key is also an environment variable: upper case, . as _, without -.
docs/configuration.md lists all keys.
`)
	return err
}
