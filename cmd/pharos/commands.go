package main

import (
	"context"
	"errors"
	"flag"
	"strings"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// commands returns the commands that run the server or the agent, or that use the server's
// settings. Package cli has the commands that only call a server's API.
func commands() []*cli.Command {
	known := settings.Flags()
	server := func(f *flag.FlagSet) { declareSettings(f, known) }
	running := []*cli.Command{
		{
			Local: true, Run: serveOrVersion,
			Summary: "Pharos is a Nacos-compatible service registry and configuration center.\n" +
				"Without a command, it starts the server with the flags below. Run \"pharos settings\" to list all settings.\n" +
				"Each setting is also an environment variable: use upper case, replace dots with underscores and remove hyphens.",
			Flags:   func(f *flag.FlagSet) { server(f); f.Bool("version", false, "print the version") },
			Example: "pharos --data /var/lib/pharos\npharos login --server 127.0.0.1:8848 --user nacos\npharos -n dev config list",
		},
		{
			Name: "serve", Summary: "Start the server", Local: true, Flags: server, Run: serve,
			Example: "pharos serve --port 8858 --data /var/lib/pharos\npharos serve --config conf/application.properties",
		},
		devCommand(),
		{
			Name: "settings", Summary: "Print each server setting with its value and source", Local: true, Flags: server, Run: printSettings,
			Example: "pharos settings --config conf/application.properties",
		},
		{
			Name: "preflight", Summary: "Check whether the server would start, and show what it would do", Local: true, Run: preflight,
			Flags: func(f *flag.FlagSet) {
				server(f)
				f.Bool("nacos-running", false, "accept ports that are in use, because Nacos still holds them")
			},
			Example: "pharos preflight --config conf/application.properties --data /var/lib/pharos",
		},
		{
			Name: "ready", Summary: "Check whether the local server is ready, for use as a health check", Local: true, Flags: server, Run: checkReady,
			Example: "pharos ready --port 8858",
		},
		{
			Name: "agent", Args: "FILE", Summary: "Run an agent that provides registration, config files and DNS to applications without an SDK", Local: true, Run: runAgent,
			Flags: func(f *flag.FlagSet) {
				f.Bool("check", false, "validate the file and exit")
				f.Bool("create-token", false, "log in as PHAROS_USER, write a new token for the Kubernetes sync to passwordFile, and exit")
			},
			Example: "pharos agent agent.yaml --check\npharos agent agent.yaml",
		},
		{
			Name: "fill-secret", Args: "NAMESPACE NAME", Summary: "Generate the missing values of the Helm chart's Secret", Local: true, Hidden: true, Run: fillSecret,
			Example: "pharos fill-secret default pharos",
		},
	}
	version := &cli.Command{Name: "version", Summary: "Print the version", Local: true, Run: printVersion, Example: "pharos version"}
	return append(append(running, maintenanceCommands(server)...), version)
}

// maintenanceCommands returns the commands that work on a server's storage or its cluster. server
// declares the server's flags.
func maintenanceCommands(server func(*flag.FlagSet)) []*cli.Command {
	return []*cli.Command{
		{
			Name: "storage migrate", Summary: "Copy data from embedded storage to the configured MySQL or PostgreSQL database", Local: true, Run: migrate,
			Flags: func(f *flag.FlagSet) {
				server(f)
				f.Bool("again", false, "copy the data even if it was already migrated")
				f.Bool("force", false, "keep the database's version of the configs and users that differ")
			},
			Example: "pharos storage migrate --data /var/lib/pharos --config conf/application.properties",
		},
		{
			Name: "storage restore", Args: "BACKUP", Summary: "Restore a backup into the empty storage of a stopped server", Local: true, Run: restore,
			Flags: func(f *flag.FlagSet) {
				server(f)
				cli.AcceptYes(f)
				f.Bool("keep-database", false, "restore only the data directory, and leave the external database unchanged")
				f.Bool("keep-mysql", false, "alias for --keep-database")
				f.Bool("without-keys", false, "restore even if an encryption key is missing; configs encrypted with that key remain unreadable")
			},
			Example: "pharos storage restore monday.zip --data /var/lib/pharos",
		},
		{
			Name: "storage reset-password", Args: "[USER]", Summary: "Reset a lost administrator password while the server is stopped", Local: true, Run: resetPassword,
			Flags: func(f *flag.FlagSet) {
				server(f)
				cli.AcceptYes(f)
				f.Bool("password-stdin", false, "read the new password from standard input, or prompt for it, instead of generating one")
			},
			Example: "pharos storage reset-password --data /var/lib/pharos\npharos storage reset-password nacos --config conf/application.properties --password-stdin",
		},
		{
			Name: "cluster status", Summary: "Show the status of all nodes, using a login or a node's credentials", Offline: true, Flags: server, Run: clusterStatus,
			Example: "pharos cluster status\npharos cluster status --server 10.0.0.1:8848 -o json",
		},
		{
			Name: "cluster remove", Args: "HOST:PORT", Summary: "Remove a node from the cluster; requires a node's credentials instead of a login", Local: true, Run: clusterRemove,
			Flags:   func(f *flag.FlagSet) { server(f); cli.AcceptYes(f) },
			Example: "pharos cluster remove 10.0.0.3:8848 --join 10.0.0.1:8848",
		},
		{
			Name: "recover", Summary: "Recover from permanent quorum loss by making this node the only cluster member", Local: true, Run: recoverNode,
			Flags: func(f *flag.FlagSet) {
				server(f)
				f.Bool("yes", false, "perform the recovery; without this flag, only print the node's state")
				f.String("last-index", "", "`index` of the last log entry, as printed by a run without --yes")
			},
			Example: "pharos recover --data /var/lib/pharos\npharos recover --data /var/lib/pharos --yes --last-index 4711",
		},
	}
}

func serveOrVersion(ctx context.Context, c *cli.Call) error {
	if cli.Flag[bool](c, "version") {
		return printVersion(ctx, c)
	}
	return serve(ctx, c)
}

func printSettings(_ context.Context, c *cli.Call) error {
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	return l.Print(c.Stdout)
}

// settingFlag collects a server flag for package settings. All server flags share one ordered list,
// because the last value wins.
type settingFlag struct {
	name string
	args *[]string
}

func (settingFlag) String() string { return "" }
func (f settingFlag) Get() any     { return *f.args }

func (f settingFlag) Set(value string) error {
	*f.args = append(*f.args, "--"+f.name+"="+value)
	return nil
}

func declareSettings(f *flag.FlagSet, known []settings.Flag) {
	args := new([]string)
	for _, k := range known {
		f.Var(settingFlag{k.Name, args}, k.Name, k.Doc)
	}
}

// serverArgs returns the server flags that were passed to the command.
func serverArgs(c *cli.Call) []string { return cli.Flag[[]string](c, "set") }

// loadSettings loads the server settings. An invalid flag is reported as a usage error.
func loadSettings(c *cli.Call) (*settings.Loaded, error) {
	l, err := settings.Load(serverArgs(c), c.Env)
	if e, ok := errors.AsType[*settings.Error](err); (ok && strings.HasPrefix(e.Source, "flag ")) || errors.Is(err, settings.ErrCommandLine) {
		return l, cli.Usagef("%w", err)
	}
	return l, err
}
