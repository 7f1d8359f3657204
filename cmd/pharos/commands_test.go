package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// dryRun returns the output of a command line. This package's commands are replaced by stubs that
// print their arguments.
func dryRun(t *testing.T, args ...string) string {
	t.Helper()
	own := commands()
	for _, cmd := range own {
		cmd.Run = func(_ context.Context, c *cli.Call) error {
			parts, declared := c.Args, flag.NewFlagSet("", flag.PanicOnError)
			if cmd.Flags != nil {
				cmd.Flags(declared)
			}
			declared.VisitAll(func(f *flag.Flag) {
				if _, ok := f.Value.(settingFlag); ok {
					if f.Name == "set" {
						parts = append(parts, serverArgs(c)...)
					}
				} else if v := fmt.Sprint(cli.Flag[any](c, f.Name)); v != f.DefValue {
					parts = append(parts, f.Name+"="+v)
				}
			})
			return c.Printf("%s%s", cmd.Name, parts)
		}
	}
	var out strings.Builder
	if err := cli.Execute(t.Context(), args, cli.Process{Stdout: &out}, own...); err != nil {
		return fmt.Sprintf("%d %v", cli.ExitCode(err), err)
	}
	return out.String()
}

// subcommands returns the commands under the command that words name.
func subcommands(t *testing.T, words []string) []string {
	t.Helper()
	names := strings.Fields(dryRun(t, slices.Concat([]string{"__completeNoDesc", "help"}, words, []string{""})...))
	return names[:len(names)-1] // the last line is cobra's directive
}

func TestSpellings(t *testing.T) {
	for line, want := range map[string]string{
		"":                                         "[]",
		"--":                                       "[]",
		"-port 1 --port=2 -f naming --f config":    "[--port=1 --port=2 --function=naming --function=config]",
		"--data settings --config config":          "[--data=settings --config=config]",
		"--set a=b -set=c=d --bind -x":             "[--set=a=b --set=c=d --bind=-x]",
		"--context-path= --mode cluster":           "[--context-path= --mode=cluster]",
		"serve -join a -log-level warn":            "serve[--join=a --log-level=warn]",
		"config":                                   `2 missing command for "pharos config"`,
		"settings -data list -console-dir d":       "settings[--data=list --console-dir=d]",
		"preflight --port 88":                      "preflight[--port=88]",
		"ready -port 88":                           "ready[--port=88]",
		"agent -check a":                           "agent[a check=true]",
		"agent --check=false -- -a":                "agent[-a]",
		"migrate":                                  "2 specify the source with --from",
		"storage migrate --data d --set a=b":       "storage migrate[--data=d --set=a=b]",
		"migrate -from=":                           "2 specify the source with --from",
		"migrate -h":                               "--from source",
		"storage restore --keep-mysql b --data d":  "storage restore[b keep-mysql=true --data=d]",
		"storage restore b -data d --without-keys": "storage restore[b --data=d without-keys=true]",
		"cluster status -join a":                   "cluster status[--join=a]",
		"cluster remove a:1 --port 1":              "cluster remove[a:1 --port=1]",
		"recover -yes -last-index 010 --data d":    "recover[last-index=010 --data=d yes=true]",
		"version":                                  "version[]",
		"help":                                     "--data value",
		"-help":                                    "--data value",
		"config -h":                                "pharos config set",
		"cluster remove a:1 -y":                    "cluster remove[a:1 yes=true]",
		"storage restore b -y":                     "storage restore[b yes=true]",
		"storage reset-password -y":                "storage reset-password[yes=true]",
		"--version":                                "[version=true]",
		"--data d settings":                        "settings[--data=d]",
		"agent a --check":                          "agent[a check=true]",
		"storage migrate --again":                  "storage migrate[again=true]",
		"cluster status --server a":                "cluster status[]",
		"storage restore -h":                       "pharos storage restore BACKUP",
		"help storage restore":                     "pharos storage restore BACKUP",
		"migrate --check":                          "2 specify the source with --from",
		"restore b":                                `2 unknown command "restore"`,
		"storage restore":                          "2 missing argument BACKUP (usage: pharos storage restore BACKUP)",
		"agent":                                    "2 missing argument FILE (usage: pharos agent FILE)",
		"cluster":                                  `2 missing command for "pharos cluster"; available commands: remove, status`,
		"config -n dev":                            `2 missing command for "pharos config"`,
		"serve now":                                `2 unexpected argument "now" (usage: pharos serve)`,
		"--prot 1":                                 "2 unknown flag: --prot; did you mean --port?",
		"--server a":                               "2 --server requires a command",
		"serve --server a":                         "2 unknown flag: --server",
	} {
		if got := dryRun(t, strings.Fields(line)...); got != want && (strings.HasSuffix(want, "]") || !strings.Contains(got, want)) {
			t.Errorf("%s\nis   %s\nwant %s", line, got, want)
		}
	}
	if got := dryRun(t, "", "--port", "1"); got != "[--port=1]" {
		t.Errorf("behind an empty word: %s", got)
	}
	for _, f := range settings.Flags() {
		if got := dryRun(t, "-"+f.Short, "x"); f.Short != "" && got != "[--"+f.Name+"=x]" {
			t.Errorf("-%s is %s", f.Short, got)
		}
	}
}

func TestExamplesAreValid(t *testing.T) {
	for _, cmd := range commands()[1:] {
		for line := range strings.SplitSeq(cmd.Example, "\n") {
			if got := dryRun(t, strings.Fields(strings.TrimPrefix(line, "pharos"))...); !strings.HasPrefix(got, cmd.Name+"[") {
				t.Errorf("%s: %q is %s", cmd.Name, line, got)
			}
		}
	}
}
