package cli

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// suggestCmd is a second name for cobra's completion request. Installed completion scripts call it.
const suggestCmd = "__suggest"

// bashInitFunc replaces the function in cobra's script that depends on the bash-completion package.
const bashInitFunc = `
__pharos_init_completion() {
    local line=${COMP_LINE:0:COMP_POINT}
    COMPREPLY=()
    read -ra words <<<"$line"
    [[ $line == *' ' ]] && words+=('')
    cword=$((${#words[@]} - 1))
    cur=${words[cword]}
}
`

func completionCommands() []*Command {
	shell := func(name, end string, write func(*cobra.Command, io.Writer) error) *Command {
		return &Command{Name: "completion " + name, Summary: "Print the completion script for " + name, Offline: true, Run: func(_ context.Context, c *Call) error {
			var script strings.Builder
			if err := write(&cobra.Command{Use: "pharos"}, &script); err != nil {
				return err
			}
			return c.Printf("%s%s", script.String(), end)
		}}
	}
	return []*Command{
		shell("bash", bashInitFunc, func(root *cobra.Command, w io.Writer) error { return root.GenBashCompletionV2(w, true) }),
		shell("zsh", "", (*cobra.Command).GenZshCompletion),
		shell("fish", "", func(root *cobra.Command, w io.Writer) error { return root.GenFishCompletion(w, true) }),
		shell("powershell", "", (*cobra.Command).GenPowerShellCompletionWithDesc),
	}
}

// completionTimeout limits how long completion waits for names from the server.
const completionTimeout = 5 * time.Second

func isCompletionRequest(word string) bool {
	return word == cobra.ShellCompRequestCmd || word == suggestCmd || word == cobra.ShellCompNoDescRequestCmd
}

// complete handles a request from a completion script. args holds the request command, followed by
// the words up to the cursor.
func complete(ctx context.Context, args []string, p Process, extra []*Command) error {
	request, words := args[0], args[1:]
	if request == suggestCmd {
		request = cobra.ShellCompRequestCmd
	}
	if len(words) == 0 {
		return Usagef("missing argument WORD (usage: pharos %s WORD...)", request)
	}
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	t := newCommandTree(p, extra)
	m := t.locate(words[:len(words)-1])
	if m.isGroup() && !m.missingValue { // cobra offers no subcommands after a flag
		m.rest = m.words
	}
	m.registerCompletions(ctx)
	t.root().SetArgs(slices.Concat([]string{request}, m.cobraArgs(), words[len(words)-1:]))
	return t.root().ExecuteContext(ctx)
}

// registerCompletions enables completion of the command's flag values and arguments.
func (b *binding) registerCompletions(ctx context.Context) {
	offer := func(what, prefix string) ([]string, cobra.ShellCompDirective) {
		names := completionValues(ctx, b.call, what)
		if len(names) == 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		names = slices.DeleteFunc(names, func(s string) bool { return !strings.HasPrefix(s, prefix) || s != Printable(s) })
		return slices.Compact(slices.Sorted(slices.Values(names))), cobra.ShellCompDirectiveNoFileComp
	}
	b.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = false
		_ = b.RegisterFlagCompletionFunc(f.Name, func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return offer("-"+f.Name, prefix)
		}) // cannot fail: the flag exists and is not yet registered
	})
	b.ValidArgsFunction = func(_ *cobra.Command, typedArgs []string, prefix string) ([]string, cobra.ShellCompDirective) {
		args := strings.Fields(b.def.Args)
		if len(typedArgs) >= len(args) && !strings.Contains(b.def.Args, "...") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		b.call.Args = typedArgs
		what := strings.Trim(args[min(len(typedArgs), len(args)-1)], "[].")
		if what == "NAME" || what == "ID" {
			what = strings.Fields(b.def.Name)[0] + " " + what
		}
		return offer(what, prefix)
	}
}

// completionValues returns the possible values of what, which is a flag such as "-output" or an
// argument such as "config NAME". It ignores errors, which a shell cannot use.
func completionValues(ctx context.Context, c *Call, what string) []string {
	switch what {
	case "-output":
		return []string{"json", "name", "yaml"}
	case "-type":
		if c.command.Name == "receiver set" {
			return strings.Split(receiverTypes, ", ")
		}
		return strings.Split(configTypes, ", ")
	case "-profile", "PROFILE":
		if all, err := loadProfiles(c.Process); err == nil {
			return slices.Collect(maps.Keys(all.Profiles))
		}
	}
	if c.connect() != nil {
		return nil
	}
	switch what {
	case "-namespace", "namespace ID":
		all, _ := c.Client.Namespaces(ctx)
		return mapSlice(all, func(n client.Namespace) string { return n.ID })
	case "config NAME":
		all, _ := c.Client.Configs(ctx, configKey(c, ""))
		return mapSlice(all, func(x client.Config) string { return x.DataID })
	case "service NAME", "SERVICE":
		all, _ := c.Client.Services(ctx, serviceKey(c))
		return mapSlice(all, func(s client.Service) string { return s.Name })
	case "KIND/NAME":
		return rolloutNames(ctx, c)
	case "IP:PORT":
		all, _ := c.Client.Instances(ctx, serviceKey(c), "")
		return mapSlice(all, addressOf)
	case "user NAME":
		all, _ := c.Client.Users().List(ctx)
		return mapSlice(all, func(u client.User) string { return u.Name })
	case "app NAME":
		all, _, _ := findApps(ctx, c)
		return mapSlice(all, func(a auth.Application) string { return a.Name })
	case "rule NAME":
		all, _ := findRules(ctx, c)
		return mapSlice(all, func(r client.ListedRule) string { return r.DataID })
	case "receiver NAME":
		all, _ := findReceivers(ctx, c)
		return mapSlice(all, func(r alarm.ReceiverView) string { return r.Name })
	case "ZONE":
		all, _ := c.Client.DNS().Zones(ctx)
		return mapSlice(all, func(z client.Zone) string { return z.Name })
	}
	return nil
}
